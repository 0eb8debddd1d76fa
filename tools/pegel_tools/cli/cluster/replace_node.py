"""``pegel cluster replace``: gives a lost node's vote and replicas to others, and removes it."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING

import click

from pegel.runtime.scheduling.timeouts import time_limit
from pegel_tools.cli.cluster.balance import (
    concurrent_option,
    limit_option,
    show_plan,
    until_forgotten,
    warn_of_fewer_replicas,
)
from pegel_tools.cli.cluster.move_progress import apply
from pegel_tools.cli.cluster.quorum import parse_controller
from pegel_tools.cli.shared.options import cluster_options, connect, fail
from pegel_tools.cli.shared.output import echo
from pegel_tools.cli.shared.value_types import NODE
from pegel_tools.cli.shared.vocabulary import preview_options
from pegel_tools.health.judging.losses import SILENT_MS
from pegel_tools.health.local_nodes import local_nodes

if TYPE_CHECKING:
    from pegel import AsyncClient

_LOOK_INTERVAL = 0.25
# Seconds for which a node that has just died may still count as running.
_SETTLING_TIME = SILENT_MS / 1000 + 1
_CONNECT_TIMEOUT = 2.0


@click.command()
@click.argument("node", type=NODE, required=False)
@cluster_options
@click.option(
    "--voter",
    metavar="ID@HOST:PORT",
    help="The running controller that gets the lost node's vote. [default: the one that "
    "`pegel cluster add` runs in this directory]",
)
@preview_options("Replace the node.", default=True)
@concurrent_option
@limit_option
async def replace(
    node: int | None,
    bootstrap: str,
    timeout: float,
    voter: str | None,
    execute: bool,
    concurrent: int,
    limit: float | None,
) -> None:
    """Replace a node that is lost for good.

    Start a spare node first. This command gives the spare the lost node's vote, if it had one,
    rebuilds its replicas on the live brokers, and removes it from the cluster. NODE may be left
    out if only one node is down. A running node is refused. If you interrupt the command, run it
    again.

    \b
    pegel cluster replace --dry-run
    pegel cluster replace
    pegel cluster replace 2 --voter 4@broker-4:9093
    """
    from pegel_tools.balance.execution import look, plan_drain
    from pegel_tools.balance.model import Plan
    from pegel_tools.balance.replacement import (
        check_replaceable,
        check_successor,
        lost_node,
        next_voter,
    )
    from pegel_tools.dry_run.rights import check_move_rights

    if voter is not None:
        parse_controller(voter)
    async with connect(bootstrap, timeout) as client:
        admin = client.admin
        running = await _running(client, timeout)
        quorum = await admin.describe_quorum(timeout=timeout)
        found = await look(admin, timeout)
        cluster = await admin.describe_cluster(timeout=timeout)
        here = local_nodes(cluster.cluster_id)
        voters = [v.node_id for v in quorum.voters]
        lost = lost_node(node, found.brokers, voters, set(voters) - running, running)
        check_replaceable(lost, found.brokers, found.partitions)
        local = [one for one in here.yet_to_vote(voters) if here.pid(parse_controller(one)[0])]
        successor = next_voter(lost, voters, [voter] if voter else local)
        if successor is not None:
            check_successor(*parse_controller(successor), lost, cluster, quorum)
        elif voter is not None and parse_controller(voter)[0] not in voters:
            echo(f"--voter is not used: no controller has to take the place of node {lost}")
        is_broker = any(b.node_id == lost for b in found.brokers)
        planned = Plan((), {}, {})
        if is_broker:
            found, planned, _ = await plan_drain(client, lost, timeout, cordons=execute)
        warn_of_fewer_replicas(planned)
        if not execute:
            await check_move_rights(client, timeout)
            if successor is not None:
                await _check_listening(successor)
            if planned.moves:
                show_plan(planned, found, show_all=False, as_json=False)
            vote = f", and {successor} would get its vote" if successor else ""
            echo(f"node {lost} would be removed{vote}")
            if successor is not None and voter is not None:
                echo("that port is open; the controller's id is checked when it gets the vote")
            return

        echo(f"replacing node {lost}")
        # The vote goes first: copying can take hours, in which the quorum could not lose a node.
        if successor is not None:
            node_id, host, port = parse_controller(successor)
            await admin.add_controller(node_id, host, port, timeout=timeout)
            echo(f"controller {node_id} has a vote")
        if lost in voters:
            await admin.remove_controller(lost, timeout=timeout)
            echo(f"controller {lost} no longer votes")
        todo = found.with_moving(planned.moves, lambda move: lost in move.removed)
        if todo and (failed := await apply(client, todo, timeout, concurrent, limit, quiet=False)):
            fail(failed)
        if is_broker:
            found = await look(admin, timeout)
            if any(b.node_id == lost and b.live for b in found.brokers):
                fail(f"broker {lost} has come back: stop it, and run this command again")
            if any(lost in p.replicas for p in found.partitions):
                fail(f"broker {lost} got new replicas meanwhile: run this command again")
            await admin.unregister_broker(lost, timeout=timeout)
            await until_forgotten(client, lost, timeout)
        echo(f"removed node {lost}; its files stay where they are until you delete them")


async def _running(client: AsyncClient, timeout: float) -> set[int]:
    """The nodes that health's ``spare`` has as running. The rest of health needs more rights."""
    from pegel_tools.health.collecting.fenced import fenced_but_running
    from pegel_tools.health.judging.sparing import spare_nodes

    now = asyncio.get_running_loop().time
    settled_at = now() + _SETTLING_TIME
    while True:
        is_last = now() >= settled_at
        cluster = await client.admin.describe_cluster(timeout=timeout)
        quorum = await client.admin.describe_quorum(timeout=timeout)
        fenced = await fenced_but_running(client, cluster, quorum, timeout / 3)
        running = {one.node for one in spare_nodes(cluster, quorum, None, fenced) if one.running}
        if is_last or not any(b.fenced and b.node_id in running for b in cluster.brokers):
            return running
        await asyncio.sleep(_LOOK_INTERVAL)


async def _check_listening(controller: str) -> None:
    """Fail unless the port is open. Only other controllers can ask a controller for its id."""
    from pegel.errors import in_words
    from pegel.runtime.networks.network import RealNetwork

    _, host, port = parse_controller(controller)
    try:
        async with time_limit(_CONNECT_TIMEOUT):
            transport, _ = await RealNetwork().connect(asyncio.Protocol, host, port)
    except OSError as error:
        why = "no response" if isinstance(error, TimeoutError) else in_words(error)
        fail(
            f"controller {controller} cannot be reached from here ({why}): start it, or correct "
            "--voter"
        )
    transport.close()
