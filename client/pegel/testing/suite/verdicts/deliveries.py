"""Determines what became of each record that the tested code wrote. Pure.

It compares what the clients were told with the current logs. ``causes`` explains why something went
wrong, ``timeline`` shows what happened when.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass
from functools import cached_property

from pegel.testing.suite.messages.events import (
    Acquire,
    AnyRecord,
    Begin,
    Commit,
    Delete,
    Event,
    Log,
    Note,
    Occasion,
    Place,
    Read,
    Restart,
    Write,
    notes_about,
)
from pegel.testing.suite.verdicts import causes, jobs, timeline
from pegel.testing.suite.verdicts.commits import CommitRewind, in_effect, taken_back
from pegel.testing.suite.verdicts.history import History
from pegel.testing.suite.verdicts.jobs import Jobs, Problem
from pegel.testing.suite.verdicts.sends import Send, identity, lasting, sends
from pegel.testing.suite.verdicts.timeline import shown
from pegel.text.plurals import counted

_WAS_REPORTED = "; the program was told, by its delivery callback or future, and has to act on that"
_AT_LEAST_ONCE = "Kafka delivers at least once, so the handler must tolerate duplicates"
_NAMED = 3  # how many records that were read again are listed as explanations


@dataclass(frozen=True, slots=True, repr=False)
class Finding:
    """Something that happened to a record; the text says what, and why.

    ``partition`` is -1 if the finding concerns a whole topic; ``topic`` is empty if it concerns no
    topic.
    """

    topic: str
    partition: int
    value: bytes | None
    text: str

    def __str__(self) -> str:
        where = f"{self.topic}-{self.partition}" if self.partition >= 0 else self.topic
        return f"{where}: {self.text}" if where else self.text

    __repr__ = __str__  # what an assertion shows


class Deliveries:
    """What was written, lost, duplicated, reordered, read and committed in one test.

    Each list is empty if all is well: ``assert not kafka.deliveries.problems``.

    Args:
        make_sure: called before anything is reported missing. It heals all faults, asks all
            replicas, and returns the result.
    """

    def __init__(
        self,
        history: History,
        logs: Mapping[Place, Log],
        make_sure: Callable[[], Deliveries] | None = None,
    ) -> None:
        self._history = history
        self._logs = logs
        self._make_sure = make_sure

    @cached_property
    def _sure(self) -> Deliveries:
        if self._make_sure is not None and self.is_in_doubt:
            return self._make_sure()
        return self

    @property
    def is_in_doubt(self) -> bool:
        """Whether something seems to be missing now."""
        return bool(self._lost or self._refused)

    def may_still_come(self, connected: Collection[str]) -> bool:
        """Whether a client that is still connected may yet write what is missing."""
        return any(
            last.client in connected and (last.error is None or last.error.retriable)
            for last in (send.tries[-1] for send in self._missing)
        )

    @cached_property
    def _events(self) -> list[Event]:
        return self._history.current

    @cached_property
    def _sends(self) -> list[Send]:
        return sends(self._events)

    # -- producers

    @property
    def acknowledged(self) -> list[bytes | None]:
        """The values that were acknowledged to a producer, in the order in which they were sent."""
        return [send.record.value for send in self._sends if send.offset is not None]

    @property
    def lost(self) -> list[Finding]:
        """Records that were acknowledged but are gone: lost, or deleted unread by retention."""
        return self._sure._lost

    @cached_property
    def _lost(self) -> list[Finding]:
        found = []
        for send in self._sends:
            log = self._logs.get(send.place)
            if send.offset is None or log is None or _holds(log, send):
                continue
            if send.offset < self._deleted.get(send.place, 0):
                continue  # the tested code deleted it
            value = shown(send.record.value)
            if send.offset < log.start:
                if send.offset not in self._read_offsets[send.place]:
                    why = self._since(send.tries[-1].at) or "retention"
                    found.append(_finding(send, f"{value} was deleted unread ({why})"))
                continue
            alone = send.tries[-1].acks != -1
            acks = "by its leader alone (acks=1) " if alone else ""
            why = self._since(send.tries[-1].at) or "not caused by this test"
            advice = ": acks=all waits for the others" if alone else ""
            text = f"{value} was acknowledged {acks}at {send.offset} and is gone ({why}){advice}"
            found.append(_finding(send, text))
        return found

    @cached_property
    def _deleted(self) -> dict[Place, int]:
        """The offsets before which the tested code has deleted all records."""
        return {
            (event.topic, event.partition): event.offset
            for event in self._events
            if isinstance(event, Delete) and event.partition is not None
        }

    @property
    def refused(self) -> list[Finding]:
        """Records that were sent, but not acknowledged, written or replaced by an equivalent."""
        return self._sure._refused

    @cached_property
    def _missing(self) -> list[Send]:
        """Records that no broker has acknowledged and that are not in the log."""
        return [
            send
            for send in self._sends
            if (send.is_open or send.tries[-1].acks == 0) and not self._is_made_good(send)
        ]

    @cached_property
    def _refused(self) -> list[Finding]:
        found = []
        for send in self._missing:
            value = shown(send.record.value)
            if send.tries[-1].acks == 0:
                text = (
                    f"{value} was sent and is not there: nobody was asked to acknowledge it "
                    "(acks=0); acks=all does"
                )
                found.append(_finding(send, text))
                continue
            tries = counted(len(send.tries), "attempt")
            text = f"{value} was not written ({send.why_again}), and given up after {tries}"
            found.append(
                _finding(send, text + (self._committed_before(send.tries[0].at) or _WAS_REPORTED))
            )
        return found

    def _is_made_good(self, send: Send) -> bool:
        """Whether an equivalent record is in the topic, or was written after this one had failed.

        A program that noticed the failure and was restarted may write it with a new timestamp or
        id.
        """
        record, failed_at = send.record, send.tries[-1].at
        if (send.place[0], record.key, record.value) in self._all_there:
            return True
        noticed = any(isinstance(e, Restart) and e.at >= failed_at for e in self._events)
        alike = lasting(record.value)
        return any(
            later.offset is not None
            and later.tries[-1].at > failed_at
            and (
                (later.record.key, later.record.value) == (record.key, record.value)
                or (
                    noticed
                    and later.place[0] == send.place[0]
                    and lasting(later.record.value) == alike
                )
            )
            for later in self._sends
        )

    @cached_property
    def _all_there(self) -> set[tuple[str, bytes | None, bytes | None]]:
        return {(place[0], record.key, record.value) for place, record in self._there()}

    def _committed_before(self, at: float) -> str:
        """Return a remark if a group had already committed what it had read, or else ""."""
        before = [event for event in self._events if event.at <= at]
        for event in reversed(before):
            if isinstance(event, Commit) and event.error is None:
                return (
                    f"; {event.group} had committed offset {event.offset} of "
                    f"{event.place[0]}-{event.place[1]} before, and will not read again what it "
                    "was made from"
                )
            if isinstance(event, Read):
                break
        return ""

    @cached_property
    def doubled(self) -> list[Finding]:
        """Records that were sent once, but are in the log more than once."""
        found = []
        sent = Counter((send.place, identity(send.record)) for send in self._sends)
        for send in self._sends:
            log = self._logs.get(send.place)
            if log is None or len(send.tries) < 2 or send.is_idempotent:
                continue
            same = identity(send.record)
            offsets = [record.offset for record in log.records if identity(record) == same]
            if len(offsets) <= sent[send.place, same]:
                continue
            there = " and ".join(map(str, offsets))
            text = (
                f"{shown(send.record.value)} is there {len(offsets)} times, at {there}: it was "
                f"sent again ({send.why_again}) by a producer that is not idempotent: "
                "enable.idempotence=true prevents that"
            )
            found.append(_finding(send, text))
        return found

    @cached_property
    def reordered(self) -> list[Finding]:
        """Records that are in the log after a record that the same producer sent later."""
        found = []
        # Producers may share a client id, but not a connection.
        later: dict[tuple[int, Place], Send] = {}
        for send in reversed(self._sends):
            if send.offset is None or send.is_idempotent:
                continue
            others = [later[c, send.place] for c in send.connections if (c, send.place) in later]
            first = min(others, key=lambda one: one.offset or 0, default=send)
            if len(send.tries) > 1 and (first.offset or 0) < send.offset:
                text = (
                    f"{shown(send.record.value)} is behind {shown(first.record.value)}, which was "
                    f"sent later: it was tried again ({send.why_again}) while others were in "
                    "flight: enable.idempotence=true keeps the order"
                )
                found.append(_finding(send, text))
                continue
            for connection in send.connections:
                known = later.get((connection, send.place), send)
                if (known.offset or 0) >= send.offset:
                    later[connection, send.place] = send
        return found[::-1]

    # -- consumers

    @cached_property
    def _read_offsets(self) -> Mapping[Place, Counter[int]]:
        found: dict[Place, Counter[int]] = defaultdict(Counter)
        for event in self._events:
            if isinstance(event, Read | Acquire):
                found[event.place].update(event.offsets())
        return found

    @cached_property
    def _committed(self) -> dict[tuple[str, Place], int]:
        """The latest committed offset of each group, which may be lower than an earlier one."""
        return dict(self._history.committed) | {
            (commit.group, commit.place): commit.offset for commit in in_effect(self._events)
        }

    def _there(self) -> Iterator[tuple[Place, AnyRecord]]:
        """Every record that was not aborted."""
        for place, log in sorted(self._logs.items()):
            for record in log.records:
                if record.offset not in log.aborted:
                    yield place, record

    @cached_property
    def unread(self) -> list[Finding]:
        """Records that are in the log, but were never sent to a client."""
        return [
            Finding(*place, one.value, f"{shown(one.value)} at {one.offset} was never read")
            for place, one in self._there()
            if one.offset not in self._read_offsets[place]
        ]

    @cached_property
    def read_again(self) -> list[Finding]:
        """Records that clients got more than once, as after a rebalance; handlers must cope."""
        values = {
            (place, r.offset): r.value for place, log in self._logs.items() for r in log.records
        }
        return [
            Finding(
                *place,
                values.get((place, offset)),
                f"{shown(values.get((place, offset)))} at {offset} was read {count} times",
            )
            for place, offsets in sorted(self._read_offsets.items())
            for offset, count in sorted(offsets.items())
            if count > 1
        ]

    @cached_property
    def uncommitted(self) -> list[Finding]:
        """Records that were read, but that a group's committed offset does not cover.

        If no group has committed in a partition, every record read there counts.
        """
        found = []
        for place, record in self._there():
            offsets = [o for (_, where), o in self._committed.items() if where == place]
            if record.offset >= min(offsets, default=0) and (
                record.offset in self._read_offsets[place]
                and not self._jobs.is_done(place, record.offset)
            ):
                text = f"{shown(record.value)} at {record.offset} was read and not committed"
                found.append(Finding(*place, record.value, text))
        return found

    @cached_property
    def skipped(self) -> list[Finding]:
        """Unread records before a group's committed offset; the group will not return to them."""
        found = []
        for (group, place), end in sorted(self._committed.items()):
            log, before = self._logs.get(place), self._history.committed.get((group, place), 0)
            for record in log.records if log else ():
                if (
                    before <= record.offset < end
                    and record.offset not in self._read_offsets[place]
                    and not self._is_passed_over(group, place, record.offset)
                ):
                    text = (
                        f"{group} committed offset {end}, and nobody read {shown(record.value)} "
                        f"at {record.offset}: commit the offset after the last record that is done"
                    )
                    found.append(Finding(*place, record.value, text))
        return found + _findings(self._jobs.skipped)

    def _is_passed_over(self, group: str, place: Place, offset: int) -> bool:
        """Whether a client skipped the record deliberately, or a tool set the group's offset."""
        readers = {event.client for event in self._events if isinstance(event, Read | Begin)}
        for event in self._events:
            if isinstance(event, Begin) and event.place == place and event.offset > offset:
                return True
            if (
                isinstance(event, Commit)
                and (event.group, event.place, event.error) == (group, place, None)
                and event.offset > offset
            ):
                return not event.member and event.client not in readers
        return False

    @cached_property
    def _taken_back(self) -> list[CommitRewind]:
        return taken_back(self._events)

    @cached_property
    def taken_back(self) -> list[Finding]:
        """Offsets that went back: committed for a partition that already had another owner."""
        return [
            Finding(
                *one.commit.place,
                None,
                f"the offset of {one.commit.group} went back from {one.before} to "
                f"{one.commit.offset}: {one.commit.client} committed for a partition that belongs "
                f"to {one.owner} since the last rebalance; commit before it is revoked, or not at "
                "all",
            )
            for one in self._taken_back
            if one.owner
        ]

    @property
    def problems(self) -> list[Finding]:
        """All findings that are always errors.

        These are ``lost``, ``refused``, ``doubled``, ``reordered``, ``skipped``, ``taken_back``,
        ``given_up`` and ``accepted_again``.

        If nothing was written at all, there is nothing to check, and that is reported instead.
        """
        sure = self._sure
        return [
            *sure._lost,
            *sure._refused,
            *sure.doubled,
            *sure.reordered,
            *sure.skipped,
            *sure.taken_back,
            *sure.given_up,
            *sure.accepted_again,
            *sure._nothing,
        ]

    @property
    def _nothing(self) -> list[Finding]:
        origins = self._history.origins
        there = any(log.records or log.start > origins.get(at, 0) for at, log in self._logs.items())
        sent = any(isinstance(event, Write) for event in self._history.events)
        if there or sent or self._history.is_filled:
            return []
        topic = min(self._history.wanted, default="")
        text = "nothing was ever written in this test"
        ends = [event for event in self._events if isinstance(event, Restart) and not event.killed]
        if ends:
            return [Finding(topic, -1, None, f"{text}: {ends[0].text}")]
        flush = "a producer that ends without flush() loses what it has in memory"
        if self._history.may_have_stranded:
            kept = "a client that is kept between tests has to get its address from kafka_env"
            return [Finding(topic, -1, None, f"{text}; {kept}, and {flush}")]
        return [Finding(topic, -1, None, f"{text}; {flush}")]

    # -- everything

    @cached_property
    def _jobs(self) -> Jobs:
        return Jobs(self._events, self._logs, self._history.share_starts)

    @property
    def given_up(self) -> list[Finding]:
        """Jobs of share groups that were delivered as often as the limit says, and never done."""
        return _findings(self._jobs.given_up)

    @property
    def accepted_again(self) -> list[Finding]:
        """Jobs of share groups that were delivered again although a worker had accepted them."""
        return _findings(self._jobs.accepted_again)

    def _since(self, at: float) -> str:
        """The first fault after this moment, or else the last one that had not ended by then."""
        notes = [event for event in self._history.events if isinstance(event, Note)]
        faults = [event for event in notes if event.is_fault]
        over = {event.text for event in notes_about(notes, Occasion.FAULT_OVER) if event.at < at}
        later = (event.text for event in faults if event.at >= at)
        earlier = (event.text for event in reversed(faults) if event.text not in over)
        return next(later, None) or next(earlier, "")

    @cached_property
    def _case(self) -> causes.Evidence:
        return causes.Evidence(
            self._history, self._events, self._logs, self._sends, self._taken_back
        )

    @property
    def hints(self) -> list[str]:
        """Possible causes of a test's failure, the most likely first."""
        return causes.find(self._case)

    @property
    def _explanations(self) -> list[str]:
        """Everything that may explain a test's failure, the most likely first."""
        again = [f"{one}: {_AT_LEAST_ONCE}" for one in self.read_again[:_NAMED]]
        problems = map(str, self.problems)
        # Records that are read again are harmless by themselves; what led to it may not be.
        possible = causes.find_possible(self._case) if again else ()
        found = [
            *causes.find_roots(self._case),
            *problems,
            *self.hints,
            *possible,
            *again,
            *jobs.rejected(self._events),
        ]
        return list(dict.fromkeys(found))

    @property
    def cause(self) -> str:
        """What the tested code did wrong, in one line; empty if nothing was found."""
        return next(iter(self._sure._explanations), "")

    def __str__(self) -> str:
        """A short timeline, followed by what is wrong."""
        sure = self._sure
        wrong = dict.fromkeys([*sure._explanations, *causes.find_possible(sure._case)])
        return "\n".join([*timeline.lines(sure._history), *(f"!! {one}" for one in wrong)])


def _holds(log: Log, send: Send) -> bool:
    """Whether the record is where it was acknowledged, or was removed by compaction."""
    record, last = send.record, -1
    for there in log.records:
        if there.offset == send.offset:
            return (there.key, there.value) == (record.key, record.value)
        last = there.offset
    return log.is_compacted and record.key is not None and (send.offset or 0) < last


def _findings(problems: Iterable[Problem]) -> list[Finding]:
    return [Finding(*place, value, text) for place, value, text in problems]


def _finding(send: Send, text: str) -> Finding:
    return Finding(*send.place, send.record.value, text)
