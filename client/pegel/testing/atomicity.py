"""Checks that the writes and reads of a transaction take effect together, or not at all.

Each transaction reads a range of offsets from some source partitions and writes unique values to
several other partitions. Its expected outcome is what its producer was told; if the producer was
told nothing, either all of the transaction or none of it must be visible. Findings are sentences,
like those of ``delivery``.
"""

from __future__ import annotations

from collections import defaultdict
from dataclasses import dataclass, field
from enum import Enum

from pegel.testing.delivery import Place, Verdict


class TransactionOutcome(Enum):
    """The outcome known to the producer. OPEN: it never ended, so nobody may see its records."""

    OPEN = "open"
    COMMITTED = "committed"
    ABORTED = "aborted"
    UNKNOWN = "unknown"


@dataclass(slots=True, eq=False)
class Transaction:
    """One transaction, as its producer saw it.

    ``read``: by source partition, the offsets that the transaction commits as consumed.
    """

    name: str
    written: dict[bytes, Place] = field(default_factory=dict)
    read: dict[Place, list[int]] = field(default_factory=dict)
    outcome: TransactionOutcome = TransactionOutcome.OPEN


@dataclass(slots=True)
class Ledger:
    """What the clients of one run observed; all consumers used read_committed.

    Attributes:
        reads: by reader and partition, one list per start of the reader: (offset, value) in reading
            order.
        final: the contents of each partition at the end, as (offset, value).
        group_final: the final committed offsets of the transactions' consumer group.
    """

    transactions: list[Transaction] = field(default_factory=list)
    reads: dict[tuple[str, Place], list[list[tuple[int, bytes]]]] = field(
        default_factory=lambda: defaultdict(list)
    )
    final: dict[Place, list[tuple[int, bytes]]] = field(default_factory=dict)
    group_final: dict[Place, int] = field(default_factory=dict)

    def begin(self, name: str) -> Transaction:
        transaction = Transaction(name)
        self.transactions.append(transaction)
        return transaction


def judge(ledger: Ledger) -> Verdict:
    """Find everything that violates a guarantee of transactions."""
    verdict = Verdict()
    seen: dict[bytes, tuple[Place, int]] = {}
    for place, log in sorted(ledger.final.items()):
        for offset, value in log:
            if value in seen:
                verdict.add(
                    "doubled", f"{value!r} is at {_at(*seen[value])} and {_at(place, offset)}"
                )
            seen[value] = place, offset
    visible = [one for one in ledger.transactions if _check_whole(ledger, verdict, one, seen)]
    known = {value for one in ledger.transactions for value in one.written}
    for value in sorted(seen.keys() - known):
        verdict.add("phantom", f"{value!r} belongs to no transaction")
    _check_offsets(ledger, verdict, visible)
    for (reader, place), parts in sorted(ledger.reads.items()):
        for part in parts:
            verdict.read += len(part)
            if place in ledger.final:
                _check_read(verdict, reader, place, part, ledger.final[place])
    return verdict


def _at(place: Place, offset: int) -> str:
    return f"{place[0]}-{place[1]}@{offset}"


def _check_whole(
    ledger: Ledger, verdict: Verdict, one: Transaction, seen: dict[bytes, tuple[Place, int]]
) -> bool:
    """Whether the records of the transaction are expected to be visible."""
    verdict.sent += len(one.written)
    wanted = {value: place for value, place in one.written.items() if place in ledger.final}
    there = [value for value, place in wanted.items() if value in seen and seen[value][0] == place]
    missing = [value for value in wanted if value not in there]
    if one.outcome is TransactionOutcome.COMMITTED:
        verdict.acknowledged += len(one.written)
        if missing:
            verdict.add("lost", f"{missing[0]!r} of {one.name}, which was committed")
        return True
    if there and one.outcome is not TransactionOutcome.UNKNOWN:
        verdict.add("not isolated", f"{there[0]!r} of {one.name}, which is {one.outcome.value}")
    if there and missing:
        verdict.add("torn", f"{one.name}: {there[0]!r} is there, and {missing[0]!r} is not")
    return bool(there)


def _check_offsets(ledger: Ledger, verdict: Verdict, visible: list[Transaction]) -> None:
    """Offsets are committed together with the output, so each record is processed exactly once."""
    through: dict[Place, dict[int, str]] = defaultdict(dict)
    for one in visible:
        for place, offsets in one.read.items():
            for offset in offsets:
                first = through[place].setdefault(offset, one.name)
                if first != one.name:
                    verdict.add(
                        "read twice", f"{_at(place, offset)} went into {first} and {one.name}"
                    )
    for place in sorted(through.keys() | ledger.group_final.keys()):
        committed = ledger.group_final.get(place, 0)
        left_out = [offset for offset in range(committed) if offset not in through[place]]
        if left_out:
            verdict.add(
                "left out",
                f"{_at(place, left_out[0])}: {committed} is committed, but produced no output",
            )
        beyond = [offset for offset in through[place] if offset >= committed]
        if beyond:
            verdict.add(
                "commit undone",
                f"{_at(place, min(beyond))} went into {through[place][min(beyond)]}, and only "
                f"{committed} is committed",
            )


def _check_read(
    verdict: Verdict,
    reader: str,
    place: Place,
    read: list[tuple[int, bytes]],
    final: list[tuple[int, bytes]],
) -> None:
    """A reader must get exactly what is there at the end, from its first to its last offset."""
    if not read:
        return
    log = dict(final)
    for offset, value in read:
        if log.get(offset) != value:
            verdict.add("not isolated", f"{reader} read {value!r} at {_at(place, offset)}")
    got = {offset for offset, _ in read}
    skipped = [offset for offset in log if read[0][0] < offset < read[-1][0] and offset not in got]
    if skipped:
        verdict.add(
            "skipped", f"{reader} read {log[skipped[0]]!r} at {_at(place, skipped[0])} never"
        )
    if [offset for offset, _ in read] != sorted(got):
        verdict.add("reordered", f"{reader} read {place[0]}-{place[1]} out of order")
