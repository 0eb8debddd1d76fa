"""``pegel cluster balance``, ``drain``, ``moves``, ``elect`` and ``remove``."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING

import click

from pegel.runtime.scheduling.timeouts import time_limit
from pegel.text.plurals import counted, span
from pegel_tools.cli.cluster.move_progress import apply, pace_text
from pegel_tools.cli.shared.options import cluster_options, connect, explain, fail, json_option, run
from pegel_tools.cli.shared.output import (
    echo,
    highlight,
    is_output_closed,
    numbers,
    print_json,
    print_table,
    warn_unchecked,
)
from pegel_tools.cli.shared.value_types import NODE, RATE, SECONDS
from pegel_tools.cli.shared.vocabulary import partition_argument, preview_options
from pegel_tools.dry_run.quorum_impact import files_of_removed, steps_to_remove
from pegel_tools.health.collecting.optional_apis import if_supported
from pegel_tools.sizes import rate_text, size_text

if TYPE_CHECKING:
    from pegel.admin.types import Reassignment
    from pegel.client import AsyncClient
    from pegel_tools.balance.execution import Cluster
    from pegel_tools.balance.model import Move, Plan
    from pegel_tools.health.judging.rebuilds import Rebuild

ROWS_SHOWN = 40
_LOOK_INTERVAL = 0.02
# The rate of ongoing moves is averaged over this time.
_RATE_SECONDS = 1.0
concurrent_option = click.option(
    "--concurrent",
    default=10,
    show_default=True,
    type=click.IntRange(1, 1000),
    help="Partitions to move at the same time.",
)
limit_option = click.option(
    "--limit",
    type=RATE,
    metavar="RATE",
    help="Maximum copy rate of each broker, such as 20MB/s, until the moves finish. [default: "
    "whatever clients leave unused]",
)


@click.command()
@cluster_options
@preview_options("Carry out the plan. Implied by --watch.", default=None)
@click.option("--watch", is_flag=True, help="Keep checking, and carry out each new plan.")
@click.option(
    "--interval",
    default=60.0,
    show_default=True,
    type=SECONDS,
    metavar="SECONDS",
    help="Time between checks with --watch.",
)
@concurrent_option
@limit_option
@click.option("--all", "show_all", is_flag=True, help=f"Show all moves, not just {ROWS_SHOWN}.")
@json_option("Print the plan as one JSON document (one per check with --watch).")
def balance(
    bootstrap: str,
    timeout: float,
    execute: bool | None,
    watch: bool,
    interval: float,
    concurrent: int,
    limit: float | None,
    show_all: bool,
    as_json: bool,
) -> None:
    """Spread replicas, leaders and bytes evenly over brokers and racks.

    Without --execute, this only shows which replicas would move, and why. Partitions can be
    written throughout. Brokers copy replicas at full speed while idle, and more slowly while
    clients need them. --limit caps the rate of each broker, for all moves in the cluster. It is
    removed when they finish, even if you stop this command first.

    \b
    pegel cluster balance                  show what would move, and why
    pegel cluster balance --execute
    pegel cluster balance --execute --limit 20MB/s
    pegel cluster balance --watch          keep it balanced until Ctrl-C
    """
    carry_out = watch if execute is None else execute

    async def work() -> None:
        from pegel.errors import PegelError
        from pegel_tools.balance.execution import look
        from pegel_tools.balance.planner import plan
        from pegel_tools.dry_run.rights import check_move_rights
        from pegel_tools.health.judging.checks.node_findings import cordoned_text

        were_live: set[int] = set()

        async def once(*, known: bool = False) -> tuple[bool, str]:
            """Whether it is balanced (reported only if not ``known`` yet), and what failed."""
            nonlocal were_live
            found = await look(client.admin, timeout)
            planned = plan(found.brokers, found.partitions)
            live = {broker.node_id for broker in found.brokers if broker.live}
            known, were_live = known and live == were_live, live
            if planned.moves or as_json or not known:
                rebuilds = await _rebuilds(client, found, timeout)
                for broker in found.brokers:
                    if broker.live and broker.is_cordoned:
                        echo(f"pegel: {cordoned_text(broker.node_id)}", err=True)
                show_plan(
                    planned, found, rebuilds, show_all=show_all, as_json=as_json, execute=carry_out
                )
            if not planned.moves:
                return True, ""
            if execute is False:
                await check_move_rights(client, timeout)
            if not carry_out:
                if not as_json:
                    echo("nothing was changed; add --execute to carry out this plan")
                return False, ""
            return False, await apply(
                client, planned.moves, timeout, concurrent, limit, quiet=as_json
            )

        async with connect(bootstrap, timeout) as client:
            balanced, failed = False, ""
            while True:
                try:
                    balanced, failed = await once(known=balanced)
                except PegelError as error:
                    if not watch:
                        raise
                    failed = explain(error)
                if not watch or is_output_closed():
                    break
                if failed:
                    echo(f"pegel: {failed}; checking again in {span(interval)}", err=True)
                await asyncio.sleep(interval)
        if failed:
            fail(failed)

    run(work(), interrupt_code=0 if watch else 1)


@click.command()
@click.argument("node", type=NODE)
@cluster_options
@preview_options("Move the replicas.", default=True)
@concurrent_option
@limit_option
@click.option("--all", "show_all", is_flag=True, help=f"Show all moves, not just {ROWS_SHOWN}.")
@json_option("Print the plan as one JSON document.")
async def drain(
    node: int,
    bootstrap: str,
    timeout: float,
    execute: bool,
    concurrent: int,
    limit: float | None,
    show_all: bool,
    as_json: bool,
) -> None:
    """Empty a broker: move its leaders and replicas to the others without losing anything.

    Then you can stop the broker and remove it (pegel cluster remove). The broker gets no new
    replicas until it is restarted. If too few brokers remain, topics with the default number of
    replicas lose one. The command is refused if such a topic's number was chosen.

    If the broker is down, its replicas are rebuilt from the others now, instead of after
    replica.replacement.timeout.ms. Replicas that cannot be rebuilt stay, and the exit code is 1.

    \b
    pegel cluster drain 3 --dry-run
    pegel cluster drain 3
    pegel cluster drain 3 --limit 20MB/s   copy at most 20 MB/s to each broker
    """
    from pegel_tools.balance.execution import plan_drain
    from pegel_tools.dry_run.rights import check_move_rights

    async with connect(bootstrap, timeout) as client:
        found, planned, stuck = await plan_drain(client, node, timeout, cordons=execute)
        is_down = any(b.node_id == node and not b.live for b in found.brokers)
        if planned.moves or as_json:
            show_plan(planned, found, show_all=show_all, as_json=as_json, execute=execute)
        warn_of_fewer_replicas(planned)
        todo = found.with_moving(planned.moves, lambda move: node in move.removed)
        if todo and execute:
            failed = await apply(client, todo, timeout, concurrent, limit, quiet=as_json)
            if failed:
                fail(failed)
        elif not execute:
            await check_move_rights(client, timeout)
        if stuck:
            fail(
                f"broker {node} cannot be emptied: {counted(len(stuck), 'partition')}, such as "
                f"{min(stuck)}, {'has' if len(stuck) == 1 else 'have'} no spare broker or no "
                "leader to copy from; `pegel cluster health` says which"
            )
        if as_json or (not execute and planned.moves):
            return
        if not execute and todo:
            echo(f"broker {node} is being emptied already: `pegel cluster moves` shows the moves")
        elif is_down:
            echo(
                f"broker {node} is empty: if it is gone for good, run `pegel cluster remove {node}`"
            )
        else:
            steps = steps_to_remove(node, await _voters(client, timeout))
            echo(f"broker {node} is empty: {steps}")


async def _voters(client: AsyncClient, timeout: float) -> set[int]:
    quorum = await if_supported(client.admin.describe_quorum(timeout=timeout), None)
    return {voter.node_id for voter in quorum.voters} if quorum else set()


def warn_of_fewer_replicas(planned: Plan) -> None:
    """Say that a drain's plan lowers the default number of replicas, if it does."""
    shrinking = [move for move in planned.moves if len(move.after) < len(move.before)]
    if shrinking:
        topics = counted(len({move.partition.topic for move in shrinking}), "topic")
        left = counted(min(len(move.after) for move in shrinking), "replica")
        echo(
            f"pegel: this leaves {topics} with {left}, until another broker joins. A default "
            "min.insync.replicas falls to 1, and one that you have set stays",
            err=True,
        )


