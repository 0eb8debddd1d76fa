"""Carries out what ``Transactions`` decides: the requests between sender, consumer and brokers."""

from __future__ import annotations

import asyncio
import logging
import weakref
from collections.abc import Coroutine, Mapping
from contextlib import suppress
from math import inf
from typing import Any

from pegel.cluster.cancelled_tasks import on_cancelled
from pegel.cluster.cluster import Cluster
from pegel.cluster.coordinator import Coordinator, Kind
from pegel.cluster.ending import ClosingWait, current_ending
from pegel.cluster.patience import SHORT_WAIT, Cause, Ending
from pegel.cluster.request_splitting import in_portions
from pegel.config import ProducerOptions
from pegel.consumer.commits.offsets import check_commit, commit_error
from pegel.consumer.commits.topic_ids import TopicIds, add_ids, add_names
from pegel.consumer.consumer import Consumer
from pegel.consumer.group.in_transaction import InTransaction
from pegel.consumer.members.classic_heartbeats import Identity
from pegel.errors import ClosedError, PegelError, TransactionAbortedError, UnsupportedVersionError
from pegel.producer.closing import OWN_CLOSE_WAIT
from pegel.producer.fencing import explain_fencing, took_too_long
from pegel.producer.sender import Sender
from pegel.producer.transactions import (
    FENCED,
    JOINED_BY_WRITING,
    OLD_PRODUCE,
    CommitOffsets,
    End,
    Initialize,
    Join,
    JoinGroup,
    Phase,
    Transactions,
    Wait,
)
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.add_offsets_to_txn import AddOffsetsToTxnResponse
from pegel.protocol.messages.add_partitions_to_txn import AddPartitionsToTxnResponse
from pegel.protocol.messages.end_txn import EndTxnResponse
from pegel.protocol.messages.init_producer_id import InitProducerIdResponse
from pegel.protocol.messages.txn_offset_commit import (
    TxnOffsetCommitRequest,
    TxnOffsetCommitRequestPartition,
    TxnOffsetCommitRequestTopic,
    TxnOffsetCommitResponse,
)
from pegel.runtime.scheduling.timeouts import time_limit
from pegel.text.plurals import span
from pegel.types import CommittedOffset, TopicPartition

_log = logging.getLogger("pegel.producer")

_FEATURE = "transaction.version"
# Later versions of AddPartitionsToTxn are for brokers only.
_CLIENTS_JOIN = 3
# Seconds between two checks of whether the transaction's consumer has been stopped.
_LOOK_FOR_STOP = 0.25


