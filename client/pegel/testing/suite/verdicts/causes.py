"""Why a test failed: recognizes common mistakes of producers and consumers. Pure.

What fails a test is its own assertion. None of these sentences is proof of a mistake by itself:
each is true of what happened, and they are ordered by how likely they are to help.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import pairwise

from pegel.protocol.errors import ErrorCode
from pegel.testing.suite.messages.events import (
    Begin,
    Commit,
    End,
    Event,
    Fenced,
    Join,
    Leave,
    Log,
    Note,
    Occasion,
    Place,
    Read,
    Restart,
    Silence,
    Take,
    Write,
    notes_about,
)
from pegel.testing.suite.verdicts import jobs
from pegel.testing.suite.verdicts.commits import CommitRewind, in_effect
from pegel.testing.suite.verdicts.history import History
from pegel.testing.suite.verdicts.sends import Send
from pegel.testing.suite.verdicts.timeline import shown
from pegel.text.plurals import counted, span

_LONG = 0.5  # seconds without a response
_STUCK = 3  # restarts at the same record
_LONG_DOWN = 5.0  # seconds for which clients in vain try to reach another broker
_REBALANCING = ErrorCode.REBALANCE_IN_PROGRESS
_UNKNOWN = ErrorCode.UNKNOWN_MEMBER_ID


@dataclass(frozen=True, slots=True)
class Evidence:
    """Everything that is known. ``events`` excludes those of deleted topics."""

    history: History
    events: Sequence[Event]
    logs: Mapping[Place, Log]
    sends: Sequence[Send]
    taken_back: Sequence[CommitRewind]


def find(case: Evidence) -> list[str]:
    """Every sentence that applies, the most informative first."""
    return _apply(_ALL, case)


def find_roots(case: Evidence) -> list[str]:
    """Those that also explain why records were refused, or why nothing was written at all."""
    return _apply(_ROOTS, case)


def find_possible(case: Evidence) -> list[str]:
    """Those for which nothing speaks but that the test has made them possible."""
    return _apply(_POSSIBLE, case)


def _apply(looks: Sequence[Callable[[Evidence], Iterator[str]]], case: Evidence) -> list[str]:
    return [sentence for look in looks for sentence in dict.fromkeys(look(case))]


def _polls_too_late(case: Evidence) -> Iterator[str]:
    """A client leaves its group (max.poll.interval.ms) while the program is still processing."""
    joined: dict[str, Join] = {}
    gone: dict[tuple[str, str], tuple[Leave, Join]] = {}  # by group and client
    for event in case.events:
        if isinstance(event, Restart):
            gone.clear()
        elif isinstance(event, Leave):
            members = [joined[member] for member in event.members if member in joined]
            if members and event.at - members[0].at >= members[0].poll_interval > 0:
                gone[event.group, event.client] = event, members[0]
        elif isinstance(event, Join | Commit) and (event.group, event.client) in gone:
            left, member = gone.pop((event.group, event.client))
            goes_on = (
                event.connection == left.connection
                if isinstance(event, Join)
                else event.error is not None
            )
            if goes_on:
                yield (
                    f"{event.client} did not call poll() for {span(member.poll_interval)} "
                    f"(max.poll.interval.ms), so {event.group} reassigned its partitions, and what "
                    "it had not committed was read again: raise that setting, or work less between "
                    "two polls"
                )
        if isinstance(event, Join):
            joined[event.member] = event


def _is_silent(case: Evidence) -> Iterator[str]:
    """A client sends no heartbeats (session.timeout.ms): the program blocks its event loop."""
    if notes_about(case.events, Occasion.BROKER_FAULT, Occasion.IRREPLACEABLE_BROKER_FAULT):
        return  # perhaps it reached nobody
    silent: dict[str, Silence] = {}
    for event in case.events:
        if isinstance(event, Restart):
            silent.clear()
        elif isinstance(event, Silence):
            silent[event.client] = event
        elif (isinstance(event, Commit) and event.error is _UNKNOWN) or (
            isinstance(event, Note) and event.about is _UNKNOWN
        ):
            for one in silent.values():
                yield (
                    f"{one.client} sent no heartbeat for {span(one.seconds)}, longer than "
                    f"session.timeout.ms ({span(one.limit)}), so {one.group} reassigned its "
                    "partitions, and what it had not committed was read again: something blocks "
                    "the client's event loop. Run long work in a thread, as with "
                    "asyncio.to_thread()"
                )
            silent.clear()


def _is_fenced(case: Evidence) -> Iterator[str]:
    """Two producers with the same transactional id abort each other's transactions."""
    users: Counter[str] = Counter()
    for event in case.events:
        if isinstance(event, Restart):
            users.clear()  # a restarted program is supposed to fence its predecessor
        elif isinstance(event, Take):
            users[event.transaction] += event.is_new
        elif isinstance(event, Fenced) and users[event.transaction] > 1:
            yield (
                f"two producers use the transactional id {event.transaction!r} at the same time, "
                f"and the later one fenced the other ({event.error.name}): give each instance an "
                "id of its own"
            )


