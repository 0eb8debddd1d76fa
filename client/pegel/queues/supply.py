"""The jobs that one member of a share group gets from all leaders, and what becomes of them.

Both kinds of workers are built on this: the loop over a ``Queue``, and ``client.work``.
"""

from __future__ import annotations

import asyncio
import logging
import math
from collections import deque
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress

from pegel.cluster.cancelled_tasks import on_cancelled
from pegel.cluster.cluster import Cluster
from pegel.cluster.ending import ClosingWait, current_ending, ending_as, within_deadline
from pegel.cluster.list_offsets import find_stable_ends
from pegel.cluster.outbox import Results
from pegel.cluster.owners import Owner
from pegel.cluster.patience import Ending
from pegel.consumer.fetching.open_transactions import REPORT_AFTER, OpenTransactions
from pegel.errors import ClosedError, PegelError, RequestTimeoutError, in_words
from pegel.queues.dead_letters import DeadLetters
from pegel.queues.job import Outcome
from pegel.queues.lock_keeper import AcquiredJob, LockKeeper
from pegel.queues.member import Place, ShareMember
from pegel.queues.share_session import Acknowledgement, ShareSession
from pegel.queues.start import GroupChoices
from pegel.runtime.scheduling.timeouts import end_tasks, time_limit
from pegel.text.plurals import counted
from pegel.types import TopicPartition

_log = logging.getLogger("pegel.consumer")

# Seconds that all leaders together wait for jobs, and that a member waits for partitions.
_WAIT = 0.5
_LOOK = 1.0