async def _rebuilds(client: AsyncClient, found: Cluster, timeout: float) -> list[Rebuild]:
    """The brokers that are down and still have replicas, which no plan of ``balance`` moves."""
    from pegel_tools.health.collecting.gaps import Gaps
    from pegel_tools.health.collecting.requests import read_rebuilds

    if all(broker.live for broker in found.brokers):
        return []
    gaps = Gaps()
    cluster = await client.admin.describe_cluster(timeout=timeout)
    rebuilds = await read_rebuilds(client, cluster, timeout, gaps)
    warn_unchecked(gaps)
    return [rebuild for rebuild in rebuilds.values() if rebuild.replicas]


async def change_replication(
    client: AsyncClient,
    topic: str,
    factor: int,
    timeout: float,
    *,
    concurrent: int,
    limit: float | None,
    dry_run: bool,
    quiet: bool,
) -> Plan:
    """Show a plan for a topic's new replication factor, carry it out, and wait for its end."""
    from pegel_tools.balance.execution import look
    from pegel_tools.balance.replication import plan_replication
    from pegel_tools.dry_run.rights import check_move_rights

    await client.admin.describe_topic(topic, timeout=timeout)  # fails if there is no such topic
    found = await look(client.admin, timeout)
    planned = plan_replication(found.brokers, found.partitions, topic, factor)
    if planned.moves and not quiet:
        show_plan(planned, found, show_all=False, as_json=False)
    todo = found.with_moving(planned.moves, lambda move: move.partition.topic == topic)
    first = next(p for p in found.partitions if p.partition.topic == topic)
    if first.may_shrink and not planned.moves and not dry_run:
        # The number was the default until now. This request moves nothing, but makes it a choice.
        targets = {first.partition: first.replicas}
        await client.admin.alter_reassignments(targets, keep_defaults=False, timeout=timeout)
    if todo and not dry_run:
        failed = await apply(
            client, todo, timeout, concurrent, limit, quiet=quiet, keep_defaults=False
        )
        if failed:
            fail(failed)
    elif todo:
        await check_move_rights(client, timeout)
    return planned


