"""``pegel transactions``: open transactions, which of them block consumers, and how to end them."""

from __future__ import annotations

import time
from typing import TYPE_CHECKING

import click

from pegel.text.plurals import counted
from pegel_tools.cli.shared.group import Group
from pegel_tools.cli.shared.login import as_seen
from pegel_tools.cli.shared.options import cluster_options, connect, json_option
from pegel_tools.cli.shared.output import echo, highlight, print_json, print_table, warn_unchecked
from pegel_tools.cli.shared.times import show_seconds

if TYPE_CHECKING:
    from pegel.admin.types import HeldBack, TransactionDescription


@click.group(cls=Group)
def transactions() -> None:
    """Inspect transactions, and abort those that block consumers.

    \b
    pegel transactions list --open
    pegel transactions describe billing-1
    pegel transactions abort billing-1
    pegel transactions hanging
    """


@transactions.command("list")
@cluster_options
@click.option("--open", "only_open", is_flag=True, help="Only those with an open transaction.")
@json_option()
async def list_transactions(bootstrap: str, timeout: float, only_open: bool, as_json: bool) -> None:
    """List the transactional ids of producers, longest open transaction first.

    \b
    pegel transactions list
    pegel transactions list --open --json |
        jq -r '.transactions[].transactional_id'
    """
    from pegel.admin.types import OPEN_STATES
    from pegel_tools.health.collecting.gaps import Gaps
    from pegel_tools.health.collecting.listings import listed_transactions
    from pegel_tools.health.judging.unchecked import Unchecked

    async with connect(bootstrap, timeout) as client:
        listed, why_incomplete = await listed_transactions(
            client.admin, timeout, OPEN_STATES if only_open else ()
        )
        names = [t.transactional_id for t in listed]
        described = await client.admin.describe_transactions(names, timeout=timeout)
    gaps = Gaps([Unchecked("transactions", why_incomplete)])
    warn_unchecked(gaps)
    found = sorted(described.values(), key=lambda t: t.started_ms or 1 << 62)
    if as_json:
        print_json({"transactions": [_document(t) for t in found], "unchecked": gaps.document()})
    elif not found and gaps.found:
        echo("the other coordinators list none")
    elif not found:
        none = "no transaction is open" if only_open else "no producer has a transactional id"
        echo(f"{none}{as_seen()}")
    else:
        columns = [
            "transactional id",
            "state",
            "open for",
            "partitions",
            "producer",
            "epoch",
            "coordinator",
        ]
        print_table(columns, [_row(t) for t in found], right=(3, 4, 5, 6))


@transactions.command()
@click.argument("transactional_ids", metavar="TRANSACTIONAL_ID…", nargs=-1, required=True)
@cluster_options
@json_option()
async def describe(
    transactional_ids: tuple[str, ...], bootstrap: str, timeout: float, as_json: bool
) -> None:
    """Show what the coordinators know about transactional ids, including their partitions."""
    from pegel.errors import PegelError

    async with connect(bootstrap, timeout) as client:
        found = await client.admin.describe_transactions(transactional_ids, timeout=timeout)
    for name in transactional_ids:
        if name not in found:
            raise PegelError(
                f"no producer has the transactional id {name!r}: `pegel transactions list` "
                "shows the existing ones"
            )
    if as_json:
        print_json({"transactions": [_document(t) for t in found.values()]})
        return
    for t in found.values():
        echo(
            f"{t.transactional_id}: {_state(t)}; producer {t.producer_id}, epoch "
            f"{t.producer_epoch}; coordinator: broker {t.coordinator}"
        )
        if t.started_ms is not None:
            echo(f"  open for {_open_for(t)}; the brokers abort it after {t.timeout:g} s")
        for tp in t.partitions:
            echo(f"  {tp}")


@transactions.command()
@click.argument("transactional_id")
@cluster_options
async def abort(transactional_id: str, bootstrap: str, timeout: float) -> None:
    """Abort a producer's open transaction, and fence the producer.

    Consumers of committed records never see the transaction. The producer cannot write any more; if
    it is still running, restart it. For transactions that no coordinator knows, use `pegel
    transactions hanging --abort`.

    An engine such as Flink may still commit the transaction, even after its job has stopped: it
    does so when it recovers from a checkpoint. An abort then loses records, so restore the job
    instead.

    \b
    pegel transactions abort billing-1
    """
    async with connect(bootstrap, timeout) as client:
        await client.admin.abort_transaction(transactional_id, timeout=timeout)
    echo(f"{transactional_id} has no open transaction, and its last producer is fenced")


