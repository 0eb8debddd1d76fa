"""A queue for batches that are too expensive for the event loop to check.

Decompressing a large batch, reading its records, or recompressing it for ``compression.type`` takes
milliseconds. A worker thread does this work, one batch at a time. Later batches for the same
partition wait until the check is done, because idempotent producers depend on the order of their
batches. Connections take turns at the thread, however many partitions they write to. Batches that
need no codec have a thread of their own, because one turn with a codec can take a second.
"""

from __future__ import annotations

import asyncio
import logging
from collections import Counter, deque
from collections.abc import Callable
from functools import partial
from typing import NamedTuple

from pegel.protocol.errors import ErrorCode
from pegel.protocol.record_batch.batch import HEADER_SIZE, read_header
from pegel.runtime import World
from pegel.runtime.disks.disk import DiskQueue, DiskResult
from pegel_broker.log.errors import LogError
from pegel_broker.log.results import AppendResult
from pegel_broker.log.validation import (
    CheckedBatch,
    check_client_batch,
    check_restored_records,
    needs_codec,
)
from pegel_broker.replication.leader.appending import Appender
from pegel_broker.replication.leader.retried_batches import RetriedBatches
from pegel_broker.replication.partition.delayed_operations import DelayedProduce
from pegel_broker.replication.partition.replica import LocalReplica
from pegel_broker.replication.purgatory import Purgatory
from pegel_broker.replication.results import (
    ACKS_ALL,
    ACKS_LEADER,
    ACKS_NONE,
    PartitionProduceResult,
    acknowledged,
)

_log = logging.getLogger("pegel.broker")

# The maximum number of bytes that may be queued for all partitions together. Beyond this limit,
# producers get a retriable error, as they do when the disk falls behind.
WAITING_BYTES_MAX = 64 << 20
# When this many bytes are queued, the broker stops reading from a producer until that producer's
# batches are done, or the queue has shrunk by half. Rejecting batches would not slow down producers
# with acks=0, which never see the error.
CROWDED_BYTES = 16 << 20
# The maximum number of batches from one connection that are submitted to the worker thread at a
# time. If the limit were one, the thread would have to wait for the event loop after each batch.
BATCHES_PER_TURN = 4
_CODEC_THREAD, _PLAIN_THREAD = "log-codec", "log-check"
_NOT_APPENDED = 2**63 - 1


class _Waiting(NamedTuple):
    """A batch in the queue.

    ``checked`` is the data to append, or None if the worker thread has yet to check the batch.

    ``sender`` identifies the connection. If the connection is unknown, as for a transactional
    batch, ``sender`` is the producer id instead, and ``peer`` is empty.
    """

    records: memoryview
    checked: CheckedBatch | memoryview | None
    acks: int
    operation: DelayedProduce
    sender: str | int
    peer: str


