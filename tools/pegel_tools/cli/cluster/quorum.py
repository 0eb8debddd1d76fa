"""``pegel cluster quorum``: the controllers, their leader, and the voters."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING

import click

from pegel.text.parsing.addresses import parse_address
from pegel_tools.cli.monitoring.explain import clock_time
from pegel_tools.cli.shared.group import OpenGroup
from pegel_tools.cli.shared.options import cluster_options, connect, json_option, run
from pegel_tools.cli.shared.output import echo, highlight, print_json, print_table
from pegel_tools.cli.shared.times import show_seconds
from pegel_tools.cli.shared.value_types import NODE
from pegel_tools.dry_run.quorum_impact import after_leaving
from pegel_tools.health.judging.losses import voters_without_vote
from pegel_tools.health.local_nodes import how_to_vote, local_nodes

if TYPE_CHECKING:
    from pegel.admin.types import QuorumDescription, QuorumReplica

# Controllers contact each other several times a second, those of Apache Kafka twice.
_SILENT_MS = 1_000


@click.group(cls=OpenGroup, prefix="cluster.quorum.", invoke_without_command=True)
@cluster_options
@json_option()
@click.pass_context
def quorum(context: click.Context, bootstrap: str, timeout: float, as_json: bool) -> None:
    """Show the controllers that vote on the metadata, or change them while the cluster runs.

    \b
    pegel cluster quorum
    pegel cluster quorum add 4@host:9093     controller 4, which is running there
    pegel cluster quorum remove 1
    pegel cluster quorum recover             if most controllers are lost for good
    """
    if context.invoked_subcommand is not None:
        return

    async def work() -> None:
        async with connect(bootstrap, timeout) as client:
            found, cluster = await asyncio.gather(
                client.admin.describe_quorum(timeout=timeout),
                client.admin.describe_cluster(timeout=timeout),
            )
        if as_json:
            print_json(_document(found))
            return
        _print(found)
        for node in local_nodes(cluster.cluster_id).yet_to_vote([v.node_id for v in found.voters]):
            echo(how_to_vote(node))

    run(work())


@quorum.command()
@click.argument("controller", metavar="ID@HOST:PORT")
@cluster_options
async def add(controller: str, bootstrap: str, timeout: float) -> None:
    """Give a running controller a vote.

    Start it with --controllers naming the current voters, and with its own --controller-listen.
    """
    node_id, host, port = parse_controller(controller)
    async with connect(bootstrap, timeout) as client:
        await client.admin.add_controller(node_id, host, port, timeout=timeout)
    echo(f"controller {node_id} has a vote")


@quorum.command()
@click.argument("node", type=NODE)
@cluster_options
async def remove(node: int, bootstrap: str, timeout: float) -> None:
    """Take a controller's vote away; you can stop it afterwards.

    Refused if the other voters could not form a majority without it.
    """
    async with connect(bootstrap, timeout) as client:
        found = await client.admin.describe_quorum(timeout=timeout)
        await client.admin.remove_controller(node, timeout=timeout)
    echo(after_leaving(node, {voter.node_id for voter in found.voters} - {node}))


def parse_controller(controller: str) -> tuple[int, str, int]:
    """Split ID@HOST:PORT. Raises click.BadParameter."""
    node_id, _, address = controller.partition("@")
    try:
        if not (node_id.isascii() and node_id.isdigit() and len(node_id) < 10):
            raise ValueError
        host, port = parse_address(address)
    except ValueError:
        raise click.BadParameter(
            f"{controller!r} is not ID@HOST:PORT, such as 4@127.0.0.1:9093"
        ) from None
    return int(node_id), host, port


def _document(found: QuorumDescription) -> dict[str, object]:
    def shown(replicas: object) -> list[dict[str, object]]:
        assert isinstance(replicas, tuple)
        return [
            {
                "id": r.node_id,
                "address": r.address,
                "log_end_offset": r.log_end_offset,
                "lag": found.high_watermark - r.log_end_offset if r.log_end_offset >= 0 else None,
                "silent_ms": found.silence_ms(r) if r.last_fetch_ms >= 0 else None,
                "directory_id": str(r.directory_id) if r.directory_id else None,
            }
            for r in replicas
        ]

    return {
        "leader_id": found.leader_id,
        "active_controller": found.leader_id,
        "leader_epoch": found.leader_epoch,
        "high_watermark": found.high_watermark,
        "voters": shown(found.voters),
        "observers": shown(found.observers),
    }


def _print(found: QuorumDescription) -> None:
    rows, without_vote = [], voters_without_vote(found)
    for replica in (*found.voters, *found.observers):
        if replica in found.voters and replica.node_id in without_vote:
            continue  # its disk is gone: the next entry is the new one
        if replica.node_id == found.leader_id:
            state = highlight("leads", "green")
        elif replica.node_id in without_vote:
            state = highlight("has no vote yet", "yellow")
        else:
            state = "votes" if replica in found.voters else "observes"
        known = replica.log_end_offset >= 0 and found.silence_ms(replica) <= _SILENT_MS
        lag = max(0, found.high_watermark - replica.log_end_offset) if known else "?"
        rows.append([replica.node_id, state, replica.address or "", lag, _heard(found, replica)])
    echo(f"metadata log at offset {found.high_watermark}, epoch {found.leader_epoch}")
    print_table(["node", "state", "address", "behind", "heard"], rows, right=(0, 3))
    for node_id in sorted(without_vote):
        echo(f"the disk of node {node_id} was replaced: it votes again once it has caught up")


def _heard(found: QuorumDescription, replica: QuorumReplica) -> str:
    """When the leader last heard from it."""
    silence = found.silence_ms(replica)
    if silence > _SILENT_MS:
        if replica.last_fetch_ms < 0:
            return highlight("does not answer", "red")
        # A leader that has just been elected knows nothing about the time before that.
        least = " at least" if replica.last_caught_up_ms < 0 else ""
        since = clock_time(replica.last_fetch_ms)
        return highlight(f"has not answered since {since}{least}", "red")
    if replica.node_id == found.leader_id or replica.last_fetch_ms < 0:
        return ""
    return f"{show_seconds(max(0, silence) / 1000)} ago"