@click.command()
@cluster_options
@click.option(
    "--cancel", is_flag=True, help="Cancel all moves; partitions keep their old replicas."
)
@click.option(
    "--limit",
    type=RATE,
    metavar="RATE",
    help="Maximum copy rate of each broker from now on, such as 20MB/s, until the moves finish.",
)
@click.option("--no-limit", is_flag=True, help="Remove the limit now.")
@json_option()
async def moves(
    bootstrap: str,
    timeout: float,
    cancel: bool,
    limit: float | None,
    no_limit: bool,
    as_json: bool,
) -> None:
    """Show, limit or cancel the replica moves in progress, whoever started them.

    \b
    pegel cluster moves
    pegel cluster moves --limit 20MB/s
    pegel cluster moves --cancel
    """
    if cancel + no_limit + (limit is not None) > 1:
        raise click.UsageError("give only one of --cancel, --limit and --no-limit")

    async with connect(bootstrap, timeout) as client:
        found = await client.admin.list_reassignments(timeout=timeout)
        if cancel:
            await _cancel(client, found, timeout)
        elif limit is not None or no_limit:
            await _limit(client, found, limit, timeout)
        else:
            await _show_moves(client, found, timeout, as_json=as_json)


async def _cancel(client: AsyncClient, found: list[Reassignment], timeout: float) -> None:
    targets = {move.partition: None for move in found}
    results = await client.admin.alter_reassignments(targets, timeout=timeout)
    wrong = [f"{r.partition}: {r.error}" for r in results if r.error]
    if wrong:
        fail(f"{len(wrong)} of {counted(len(found), 'move')} could not be cancelled: {wrong[0]}")
    echo(f"cancelled {counted(len(found), 'move')}")


async def _limit(
    client: AsyncClient, found: list[Reassignment], rate: float | None, timeout: float
) -> None:
    from pegel_tools.balance.limit import read_limit, set_limit

    await read_limit(client.admin, timeout)  # fails if limits are not supported
    if rate is not None and not found:
        fail(
            "no replicas are moving; to start moves with a limit, use "
            "`pegel cluster balance --execute --limit RATE`"
        )
    await set_limit(client.admin, rate, timeout)
    if rate is None:
        echo("moves are not limited")
    else:
        echo(f"each broker copies at most {rate_text(rate)} until the moves finish")