def _commits_outside(case: Evidence) -> Iterator[str]:
    """Offsets are committed outside the transaction that writes the results."""
    made = {send.place[0] for send in case.sends if send.is_transactional}
    inside = any(isinstance(event, Commit) and event.transaction for event in case.events)
    commits = [commit for commit in in_effect(case.events) if not commit.transaction]
    made -= {commit.place[0] for commit in commits}  # written by somebody before them
    commit = next(iter(commits), None)
    if made and commit is not None and not inside:
        yield (
            f"{commit.group} committed its offsets outside of the transaction: one can happen "
            "without the other, and records are then lost or duplicated. Use "
            "send_offsets_to_transaction()"
        )


def _is_not_fenced(case: Evidence) -> Iterator[str]:
    """Offsets are committed in a transaction without group metadata, after a rebalance."""
    joined = 0
    for event in case.events:
        if isinstance(event, Restart):
            joined = 0
        elif isinstance(event, Join):
            joined += 1
        elif isinstance(event, Commit) and event.transaction and not event.member and joined > 1:
            yield (
                f"{event.client} committed offsets of {event.group} in its transactions without "
                "saying which member it is: after a rebalance no broker can tell that the "
                "partition now belongs to another member, and records are handled twice. Pass the "
                "consumer's group metadata to send_offsets_to_transaction()"
            )
            return


def _reads_on_after_abort(case: Evidence) -> Iterator[str]:
    """After an abort, the consumer does not seek back to the records of the aborted transaction."""
    committed: dict[Place, int] = {}
    pending: dict[str, list[Commit]] = defaultdict(list)
    is_undone = False
    for event in case.events:
        if isinstance(event, Restart):
            is_undone = False
        elif isinstance(event, Read | Begin):
            is_undone &= event.offset > committed.get(event.place, 0)
        elif isinstance(event, Commit) and event.transaction and event.error is None:
            pending[event.transaction].append(event)
        elif isinstance(event, End) and event.error is None:
            offsets = pending.pop(event.transaction, [])
            if not event.committed:
                is_undone = True
            elif offsets:
                if is_undone:
                    yield (
                        f"{event.client} aborted a transaction and read on, so that transaction's "
                        f"input is never processed: {offsets[0].group} has committed "
                        f"{offsets[0].offset} of {_named(offsets[0].place)} since. After an "
                        "abort, seek to the committed offsets"
                    )
                is_undone = False
                committed |= {commit.place: commit.offset for commit in offsets}


def _named(place: Place) -> str:
    return f"{place[0]}-{place[1]}"


def _killed_behind_commit(case: Evidence) -> Iterator[str]:
    """The program died after committing its offsets but before finishing its work.

    Offsets in a transaction are committed together with its results.
    """
    last: Commit | None = None
    done = 0  # records that it covers
    reached: dict[tuple[str, Place], int] = dict(case.history.committed)
    for event in case.events:
        if isinstance(event, Commit) and event.error is None and not event.transaction:
            key = event.group, event.place
            last, done = event, event.offset - reached.get(key, 0)
            reached[key] = event.offset
        elif isinstance(event, Restart) and event.killed and last is not None and done > 0:
            advice = "Commit after the work, not before"
            if done > 1:
                advice += (
                    ", and only what is done: commit() without offsets commits everything that "
                    "poll() has returned"
                )
            yield (
                f"the program died right after {last.group} had committed offset {last.offset} of "
                f"{_named(last.place)}: what it had not finished by then is never read "
                f"again. {advice}"
            )


def _revoked_in_hand(case: Evidence) -> Iterator[str]:
    """Partitions were revoked while some of their records were only in the program's memory.

    No history shows that. Under ``kafka_faults`` the test has passed without a rebalance; one that
    asks for a rebalance itself may fail for any other reason.
    """
    if not _is_asked_for(case):
        yield from _revoked(case)


