"""What became of each job of share groups. Pure.

Brokers deliver each job at least once, never again once it was accepted, and no more often than the
group's limit says.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from functools import cached_property
from typing import NamedTuple

from pegel.addons.queues.job import Outcome
from pegel.protocol.errors import ErrorCode
from pegel.testing.suite.messages.events import (
    Acquire,
    Event,
    Log,
    Occasion,
    Place,
    Restart,
    Settle,
    notes_about,
)
from pegel.testing.suite.verdicts.timeline import named_jobs, shown
from pegel.text.plurals import counted, span

_LATE = ErrorCode.INVALID_RECORD_STATE
# With these, a broker has changed nothing. After others, such as that it does not lead any more,
# the next leader may know what it was told.
_REFUSED = {
    _LATE,
    ErrorCode.INVALID_REQUEST,
    ErrorCode.SHARE_SESSION_NOT_FOUND,
    ErrorCode.INVALID_SHARE_SESSION_EPOCH,
    ErrorCode.GROUP_AUTHORIZATION_FAILED,
    ErrorCode.TOPIC_AUTHORIZATION_FAILED,
}


class Job(NamedTuple):
    """One record, as a job of one share group."""

    group: str
    place: Place
    offset: int


class Problem(NamedTuple):
    """Something that went wrong with one job."""

    place: Place
    value: bytes | None
    text: str


class Jobs:
    """The history of all jobs of a test.

    ``starts``: for each group and partition, the offset before which nobody gets a job any more, as
    the brokers say. Groups that a tool has moved are left out.
    """

    def __init__(
        self,
        events: Sequence[Event],
        logs: Mapping[Place, Log],
        starts: Mapping[tuple[str, Place], int],
    ) -> None:
        self._events = events
        self._logs = logs
        self._starts = starts

    @cached_property
    def _deliveries(self) -> Counter[Job]:
        return Counter(
            Job(event.group, event.place, offset)
            for event in self._events
            if isinstance(event, Acquire)
            for offset in event.offsets()
        )

    @cached_property
    def _ended(self) -> set[Job]:
        """Accepted or rejected by a worker, as far as anybody knows.

        Not those that it reported as gaps: where there is a record, that loses a job.
        """
        return {
            Job(event.group, event.place, offset)
            for event in self._events
            if isinstance(event, Settle)
            and event.outcome in (Outcome.ACCEPT, Outcome.REJECT)
            and event.error not in _REFUSED
            for offset in event.offsets()
        }

    @cached_property
    def _done(self) -> set[tuple[Place, int]]:
        return {(job.place, job.offset) for job in self._ended}

    def is_done(self, place: Place, offset: int) -> bool:
        """Whether some group has done the job."""
        return (place, offset) in self._done

    def _passed(self) -> Iterator[tuple[Job, bytes | None]]:
        """All jobs that nobody gets any more."""
        for (group, place), start in sorted(self._starts.items()):
            log = self._logs.get(place)
            for record in log.records if log else ():
                if record.offset < start and log and record.offset not in log.aborted:
                    yield Job(group, place, record.offset), record.value

    @cached_property
    def skipped(self) -> list[Problem]:
        """No worker has ever got them, and none will."""
        return [
            Problem(
                job.place,
                value,
                f"no worker of {job.group} got {shown(value)} at {job.offset}: the group began "
                "after it (share.auto.offset.reset=latest); earliest begins with the first one",
            )
            for job, value in self._passed()
            if not self._deliveries[job] and job not in self._ended
        ]

    @cached_property
    def given_up(self) -> list[Problem]:
        """Delivered as often as the limit allows, and never done."""
        return [
            Problem(
                job.place,
                value,
                f"{shown(value)} at {job.offset} is not done, and no worker of {job.group} gets "
                f"it any more: it was delivered {counted(self._deliveries[job], 'time')} "
                "(share.delivery.count.limit), and each time given back, or its worker died. "
                "Reject jobs that cannot be done, and set them aside",
            )
            for job, value in self._passed()
            if self._deliveries[job] and job not in self._ended
        ]

    @cached_property
    def accepted_again(self) -> list[Problem]:
        """Accepted, and delivered again nevertheless."""
        found, accepted = [], set[Job]()
        for event in self._events:
            if isinstance(event, Settle) and event.outcome is Outcome.ACCEPT and not event.error:
                accepted.update(Job(event.group, event.place, at) for at in event.offsets())
            elif isinstance(event, Acquire) and (event.group, event.place) in self._starts:
                found += [
                    job
                    for at in event.offsets()
                    if (job := Job(event.group, event.place, at)) in accepted
                ]
        return [
            Problem(job.place, None, f"the job at {job.offset} was accepted, and delivered again")
            for job in dict.fromkeys(found)
        ]

    def _not_counted(self) -> Counter[tuple[Job, int]]:
        """Deliveries, by their number, at whose end the job may have been only waiting.

        The next delivery may seem to come before the release that led to it, because its request
        was already waiting. So what a client says concerns its own latest delivery, only a renewal
        shows that work has begun, and nothing that is said later takes a release back.
        """
        released: Counter[tuple[Job, int]] = Counter()
        latest: dict[tuple[Job, str], Acquire] = {}
        waiting: set[tuple[Job, Acquire]] = set()
        for event in self._events:
            if not isinstance(event, Acquire | Settle):
                continue
            outcome = event.outcome if isinstance(event, Settle) else None
            for job in (Job(event.group, event.place, at) for at in event.offsets()):
                if isinstance(event, Acquire):
                    latest[job, event.client] = event
                delivery = latest.get((job, event.client))
                if delivery is None:
                    continue
                if event.is_waiting and outcome is Outcome.RELEASE:
                    released[job, delivery.deliveries] += (job, delivery) not in waiting
                elif event.is_waiting:
                    waiting.add((job, delivery))
                elif isinstance(event, Settle) and outcome is Outcome.RENEW and not event.error:
                    waiting.discard((job, delivery))
        return released + Counter((job, delivery.deliveries) for job, delivery in waiting)

    def broken(
        self, limit: int, epochs: Mapping[Place, int], unheard: Sequence[float] = ()
    ) -> Iterator[str]:
        """Which promises the brokers have broken, if ``limit`` is share.delivery.count.limit.

        Args:
            epochs: the leader epoch of each partition, which began with 0. A new leader may not
                have heard of the last delivery, and repeats it with the same number.
            unheard: when requests for jobs failed without a response: each may have delivered any,
                but only one for the last time, as brokers deliver it alone then.
        """
        numbered: Counter[tuple[Job, int]] = Counter()
        last: dict[Job, Acquire] = {}
        for event in self._events:
            if isinstance(event, Acquire):
                for at in event.offsets():
                    last[job := Job(event.group, event.place, at)] = event
                    numbered[job, event.deliveries] += 1
        numbered -= self._not_counted()
        for (job, number), times in numbered.items():
            if number > limit or times > 1 + epochs[job.place]:
                yield (
                    f"too often: {_named(job.place)}@{job.offset} was delivered for the "
                    f"{number}. time, {counted(times, 'time')}; the limit is {limit}"
                )
        excused = len(unheard)
        for job, value in self._passed():
            heard = last.get(job)
            tries = 0 if heard is None else heard.deliveries
            if job in self._ended or tries >= limit:
                continue
            tries += sum(heard is None or at > heard.at for at in unheard)
            if tries >= limit and excused:
                excused -= 1
                continue
            yield (
                f"lost: {_named(job.place)}@{job.offset}, {shown(value)}, was delivered "
                f"{counted(self._deliveries[job], 'time')} and is not done, and nobody gets it "
                "any more"
            )
        for problem in self.accepted_again:
            yield f"again: {_named(problem.place)}: {problem.text}"


# -- why a test failed


def died_after_accepting(events: Sequence[Event]) -> Iterator[str]:
    """The program died after it had accepted a job, perhaps before it had done the work."""
    last: Settle | None = None
    for event in events:
        if isinstance(event, Settle) and event.outcome is Outcome.ACCEPT and not event.error:
            last = event
        elif isinstance(event, Restart) and event.killed and last is not None:
            yield (
                f"the program died right after {last.group} had accepted "
                f"{named_jobs(last.place, last.first, last.last)}: what it had not "
                "finished by then is never delivered again. Accept a job after the work, not before"
            )


def worked_too_long(events: Sequence[Event]) -> Iterator[str]:
    """The lock of a job ran out while the program was working on it."""
    got: dict[Job, Acquire] = {}
    for event in events:
        if isinstance(event, Acquire):
            got |= {Job(event.group, event.place, at): event for at in event.offsets()}
        elif isinstance(event, Settle):
            begun = got.get(Job(event.group, event.place, event.first))
            if begun is None or event.client != begun.client:
                continue
            took = event.at - begun.at
            if event.outcome is Outcome.RENEW and not event.error:
                del got[Job(event.group, event.place, event.first)]
            elif event.error is _LATE and took >= begun.lock_seconds > 0:
                yield (
                    f"{event.client} worked on the job at {event.first} of {_named(event.place)} "
                    f"for {span(took)}, and its lock had expired after {span(begun.lock_seconds)} "
                    "(share.record.lock.duration.ms): another worker does it again. Renew the lock "
                    "while the work lasts"
                )


def never_accepts(events: Sequence[Event]) -> Iterator[str]:
    """A test has waited in vain for a group whose workers settle no job."""
    done = {e.group for e in events if isinstance(e, Settle) and e.outcome is not Outcome.GAP}
    if not notes_about(events, Occasion.GROUP_NOT_DONE):
        return
    for event in events:
        if isinstance(event, Acquire) and event.group not in done:
            yield (
                f"{event.client} got jobs of {_named(event.place)} and never acknowledged them: "
                "they are delivered again until their limit is reached. Acknowledge each one when "
                "it is done"
            )
            return


def rejected(events: Sequence[Event]) -> Iterator[str]:
    """That is deliberate, and harmless by itself."""
    for event in events:
        if isinstance(event, Settle) and event.outcome is Outcome.REJECT and not event.error:
            yield (
                f"{event.client} rejected the job at {event.first} of {_named(event.place)}, so "
                "nobody gets it any more: release it if another attempt may succeed"
            )


def _named(place: Place) -> str:
    return f"{place[0]}-{place[1]}"