class Transactor:
    """Begins and ends the transactions of one producer; the ``TransactionGate`` of its sender.

    Attributes:
        sender: writes the records of this producer.
        closing_error: closing has aborted records that the program meant to commit.
    """

    def __init__(self, cluster: Cluster, options: ProducerOptions) -> None:
        assert options.transactional_id is not None
        self._cluster, self._options = cluster, options
        self._core = Transactions(options.transactional_id, int(options.transaction_timeout * 1000))
        self._coordinator = Coordinator(
            cluster, options.transactional_id, kind=Kind.TRANSACTION, needs="write"
        )
        self.sender = Sender(cluster, options, self)
        self.closing_error: PegelError | None = None
        self._loop = asyncio.get_running_loop()
        self._turn = asyncio.Lock()  # one request at a time
        self._joining: asyncio.Task[None] | None = None
        self._ending: asyncio.Task[None] | None = None
        self._watching: asyncio.Task[None] | None = None
        self._request_limit: asyncio.Timeout | None = None  # of the request that is under way
        self._has_given_up = False
        self._reads: InTransaction | None = None
        self._began_at = 0.0
        self._explaining = False
        self._writes_alone = False  # the last transaction had no consumer
        self._last_consumer: weakref.ref[Consumer[Any, Any]] | None = None

    # -- called by the sender

    @property
    def transactional_id(self) -> str:
        return self._core.transactional_id

    @property
    def newest_produce(self) -> int | None:
        return None if self.forgets else OLD_PRODUCE

    @property
    def abandoned(self) -> PegelError | None:
        core = self._core
        if core.over is not None and self._explaining:
            return None  # the explanation will follow in a moment
        return core.over or (core.aborted() if core.abandoned else None)

    @property
    def forgets(self) -> bool:
        return self._core.level >= JOINED_BY_WRITING  # the next epoch fences late batches

    @property
    def uncommitted(self) -> PegelError | None:
        core = self._core
        # The records of a transaction with a consumer are made again from what is read again.
        is_only_copy = core.phase is Phase.OPEN and self._writes_alone and not core.abandoned
        if not (is_only_copy and (core.partitions or self.sender.left())):
            return None
        return TransactionAbortedError(
            f"the transaction of {self.transactional_id!r} was left open, so its records are lost: "
            "call commit_transaction() to keep them, or abort_transaction() to discard them",
            retriable=False,
        )

    def admits(self, partition: tuple[str, int]) -> bool:
        if self._core.admits(partition):
            return True
        if self._core.wants_partitions and (self._joining is None or self._joining.cancelled()):
            self._joining = self._loop.create_task(self._join())
        return False

    def on_replaced(self, error: PegelError) -> PegelError:
        open_for, timeout = self._open_for(), self._options.transaction_timeout
        if open_for <= timeout or error.code not in {*FENCED, ErrorCode.INVALID_TXN_STATE}:
            return error
        return TransactionAbortedError(
            f"the transaction of {self.transactional_id!r} is aborted, so none of its records "
            f"will be seen: {took_too_long(open_for, timeout)}",
            error.code,
        )

    def on_lost(self, error: PegelError, *, in_doubt: bool) -> None:
        if not self._core.abandoned:
            self.sender.wake()  # batches not sent yet can be dropped
        self._core.fail(error, in_doubt=in_doubt)

    async def _join(self) -> None:
        try:
            await self._advance()
        finally:
            self._joining = None
            self.sender.wake()

    # -- called by the producer

    @property
    def is_ended(self) -> bool:
        """Whether there is no transaction to commit or abort."""
        return self._core.phase in {Phase.READY, Phase.NAMELESS}

    @property
    def lacks_consumer(self) -> bool:
        """Whether there was no transaction yet, or the consumer of the last one is closed."""
        last = None if self._last_consumer is None else self._last_consumer()
        return not self._writes_alone and (last is None or last._closed)

    def check_takes_records(self, number: int = -1) -> int:
        """The number of the open transaction, which must be ``number`` if that is given.

        Raises:
            PegelError: none is open, or it can only be aborted.
        """
        self._core.check_takes_records(self._core.number if number < 0 else number)
        return self._core.number

    async def initialize(self) -> None:
        """Get an identity, which fences earlier producers with this transactional id.

        Raises:
            PegelError: that failed.
        """
        async with self._turn:
            step = self._core.next_step()
            if not isinstance(step, Initialize):
                return
            try:
                self._core.on_identity(
                    await self._coordinator.ask(
                        step.request,
                        InitProducerIdResponse,
                        timeout=self._cluster.options.request_timeout,
                        every=True,
                    )
                )
            except UnsupportedVersionError as error:
                raise UnsupportedVersionError(
                    f"transactional_id={self.transactional_id!r} cannot be used here: {error}"
                ) from None
            except PegelError:
                await self._explain()
                raise

    async def begin(self, consumer: Consumer[Any, Any] | None) -> None:
        """Begin a transaction; with a consumer, it includes the offsets of what that has read."""
        await self.rest()
        await self._check_over()
        if self._core.phase is Phase.NAMELESS:
            await self.initialize()
        self._core.begin(self._cluster.pool.features.get(_FEATURE, 0))
        self.sender.identify(self._core.identity)
        self._began_at = self._loop.time()
        self._reads = None
        self._writes_alone = consumer is None
        if consumer is not None:
            try:
                self._reads = await consumer._take_part(self._cluster)
                self._last_consumer = weakref.ref(consumer)
                self._watching = self._loop.create_task(self._watch_for_stop(consumer))
            except BaseException:
                await self.abort()
                raise

    async def commit(self) -> None:
        """Commit the open transaction; it is aborted if that is impossible.

        Raises:
            TransactionAbortedError: it was aborted. TransactionError: none is open.
            PegelError: this producer is over.
        """
        reads = self._reads
        await self._check_over()
        self._core.commit(reads.group if reads is not None and reads.read_anything else None)
        await self._to_its_end(self._commit())

    async def abort(self) -> None:
        """Abort the open transaction.

        Raises:
            TransactionError: none is open. PegelError: this producer is over.
        """
        await self._check_over()
        self._core.abort()
        await self._to_its_end(self._abort())

    async def close(self) -> bool:
        """Wait for a commit, or abort an open transaction; if that fails, nobody will commit it.

        Returns False if the abort takes too long.
        """
        await self.rest()
        if self._core.phase is Phase.OPEN:
            if current_ending().cause is Cause.FINISHED:
                _log.warning("the producer was closed in an open transaction, which is aborted")
                self.closing_error = self.uncommitted
            try:
                with suppress(PegelError):
                    async with time_limit(OWN_CLOSE_WAIT):
                        await self.abort()
            except TimeoutError:
                return False
        return True

    def on_closed(self) -> None:
        """Closing waits no longer, so neither does a task that is still in a transaction."""
        if not self.is_ended:
            self._give_up(ClosedError, "the producer was closed")

    async def _watch_for_stop(self, consumer: Consumer[Any, Any]) -> None:
        """Let a stopped program end in an outage; the records that it has read are read again."""
        while not consumer.stopped:  # noqa: ASYNC110  # ``stop`` may be called in a signal handler
            await asyncio.sleep(_LOOK_FOR_STOP)

        def progress() -> tuple[int, float]:
            sender = self.sender
            waits = self._turn.locked() or sender.waits_for_brokers()
            return sender.acknowledged, 0.0 if waits and not sender.is_throttled() else now()

        now = self._loop.time
        wait = ClosingWait(Ending(), inf, progress=progress, is_counted_on=lambda: False)
        await wait.until(self._loop.create_future)
        why = f"its consumer was stopped, and no broker has responded for {span(SHORT_WAIT)}"
        self._give_up(PegelError, why)

    def _give_up(self, kind: type[PegelError], why: str) -> None:
        """End all waits for the transaction, and with them this producer."""
        error = kind(
            f"the transaction of {self.transactional_id!r} is left unfinished, because {why}; "
            "unless its commit has arrived, the coordinator will abort it",
            retriable=False,
        )
        self._has_given_up = True
        if self._core.over is None:
            self._core.give_up(error)
        self.sender.close(error)
        self._end_watch()
        if self._request_limit is not None and not self._request_limit.expired():
            self._request_limit.reschedule(self._loop.time())

    def _end_watch(self) -> None:
        if self._watching is not None:
            self._watching.cancel()
            self._watching = None

    async def rest(self) -> None:
        """Return when no transaction is being committed or aborted.

        This never suspends in an open transaction, which a cancellation would then leave open.
        """
        if self._ending is not None and not self._ending.done():
            await asyncio.wait([self._ending])

    async def _check_over(self) -> None:
        """Raises PegelError if this producer, and with it its transaction, is over."""
        if self._core.over is not None:
            async with self._turn:  # wait for the explanation
                self._release()

    # -- committing and aborting

    async def _to_its_end(self, work: Coroutine[Any, Any, None]) -> None:
        """Runs to completion even if its caller stops waiting."""
        self._ending = task = self._loop.create_task(work)
        task.add_done_callback(lambda done: done.cancelled() or done.exception())
        on_cancelled(task, lambda: self._give_up(PegelError, "other code has cancelled its task"))
        await asyncio.wait([task])
        if task.cancelled() and self._core.over is not None:
            raise self._core.over
        task.result()

    async def _commit(self) -> None:
        core = self._core
        await asyncio.gather(self.sender.flush(), self._advance())
        core.on_settled()
        await self._advance()
        if core.phase is Phase.COMMITTING:
            assert core.failure is not None
            error, reason = self.on_replaced(core.failure), core.failure
            if error is reason:
                error = core.aborted()
            core.turn_back()
            await self._abort()
            raise error from reason
        if core.over is not None and self._reads is not None:
            # A response may have been lost and the transaction committed: the group's offsets will
            # tell.
            if not self._has_given_up:
                await self._reads.find_out(self._cluster.options.request_timeout)
            self._reads = None
        self._release(committed=True)

    async def _abort(self) -> None:
        core = self._core
        await self.sender.flush()
        core.on_settled()
        await self._advance()
        self._release()

    def _release(self, *, committed: bool = False) -> None:
        self.sender.losses.clear()  # the caller gets one error for the whole transaction
        self._end_watch()
        self._began_at = 0.0
        reads, self._reads = self._reads, None
        if reads is not None:
            reads.on_end(committed=committed)
        if self._core.over is not None:
            raise self._core.over

    # -- requests

    async def _advance(self) -> None:
        """Send all requests that are needed now."""
        async with self._turn:
            while self._core.phase is not Phase.NAMELESS:
                step = self._core.next_step()
                if isinstance(step, Wait):
                    break
                try:
                    async with time_limit(None) as self._request_limit:
                        await self._do(step)
                except TimeoutError:
                    break
                except PegelError as error:
                    if isinstance(step, End):
                        self._core.on_end_unknown(error)
                    else:
                        self._core.fail(error)
                finally:
                    self._request_limit = None
            await self._explain()

    async def _do(self, step: Initialize | Join | JoinGroup | CommitOffsets | End) -> None:
        core, ask, wait = self._core, self._coordinator.ask, self._options.delivery_timeout
        match step:
            case Join(request=request):
                joined = await ask(
                    request,
                    AddPartitionsToTxnResponse,
                    _first_error,
                    timeout=wait,
                    newest=_CLIENTS_JOIN,
                    every=True,
                )
                core.on_joined(step, joined)
            case JoinGroup(request=request):
                group_joined = await ask(
                    request, AddOffsetsToTxnResponse, _error_of, timeout=wait, every=True
                )
                core.on_group_joined(group_joined.error_code)
            case CommitOffsets():
                assert self._reads is not None
                offsets = _TransactionOffsets(self.transactional_id, step)
                await self._reads.commit(offsets.keep, wait)
                core.on_offsets_committed(has_offsets=offsets.were_stored)
            case End(request=request, newest=newest):
                ended = await ask(
                    request, EndTxnResponse, _error_of, timeout=wait, newest=newest, every=True
                )
                core.on_ended(ended)

    def _open_for(self) -> float:
        """Seconds since the last transaction began."""
        return self._loop.time() - self._began_at if self._began_at else 0.0

    async def _explain(self) -> None:
        """If this producer was fenced, find out by whom, as far as the coordinator knows."""
        over = self._core.over
        if over is None or over.code not in FENCED or over.__cause__ is not None:
            return
        self._explaining = True
        try:
            self._core.over = await explain_fencing(
                self._coordinator,
                over,
                self._core.identity,
                open_for=self._open_for(),
                timeout=self._options.transaction_timeout,
            )
        finally:
            self._explaining = False


