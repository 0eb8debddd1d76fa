"""``pegel cluster add``: adds a node to a local cluster, and runs it in the foreground."""

from __future__ import annotations

import json
import os
import shlex
import sys
from pathlib import Path
from typing import TYPE_CHECKING

import click

from pegel.runtime.networks.free_ports import HOST, Ports
from pegel.text.parsing.addresses import write_address
from pegel_deploy.local_cluster.certificate_authority import certify
from pegel_deploy.local_cluster.directory_lock import NODE_LOCK, runs
from pegel_deploy.local_cluster.exit_reason import last_logged_reason
from pegel_deploy.local_cluster.kept_settings import with_kept_settings
from pegel_deploy.local_cluster.layout import (
    ARBITER,
    BOTH,
    OBSERVER,
    REPLICAS,
    Layout,
    load,
    load_current,
    make_token,
    secrets_in,
    settings_before,
    write_durably,
)
from pegel_deploy.local_cluster.raft_files import was_heard_of
from pegel_tools.cli.shared.value_types import Directory
from pegel_tools.health.local_nodes import how_to_vote

if TYPE_CHECKING:
    from pegel_broker.node.node import Node


@click.command(short_help="Start one more node of a local cluster.")
@click.option(
    "--data-dir",
    default="pegel-data",
    show_default=True,
    type=Directory(),
    help="Data directory of the cluster, as given to `pegel up`.",
)
@click.option(
    "--controller",
    "votes",
    is_flag=True,
    help="Run a controller too; `pegel cluster quorum add` makes it a voter.",
)
@click.option("--arbiter", is_flag=True, help="Run only a controller: it votes, but has no data.")
@click.option("--rack", help="Rack of the node; replicas are spread over racks.")
@click.option(
    "--set",
    "settings",
    multiple=True,
    metavar="KEY=VALUE",
    help="Broker setting; may be repeated.",
)
@click.option("--json", "as_json", is_flag=True, help="Print one JSON line when the node is ready.")
def add(
    data_dir: str,
    votes: bool,
    arbiter: bool,
    rack: str | None,
    settings: tuple[str, ...],
    as_json: bool,
) -> None:
    """Add a node on free ports to a local cluster, and run it until Ctrl-C or SIGTERM.

    A new broker has no data until `pegel cluster balance --execute` moves its share there. From
    then on, `pegel up` on the same directory starts the node too. To add a node on another host,
    run `pegel server` there with the cluster's --controllers.

    \b
    pegel cluster add                  one more broker
    pegel cluster add --arbiter        one more vote
    """
    from pegel.runtime.logging.log_events import set_up_logging
    from pegel.text.parsing import properties_file
    from pegel_broker.config.node_config import NodeConfigError
    from pegel_broker.node.configuration import checked_config
    from pegel_broker.node.run import run_node
    from pegel_broker.node.server_command import node_line

    directory = Path(data_dir).absolute()
    layout = _running_cluster(directory, data_dir)
    roles = ARBITER if arbiter else BOTH if votes else OBSERVER
    others = settings_before(directory, layout)
    settings = with_kept_settings(others, settings)
    if others and REPLICAS in others[0]:
        settings = (f"{REPLICAS}={others[0][REPLICAS]}", *settings)
    ports = Ports()
    node_id = layout.add(roles, ports)
    extra = [*settings, *([f"broker.rack={rack}"] if rack else [])]
    joins = roles != OBSERVER
    text = layout.properties(directory, node_id, extra, joins=joins)
    try:
        config = checked_config(properties_file.parse(text))
    except NodeConfigError as error:
        raise click.UsageError(str(error)) from None
    home = directory / f"node-{node_id}"
    has_served = False

    def on_ready(node: Node) -> None:
        nonlocal has_served
        has_served = True
        if as_json:
            click.echo(json.dumps(node_line(node)))
        else:
            where = node.addresses.client or node.addresses.controller or ("", -1)
            click.echo(f"node {node_id} serves on {write_address(*where)}; Ctrl-C stops it")
            if roles != ARBITER:
                click.echo("it has no partitions yet: run `pegel cluster balance --execute`,")
                click.echo("or `pegel cluster replace` if it takes the place of a lost node")
        sys.stdout.flush()

    try:
        home.mkdir(exist_ok=True)
        certify(directory, node_id, layout.advertised)
        make_token(directory, config.settings)
        secret = secrets_in(properties_file.parse(text))
        write_durably(home / "server.properties", text, mode=0o600 if secret else 0o644)
        # Until the node holds the lock itself, this shows others that it is being started.
        (home / NODE_LOCK).write_text(f"{os.getpid()}\n")
        layout.save(directory)
        ports.close()
        if joins:
            address = f"{node_id}@{HOST}:{layout.nodes[node_id].controller}"
            click.echo(how_to_vote(address), err=as_json)
            sys.stdout.flush()
        set_up_logging("info", str(home / "node.log"), "text", node_id)
        code = run_node(config, on_ready)
    finally:
        if not has_served and not was_heard_of(home):
            why = last_logged_reason(home / "node.log")
            (load(directory) or layout).take_back(directory, node_id)
            click.echo(f"node {node_id} did not start, and was removed again{why}", err=True)
    sys.exit(code)


def _running_cluster(directory: Path, data_dir: str) -> Layout:
    """Raises click.ClickException if there is no cluster, or none that is running."""
    found = load(directory)
    start = f"`pegel up --data-dir {shlex.quote(data_dir)}`"
    if found is None:
        raise click.ClickException(
            f"{directory} contains no cluster of `pegel up`. To add a broker to a cluster that was "
            "started with `pegel server`, run `pegel server --roles broker --node-id ID "
            "--data-dir DIR --listen HOST:PORT --controllers LIST`, with a new id and the "
            f"--controllers of the other nodes. For a new local cluster, start one with {start}"
        )
    if not runs(directory, [i for i, place in found.nodes.items() if place.is_controller]):
        raise click.ClickException(
            f"the cluster in {directory} is not running, so no node can join: start it with "
            f"{start} first"
        )
    return load_current(directory) or found