def _perhaps_revoked_in_hand(case: Evidence) -> Iterator[str]:
    if _is_asked_for(case):
        yield from (f"possible cause: {sentence}" for sentence in _revoked(case))


def _is_asked_for(case: Evidence) -> bool:
    return bool(notes_about(case.events, Occasion.REBALANCE_ASKED))


def _revoked(case: Evidence) -> Iterator[str]:
    committed: Commit | None = None
    told = False
    for event in case.events:
        if isinstance(event, Commit) and event.error is None:
            committed = event
        elif isinstance(event, Note) and event.is_fault and event.about is _REBALANCING:
            told = True
        elif isinstance(event, Join) and told:
            break  # whatever is committed from now on was read again
    if told and committed is not None:
        yield (
            f"{committed.client} lost its partitions in a rebalance when {committed.group} had "
            f"committed offset {committed.offset} of {_named(committed.place)}: what it had only "
            "in memory by then is never read again. Finish the work in the callback for revoked "
            "partitions, and commit only what is done"
        )


def _nobody_takes_over(case: Evidence) -> Iterator[str]:
    """A broker was broken for a while in a cluster that is too small to replace it."""
    over = {note.text: note.at for note in notes_about(case.events, Occasion.FAULT_OVER)}
    for event in notes_about(case.events, Occasion.IRREPLACEABLE_BROKER_FAULT):
        if over.get(event.text, float("inf")) - event.at >= _LONG_DOWN:
            yield f"{event.text}: that takes three brokers (--kafka-brokers)"


def _sent_anew(case: Evidence) -> Iterator[str]:
    """The program sent a record again while the first attempt had long been unanswered."""
    first: dict[tuple[Place, bytes | None, bytes | None], Send] = {}
    for send in case.sends:
        record = send.record
        earlier = first.setdefault((send.place, record.key, record.value), send)
        made, again = _made(case.history, earlier), _made(case.history, send)
        if made + _LONG < again < earlier.tries[0].at:
            yield (
                f"{_named(send.place)}: {shown(record.value)} was sent again after "
                f"{span(again - made)}, before its first write was answered: to Kafka that is "
                "another record. Wait for the result, which comes within delivery.timeout.ms"
            )


def _made(history: History, send: Send) -> float:
    return history.began + (send.record.timestamp - history.began_ms) / 1000


def _never_written(case: Evidence) -> Iterator[str]:
    written = {event.place[0] for event in case.events if isinstance(event, Write)}
    read = {event.place[0] for event in case.events if isinstance(event, Read)}
    filled = {place[0] for place, log in case.logs.items() if log.records}
    for topic in sorted(case.history.asked_for - written - read - filled):
        yield (
            f"{topic}: nothing was ever written there; a producer that ends without flush() loses "
            "its buffered records"
        )


def _stuck(case: Evidence) -> Iterator[str]:
    """The program crashes at the same record again and again."""
    ends: list[tuple[str, int | None]] = []
    offsets: dict[Place, int] = {}
    for event in case.events:
        if isinstance(event, Read):
            offsets.setdefault(event.place, event.offset)
        elif isinstance(event, Restart) and not event.killed:
            place = min(offsets, default=None)
            if place is not None:
                ends.append((_named(place), offsets[place]))
            offsets.clear()
    same = 1
    for before, now in pairwise(ends):
        same = same + 1 if before == now else 1
        if same == _STUCK:
            yield (
                f"the program ends each time that it reads {now[0]} at {now[1]}: nothing after "
                "that record is ever read. Set aside records that cannot be handled, and commit "
                "past them"
            )


def _began_at_the_end(case: Evidence) -> Iterator[str]:
    """A group without committed offsets starts according to auto.offset.reset."""
    seen: set[Place] = set()
    committed = {place for _, place in case.history.committed}
    for event in case.events:
        if isinstance(event, Begin) and event.place not in seen | committed:
            log = case.logs.get(event.place)
            before = [r for r in log.records if r.offset < event.offset] if log else []
            if before:
                yield (
                    f"{event.client} began to read {_named(event.place)} at {event.offset}, after "
                    f"{counted(len(before), 'record')} that nobody had read "
                    "(auto.offset.reset=latest): earliest begins with the first one"
                )
        if isinstance(event, Begin | Read | Commit):
            seen.add(event.place)