class ValidationQueue:
    """Checks batches on a thread, and appends them in order.

    Attributes:
        queued: the queued batches, keyed by replica. This is empty unless an expensive batch is
            being checked.
    """

    def __init__(
        self,
        world: World,
        purgatory: Purgatory,
        appender: Appender,
        retried_batches: RetriedBatches,
    ) -> None:
        self._world = world
        self._purgatory = purgatory
        self._appender = appender
        self._retried_batches = retried_batches
        self.queued: dict[LocalReplica, deque[_Waiting]] = {}
        # For each sender, the partitions whose queue starts with an unchecked batch from that
        # sender. Up to ``BATCHES_PER_TURN`` of each sender's batches, counted from the front, have
        # already been submitted to the worker thread.
        self._unchecked: dict[str | int, deque[LocalReplica]] = {}
        self._bytes = 0
        self._batches_by_peer: Counter[str] = Counter()
        self._awaiting_room: dict[str, list[Callable[[], None]]] = {}
        self._threads: dict[str, DiskQueue] = {}
        self._closed = False

    def add(
        self,
        replica: LocalReplica,
        records: memoryview,
        checked: CheckedBatch | memoryview | None,
        acks: int,
        timeout_ms: int,
        peer: str = "",
    ) -> DelayedProduce | PartitionProduceResult:
        """Queue a batch. The returned operation completes when the batch is acknowledged.

        ``checked`` is the result of ``check_if_quick``. None means that the worker thread has to
        check the batch.
        """
        if self._bytes and self._bytes + len(records) > WAITING_BYTES_MAX:
            full = PartitionProduceResult(
                ErrorCode.REQUEST_TIMED_OUT,
                message=f"{self._bytes} bytes are waiting to be checked",
            )
            return self._retried_batches.note(replica.key, records, full)
        self._bytes += len(records)
        deadline = self._world.clock.monotonic() + max(timeout_ms, 0) / 1000
        operation = DelayedProduce(deadline, _NOT_APPENDED, PartitionProduceResult())
        # Set no timeout for acks=0. Such a request has no response, and a timeout would hide a
        # later refusal.
        if acks != ACKS_NONE:
            self._purgatory.add(operation)
        sender = read_header(records).producer_id if not peer and _is_idempotent(records) else peer
        queue = self.queued.setdefault(replica, deque())
        queue.append(_Waiting(records, checked, acks, operation, sender, peer))
        self._batches_by_peer[peer] += 1
        if len(queue) == 1:
            self._append_checked(replica)
        return operation

    def await_room(self, peer: str, resume: Callable[[], None]) -> bool:
        """Return True if the queue is so long that the caller should stop reading from ``peer``.

        In that case, ``resume`` is called once, when the worker thread has caught up. Other peers'
        batches hold nobody up, because new connections could keep the queue long forever.
        All transactional producers count as the peer "".
        """
        if self._bytes <= CROWDED_BYTES or not self.has_batches_of(peer):
            return False
        self._awaiting_room.setdefault(peer, []).append(resume)
        return True

    def has_batches_of(self, peer: str) -> bool:
        return peer in self._batches_by_peer

    async def wait_for_batches_of(self, peer: str) -> None:
        """Wait until each queued batch of ``peer`` has been appended or refused."""
        while self.has_batches_of(peer):
            progress = asyncio.Event()
            self._awaiting_room.setdefault(peer, []).append(progress.set)
            await progress.wait()

    async def check_restored(self, records: memoryview) -> None:
        """Check batches from a backup by running ``check_restored_records`` on the thread."""
        await self._thread(_CODEC_THREAD).submit(partial(check_restored_records, records))

    def _thread(self, name: str) -> DiskQueue:
        if name not in self._threads:
            self._threads[name] = self._world.new_disk_queue(name)
        return self._threads[name]

    def _append_checked(self, replica: LocalReplica) -> None:
        """Append the partition's queued batches, and stop at one that is not checked yet."""
        queue = self.queued[replica]
        while queue:
            waiting = queue[0]
            if waiting.checked is None:
                unchecked = self._unchecked.setdefault(waiting.sender, deque())
                unchecked.append(replica)
                if len(unchecked) <= BATCHES_PER_TURN:
                    self._check(replica)
                return
            self._append(replica, waiting.checked)
        del self.queued[replica]

    def _check(self, replica: LocalReplica) -> None:
        """Submit the partition's first batch to the worker thread."""
        records, config = self.queued[replica][0].records, replica.log.config
        now_ms, check = self._world.clock.wall_ms(), self._appender.check_for(config)
        is_plain = check is None and not needs_codec(records, config)
        self._thread(_PLAIN_THREAD if is_plain else _CODEC_THREAD).run(
            partial(check_client_batch, records, config, now_ms, check=check),
            partial(self._on_checked, replica),
        )

    def _pass_turn(self, replica: LocalReplica) -> None:
        """Note that the partition's first batch is checked, and submit the sender's next batch."""
        sender = self.queued[replica][0].sender
        unchecked = self._unchecked[sender]
        unchecked.remove(replica)
        if len(unchecked) >= BATCHES_PER_TURN:
            self._check(unchecked[BATCHES_PER_TURN - 1])
        elif not unchecked:
            del self._unchecked[sender]

    def _on_checked(self, replica: LocalReplica, outcome: DiskResult[CheckedBatch]) -> None:
        error = outcome.error
        if self._closed:
            return
        self._pass_turn(replica)
        if isinstance(error, LogError):
            waiting = self._leave(replica)
            self._answer(waiting, self._appender.refuse(replica, waiting.records, error))
        elif error is not None:
            self._answer(self._leave(replica), _internal_error(replica, error))
        else:
            self._append(replica, outcome.result())
        self._append_checked(replica)
        has_room = self._bytes <= CROWDED_BYTES // 2
        for peer in [p for p in self._awaiting_room if has_room or not self.has_batches_of(p)]:
            for resume in self._awaiting_room.pop(peer, ()):
                resume()

    def _leave(self, replica: LocalReplica) -> _Waiting:
        waiting = self.queued[replica].popleft()
        self._bytes -= len(waiting.records)
        self._batches_by_peer[waiting.peer] -= 1
        if not self._batches_by_peer[waiting.peer]:
            del self._batches_by_peer[waiting.peer]
        return waiting

    def _append(self, replica: LocalReplica, records: memoryview | CheckedBatch) -> None:
        waiting = self._leave(replica)
        operation, acks = waiting.operation, waiting.acks
        if operation.done and not _is_idempotent(waiting.records):
            # The request has timed out and the client will retry, so drop the batch. An idempotent
            # producer's batch is still appended, because otherwise the log might mistake the next
            # batch for the producer's first one. This is harmless: the retry is recognized as a
            # duplicate.
            return
        appended: AppendResult | PartitionProduceResult
        now = self._world.clock.monotonic()
        if acks == ACKS_LEADER:
            acks = self._appender.effective_acks_for_one(replica, now)
        try:
            appended = self._appender.append(replica, records, acks, now)
        except Exception as error:
            appended = _internal_error(replica, error)
        if isinstance(appended, PartitionProduceResult):
            self._answer(waiting, appended)
            return
        operation.result = acknowledged(appended)
        operation.required_offset = appended.last_offset + 1
        if (
            operation.done
            or acks == ACKS_NONE
            or not replica.await_offset(operation, all_replicas=acks == ACKS_ALL)
        ):
            self._answer(waiting, operation.result)

    def _answer(self, waiting: _Waiting, result: PartitionProduceResult) -> None:
        operation = waiting.operation
        if not operation.done:
            operation.result = result
            operation.complete(ErrorCode.NONE)
            if waiting.acks != ACKS_NONE:
                self._purgatory.finished(operation)

    def close(self) -> None:
        """Stop checking. Queued batches get no response, because the listener is closed already."""
        self._closed = True
        for thread in self._threads.values():
            thread.close()


def _is_idempotent(records: memoryview) -> bool:
    return len(records) >= HEADER_SIZE and read_header(records).has_producer_id


def _internal_error(replica: LocalReplica, error: BaseException) -> PartitionProduceResult:
    """Report an internal error to the client, so that the queue can go on to later batches."""
    _log.error("processing a batch for %s failed", replica.name, exc_info=error)
    return PartitionProduceResult(ErrorCode.UNKNOWN_SERVER_ERROR, message=str(error))
