"""Lets leaders keep serving after their lease expires, while their in-sync replicas follow them.

Without a lease, a leader cannot know whether another broker has taken over. The leader then treats
every write as acks=all, so it can acknowledge nothing after a takeover. It also asks the other
brokers whether their metadata still lists it as live (``Witnesses``). The answers tell the leader
when to turn its clients away. They also confirm its leadership for coordinator responses that
involve no write. broker/README.md has the whole argument.
"""

from __future__ import annotations

import asyncio
import logging
from collections import deque
from collections.abc import Awaitable, Callable, Coroutine
from contextlib import suppress
from typing import NamedTuple

from pegel.errors import PegelError
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.describe_cluster import DescribeClusterRequest, DescribeClusterResponse
from pegel.protocol.schema import Message
from pegel.runtime import Clock, Network
from pegel.runtime.scheduling.timeouts import BroadcastEvent, end_tasks
from pegel_broker.replication.partition.lease import Lease
from pegel_broker.replication.partition.metadata_cache import MetadataCache
from pegel_broker.replication.partition.partition import Leader
from pegel_broker.replication.partition.replica import LocalReplica
from pegel_broker.replication.partition.replicas import LocalReplicas
from pegel_broker.replication.partition.standing import (
    CUT_OFF,
    READ_ONLY,
    REFUSE,
    UNDECIDED,
    Standing,
    witnessed_standing,
)
from pegel_broker.replication.partition.witnesses import ROUND_SECONDS, Witnesses
from pegel_controller.node.port_probe import process_is_gone

_log = logging.getLogger("pegel.broker")

# If another broker does not answer for this many seconds, the connection to it is replaced.
ANSWER_TIMEOUT = 2.0

# This function sends a request to the broker with the given id, with a timeout in seconds. It
# raises PegelError on failure.
AskBroker = Callable[[int, Message, float], Awaitable[Message]]


async def ask_nobody(broker: int, _request: Message, _timeout: float) -> Message:
    """The ``AskBroker`` of a broker that has no connections to other brokers."""
    raise PegelError(f"there is no connection to broker {broker}")


class _Confirmation(NamedTuple):
    """A request that waits until all ``brokers`` have confirmed that this broker is live.

    The queries to other brokers are numbered (see ``Witnesses``). Only answers to query number
    ``question`` or a later one count as confirmations.
    """

    question: int
    brokers: frozenset[int]
    outcome: asyncio.Future[bool]