def _reads_aborted(case: Evidence) -> Iterator[str]:
    for event in case.events:
        if isinstance(event, Read) and not event.committed_only:
            log = case.logs.get(event.place)
            gone = sorted(log.aborted.intersection(event.offsets())) if log else []
            if gone:
                yield (
                    f"{event.client} read {_named(event.place)} at {gone[0]}, which "
                    "belongs to a transaction that was aborted: isolation.level=read_committed "
                    "leaves it out"
                )
                return


def _commits_late(case: Evidence) -> Iterator[str]:
    """The partition's owner commits an older offset after a newer one."""
    for one in case.taken_back:
        if not one.owner:
            commit = one.commit
            yield (
                f"{_named(commit.place)}: the offset of {commit.group} went back from {one.before} "
                f"to {commit.offset}: {commit.client} committed an older offset after a newer one, "
                "and the records in between are read again"
            )


def _commits_the_last(case: Evidence) -> Iterator[str]:
    """The committed offset is that of the last record instead of the next one."""
    last: dict[tuple[str, Place], Commit] = {}
    read: dict[Place, int] = {}
    for event in case.events:
        if isinstance(event, Read):
            read[event.place] = max(read.get(event.place, 0), *event.offsets(), 0)
    for commit in in_effect(case.events):
        last[commit.group, commit.place] = commit
    for commit in last.values():
        if commit.offset == read.get(commit.place, -1):
            yield (
                f"{commit.group} committed offset {commit.offset} of {_named(commit.place)}, the "
                "offset of the last record read, so that record is read again after each start. "
                f"Commit the next one, {commit.offset + 1}"
            )


def _never_ends(case: Evidence) -> Iterator[str]:
    """A producer writes in a transaction, and neither commits nor aborts it."""
    open_since: dict[str, Write] = {}
    for event in case.events:
        if isinstance(event, Restart):
            open_since.clear()  # the next producer aborts them
        elif isinstance(event, Write) and event.offset is not None:
            header = event.header
            if header is not None and header.is_transactional:
                open_since.setdefault(event.client, event)
        elif isinstance(event, End) and event.error is None:
            open_since.pop(event.client, None)
    for write in open_since.values():
        record = next(write.records())
        advice = "Call commit_transaction()"
        if "kafka-python" in write.client:
            advice += ": in kafka-python 3.0 it can wait for ever once its coordinator has died"
        yield (
            f"{write.client} wrote {shown(record.value)} to {_named(write.place)} in a "
            f"transaction, and never ended it: no read_committed consumer gets the record. {advice}"
        )


def _never_commits(case: Evidence) -> Iterator[str]:
    """A group reads, and no member ever commits: records come again, or a test waits in vain."""
    if any(isinstance(event, Commit) for event in case.events) or any(
        send.is_transactional for send in case.sends
    ):
        return  # in a transaction that comes last
    groups = {event.client: event.group for event in case.events if isinstance(event, Join)}
    waits = notes_about(case.events, Occasion.GROUP_NOT_DONE)
    read: set[tuple[Place, int]] = set()
    for event in case.events:
        if not isinstance(event, Read) or event.client not in groups:
            continue
        again = (event.place, event.offset) in read
        read.add((event.place, event.offset))
        if again or waits:
            yield (
                f"{groups[event.client]} read {_named(event.place)} and never committed an offset: "
                "all records come again after each start. Call commit() when they are done, or "
                "leave enable.auto.commit on"
            )
            return


def _on_jobs(
    look: Callable[[Sequence[Event]], Iterator[str]],
) -> Callable[[Evidence], Iterator[str]]:
    return lambda case: look(case.events)


_JOBS = [
    _on_jobs(jobs.worked_too_long),
    _on_jobs(jobs.never_accepts),
]
_ROOTS: Sequence[Callable[[Evidence], Iterator[str]]] = (_is_fenced, _reads_on_after_abort)
_ALL: Sequence[Callable[[Evidence], Iterator[str]]] = (
    _polls_too_late,
    _is_silent,
    _is_fenced,
    _is_not_fenced,
    _reads_on_after_abort,
    _commits_outside,
    _sent_anew,
    _killed_behind_commit,
    _on_jobs(jobs.died_after_accepting),
    _revoked_in_hand,
    _stuck,
    *_JOBS,
    _never_written,
    _reads_aborted,
    _began_at_the_end,
    _commits_late,
    _commits_the_last,
    _never_ends,
    _never_commits,
    _nobody_takes_over,
)
_POSSIBLE: Sequence[Callable[[Evidence], Iterator[str]]] = (_perhaps_revoked_in_hand,)