@transactions.command()
@click.argument("topics", metavar="[TOPIC]…", nargs=-1)
@cluster_options
@click.option(
    "--abort", "aborts", is_flag=True, help="Abort them; their records are not committed."
)
@json_option()
async def hanging(
    topics: tuple[str, ...], bootstrap: str, timeout: float, aborts: bool, as_json: bool
) -> None:
    """Find transactions that no coordinator knows, and that therefore never end.

    They block consumers of committed records, and the compaction of old records. Exits with 1
    if a partition cannot be judged, for example because it or a coordinator is offline.

    Before you use --abort, find out who wrote the records. An engine such as Flink may still count
    on committing them, and does not write them again.

    \b
    pegel transactions hanging                  # in all topics
    pegel transactions hanging orders --abort
    """
    from pegel.errors import PegelError
    from pegel_tools.health.collecting.hanging import abort_all_hanging, search

    async with connect(bootstrap, timeout) as client:
        found, unknown = await (abort_all_hanging if aborts else search)(
            client.admin, topics, timeout
        )
    if as_json:
        print_json(
            {
                "hanging": [_held_document(held) for held in found],
                "aborted": aborts,
                "unknown": [
                    {"topic": tp.topic, "partition": tp.partition, "reason": reason}
                    for tp, reason in sorted(unknown.items())
                ],
            }
        )
    elif not (found or unknown):
        echo(f"there are no hanging transactions{f' in topics{as_seen()}' if as_seen() else ''}")
    elif found:
        rows = [
            [
                held.partition.topic,
                held.partition.partition,
                held.producer.open_since_offset,
                _ago(held.producer.last_written_ms),
                held.records,
                held.producer.producer_id,
            ]
            for held in found
        ]
        columns = ["topic", "partition", "offset", "last write", "holds back", "producer"]
        print_table(columns, rows, right=(1, 2, 4, 5), keys=2)
        if aborts:
            echo(f"{counted(len(found), 'transaction')} aborted")
        else:
            echo(highlight("--abort aborts them; their records are not committed", "yellow"))
            echo("an engine such as Flink may still count on them, and not write them again")
    if unknown:
        first = next(iter(unknown))
        more = f" (and in {len(unknown) - 1} more, see --json)" if len(unknown) > 1 else ""
        raise PegelError(
            f"cannot tell whether a transaction hangs in {first}{more}: {unknown[first]}"
        )


def _row(t: TransactionDescription) -> list[object]:
    return [
        t.transactional_id,
        _state(t),
        _open_for(t),
        len(t.partitions),
        t.producer_id,
        t.producer_epoch,
        t.coordinator,
    ]


def _state(t: TransactionDescription) -> str:
    return highlight(t.state, "yellow") if t.is_open else t.state


def _open_for(t: TransactionDescription) -> str:
    return "" if t.started_ms is None else _ago(t.started_ms, "")


def _ago(at_ms: int, ago: str = " ago") -> str:
    return "?" if at_ms < 0 else show_seconds(max(0.0, time.time() - at_ms / 1000)) + ago


def _document(t: TransactionDescription) -> dict[str, object]:
    return {
        "transactional_id": t.transactional_id,
        "state": t.state,
        "open": t.is_open,
        "started_ms": t.started_ms,
        "timeout": t.timeout,
        "producer_id": t.producer_id,
        "producer_epoch": t.producer_epoch,
        "coordinator": t.coordinator,
        "partitions": [{"topic": tp.topic, "partition": tp.partition} for tp in t.partitions],
    }


def _held_document(held: HeldBack) -> dict[str, object]:
    return {
        "topic": held.partition.topic,
        "partition": held.partition.partition,
        "offset": held.producer.open_since_offset,
        "records": held.records,
        "producer_id": held.producer.producer_id,
        "producer_epoch": held.producer.producer_epoch,
        "last_written_ms": held.producer.last_written_ms,
    }
