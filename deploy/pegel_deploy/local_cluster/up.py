"""``pegel up``: a local cluster with one process per node."""

from __future__ import annotations

import shutil
import sys
from collections.abc import Mapping
from pathlib import Path
from typing import TYPE_CHECKING

import click

from pegel.runtime.networks.free_ports import Ports
from pegel.text.plurals import counted
from pegel_broker.node.server_command import (
    declaring,
    key_and_value,
    log_format_option,
    log_level_option,
    throw_away_option,
    topic_option,
    until_eof_option,
)
from pegel_controller.config.topic_keys import ASYNC_BROKERS
from pegel_controller.metadata.replication_defaults import DEFAULT_MIN_ISR
from pegel_deploy.local_cluster.certificate_authority import certify, make_authority
from pegel_deploy.local_cluster.detach import detach
from pegel_deploy.local_cluster.directory_lock import claim
from pegel_deploy.local_cluster.kept_settings import with_kept_settings
from pegel_deploy.local_cluster.layout import (
    REPLICAS,
    Layout,
    make_token,
    plan,
    require_login,
    secrets_in,
    settings_before,
    write_durably,
)
from pegel_deploy.local_cluster.lost_voters import require_majority
from pegel_deploy.local_cluster.remote_access import (
    advertised_host,
    check_own_listeners,
    check_remote_login,
    listening_host,
)
from pegel_deploy.local_cluster.schema_registry import (
    installed_registry,
    registry_settings,
    with_registry,
)
from pegel_deploy.local_cluster.supervisor import Supervisor
from pegel_tools.cli.schemas.option import schema_registry_option
from pegel_tools.cli.shared.value_types import Directory

if TYPE_CHECKING:
    from pegel_broker.config.node_config import NodeConfig

_OPEN_TO_ALL = (
    "there is no authentication, so anyone who can reach the advertised ports can read, write and "
    "delete everything; to require a password, start a new cluster with --sasl"
)
_NOT_SYNCED = "with --no-sync, a power cut can lose acknowledged records"
_LOCAL_AGAIN = "the last start had --advertise, but this time only this machine can connect"


