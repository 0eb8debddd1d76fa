"""Renews the locks of a worker's jobs from one broker, and tells it which of them only wait.

A worker that dies loses all of its jobs, and the broker counts a delivery for each. Only those that
it was working on can be the cause. So the broker is told which jobs merely wait, and counts no
delivery for these. That costs a request before each job, and is therefore not done for first
deliveries: they count in any case.
"""

from __future__ import annotations

import asyncio
import logging
from contextlib import suppress
from dataclasses import dataclass

from pegel.errors import PegelError
from pegel.queues.job import Job, Outcome
from pegel.queues.member import Place
from pegel.queues.share_session import Acknowledgement, ShareSession
from pegel.runtime.scheduling.timeouts import BroadcastEvent, time_limit_at

_log = logging.getLogger("pegel.consumer")

# Seconds between checks while the broker has not said how long locks last.
_LOOK = 1.0
# A lock is renewed after this share of its duration.
_RENEWED_AFTER = 1 / 3


@dataclass(slots=True, eq=False)
class AcquiredJob:
    """A job that a broker has locked for this worker.

    Attributes:
        losses: ``ShareSession.losses_in`` when the job arrived; a later loss takes it away.
        is_waiting: the broker knows, or is about to hear, that nobody works on it.
        has_waited: that is so, or has been.
        error: why its last attempt has failed, until the broker is told.
    """

    job: Job
    keeper: LockKeeper
    losses: int
    is_waiting: bool
    has_waited: bool
    error: str = ""

    @property
    def place(self) -> Place:
        return self.job.topic_id, self.job.partition

    @property
    def key(self) -> tuple[Place, int]:
        return self.place, self.job.offset

    @property
    def is_lost(self) -> bool:
        """Whether the broker has taken it back."""
        return not self.keeper.holds(self)


class LockKeeper:
    """Renews and acknowledges the jobs of one share session; ``run`` it in a task."""

    def __init__(self, session: ShareSession) -> None:
        self.session = session
        self._held: dict[tuple[Place, int], AcquiredJob] = {}
        # Jobs that have begun or ceased to wait, and the broker does not know yet.
        self._changed: dict[tuple[Place, int], AcquiredJob] = {}
        # How many changes the broker has to know before the next job begins, and how many it does.
        self._urgent = self._reported = 0
        self._has_news = asyncio.Event()
        self._on_acknowledged = BroadcastEvent()
        self._is_stopped = False

    def add(self, job: Job, *, is_waiting: bool) -> AcquiredJob:
        """A job that has just come. If it was here before, that delivery is lost."""
        losses = self.session.losses_in((job.topic_id, job.partition))
        held = AcquiredJob(job, self, losses, is_waiting, has_waited=is_waiting)
        self._held[held.key] = held
        return held

    def holds(self, held: AcquiredJob) -> bool:
        is_latest = self._held.get(held.key) is held
        return is_latest and held.losses == self.session.losses_in(held.place)

    def set_waiting(self, held: AcquiredJob, *, is_waiting: bool) -> None:
        if held.is_waiting != is_waiting and not held.is_lost:
            held.is_waiting, held.has_waited = is_waiting, True
            self._changed[held.key] = held
            self._urge()

    def report(self, held: AcquiredJob, error: str) -> None:
        if not held.is_lost:
            held.error = error
            self._changed[held.key] = held
            self.tell_soon()

    def settle(self, held: AcquiredJob, said: Acknowledgement) -> None:
        """A broker refuses all that it is told about a partition if one of the jobs is lost."""
        if held.is_lost:
            _log.info("%s has given %s to others meanwhile", self.session.node, held.job.origin)
            return
        del self._held[held.key]
        self.session.say(held.place, held.job.offset, said)
        if held.has_waited:  # or a crash in the next job would count against this one
            self._urge()

    def give_back_all(self) -> None:
        """Nobody has failed at them, so these deliveries do not count."""
        for held in list(self._held.values()):
            self.settle(held, Acknowledgement(Outcome.RELEASE, is_waiting=True))

    def forget_lost(self) -> None:
        self._held = {key: held for key, held in self._held.items() if not held.is_lost}

    def tell_soon(self) -> None:
        """Otherwise, outcomes go with the next request for jobs or the next renewal."""
        self._has_news.set()

    def _urge(self) -> None:
        self._urgent += 1
        self.tell_soon()

    @property
    def is_behind(self) -> bool:
        """Whether the broker would count the wrong deliveries if this worker died now."""
        return self._reported < self._urgent

    async def catch_up(self) -> None:
        """Wait until the broker knows what is urgent now, or the jobs are lost."""
        urgent = self._urgent
        while self._reported < urgent and not self._is_stopped:
            await self._on_acknowledged.wait()

    async def run(self) -> None:
        """Long work, and jobs that wait for it, must not look as if this worker had died.

        Nor must jobs that are done: it may be long until this broker is asked for more.
        """
        now = asyncio.get_running_loop().time
        renewed = now()
        while not self._is_stopped:
            due = renewed + (self.session.lock_seconds * _RENEWED_AFTER or _LOOK)
            with suppress(TimeoutError):
                async with time_limit_at(due):
                    await self._has_news.wait()
            self._has_news.clear()
            is_due = now() >= due
            if is_due:
                renewed = now()
            if not self._is_stopped:
                await self._tell(renew_all=is_due)

    async def _tell(self, *, renew_all: bool) -> None:
        urgent = self._urgent
        try:
            await self.session.tell()
            if renew_all or self._changed:
                await self.session.renew(lambda: self._take_renewals(everything=renew_all))
        except PegelError as error:
            _log.info("cannot renew locks at %s: %s", self.session.node, error)
        self._reported = urgent
        self._on_acknowledged.notify_all()

    def _take_renewals(self, *, everything: bool) -> list[tuple[Place, int, Acknowledgement]]:
        chosen, self._changed = self._changed, {}
        if everything:
            self.forget_lost()
            chosen = self._held
        renewals = []
        for key, held in chosen.items():
            if not held.is_lost:
                renewals.append((*key, Acknowledgement(Outcome.RENEW, held.is_waiting, held.error)))
                held.error = ""
        return renewals

    def stop(self) -> None:
        """Let ``run`` end after the request that is on its way."""
        self._is_stopped = True
        self._has_news.set()
        self._on_acknowledged.notify_all()