class _TransactionOffsets:
    """Puts offsets into a transaction instead of committing them."""

    def __init__(self, transactional_id: str, step: CommitOffsets) -> None:
        self._transactional_id, self._step = transactional_id, step
        self.were_stored = False

    async def keep(
        self,
        coordinator: Coordinator,
        offsets: Mapping[TopicPartition, CommittedOffset],
        who: Identity | None,
        timeout: float,
        ids: TopicIds,
    ) -> None:
        """Same contract as ``commit_offsets``."""
        ends = asyncio.get_running_loop().time() + timeout
        producer_id, epoch = self._step.identity
        for portion in in_portions(sorted(offsets.items())):
            topics: dict[str, TxnOffsetCommitRequestTopic] = {}
            for tp, committed in portion:
                topic = topics.setdefault(tp.topic, TxnOffsetCommitRequestTopic(name=tp.topic))
                topic.partitions.append(
                    TxnOffsetCommitRequestPartition(
                        partition_index=tp.partition,
                        committed_offset=committed.offset,
                        committed_leader_epoch=committed.leader_epoch,
                        committed_metadata=committed.metadata,
                    )
                )
            request = TxnOffsetCommitRequest(
                transactional_id=self._transactional_id,
                group_id=coordinator.name,
                producer_id=producer_id,
                producer_epoch=epoch,
                generation_id=-1 if who is None else who.generation,
                member_id="" if who is None else who.member_id,
                group_instance_id=None if who is None else who.instance_id,
                topics=list(topics.values()),
            )
            try:
                response = await coordinator.ask(
                    request,
                    TxnOffsetCommitResponse,
                    _error_to_wait_for,
                    newest=self._step.newest or add_ids(request, ids),
                    timeout=ends - asyncio.get_running_loop().time(),
                    every=True,
                )
            except UnsupportedVersionError as error:
                if who is None:
                    raise
                raise UnsupportedVersionError(
                    "these brokers are too old to commit a group member's offsets in a "
                    "transaction, because they cannot check that the member still owns its "
                    f"partitions: give the consumer partitions=[…] instead of topics ({error})"
                ) from None
            add_names(response, ids)
            check_commit(coordinator.name, response)
            self.were_stored = True


def _error_to_wait_for(response: TxnOffsetCommitResponse) -> int:
    """The id of a deleted topic never returns, so the consumer has to look at the metadata."""
    code = commit_error(response)
    return 0 if code == ErrorCode.UNKNOWN_TOPIC_ID else code


def _error_of(response: AddOffsetsToTxnResponse | EndTxnResponse) -> int:
    return response.error_code


def _first_error(response: AddPartitionsToTxnResponse) -> int:
    return next(
        (
            p.partition_error_code
            for topic in response.results_by_topic_v3_and_below
            for p in topic.results_by_partition
            if p.partition_error_code
        ),
        0,
    )