@click.command(short_help="Start a local cluster and run it until Ctrl-C.")
@click.option(
    "--brokers",
    type=click.IntRange(1, 32),
    help="Number of nodes. Each is a process with a broker and a controller. "
    "[default: as in the data directory; for a new one, 3]",
)
@click.option(
    "--arbiters",
    type=click.IntRange(0, 8),
    help="Number of nodes that only vote: controllers without data. Two brokers and an arbiter "
    "survive the loss of any one of the three.",
)
@click.option(
    "--observers",
    type=click.IntRange(0, 32),
    help="Number of nodes that only store data: brokers without a vote.",
)
@click.option(
    "--data-dir",
    default="pegel-data",
    show_default=True,
    type=Directory(),
    help="Directory for the cluster's data. Started on it again, the cluster has the same data and "
    "the same ports.",
)
@click.option(
    "--base-port",
    type=click.IntRange(0, 65_535),
    help="First port: N ports for clients, N for controllers, N for HTTP. "
    "0 picks free ports. [default: as in the data directory; for a new one, 9092]",
)
@click.option(
    "--page-port",
    type=click.IntRange(0, 65_535),
    help="Port of the live page; 0 picks a free one. [default: as in the data directory; for a new "
    "one, the port after the others, or a free one if they are between 10000 and 32000]",
)
@click.option(
    "--advertise",
    metavar="HOST",
    callback=advertised_host,
    help="Also accept clients from other hosts and containers, which reach this machine as HOST. "
    "Each broker gets a second port for them, by default from 19092. If HOST is an address of "
    "this machine, the port is only there; otherwise it is on all networks, which needs --sasl. "
    "[default: only this machine can connect]",
)
@click.option(
    "--racks",
    default="",
    metavar="A,B,…",
    help="Racks of the nodes, in turn. Replicas of a partition are placed in different racks, and "
    "consumers may read from their own.",
)
@click.option(
    "--sasl",
    is_flag=True,
    help="Require authentication. Creates the user admin, whose password is in "
    "DATA_DIR/admin.password. [default: as when the data directory was created]",
)
@click.option(
    "--rights/--no-rights",
    default=None,
    help="Enforce ACLs: only the user admin may do anything until `pegel rights` allows more. "
    "Implies --sasl. [default: as at the last start]",
)
@click.option(
    "--tls",
    is_flag=True,
    help="Encrypt connections. Clients have to trust the cluster's own CA, "
    "DATA_DIR/authority.pem. [default: as when the data directory was created]",
)
@click.option(
    "--no-sync",
    is_flag=True,
    help="Let acks=all wait for no disk (write.caching=true), for this start. A power cut can then "
    "lose acknowledged records.",
)
@click.option(
    "--set",
    "settings",
    multiple=True,
    metavar="KEY=VALUE",
    help="Broker setting for every node, by Kafka's name; may be repeated. It applies to this "
    "start only, unless its default would delete data: a longer log.retention.ms, for example, "
    "stays until you set it again.",
)
@topic_option
@log_level_option
@log_format_option
@click.option("--json", "as_json", is_flag=True, help="Print one JSON document when it is ready.")
@click.option(
    "-d",
    "--detach",
    "detaches",
    is_flag=True,
    help="Return once the cluster serves, and leave it running until `pegel down`. Later messages "
    "go to DATA_DIR/up.log.",
)
@until_eof_option
@throw_away_option
@click.option(
    "--breakable",
    is_flag=True,
    hidden=True,
    help="Let pegel.testing fill and hang its disk, and cut its links to other nodes.",
)
@click.option(
    "--registry",
    is_flag=True,
    help="Also run a schema registry, on port 8081. The live page decodes records with it.",
)
@click.option(
    "--registry-port",
    type=click.IntRange(0, 65_535),
    help="Another port for it; 0 picks a free one. Implies --registry.",
)
@schema_registry_option
def up(
    brokers: int | None,
    arbiters: int | None,
    observers: int | None,
    data_dir: str,
    base_port: int | None,
    page_port: int | None,
    racks: str,
    sasl: bool,
    rights: bool | None,
    tls: bool,
    settings: tuple[str, ...],
    log_level: str,
    log_format: str,
    as_json: bool,
    until_eof: bool,
    breakable: bool,
    topics: tuple[str, ...],
    advertise: str,
    no_sync: bool,
    detaches: bool,
    registry: bool,
    registry_port: int | None,
    schema_registry: str | None,
) -> None:
    """Start a cluster of real processes on this machine and run it until Ctrl-C or `pegel down`.

    Nodes log to DATA_DIR/node-N/node.log. To restart a node that was killed while the others are
    running, use

        pegel server --config DATA_DIR/node-N/server.properties
    """
    from pegel.text.parsing import properties_file
    from pegel_broker.config.memory_limit import note_shared_memory
    from pegel_broker.config.node_config import NodeConfigError
    from pegel_broker.node.configuration import checked_config
    from pegel_broker.node.run import run_node  # noqa: F401 (imported once, before the forks)

    if detaches and until_eof:
        raise click.UsageError("a detached cluster has no input: leave out --until-eof or --detach")
    settings = with_registry(settings, schema_registry)
    new_registry = installed_registry() if registry or registry_port is not None else None
    if no_sync:
        if "write.caching" in dict(map(key_and_value, settings)):
            raise click.UsageError("--no-sync means write.caching=true: leave it or --set out")
        settings = ("write.caching=true", *settings)
        click.echo(f"pegel up: {_NOT_SYNCED}", err=True)
    declared = declaring(topics, dict(map(key_and_value, settings)))
    settings = (*settings, *(f"{key}={value}" for key, value in declared.items()))
    directory = Path(data_dir).absolute()
    made = not directory.exists()
    directory.mkdir(parents=True, exist_ok=True)
    claimed = claim(directory)
    configs = {}
    own_registry = None
    ports = Ports()
    try:
        if sasl or rights:
            require_login(directory)
        if tls:
            make_authority(directory)
        layout = plan(
            directory=directory,
            brokers=brokers,
            arbiters=arbiters,
            observers=observers,
            base_port=base_port,
            ports=ports,
            page_port=page_port,
        )
        if rights is not None and rights != layout.rights:
            layout.rights = rights
            layout.save(directory)
        if new_registry is not None:
            own_registry = new_registry(registry_port, directory, layout, ports)
            if not schema_registry:
                settings = (*registry_settings(own_registry.url, own_registry.user_info), *settings)
        earlier = settings_before(directory, layout)
        settings = with_kept_settings(earlier, settings)
        before = earlier[0] if earlier else {}
        changes_access = bool(advertise or layout.advertised)
        if changes_access:
            if not advertise:
                click.echo(f"pegel up: {_LOCAL_AGAIN}", err=True)
            before = {key: value for key, value in before.items() if "listener" not in key}
            layout.advertise(advertise, ports)
            if advertise:
                layout.remote_host = listening_host(advertise)
        check_own_listeners(layout, dict(map(key_and_value, settings)))
        if before.get(REPLICAS, str(layout.replicas)) != str(layout.replicas):
            settings = (f"{REPLICAS}={before[REPLICAS]}", *settings)  # it was set by the user
        elif layout.replicas:  # up to 0.8.0, this command wrote its defaults into the files
            before = {k: v for k, v in before.items() if k not in {REPLICAS, DEFAULT_MIN_ISR}}
        require_majority(directory, layout)
        names = [rack.strip() for rack in racks.split(",") if rack.strip()]
        for node_id in sorted(layout.nodes):
            own = [f"broker.rack={names[(node_id - 1) % len(names)]}"] if names else []
            text = layout.properties(
                directory, node_id, [*own, *settings], joins=node_id in layout.joining
            )
            (directory / f"node-{node_id}").mkdir(exist_ok=True)
            certify(directory, node_id, layout.advertised)
            found = properties_file.parse(text)
            configs[node_id] = checked_config(found)  # a typo must not replace a kept setting
            check_remote_login(layout, configs[node_id])
            make_token(directory, found)
            write_durably(
                directory / f"node-{node_id}" / "server.properties",
                text,
                mode=0o600 if secrets_in(found) else 0o644,
            )
            if node_id == min(layout.nodes):
                _check_replicas(configs[node_id], layout)
                _check_async_brokers(found, layout)
                _tell_dropped(before, found)
        note_shared_memory(directory)
        if changes_access or layout.replicas:
            layout.replicas = 0
            layout.save(directory)
    except (NodeConfigError, click.ClickException, OSError) as error:
        ports.close()
        if made:  # no cluster ever ran there
            shutil.rmtree(directory)
        raise (
            click.UsageError(str(error)) if isinstance(error, NodeConfigError) else error
        ) from None
    if advertise and not any(config.requires_login for config in configs.values()):
        click.echo(f"pegel up: warning: {_OPEN_TO_ALL}", err=True)
    _tell_unused_resets(directory, configs)
    tell_parent = detach(directory) if detaches else None
    cluster = Supervisor(directory, claimed, ports, log_level, log_format, registry=own_registry)
    cluster.is_breakable = breakable
    if until_eof:
        cluster.input = sys.stdin.fileno()
    cluster.start(configs)
    sys.exit(cluster.run(layout, as_json=as_json, tell_parent=tell_parent))


