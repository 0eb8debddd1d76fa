"""Transaction markers that have yet to be written, in a queue for each partition leader. Pure.

If a partition has no leader, or if the latest attempt to write its marker failed, the partition
waits for ``sort``, which looks up the leader again. Partitions of deleted topics need no marker.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Set
from heapq import nsmallest
from typing import NamedTuple

from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.write_txn_markers import (
    WritableTxnMarker,
    WritableTxnMarkerTopic,
    WriteTxnMarkersRequest,
    WriteTxnMarkersResponse,
)
from pegel.types import TopicPartition
from pegel_broker.coordinator.transaction.metadata import TransactionMetadata
from pegel_broker.coordinator.transaction.records import by_topic
from pegel_broker.coordinator.transaction.states import State

# The lookup of a partition's leader returns one of these values instead of a node id if the
# partition has no leader or was deleted.
NO_LEADER = -1
DELETED = -2
# The maximum number of markers in one request, counting each partition. A leader writes them in one
# turn of its event loop, which takes about 40 ms.
MAX_MARKERS = 500
# After these results, the marker need not be sent again. There are three cases: the marker was
# written, a later transaction has begun in the partition, or the partition cannot contain
# transactional records.
_DONE = {
    ErrorCode.NONE,
    ErrorCode.INVALID_PRODUCER_EPOCH,
    ErrorCode.UNSUPPORTED_FOR_MESSAGE_FORMAT,
}


class EndedTransaction(NamedTuple):
    """A transaction whose outcome is decided, and the coordinator that sends its markers."""

    transactional_id: str
    known: TransactionMetadata
    state_partition: int
    coordinator_epoch: int


Markers = Mapping[EndedTransaction, Set[TopicPartition]]


class MarkerQueue:
    """The markers that wait to be sent, with one entry for each partition of a transaction.

    The function ``leader`` returns the node id of a partition's leader, or else ``NO_LEADER`` or
    ``DELETED``. Transactions for which the function ``is_current`` returns False no longer belong
    to this coordinator, and are dropped.
    """

    def __init__(
        self,
        leader: Callable[[TopicPartition], int],
        is_current: Callable[[EndedTransaction], bool],
    ) -> None:
        self._leader = leader
        self._is_current = is_current
        self._queues: dict[int, dict[EndedTransaction, set[TopicPartition]]] = {}
        self._unsorted: dict[EndedTransaction, set[TopicPartition]] = {}

    @property
    def is_unsorted(self) -> bool:
        """Whether there are partitions whose leaders the method ``sort`` still has to look up."""
        return bool(self._unsorted)

    def __len__(self) -> int:
        """Number of partitions that need a marker."""
        queues = (self._unsorted, *self._queues.values())
        return sum(len(partitions) for queue in queues for partitions in queue.values())

    def brokers(self) -> Iterator[int]:
        """Return the brokers for which markers are queued."""
        return iter(sorted(self._queues))

    def add(self, ending: EndedTransaction, partitions: Iterable[TopicPartition]) -> None:
        """Add partitions that need a marker. The next call of ``sort`` looks up their leaders."""
        self._unsorted.setdefault(ending, set()).update(partitions)

    def sort(self) -> Markers:
        """Look up the leaders of the added partitions, and queue each marker for its leader.

        Returns the partitions that need no marker because they were deleted.
        """
        unsorted, self._unsorted = self._unsorted, {}
        gone: dict[EndedTransaction, set[TopicPartition]] = {}
        for ending, partitions in unsorted.items():
            for partition in sorted(partitions) if self._is_current(ending) else ():
                leader = self._leader(partition)
                if leader == DELETED:
                    into = gone
                elif leader == NO_LEADER:
                    into = self._unsorted
                else:
                    into = self._queues.setdefault(leader, {})
                into.setdefault(ending, set()).add(partition)
        return gone

    def take(self, broker: int) -> Markers:
        """Remove and return the next markers for a broker, oldest first."""
        queue = self._queues.get(broker, {})
        taken, room = {}, MAX_MARKERS
        for ending in list(queue):
            if not self._is_current(ending):
                del queue[ending]
                continue
            if len(queue[ending]) > room:
                taken[ending] = set(nsmallest(room, queue[ending]))
                queue[ending] -= taken[ending]
            else:
                taken[ending] = queue.pop(ending)
            room -= len(taken[ending])
            if not room:
                break
        if not queue:
            self._queues.pop(broker, None)
        return taken


def request_of(markers: Markers) -> WriteTxnMarkersRequest:
    return WriteTxnMarkersRequest(
        markers=[
            WritableTxnMarker(
                producer_id=ending.known.producer_id,
                producer_epoch=ending.known.producer_epoch,
                transaction_result=ending.known.state is State.PREPARE_COMMIT,
                topics=[
                    WritableTxnMarkerTopic(name=topic, partition_indexes=numbers)
                    for topic, numbers in by_topic(partitions).items()
                ],
                coordinator_epoch=ending.coordinator_epoch,
                transaction_version=ending.known.version,
            )
            for ending, partitions in markers.items()
        ],
        is_from_coordinator=True,
    )


def done(markers: Markers, response: WriteTxnMarkersResponse) -> Markers:
    """Return the markers that are written or no longer needed.

    The caller has to queue the other markers again.
    """
    marked = {
        (result.producer_id, topic.name, partition.partition_index)
        for result in response.markers
        for topic in result.topics
        for partition in topic.partitions
        if partition.error_code in _DONE
    }
    return {
        ending: {p for p in partitions if (ending.known.producer_id, *p) in marked}
        for ending, partitions in markers.items()
    }


def receipts_in(response: WriteTxnMarkersResponse) -> dict[int, dict[bytes, bytes]]:
    """Return the receipts of the committed markers, by producer id and by key."""
    return {
        result.producer_id: {
            bytes(partition.receipt_key): bytes(partition.receipt)
            for topic in result.topics
            for partition in topic.partitions
            if partition.receipt and not partition.error_code
        }
        for result in response.markers
    }
