"""The command ``pegel server``, which runs one node in the foreground."""

from __future__ import annotations

import json
import os
import shlex
import sys
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from types import MappingProxyType
from typing import TYPE_CHECKING

import click

from pegel.runtime.disks.disk import skip_syncs
from pegel.text.parsing.addresses import write_address
from pegel.text.parsing.pairs import split_setting
from pegel.text.parsing.settings import plain_number
from pegel.text.untrusted_text import decode_text

if TYPE_CHECKING:
    from pegel_broker.config.node_config import NodeConfig
    from pegel_broker.node.node import Node


def _list_metrics(context: click.Context, _option: click.Parameter, wanted: bool) -> None:
    if not wanted:
        return
    import pegel_broker.node.installed  # noqa: F401 (add-ons declare metrics too)
    from pegel_broker.monitoring.metrics.declared import BROKER

    for metric in BROKER:
        labels = f"{{{','.join(metric.labels)}}}" if metric.labels else ""
        click.echo(f"{metric.name}{labels}\n    {metric.kind}: {metric.help}")
    context.exit()


def _list_settings(context: click.Context, _option: click.Parameter, wanted: bool) -> None:
    if not wanted:
        return
    from pegel_controller.config import BROKER_CONFIGS, Effect

    for name, key in sorted(BROKER_CONFIGS.items()):
        if key.effect is Effect.WORKS:
            click.echo(f"{name} = {key.default or ''}\n    {key.type.name.lower()}: {key.doc}")
    click.echo(
        "\nSettings of Apache Kafka without effect in Pegel are in docs/reference/settings.md."
    )
    context.exit()


# `pegel up` has these as well.
log_level_option = click.option(
    "--log-level",
    default="info",
    show_default=True,
    type=click.Choice(["debug", "info", "warning", "error"], case_sensitive=False),
)
log_format_option = click.option(
    "--log-format",
    default="text",
    show_default=True,
    type=click.Choice(["text", "json"], case_sensitive=False),
    help="json writes one object per line, with the same content.",
)
topic_option = click.option(
    "--topic",
    "topics",
    multiple=True,
    metavar="NAME[:PARTITIONS[:REPLICAS]][:KEY=VALUE]…",
    help="Create this topic at the start unless it exists, such as orders:6:3 or "
    "prices:1:compact; may be repeated. Adds to the setting create.topics.",
)
throw_away_option = click.option(
    "--throw-away",
    is_flag=True,
    hidden=True,
    expose_value=False,
    callback=lambda _context, _option, is_given: skip_syncs() if is_given else None,
    help="pegel.testing will delete the data: follow the rules for syncs, but wait for no disk.",
)
until_eof_option = click.option(
    "--until-eof",
    is_flag=True,
    help="Stop when standard input closes, so that it never outlives the program that started it.",
)


@click.command(short_help="Run one node in the foreground.")
@click.option(
    "--config",
    "config_file",
    type=click.Path(dir_okay=False),
    help="Properties file; options on the command line take precedence.",
)
@click.option("--node-id", type=int, help="Id of this node, unique in the cluster.")
@click.option("--roles", help="broker, controller, or broker,controller (default).")
@click.option("--data-dir", help="Directory for all data of this node.")
@click.option(
    "--listen",
    help="Address for clients, host:port (default 127.0.0.1:9092); several as NAME://host:port,…",
)
@click.option("--advertise", help="Address that clients connect to, if it differs; or several.")
@click.option(
    "--controllers",
    help="All controllers: 1@host:port,2@host:port,… If this node is one, its controller listens "
    "on its address in this list.",
)
@click.option(
    "--controller-listen",
    help="Address of this node's controller, if it joins a running cluster. "
    "`pegel cluster quorum add` then gives it a vote.",
)
@click.option("--http", help="Address for /metrics, /healthz, /readyz (default: none).")
@click.option("--rack", help="Rack of this node; replicas are spread over racks.")
@click.option("--cluster-id", help="Refuse to join another cluster; a new cluster gets this id.")
@click.option(
    "--set",
    "settings",
    multiple=True,
    metavar="KEY=VALUE",
    help="Any broker setting, by Kafka's name; may be repeated.",
)
@topic_option
@log_level_option
@log_format_option
@click.option("--log-file", help="Write the log to this file instead of standard error.")
@click.option("--json", "as_json", is_flag=True, help="Print one JSON line when the node is ready.")
@click.option(
    "--check",
    is_flag=True,
    help="Check the settings and the files that they name, and exit. The node may be running.",
)
@until_eof_option
@throw_away_option
@click.option(
    "--breakable",
    is_flag=True,
    hidden=True,
    help="Let pegel.testing fill and hang its disk, cut its links to other nodes, set its clock.",
)
@click.option(
    "--breakable-clock",
    is_flag=True,
    hidden=True,
    help="Let pegel.testing set its wall clock wrong, and nothing else.",
)
@click.option(
    "--list-settings",
    is_flag=True,
    is_eager=True,
    expose_value=False,
    callback=_list_settings,
    help="List every setting with its default, and exit.",
)
@click.option(
    "--list-metrics",
    is_flag=True,
    is_eager=True,
    expose_value=False,
    callback=_list_metrics,
    help="List everything on /metrics with its meaning, and exit.",
)
def server(
    config_file: str | None,
    settings: tuple[str, ...],
    log_level: str,
    log_format: str,
    log_file: str | None,
    as_json: bool,
    check: bool,
    until_eof: bool,
    breakable: bool,
    breakable_clock: bool,
    topics: tuple[str, ...] = (),
    **options: str | int | None,
) -> None:
    """Run one node until SIGINT or SIGTERM, which hands over its leadership and stops it cleanly.

    To rotate the file of --log-file, move it away: the node creates a new one, with or without a
    SIGHUP. Without --log-file, SIGHUP stops the node like SIGTERM.

    A cluster of one:

        pegel server --node-id 1 --data-dir ./one --controllers 1@127.0.0.1:9093

    To run three nodes on one machine, use `pegel up`.
    """
    from pegel.runtime.logging.log_events import set_up_logging
    from pegel_broker.node.preflight import file_problems
    from pegel_broker.node.run import real_world, run_node
    from pegel_broker.node.service_manager import service_manager

    config = read_config(config_file, settings, options, topics)
    if (Path(config.data_dir) / "meta.properties").exists():
        parent = Path(config.data_dir).absolute().parent
        if (parent / "raft").is_dir():
            raise click.UsageError(
                f"{config.data_dir} is only a part of a node's data directory: "
                f"use --data-dir {shlex.quote(str(parent))}"
            )
        raise click.UsageError(
            f"{config.data_dir} contains data of Apache Kafka, which Pegel cannot import: use "
            "another --data-dir (or log.dirs)"
        )
    if check:
        if problems := file_problems(config, real_world()):
            raise click.UsageError("\n".join(problems))
        click.echo(f"the settings of node {config.node_id} are valid")
        return
    set_up_logging(log_level, log_file or sys.stderr, log_format, config.node_id)

    def on_ready(node: Node) -> None:
        if as_json:
            click.echo(json.dumps(node_line(node)))

    def on_progress(words: str) -> None:
        if log_file:  # otherwise the log has said it there
            click.echo(f"pegel server: node {config.node_id} is {words}", err=True)

    lifeline = sys.stdin.fileno() if until_eof else None
    exit_code = run_node(
        config,
        on_ready,
        lifeline,
        is_breakable=breakable,
        is_clock_breakable=breakable_clock,
        service=service_manager(os.environ),
        on_progress=on_progress,
    )
    if exit_code and log_file:
        click.echo(f"pegel server: node {config.node_id} has failed; {log_file} says why", err=True)
    sys.exit(exit_code)