async def _show_moves(
    client: AsyncClient, found: list[Reassignment], timeout: float, *, as_json: bool
) -> None:
    from pegel_tools.balance.execution import replica_sizes
    from pegel_tools.balance.limit import read_limit

    sizes = await replica_sizes(client.admin, timeout) if found else {}
    rows = []
    for move in found:
        whole = max((sizes.get((*move.partition, b), 0) for b in move.replicas), default=0)
        copied = sum(sizes.get((*move.partition, b), 0) for b in move.adding)
        rows.append((move, copied, whole * len(move.adding)))
    if as_json:
        print_json(
            {
                "moves": [
                    {
                        "topic": m.partition.topic,
                        "partition": m.partition.partition,
                        "replicas": m.replicas,
                        "adding": m.adding,
                        "removing": m.removing,
                        "bytes_copied": copied,
                        "bytes_to_copy": total,
                    }
                    for m, copied, total in rows
                ]
            }
        )
        return
    if not rows:
        echo("no replicas are moving")
        return
    print_table(
        ["partition", "replicas", "adding", "removing", "copied", "of"],
        [
            [
                m.partition,
                numbers(m.target),
                numbers(m.adding),
                numbers(m.removing),
                size_text(copied),
                size_text(total),
            ]
            for m, copied, total in rows
        ],
        right=(4, 5),
    )
    left = sum(max(0, total - copied) for _, copied, total in rows)
    later = sizes
    if left:
        await asyncio.sleep(_RATE_SECONDS)
        later = await replica_sizes(client.admin, timeout)
        copies = {(*move.partition, broker) for move in found for broker in move.adding}
        # Use only replicas whose size was reported both times. Otherwise all the bytes of a broker
        # that has just come back would count as copied within the interval.
        measured = copies & sizes.keys() & later.keys()
        rate = sum(max(0, later[copy] - sizes[copy]) for copy in measured) / _RATE_SECONDS
        echo(f"{size_text(left)} left to copy; {pace_text(rate, left / rate if rate else None)}")
    replicas = {(*move.partition, broker) for move in found for broker in move.replicas}
    for broker in sorted({broker for _, _, broker in replicas - sizes.keys() - later.keys()}):
        echo(
            f"broker {broker} does not report its replicas, so these sizes may be too low; "
            "`pegel cluster health` shows whether it is down"
        )
    from pegel.errors import PegelError

    with suppress(PegelError):  # other Kafka implementations have no such limit
        limit = await read_limit(client.admin, timeout)
        if limit is not None:
            echo(f"each broker copies at most {rate_text(limit)}; --no-limit removes this limit")


@click.command()
@click.argument("topic", required=False)
@partition_argument()
@cluster_options
@click.option(
    "--unclean",
    is_flag=True,
    help="If there is no leader, elect the best live replica. LOSES records that only others have.",
)
@json_option()
async def elect(
    topic: str | None,
    partition: int | None,
    bootstrap: str,
    timeout: float,
    unclean: bool,
    as_json: bool,
) -> None:
    """Make the preferred replicas lead: of all partitions, of a topic, or of one partition.

    The cluster does this by itself every few seconds; this command does it now.

    \b
    pegel cluster elect
    pegel cluster elect orders 3
    """
    from pegel.types import TopicPartition

    if unclean and topic is None:
        raise click.UsageError("--unclean may lose records, so it needs a TOPIC")

    async with connect(bootstrap, timeout) as client:
        wanted = None
        if topic is not None:
            described = await client.admin.describe_topic(topic, timeout=timeout)
            wanted = [
                TopicPartition(topic, p.partition)
                for p in described.partitions
                if partition in (None, p.partition)
            ]
            if not wanted:
                fail(f"topic {topic} has no partition {partition}")
        results = await client.admin.elect_leaders(wanted, unclean=unclean, timeout=timeout)
    elected = [r for r in results if r.elected]
    wrong = [r for r in results if r.error]
    if as_json:
        print_json(
            {
                "elected": [{"topic": r.topic, "partition": r.partition} for r in elected],
                "failed": [
                    {"topic": r.topic, "partition": r.partition, "error": r.error} for r in wrong
                ],
            }
        )
    else:
        echo(f"elected {counted(len(elected), 'leader')}")
    if wrong:
        first = wrong[0]
        fail(
            f"{counted(len(wrong), 'election')} failed; "
            f"{first.topic}-{first.partition}: {first.error}"
        )