class WithoutLease:
    """Decides what this broker may do as a leader without a lease, by asking other brokers."""

    def __init__(
        self,
        *,
        clock: Clock,
        network: Network,
        lease: Lease,
        metadata: MetadataCache,
        partitions: LocalReplicas,
        ask: AskBroker,
    ) -> None:
        # Whether this broker is fenced or stopping, and no controller tells it who leads now.
        self._is_out_of_touch = False
        self._clock = clock
        self._network = network
        self._lease = lease
        self._metadata = metadata
        self._partitions = partitions
        self._ask = ask
        self._witnesses = Witnesses(metadata.node_id)
        self._question = 0
        self._question_wanted = BroadcastEvent()
        self._waiting: deque[_Confirmation] = deque()
        self._rounds: asyncio.Task[None] | None = None
        self._tasks: dict[asyncio.Task[None], None] = {}
        self._doubted: tuple[frozenset[int], frozenset[int]] = frozenset(), frozenset()

    # -- what a leader may do

    def standing(self, replica: LocalReplica, now: float) -> Standing:
        """Return the standing of a replica that no lease covers, and ask others if that helps."""
        state, has_lease = replica.core.state, self._lease.holds(now)
        if self._is_out_of_touch:
            return CUT_OFF
        if not isinstance(state, Leader):
            has_lost_leader = not has_lease and self._witnesses.doubt([replica.leader_hint[0]])
            return CUT_OFF if has_lost_leader else READ_ONLY
        if has_lease or self._is_replaced():  # The controller is electing a successor.
            return UNDECIDED if len(state.replicas) > 1 else READ_ONLY
        self.begin_asking()
        return witnessed_standing(
            state,
            self._witnesses,
            self._live_others(),
            now,
            is_successor_in_sync=self._is_successor_in_sync(replica, state),
        )

    def _is_successor_in_sync(self, replica: LocalReplica, state: Leader) -> bool:
        # While the ISR is below the minimum, eligible replicas outside the ISR can be elected.
        if not replica.core.has_enough_in_sync(replica.min_insync_replicas):
            return False
        return len(state.isr) == len(state.replicas) or not self._allows_unclean(replica)

    def _is_replaced(self) -> bool:
        """Whether this broker knows that it is fenced or stopping, and so must not lead."""
        own = self._metadata.image.brokers.get(self._metadata.node_id)
        return self._lease.is_revoked or own is None or own.fenced

    def _allows_unclean(self, replica: LocalReplica) -> bool:
        values, _ = self._metadata.topic_config(replica.core.topic)
        return values["unclean.leader.election.enable"] is True

    def confirmation(self) -> asyncio.Future[bool] | None:
        """Ask other brokers to confirm that this broker was still leader at the time of the call.

        Returns a future with the outcome, or None if this broker already knows that it must stop
        leading.
        """
        if self._is_replaced() or self._witnesses.objecting:
            return None
        self.begin_asking()
        self._question += 1
        outcome: asyncio.Future[bool] = asyncio.get_running_loop().create_future()
        brokers = frozenset(self._live_others()) - self._witnesses.silent
        self._waiting.append(_Confirmation(self._question, brokers, outcome))
        self._question_wanted.notify_all()
        self._settle_confirmations()
        return outcome

    # -- asking

    def begin_asking(self) -> None:
        """Begin to ask the other brokers whether their metadata still lists this broker as live.

        This is called when the lease has expired or soon will. A broker that knows the answer
        sends its readers away instead, because it may never hear who its successors are.
        """
        if self._is_replaced():
            if not self._is_out_of_touch:
                self._is_out_of_touch = True
                self._fail_stuck_requests()
        elif self._rounds is None:
            self._rounds = self._spawn(self._run_rounds(), "witnesses")

    def stop_asking(self, *, has_lease: bool) -> None:
        """Stop asking other brokers, because the lease was revoked or renewed.

        A renewal (``has_lease``) proves that no other broker has taken over, so all waiting
        confirmations succeed. After a revocation they fail.
        """
        self._is_out_of_touch = False
        if self._rounds is None:
            return
        for task in self._tasks:
            task.cancel()
        self._rounds = None
        self._witnesses = Witnesses(self._metadata.node_id)
        self._doubted = frozenset(), frozenset()
        while self._waiting:
            _settle(self._waiting.popleft(), is_confirmed=has_lease)

    def on_brokers_changed(self) -> None:
        """Stop asking other brokers for confirmations if this broker was fenced.

        The waiting confirmations must fail now. This broker may get a new lease later, but that
        lease would not prove that the broker was still the leader when the confirmations were
        requested.
        """
        if self._is_replaced():
            self.stop_asking(has_lease=False)

    async def close(self) -> None:
        await end_tasks(list(self._tasks))

    def _spawn(self, work: Coroutine[None, None, None], name: str) -> asyncio.Task[None]:
        task = asyncio.create_task(work, name=name)
        self._tasks[task] = None
        task.add_done_callback(self._tasks.pop)
        return task

    def _live_others(self) -> list[int]:
        own, brokers = self._metadata.node_id, self._metadata.image.brokers
        return [i for i, broker in sorted(brokers.items()) if i != own and not broker.fenced]

    async def _run_rounds(self) -> None:
        asking: dict[int, asyncio.Task[None]] = {}
        while True:
            others = self._live_others()
            for broker in others:
                if broker not in asking:
                    asking[broker] = self._spawn(self._keep_asking(broker), f"witness-{broker}")
            for broker in [b for b in asking if b not in others]:
                asking.pop(broker).cancel()
            self._witnesses.on_round(self._clock.monotonic(), others)
            self._review()
            await asyncio.sleep(ROUND_SECONDS)

    async def _keep_asking(self, broker: int) -> None:
        while True:
            question, asked_at = self._question, self._clock.monotonic()
            try:
                answer = await self._ask(broker, DescribeClusterRequest(), ANSWER_TIMEOUT)
            except PegelError:
                await asyncio.gather(self._probe(broker), asyncio.sleep(ROUND_SECONDS))
                continue
            assert isinstance(answer, DescribeClusterResponse)
            self._witnesses.on_answer(broker, question, asked_at, is_live=self._is_listed(answer))
            self._review()
            if question == self._question:
                with suppress(TimeoutError):
                    await self._question_wanted.wait(ROUND_SECONDS)

    async def _probe(self, broker: int) -> None:
        if known := self._metadata.image.brokers.get(broker):
            is_dead = await process_is_gone(self._network, known.host, known.port)
            self._witnesses.on_probed(broker, is_dead=is_dead)

    def _is_listed(self, answer: DescribeClusterResponse) -> bool:
        """Whether the answer lists this very process, not another one with the same broker id."""
        own = self._metadata.image.brokers.get(self._metadata.node_id)
        return own is not None and any(
            (listed.broker_id, listed.host, listed.port) == (own.node_id, own.host, own.port)
            for listed in answer.brokers
        )

    # -- acting on the answers

    def _review(self) -> None:
        self._settle_confirmations()
        doubted = frozenset(self._witnesses.silent), frozenset(self._witnesses.objecting)
        if doubted != self._doubted and not self._lease.holds(self._clock.monotonic()):
            self._doubted = doubted
            self._log_doubts()
            self._fail_stuck_requests()

    def _settle_confirmations(self) -> None:
        witnesses, live = self._witnesses, set(self._live_others())
        while self._waiting:
            question, brokers, _ = self._waiting[0]
            is_confirmed = witnesses.have_confirmed(brokers, question)
            if not is_confirmed and brokers <= live and not witnesses.doubt(brokers):
                return
            _settle(self._waiting.popleft(), is_confirmed=is_confirmed)

    def _fail_stuck_requests(self) -> None:
        """Fail the writes that no follower will confirm, and the reads that will get no records.

        A write's error must not be NOT_LEADER_OR_FOLLOWER: the records may yet be committed.
        """
        now = self._clock.monotonic()
        for replica in self._partitions.sorted():
            standing = self.standing(replica, now)
            if replica.acks_all and standing.write is REFUSE:
                replica.fail_waiting(ErrorCode.REQUEST_TIMED_OUT)
            elif standing.at_end is REFUSE:
                replica.wake_readers()

    def _log_doubts(self) -> None:
        silent, objecting = self._doubted
        if objecting:
            _log.warning(
                "no controller answers, and broker %d says that this broker is fenced: "
                "writes are refused",
                min(objecting),
            )
        elif silent:
            _log.warning(
                "neither a controller nor the brokers %s answer: writes are refused for "
                "partitions with one of them in the ISR",
                sorted(silent),
            )


def _settle(confirmation: _Confirmation, *, is_confirmed: bool) -> None:
    if not confirmation.outcome.done():  # the client may have disconnected
        confirmation.outcome.set_result(is_confirmed)
