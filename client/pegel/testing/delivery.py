"""Checks what consumers read against what producers were promised (after Jepsen's kafka workload).

Values are unique. A history consists of sends with their outcome, reads made while the cluster was
running, and the log as read at the very end. Findings are sentences, grouped by kind.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable
from dataclasses import dataclass, field

Place = tuple[str, int]  # topic and partition


@dataclass(slots=True)
class Sent:
    """One value that was sent. ``order`` counts the sends of one producer to one partition.

    ``offset``: where it was acknowledged; None if it was not, in which case it may or may not be in
    the log. ``durable``: it was sent with acks=all; ``once``: the producer was idempotent.
    """

    value: bytes
    producer: str
    place: Place
    order: int
    durable: bool = True
    once: bool = True
    acknowledged: bool = False
    offset: int | None = None


OUT_OF_REACH = 2**63 - 1  # as a log start offset: everything that was read is older


@dataclass(slots=True)
class History:
    """What the clients of one run observed."""

    sent: dict[bytes, Sent] = field(default_factory=dict)
    # By reader and partition: (offset, value) in reading order, one list per start of the reader.
    reads: dict[tuple[str, Place], list[list[tuple[int, bytes]]]] = field(
        default_factory=lambda: defaultdict(list)
    )
    # The log at the end, from its log start offset, which is in ``log_starts``.
    final: dict[Place, list[tuple[int, bytes]]] = field(default_factory=dict)
    log_starts: dict[Place, int] = field(default_factory=dict)
    # For one consumer group: the offsets that any member read, the highest acknowledged commit, and
    # the committed offsets at the end.
    group_reads: dict[Place, set[int]] = field(default_factory=lambda: defaultdict(set))
    group_commits: dict[Place, int] = field(default_factory=dict)
    group_final: dict[Place, int] = field(default_factory=dict)
    # Topics that were deleted while in use: no guarantees apply to them.
    given_up: set[str] = field(default_factory=set)
    # Whether deleting old records was requested, by retention or DeleteRecords. Otherwise each log
    # must begin at offset 0.
    deletes_old: bool = False

    def send(self, sent: Sent) -> Sent:
        assert sent.value not in self.sent, "values are unique"
        self.sent[sent.value] = sent
        return sent

    def read_to(self, reader: str, place: Place) -> int:
        """The offset after the last that this reader has read, across restarts; 0 if none."""
        parts = self.reads.get((reader, place), ())
        return max((part[-1][0] + 1 for part in parts if part), default=0)

    def allow_twice(self, producer: str) -> None:
        """Allow the producer's records to be in the log more than once, and thus out of order."""
        for sent in self.sent.values():
            if sent.producer == producer:
                sent.once = False

    def leave_out(self, places: Iterable[Place]) -> None:
        """Ignore the final contents of these logs, as they cannot be read."""
        left_out = set(places)
        for place in left_out:
            self.log_starts[place] = OUT_OF_REACH
        for sent in self.sent.values():
            if sent.place in left_out and (sent.offset is None or sent.offset < 0):
                sent.durable = False


@dataclass(slots=True)
class Verdict:
    """Findings by kind; a kind without findings is absent."""

    findings: dict[str, list[str]] = field(default_factory=dict)
    sent: int = 0
    acknowledged: int = 0
    read: int = 0

    def add(self, kind: str, text: str) -> None:
        self.findings.setdefault(kind, []).append(text)

    @property
    def lines(self) -> list[str]:
        return [f"{kind}: {text}" for kind in sorted(self.findings) for text in self.findings[kind]]


def judge(history: History) -> Verdict:
    """Find everything that violates a guarantee."""
    verdict = Verdict(sent=len(history.sent))
    logs = {place: dict(log) for place, log in history.final.items()}
    for place, log in history.final.items():
        if place[0] not in history.given_up:
            _check_log(history, verdict, place, log)
    values: dict[tuple[Place, int], bytes] = {}
    for sent in history.sent.values():
        if sent.acknowledged:
            verdict.acknowledged += 1
        if sent.place[0] in history.given_up or not sent.durable or not sent.acknowledged:
            continue
        _check_acknowledged(history, verdict, sent, logs.get(sent.place, {}))
        if sent.offset is not None and sent.offset >= 0:
            values[sent.place, sent.offset] = sent.value
    for (reader, place), parts in sorted(history.reads.items()):
        if place[0] in history.given_up:
            continue
        for read in parts:
            verdict.read += len(read)
            _check_read(
                history,
                verdict,
                reader,
                place=place,
                read=read,
                log=logs.get(place, {}),
                values=values,
            )
    for place in sorted(history.group_final.keys() | history.group_commits.keys()):
        # If the group has no offset for a partition, it starts from 0 again.
        _check_group(history, verdict, place, history.group_final.get(place, 0))
    return verdict


