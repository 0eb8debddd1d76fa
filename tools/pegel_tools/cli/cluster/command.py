"""``pegel cluster``: the brokers, and the health of the partitions."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from typing import TYPE_CHECKING, Unpack

import click

from pegel.text.parsing.addresses import write_address
from pegel.text.plurals import counted
from pegel_tools.cli.cluster.balance import balance, drain, elect, moves, remove
from pegel_tools.cli.cluster.events import events, health
from pegel_tools.cli.cluster.features import features
from pegel_tools.cli.cluster.kill_leader import kill_leader
from pegel_tools.cli.cluster.quorum import quorum
from pegel_tools.cli.cluster.replace_node import replace
from pegel_tools.cli.shared.configs import ConfigOptions, config_options, show_configs
from pegel_tools.cli.shared.group import OpenGroup
from pegel_tools.cli.shared.options import cluster_options, connect, json_option
from pegel_tools.cli.shared.output import (
    echo,
    highlight,
    numbers,
    print_json,
    print_table,
    warn_outdated,
    warn_unchecked,
)
from pegel_tools.health.collecting.optional_apis import if_supported

if TYPE_CHECKING:
    from pegel.admin.types import (
        ClusterDescription,
        QuorumDescription,
        Reassignment,
        TopicDescription,
    )


_HINTS = dict.fromkeys(
    ("reassign", "move"),
    "`pegel cluster balance` spreads replicas evenly, and `pegel cluster drain` empties a broker. "
    "To choose a partition's brokers yourself, call `client.admin.alter_reassignments` in Python.",
) | {"certificates": "`pegel certificates` shows the certificate of each node."}


@click.group(cls=OpenGroup, prefix="cluster.", hints=_HINTS)
def cluster() -> None:
    """Inspect the cluster, balance its load, drain and remove brokers.

    \b
    pegel cluster describe
    pegel cluster health
    pegel cluster configs 2      settings of broker 2
    pegel cluster events --follow
    pegel cluster balance        plan an even distribution of the replicas
    pegel cluster drain 3        empty broker 3
    pegel cluster replace        replace the node that is lost
    pegel cluster features       before you return to an older release
    pegel cluster new-secret     if somebody may have read the brokers' secret
    """


for command in (events, health, balance, drain, moves, elect, quorum, remove, replace, features):
    cluster.add_command(command)
cluster.add_command(kill_leader)


@cluster.command("new-secret")
@cluster_options
async def new_secret(bootstrap: str, timeout: float) -> None:
    """Replace the secret with which brokers authenticate to each other.

    The cluster generates the new one, and clients notice nothing. The old one, which may be in a
    backup of a controller, no longer works.
    """
    async with connect(bootstrap, timeout) as client:
        await client.admin.replace_broker_secret(timeout=timeout)
    echo("the brokers have a new secret; the old one no longer works")


@cluster.command()
@click.argument("broker", type=click.IntRange(min=0), required=False)
@click.option("--loggers", is_flag=True, help="The log levels of BROKER instead.")
@config_options
async def configs(broker: int | None, loggers: bool, **options: Unpack[ConfigOptions]) -> None:
    """Show or change the settings of one BROKER, by its id, or those of all brokers.

    Only dynamic settings can be changed; changes take effect at once. Log levels are reset when the
    broker stops.

    \b
    pegel cluster configs --set log.retention.ms=86400000     on all brokers
    pegel cluster configs 2 --all
    pegel cluster configs 2 --loggers --set pegel.broker=DEBUG
    """
    from pegel.admin.types import ConfigResourceType

    if loggers and broker is None:
        raise click.UsageError("--loggers needs a BROKER")
    kind = ConfigResourceType.BROKER_LOGGER if loggers else ConfigResourceType.BROKER
    await show_configs(kind, "" if broker is None else str(broker), **options)


@cluster.command()
@cluster_options
@json_option()
async def describe(bootstrap: str, timeout: float, as_json: bool) -> None:
    """Show brokers, the controller, and partitions that need attention.

    \b
    pegel cluster describe
    pegel cluster describe --json | jq '.brokers | length'
    """

    from pegel_tools.health.collecting.gaps import Gaps
    from pegel_tools.health.collecting.requests import fresh_cluster, read_quorum
    from pegel_tools.health.collecting.versions import difference, versions_of

    async with connect(bootstrap, timeout) as client:
        found, undecided = await fresh_cluster(client, timeout)
        topics, moves = await asyncio.gather(
            client.admin.list_topics(internal=True, timeout=timeout),
            if_supported(client.admin.list_reassignments(timeout=timeout), []),
        )
        # Only a controller knows them. Without one, this request would hold up the others.
        versions = {} if undecided else await versions_of(client, timeout / 3)
        # Brokers call one of themselves the controller if the active one is no broker.
        gaps = Gaps()
        voting = None if undecided else await read_quorum(client, timeout / 3, gaps)
    if as_json:
        print_json(
            {
                **_document(found, topics, moves),
                "versions": versions,
                "active_controller": None if voting is None else voting.leader_id,
                "controllers": None if voting is None else [v.node_id for v in voting.voters],
                "may_be_outdated": undecided is not None,
            }
        )
    else:
        _print(found, topics, moves, versions, voting)
        warn_unchecked(gaps)
        if hint := difference(versions):
            echo(highlight(hint, "yellow"))
    if undecided is not None:
        warn_outdated()


def _load(topics: list[TopicDescription]) -> dict[int, dict[str, int]]:
    """For each broker: number of partitions led, replicas held, and replicas in sync."""
    load: dict[int, dict[str, int]] = {}

    def count(node_id: int, what: str) -> None:
        entry = load.setdefault(node_id, {"leaders": 0, "replicas": 0, "in_sync": 0})
        entry[what] += 1

    for topic in topics:
        for p in topic.partitions:
            if p.leader >= 0:
                count(p.leader, "leaders")
            for node_id in p.replicas:
                count(node_id, "replicas")
            for node_id in p.isr:
                count(node_id, "in_sync")
    return load


def _totals(topics: list[TopicDescription], moves: list[Reassignment]) -> dict[str, int]:
    from pegel_tools.health.judging.checks.brokers import under_replicated

    partitions = [p for topic in topics for p in topic.partitions]
    return {
        "topics": len(topics),
        "partitions": len(partitions),
        "under_replicated": len(under_replicated(topics, moves)),
        "offline": sum(p.leader < 0 for p in partitions),
        "moving": len(moves),
    }


def _document(
    found: ClusterDescription, topics: list[TopicDescription], moves: list[Reassignment]
) -> dict[str, object]:
    load = _load(topics)
    nothing = {"leaders": 0, "replicas": 0, "in_sync": 0}
    brokers = [
        {
            "id": b.node_id,
            "broker": b.node_id,
            "host": b.host,
            "port": b.port,
            "rack": b.rack,
            "fenced": b.fenced,
            **load.get(b.node_id, nothing),
        }
        for b in found.brokers
    ]
    return {
        "cluster_id": found.cluster_id,
        "controller_id": found.controller_id,
        "brokers": brokers,
        **_totals(topics, moves),
    }


def _print(
    found: ClusterDescription,
    topics: list[TopicDescription],
    moves: list[Reassignment],
    versions: Mapping[int, str],
    voting: QuorumDescription | None,
) -> None:
    totals = _totals(topics, moves)
    echo(
        f"cluster {found.cluster_id}: {counted(len(found.brokers), 'broker')}, "
        f"{counted(totals['topics'], 'topic')}, {counted(totals['partitions'], 'partition')}"
    )
    load = _load(topics)
    rows = []
    for b in found.brokers:
        counts = load.get(b.node_id, {})
        state = highlight("fenced", "red") if b.fenced else highlight("live", "green")
        rows.append(
            [
                b.node_id,
                write_address(b.host, b.port),
                b.rack or "",
                state,
                counts.get("leaders", 0),
                counts.get("replicas", 0),
                counts.get("in_sync", 0),
                *([versions.get(b.node_id, "")] if versions else []),
            ]
        )
    columns = ["broker", "address", "rack", "state", "leads", "replicas", "in sync"]
    columns += ["version"] if versions else []
    print_table(columns, rows, right=(0, 4, 5, 6))
    if voting is not None:
        voters = numbers(voter.node_id for voter in voting.voters)
        echo(f"active controller: node {voting.leader_id} (voters: {voters})")
    if totals["offline"]:
        echo(highlight(f"{counted(totals['offline'], 'partition')} without a leader", "red"))
    if totals["under_replicated"]:
        echo(
            highlight(
                f"{counted(totals['under_replicated'], 'partition')} under-replicated", "yellow"
            )
        )
    if totals["moving"]:
        echo(f"{counted(totals['moving'], 'partition')} moving: pegel cluster moves")