def read_config(
    config_file: str | None,
    settings: Iterable[str] = (),
    options: Mapping[str, str | int | None] = MappingProxyType({}),
    topics: Sequence[str] = (),
) -> NodeConfig:
    """The configuration with which ``pegel server`` starts a node.

    Args:
        settings: KEY=VALUE, as given with ``--set``.
        options: the command's own options, by name.
        topics: as given with ``--topic``.

    Raises:
        click.UsageError: the file cannot be read, or the configuration is invalid.
    """
    from pegel.runtime.disks.disk import RealDisk
    from pegel.text.parsing import properties_file
    from pegel_broker.config.node_config import NodeConfigError
    from pegel_broker.membership.known_controllers import with_own_address
    from pegel_broker.membership.local_nodes import advice_on_missing_file, as_still_known
    from pegel_broker.node.configuration import checked_config
    from pegel_broker.node.own_controller import refuse_separate_cluster

    try:
        values = {}
        if config_file is not None:
            values = properties_file.parse(
                decode_text(RealDisk().read_small(config_file), config_file)
            )
            if options.get("roles") is None:
                values = as_still_known(Path(config_file), values)
        values |= dict(map(key_and_value, settings))
        values |= declaring(topics, values)
        names = {
            "node_id": "node.id",
            "roles": "process.roles",
            "data_dir": "data.dir",
            "listen": "listeners",
            "advertise": "advertised.listeners",
            "controllers": "controllers",
            "http": "http.listener",
            "rack": "broker.rack",
            "cluster_id": "cluster.id",
            "controller_listen": "controller.listener",
        }
        values |= {names[k]: str(v) for k, v in options.items() if v is not None}
        config = checked_config(with_own_address(RealDisk(), values))
        refuse_separate_cluster(config, values)
        return config
    except FileNotFoundError:
        raise click.UsageError(
            f"--config: {config_file} does not exist{advice_on_missing_file(config_file)}"
        ) from None
    except OSError as error:
        raise click.UsageError(
            f"--config: {config_file} cannot be read: {error.strerror or error}"
        ) from None
    except properties_file.PropertiesError as error:
        raise click.UsageError(f"{config_file}, {error}") from None
    except (NodeConfigError, UnicodeError) as error:
        raise click.UsageError(str(error)) from None


def declaring(topics: Sequence[str], settings: Mapping[str, str]) -> dict[str, str]:
    """The setting that declares the ``topics`` of ``--topic``, after those of ``settings``."""
    from pegel_broker.config.topic_notation import TOPICS_KEY

    declared = filter(None, (settings.get(TOPICS_KEY), *topics))
    return {TOPICS_KEY: ",".join(declared)} if topics else {}


def key_and_value(setting: str) -> tuple[str, str]:
    """Split the argument of ``--set``, and convert a unit. Raises click.UsageError."""
    try:
        key, value = split_setting(setting)
        return key, plain_number(key, value)
    except ValueError as error:
        raise click.UsageError(f"--set {error}") from None


def node_line(node: Node) -> dict[str, object]:
    """The output of ``--json`` once the node serves clients; addresses are host:port or null."""

    def shown(address: tuple[str, int] | None) -> str | None:
        return None if address is None else write_address(*address)

    bound = node.addresses
    return {
        "id": node.config.node_id,
        "pid": os.getpid(),
        "client": shown(bound.client),
        "controller": shown(bound.controller),
        "http": shown(bound.http),
    }