def _check_group(history: History, verdict: Verdict, place: Place, committed: int) -> None:
    """At-least-once: no record before the committed offset was skipped, and no commit was lost."""
    where = f"{place[0]}-{place[1]}"
    start = history.log_starts.get(place, 0)
    missed = [o for o in range(start, committed) if o not in history.group_reads[place]]
    if missed:
        verdict.add("left out", f"{where}: committed {committed}, nobody read {missed[:5]}")
    if committed < history.group_commits.get(place, 0):
        verdict.add(
            "commit undone",
            f"{where}: {history.group_commits[place]} was committed, now {committed}",
        )


def _check_log(
    history: History, verdict: Verdict, place: Place, log: list[tuple[int, bytes]]
) -> None:
    where = f"{place[0]}-{place[1]}"
    seen: dict[bytes, int] = {}
    last: dict[str, tuple[int, bytes]] = {}
    expected = history.log_starts.get(place, 0)
    if expected > 0 and not history.deletes_old:
        verdict.add("deleted", f"{where} begins at offset {expected}, and nobody asked for that")
    for offset, value in log:
        if offset != expected:
            verdict.add("hole", f"{where} goes from offset {expected - 1} to {offset}")
        expected = offset + 1
        sent = history.sent.get(value)
        if sent is None or sent.place != place:
            verdict.add("phantom", f"{where}@{offset} holds {value!r}, which was not sent there")
            continue
        if sent.once and value in seen:
            verdict.add("doubled", f"{where}: {value!r} is at {seen[value]} and at {offset}")
        seen.setdefault(value, offset)
        if sent.once:
            order, before = last.get(sent.producer, (-1, b""))
            if sent.order < order:
                verdict.add("reordered", f"{where}@{offset}: {value!r} comes after {before!r}")
            last[sent.producer] = max((order, before), (sent.order, value))


def _check_acknowledged(
    history: History, verdict: Verdict, sent: Sent, log: dict[int, bytes]
) -> None:
    where = f"{sent.place[0]}-{sent.place[1]}"
    if sent.offset is None or sent.offset < 0:
        if sent.value not in log.values():
            verdict.add("lost", f"{where}: {sent.value!r}, acknowledged, is nowhere")
        return
    if sent.offset < history.log_starts.get(sent.place, 0):
        return  # deleted; ``_check_log`` checks whether deletion was requested
    found = log.get(sent.offset)
    if found is None:
        verdict.add("lost", f"{where}@{sent.offset}: {sent.value!r}, acknowledged, is not there")
    elif found != sent.value:
        kind = "lost" if sent.value not in log.values() else "moved"
        verdict.add(kind, f"{where}@{sent.offset}: {sent.value!r}, acknowledged, became {found!r}")


def _check_read(
    history: History,
    verdict: Verdict,
    reader: str,
    place: Place,
    read: list[tuple[int, bytes]],
    log: dict[int, bytes],
    values: dict[tuple[Place, int], bytes],
) -> None:
    where = f"{reader} in {place[0]}-{place[1]}"
    before: int | None = None
    for offset, value in read:
        if before is not None and offset != before + 1:
            kind = "skipped" if offset > before else "went back"
            verdict.add(kind, f"{where}: from offset {before} to {offset}")
        before = offset
        if value not in history.sent:
            verdict.add("phantom", f"{where}@{offset} read {value!r}, which nobody sent")
        known = values.setdefault((place, offset), value)
        if known != value:
            verdict.add("two values", f"{where}@{offset}: {known!r} and {value!r}")
        if offset >= history.log_starts.get(place, 0) and log.get(offset) != value:
            verdict.add(
                "read and gone", f"{where}@{offset}: {value!r} was read, now {log.get(offset)!r}"
            )