def _tell_unused_resets(directory: Path, configs: Mapping[int, NodeConfig]) -> None:
    """Warn of files with new passwords that no broker will read; few people read a node's log."""
    from pegel_broker.network.authentication import RESET_FILE, resets_users

    readers = [Path(config.data_dir) for config in configs.values() if resets_users(config)]
    why = f"move it to {readers[0]}" if readers else "this cluster has no users"
    for folder in directory, *(Path(config.data_dir) for config in configs.values()):
        if folder not in readers and (folder / RESET_FILE).exists():
            click.echo(f"pegel up: warning: {folder / RESET_FILE} is ignored: {why}", err=True)


def _check_replicas(config: NodeConfig, layout: Layout) -> None:
    """A single node waits for further brokers, but this command knows that none will come."""
    brokers = sum(place.is_broker for place in layout.nodes.values())
    for name, topic in config.topics.items():
        if topic.replication_factor > brokers:
            raise click.UsageError(
                f"topic {name} is declared with {topic.replication_factor} replicas, but the "
                f"cluster has only {counted(brokers, 'broker')}: leave the number out"
            )


def _check_async_brokers(settings: Mapping[str, str], layout: Layout) -> None:
    """A node accepts any id in its file, so a mistyped one would silently have no effect."""
    brokers = sorted(node_id for node_id, place in layout.nodes.items() if place.is_broker)
    for named in settings.get(ASYNC_BROKERS, "").split(","):
        if named.strip() and int(named) not in brokers:
            raise click.UsageError(
                f"{ASYNC_BROKERS} names broker {int(named)}, but the brokers are "
                f"{', '.join(map(str, brokers))}"
            )


def _tell_dropped(before: Mapping[str, str], now: Mapping[str, str]) -> None:
    """Most options apply to one start only: report those of the last start that are missing."""
    from pegel_broker.config.topic_notation import TOPICS_KEY

    secret = secrets_in(before)
    dropped = [
        f"{key}={'…' if key in secret else value}"
        for key, value in before.items()
        if key not in now and key != TOPICS_KEY  # the topics are still there
    ]
    if dropped:
        click.echo(
            "pegel up: these settings were given at the last start, but not now: "
            f"{', '.join(dropped)}",
            err=True,
        )