class JobSupply:
    """Fetches jobs, and keeps each one locked until it is settled, given up or given back.

    Args:
        find_last_delivery: returns after which delivery a job becomes a dead letter.
        prepare: is called before the group is joined.

    Attributes:
        fetched: jobs that have come, for the caller to take.
    """

    def __init__(
        self,
        cluster: Cluster,
        topics: Sequence[str],
        group: str,
        *,
        dead_letters: DeadLetters,
        find_last_delivery: Callable[[], Awaitable[int]],
        prepare: Callable[[], Awaitable[GroupChoices]],
    ) -> None:
        self.fetched: deque[AcquiredJob] = deque()
        self._cluster = cluster
        self._topics = topics
        self._member = ShareMember(cluster, group, topics)
        self._dead_letters = dead_letters
        self._find_last_delivery = find_last_delivery
        self._last_delivery: int | None = None  # not known before the first job
        self._prepare = prepare
        self._read_committed = True
        self._keepers: dict[int, LockKeeper] = {}  # by leader
        self._keeping: dict[LockKeeper, asyncio.Task[None]] = {}  # also those of former addresses
        self._fetches: dict[int, asyncio.Task[None]] = {}
        self._asked = -1  # the leader that was asked last
        self._is_idle = True  # no job has come since the last look for open transactions
        self._watches: list[asyncio.Task[None]] = []
        self._is_closed = False

    @property
    def is_foreign(self) -> bool:
        """Whether this is a forked child process: the jobs are the parent's."""
        try:
            self._cluster.pool.check_process()
        except ClosedError:
            return True
        return False

    # -- a job

    def is_last_delivery(self, held: AcquiredJob) -> bool:
        return 0 < (self._last_delivery or 0) <= held.job.deliveries

    def why_used_up(self, held: AcquiredJob) -> str:
        """The error of a job that has come only to become a dead letter; "" for other jobs."""
        if not 0 < (self._last_delivery or 0) < held.job.deliveries:
            return ""
        return (
            f"it was delivered {counted(held.job.deliveries - 1, 'time')} and not done; its last "
            "worker died, lost its connection, or gave it back"
        )

    async def begin(self, held: AcquiredJob) -> bool:
        """Call this before working on a job; False if it is lost.

        Afterwards, the brokers know whose deliveries count if this worker dies. Only those that do
        not respond, and do not have this job, are not waited for.
        """
        held.keeper.set_waiting(held, is_waiting=False)
        await held.keeper.catch_up()
        for keeper in [keeper for keeper in self._keepers.values() if keeper.is_behind]:
            with suppress(TimeoutError):
                async with time_limit(_WAIT):
                    await keeper.catch_up()
        return not held.is_lost

    def results_of(self, worker: Owner) -> Results:
        """Call this before a job begins, and pass the result to ``wait_for_output`` afterwards."""
        results = Results(self._cluster.outbox)
        results.on_read(worker)
        return results

    async def wait_for_output(
        self, results: Results, *, is_closing: bool = False
    ) -> PegelError | None:
        """Wait for what a job has sent with this client; return a failure that it has not seen."""
        outbox = self._cluster.outbox
        if not is_closing or outbox.is_idle:
            await results.settle()
        elif not await self._closing_wait(lambda: outbox.delivered, is_stopped=True).until(
            results.settle
        ):
            return RequestTimeoutError("it was not acknowledged when the queue was closed")
        return results.take(is_raised=False)

    def resume(self, held: AcquiredJob) -> None:
        """Like ``begin``, for a new delivery of a job that is running already."""
        held.keeper.set_waiting(held, is_waiting=False)

    def pause(self, held: AcquiredJob) -> None:
        """Nobody works on the job until the next ``begin``."""
        held.keeper.set_waiting(held, is_waiting=True)

    def report(self, held: AcquiredJob, error: str) -> None:
        """Tell the broker why an attempt has failed, so that tools can show it."""
        held.keeper.report(held, error)

    def settle(
        self,
        held: AcquiredJob,
        outcome: Outcome,
        error: str = "",
        on_stored: Callable[[], None] | None = None,
    ) -> None:
        held.keeper.settle(held, Acknowledgement(outcome, error=error, on_stored=on_stored))

    def give_back(self, held: AcquiredJob) -> None:
        """Release it, and do not count this delivery."""
        held.keeper.settle(held, Acknowledgement(Outcome.RELEASE, is_waiting=True))

    async def write_letter(self, held: AcquiredJob, error: str, attempts: int) -> None:
        """Write the job's dead letter. Raises PegelError."""
        await self._dead_letters.write(held.job, error, attempts)

    async def give_up(self, held: AcquiredJob, error: str, attempts: int) -> None:
        """Write the job's dead letter, and then reject the job.

        Raises:
            PegelError: the letter was not written, and the job is still held.
        """
        if not held.is_lost:
            await self.write_letter(held, error, attempts)
        self.settle(held, Outcome.REJECT, error)

    def forget_lost(self) -> None:
        """Free the memory of jobs that brokers have taken back, before the next renewal does."""
        for keeper in self._keeping:
            keeper.forget_lost()

    # -- fetching

    async def fetch(self, most: int, within: float = math.inf) -> None:
        """Ask the next leader for up to ``most`` jobs, and wait a moment or ``within`` seconds.

        One after the other: a job that this worker takes and does not begin has been delivered for
        nothing, and after some deliveries nobody gets it any more. Only a leader that does not
        respond is not waited for.

        Raises:
            PegelError: the group or a topic cannot be used.
        """
        if self._last_delivery is None:
            await self._set_up()
        if self._is_closed:
            return
        self._member.start()
        if self._member.failure is not None:
            raise self._member.failure
        self._member.changed.clear()
        places = await self._by_leader()
        wait = min(within, _WAIT)
        idle = sorted(places.keys() - self._fetches.keys())
        if idle and not self._is_closed:
            self._asked = next((node_id for node_id in idle if node_id > self._asked), idle[0])
            mine = places[self._asked]
            self._ask(self._asked, mine, most=most, wait=wait / len(places))
        if self._fetches:
            await asyncio.wait(
                self._fetches.values(), timeout=_WAIT, return_when=asyncio.FIRST_COMPLETED
            )
        else:
            with suppress(TimeoutError):
                async with time_limit(min(within, _LOOK)):
                    await self._member.changed.wait()
        self._check_fetches()

    async def _set_up(self) -> None:
        last_delivery = await self._find_last_delivery()
        choices, letters = await self._prepare(), self._dead_letters
        letters.are_left_to_brokers = letters.is_default and choices.brokers_write_letters
        self._last_delivery, self._read_committed = last_delivery, choices.read_committed
        if choices.read_committed and not self._is_closed:
            self._watches.append(asyncio.create_task(self._watch_transactions(), name="watch jobs"))

    async def _watch_transactions(self) -> None:
        """While no jobs come, find out whether an open transaction holds them back."""
        cluster, transactions = self._cluster, OpenTransactions(self._cluster.clock)
        while True:
            self._is_idle = True
            await asyncio.sleep(REPORT_AFTER)
            names = cluster.metadata.view.names_by_id
            mine = [TopicPartition(names[t], n) for t, n in self._member.places if t in names]
            if self._is_idle and mine:
                with suppress(PegelError):  # fetching reports the cluster's troubles
                    ends, held = await find_stable_ends(cluster, mine, REPORT_AFTER)
                    now = asyncio.get_running_loop().time()
                    transactions.on_held_up([(tp, ends[tp]) for tp in held], now)

    def _ask(self, node_id: int, places: frozenset[Place], *, most: int, wait: float) -> None:
        keeper = self._keepers[node_id]
        # A first delivery is worth telling about only if it is the last as well.
        waiting_from = 1 if self._last_delivery == 1 else 2

        async def take() -> None:
            names = self._cluster.metadata.view.names_by_id
            # Requests follow each other, and a job may be waiting for the next one.
            seconds = 0.0 if keeper.is_behind else wait
            for job in await keeper.session.fetch(places, names, most, seconds, waiting_from):
                self._is_idle = False
                self.fetched.append(keeper.add(job, is_waiting=job.deliveries >= waiting_from))

        self._fetches[node_id] = asyncio.create_task(take(), name="fetch jobs")

    def _check_fetches(self) -> None:
        """Raises PegelError if there are no jobs, and asking again will not help."""
        done = [node_id for node_id, fetch in self._fetches.items() if fetch.done()]
        fetches = [self._fetches.pop(node_id) for node_id in done]
        errors = [fetch.exception() for fetch in fetches if not fetch.cancelled()]
        for error in errors:
            if error is not None and not self.fetched:
                raise error

    async def _by_leader(self) -> dict[int, frozenset[Place]]:
        """The partitions of this member, by the broker that leads them now."""
        view = self._cluster.metadata.view
        # Not only when the first job has failed: that there is no topic for dead letters.
        needed = dict.fromkeys(self._topics, "read")
        if not self._dead_letters.is_default:
            needed[self._dead_letters.topic] = "write"
        for topic, operation in needed.items():
            if topic not in view.topics:
                await self._cluster.metadata.topic(topic, needs=operation)
        found: dict[int, set[Place]] = {}
        for place in () if self._is_closed else self._member.places:
            name = view.names_by_id.get(place[0])
            leader = None if name is None else view.leader(name, place[1])
            if leader is None:
                self._cluster.metadata.request_refresh()
                continue
            known = self._keepers.get(leader.node_id)
            if known is None or known.session.node != leader:
                member = self._member
                letters = self._dead_letters
                session = ShareSession(
                    self._cluster,
                    member.group,
                    member.member_id,
                    leader,
                    dead_letter_topic="" if letters.are_left_to_brokers else letters.topic,
                    read_committed=self._read_committed,
                )
                self._keepers[leader.node_id] = keeper = LockKeeper(session)
                self._keeping[keeper] = asyncio.create_task(keeper.run(), name="keep jobs locked")
                on_cancelled(self._keeping[keeper], keeper.stop)
            found.setdefault(leader.node_id, set()).add(place)
        return {node_id: frozenset(places) for node_id, places in found.items()}

    # -- the end

    @property
    def timeout(self) -> float:
        """Seconds for which closing waits until brokers confirm the last jobs."""
        return self._cluster.options.request_timeout

    async def close(self, *, is_stopped: bool) -> int:
        """Give back all jobs that are not settled, and leave the group.

        Returns how many jobs were done, but could not be confirmed by their brokers.
        """
        self._is_closed = True
        expected = self._confirmed() + self._unconfirmed()
        wait = self._closing_wait(self._confirmed, is_stopped=is_stopped)
        try:
            # The job of a letter that is still on its way stays in the queue.
            with suppress(PegelError), ending_as(Ending()):
                await self._dead_letters.close(min(_LOOK, wait.left()))
        finally:
            try:
                await self._leave(wait)
            finally:  # also after a cancellation
                self.fall_silent()
                if missing := max(0, expected - self._confirmed()):
                    _log.warning("%s", self.not_confirmed(missing))
        return missing

    def _closing_wait(self, progress: Callable[[], int], *, is_stopped: bool) -> ClosingWait:
        return ClosingWait(
            current_ending(),
            self.timeout,
            progress=progress,
            is_counted_on=lambda: not is_stopped,
            describe=lambda: f"the brokers of group {self._member.group!r}",
        )

    def fall_silent(self) -> None:
        """Stop all requests: if closing was cut short, the locks and the membership then expire."""
        self._is_closed = True
        self._member.fall_silent()
        for task in (*self._watches, *self._keeping.values(), *self._fetches.values()):
            task.cancel()

    def not_confirmed(self, count: int) -> PegelError:
        """The error for jobs that were done, although their brokers do not know it."""
        return PegelError(
            f"group {self._member.group!r}: the brokers did not confirm "
            f"{counted(count, 'finished job')}, which may be delivered again"
        )

    def _confirmed(self) -> int:
        return sum(keeper.session.confirmed for keeper in self._keepers.values())

    def _unconfirmed(self) -> int:
        return sum(keeper.session.unconfirmed() for keeper in self._keepers.values())

    async def _leave(self, wait: ClosingWait) -> None:
        await self._end_tasks(wait)
        for keeper in self._keepers.values():
            keeper.give_back_all()
        # At the same time: while one broker hangs, nobody else would get the partitions that this
        # worker has at the others.
        timeout = within_deadline(max(wait.left(), _LOOK))  # one broker may have used it all up
        await asyncio.gather(
            self._member.close(timeout),
            *(self._end(keeper.session, timeout) for keeper in self._keepers.values()),
        )

    async def _end(self, session: ShareSession, timeout: float) -> None:
        try:
            async with time_limit(timeout):
                await session.end()
        except (PegelError, TimeoutError) as error:
            _log.info(
                "%s did not receive the acknowledgements of its jobs: %s",
                session.node,
                in_words(error),
            )

    async def _end_tasks(self, wait: ClosingWait) -> None:
        """Requests are about to be answered: jobs that they bring are given back.

        To cancel one would end its session, and what became of the last job would not be told.
        """
        for keeper in self._keeping:
            keeper.stop()
        await end_tasks(self._watches)
        tasks = [*self._keeping.values(), *self._fetches.values()]
        if tasks:
            timeout = None if self._unconfirmed() else 4 * _WAIT
            await wait.until(lambda: asyncio.wait(tasks, timeout=timeout))
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)
