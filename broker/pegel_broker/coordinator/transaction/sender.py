"""Sends transaction markers to partition leaders, and retries until every marker is written.

Only one request per broker is in flight at a time. Markers that become due meanwhile are sent with
the next request. A failed marker is sent again, to whichever broker leads the partition by then.
The number of retries is not limited. A coordinator that loses its partition stops, and the next one
continues from the log.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Mapping, Set
from typing import NamedTuple

from pegel.errors import PegelError
from pegel.protocol.messages.write_txn_markers import WriteTxnMarkersResponse
from pegel.runtime.clock import Clock
from pegel.runtime.scheduling.alarm import Alarm
from pegel.runtime.scheduling.timeouts import end_tasks
from pegel.types import TopicPartition
from pegel_broker.coordinator.inter_broker_client import InterBrokerClient
from pegel_broker.coordinator.runtime.runtime import CoordinatorRuntime
from pegel_broker.coordinator.transaction.decisions import ProducerIdAndEpoch
from pegel_broker.coordinator.transaction.marker_queue import (
    DELETED,
    NO_LEADER,
    EndedTransaction,
    MarkerQueue,
    Markers,
    done,
    receipts_in,
    request_of,
)
from pegel_broker.coordinator.transaction.metadata import TransactionMetadata
from pegel_broker.coordinator.transaction.shard import TransactionShard
from pegel_controller.metadata import MetadataImage

_log = logging.getLogger("pegel.broker")

# Seconds to wait for a leader's response. A leader responds only once the markers are committed.
TIMEOUT = 10.0
RETRY = 0.1


class MarkerSender:
    """Sends markers for all transactions coordinated by ``runtime``.

    Each partition's state machine sends its markers through a ``Markers`` object, which the method
    ``of`` returns.
    """

    def __init__(
        self,
        peers: InterBrokerClient,
        image: Callable[[], MetadataImage],
        runtime: CoordinatorRuntime[TransactionShard],
        clock: Clock,
    ) -> None:
        self._peers = peers
        self._image = image
        self._runtime = runtime
        self._outbox = MarkerQueue(self._leader, self._is_current)
        # The tasks that are currently sending a request, keyed by the node id of the receiving
        # broker.
        self._tasks: dict[int, asyncio.Task[None]] = {}
        self._now = clock.monotonic
        self._sorting = Alarm(self._now)

    def of(self, state_partition: int) -> MarkersOfPartition:
        return MarkersOfPartition(self, state_partition)

    def send(
        self, state_partition: int, transactional_id: str, prepared: TransactionMetadata
    ) -> None:
        """Queue the markers of a prepared transaction.

        They are sent in the next iteration of the event loop, so that markers can share a request.
        """
        shard = self._runtime.shard(state_partition)
        assert shard is not None
        ending = EndedTransaction(transactional_id, prepared, state_partition, shard.log.epoch)
        self._outbox.add(ending, prepared.partitions)
        self._sort_in(0.0)

    def on_metadata(self) -> None:
        """Retry the markers of partitions that had no leader."""
        if self._outbox.is_unsorted:
            self._sort_in(0.0)

    async def close(self) -> None:
        self._sorting.cancel()
        await end_tasks(self._tasks.values())

    # -- finding the leaders

    def _leader(self, partition: TopicPartition) -> int:
        state = self._image().partition(*partition)
        if state is None:
            return DELETED
        return state.leader if state.leader >= 0 else NO_LEADER

    def _is_current(self, ending: EndedTransaction) -> bool:
        shard = self._runtime.shard(ending.state_partition)
        return shard is not None and shard.log.epoch == ending.coordinator_epoch

    def _sort_in(self, seconds: float) -> None:
        self._sorting.set(self._now() + seconds, self._sort)

    def _sort(self) -> None:
        for ending, partitions in self._outbox.sort().items():
            self._on_marked(ending, partitions, {})
        for broker in self._outbox.brokers():
            if broker not in self._tasks:
                task = asyncio.create_task(self._serve(broker), name=f"markers for {broker}")
                self._tasks[broker] = task
        if self._outbox.is_unsorted:
            self._sort_in(RETRY)

    # -- sending to one broker

    async def _serve(self, broker: int) -> None:
        """Send the broker's markers until its queue is empty."""
        try:
            while markers := self._outbox.take(broker):
                response = await self._write(broker, markers)
                marked, receipts = done(markers, response), receipts_in(response)
                for ending, partitions in markers.items():
                    written = marked[ending]
                    if written:
                        self._on_marked(ending, written, receipts[ending.known.producer_id])
                    self._try_again(ending, partitions - written)
        finally:
            del self._tasks[broker]

    async def _write(self, broker: int, markers: Markers) -> WriteTxnMarkersResponse:
        """Send one request with these markers. The response is empty if the request fails."""
        try:
            response = await self._peers.ask(broker, request_of(markers), TIMEOUT)
        except PegelError as error:
            _log.info("cannot send transaction markers to broker %d yet: %s", broker, error)
            return WriteTxnMarkersResponse()
        except Exception:
            # Even after an unexpected error, the markers have to be sent again.
            _log.exception("writing transaction markers on broker %d failed", broker)
            return WriteTxnMarkersResponse()
        assert isinstance(response, WriteTxnMarkersResponse)
        return response

    def _try_again(self, ending: EndedTransaction, partitions: Set[TopicPartition]) -> None:
        if partitions:
            self._outbox.add(ending, partitions)
            self._sort_in(RETRY)

    def _on_marked(
        self,
        ending: EndedTransaction,
        partitions: Set[TopicPartition],
        receipts: Mapping[bytes, bytes],
    ) -> None:
        if not self._is_current(ending):
            return
        producer = ProducerIdAndEpoch(ending.known.producer_id, ending.known.producer_epoch)
        error = self._runtime.call(
            ending.state_partition,
            TransactionShard.on_marked,
            ending.transactional_id,
            producer,
            partitions,
            receipts,
        )
        if error:
            # This broker cannot act as coordinator right now. Send the markers again later, which
            # is harmless even if they have already been written.
            self._try_again(ending, partitions)


class MarkersOfPartition(NamedTuple):
    """Sends markers for the transactions in one partition of ``__transaction_state``.

    The partition number is stored here because the transactional id may now hash to another
    partition. An earlier release allowed adding partitions to the topic, and transactions that were
    open at that time still have to be ended in their old partition.
    """

    sender: MarkerSender
    state_partition: int

    def send(self, transactional_id: str, prepared: TransactionMetadata) -> None:
        self.sender.send(self.state_partition, transactional_id, prepared)