@click.command()
@click.argument("node", type=NODE)
@cluster_options
async def remove(node: int, bootstrap: str, timeout: float) -> None:
    """Remove a broker that is empty and stopped.

    \b
    pegel cluster drain 3        then stop node 3, then
    pegel cluster remove 3
    """
    from pegel_tools.balance.execution import check_nothing_hidden, look

    async with connect(bootstrap, timeout) as client:
        found = await look(client.admin, timeout)
        broker = next((b for b in found.brokers if b.node_id == node), None)
        if broker is None:
            known = numbers(b.node_id for b in found.brokers)
            fail(f"there is no broker {node}; the brokers are {known}")
        held = [p for p in found.partitions if node in p.replicas]
        if held:
            fail(
                f"broker {node} still has {counted(len(held), 'replica')}, including one of "
                f"{held[0].partition}: run `pegel cluster drain {node}` first"
            )
        assert broker is not None
        if broker.live:
            fail(f"broker {node} is running and would register again: stop it first")
        await check_nothing_hidden(client, found, node, timeout)
        voters = await _voters(client, timeout)
        await client.admin.unregister_broker(node, timeout=timeout)
        await until_forgotten(client, node, timeout)
        echo(f"removed broker {node}; {files_of_removed(node, voters)}")


async def until_forgotten(client: AsyncClient, node: int, timeout: float) -> None:
    """Wait until the brokers know that the node is gone, so that nobody is told of it any more."""
    with suppress(TimeoutError):  # then they learn of it later
        async with time_limit(timeout):
            while True:
                brokers = (await client.admin.describe_cluster(timeout=timeout)).brokers
                if all(broker.node_id != node for broker in brokers):
                    return
                await asyncio.sleep(_LOOK_INTERVAL)


# -- output


def show_plan(
    planned: Plan,
    found: Cluster,
    rebuilds: Sequence[Rebuild] = (),
    *,
    show_all: bool,
    as_json: bool,
    execute: bool = False,
) -> None:
    """Show the plan as a diff with reasons, and every broker's share before and after."""
    if as_json:
        print_json(
            {
                **plan_document(planned),
                "rebuilds": [one.document() for one in rebuilds],
                "executed": execute,
            }
        )
        return
    for rebuild in rebuilds:
        for line in rebuild.lines():
            echo(highlight(line, "yellow"))
    if found.moving:
        echo(
            f"{counted(len(found.moving), 'partition')} already moving; the plan takes that into "
            "account"
        )
    if not planned.moves:
        echo("nothing else can be moved now" if rebuilds else "balanced: nothing to move")
        return
    moves = sorted(planned.moves, key=lambda move: move.partition.topic.startswith("__"))
    shown = moves if show_all else moves[:ROWS_SHOWN]
    rows = [
        [m.partition, _diff(m), size_text(m.bytes_to_copy) if m.added else "", "; ".join(m.reasons)]
        for m in shown
    ]
    print_table(["partition", "replicas", "copies", "because"], rows, right=(2,))
    if len(shown) < len(planned.moves):
        echo(f"… and {len(planned.moves) - len(shown)} more (--all shows them)")
    shares = []
    for broker, after in planned.after.items():
        before = planned.before[broker]
        shares.append(
            [
                broker,
                _change(before.replicas, after.replicas),
                _change(before.leaders, after.leaders),
                _change(before.size_bytes, after.size_bytes, size_text),
            ]
        )
    print_table(["broker", "replicas", "leads", "holds"], shares, right=(0,))
    copies = sum(bool(m.added) for m in planned.moves)
    copying = f"{copies} of them by copying {size_text(planned.bytes_to_copy)}"
    changes = counted(len(planned.moves), "partition")
    echo(f"the plan changes {changes}, {copying if copies else 'and copies nothing'}")


def _diff(move: Move) -> str:
    """``1,2,3 -> 1,2,4``, with removed and added replicas in colour."""
    before = ",".join(
        highlight(str(b), "red") if b in move.removed else str(b) for b in move.before
    )
    after = ",".join(highlight(str(b), "green") if b in move.added else str(b) for b in move.after)
    return f"{before} → {after}"


def _change(before: int, after: int, show: Callable[[int], str] = str) -> str:
    return show(after) if show(before) == show(after) else f"{show(before)} → {show(after)}"


def plan_document(planned: Plan) -> dict[str, object]:
    return {
        "moves": [
            {
                "topic": m.partition.topic,
                "partition": m.partition.partition,
                "before": m.before,
                "after": m.after,
                "bytes_to_copy": m.bytes_to_copy,
                "reasons": m.reasons,
            }
            for m in planned.moves
        ],
        "brokers": [
            {
                "id": broker,
                "broker": broker,
                "replicas": [planned.before[broker].replicas, after.replicas],
                "leaders": [planned.before[broker].leaders, after.leaders],
                "bytes": [planned.before[broker].size_bytes, after.size_bytes],
            }
            for broker, after in planned.after.items()
        ],
        "bytes_to_copy": planned.bytes_to_copy,
    }
