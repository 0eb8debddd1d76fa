"""An in-memory partition log that checks sequence numbers like a broker."""

from __future__ import annotations

from bisect import bisect_right
from dataclasses import dataclass, field

from pegel.protocol.errors import ErrorCode
from pegel.protocol.record_batch import decode_batch, read_header
from pegel.protocol.record_batch.batch import (
    BatchHeader,
    check_batch,
    set_base_offset,
    set_leader_epoch,
)
from pegel.protocol.schema import Buffer

_REMEMBERED = 5


@dataclass
class ProducerState:
    epoch: int
    # First sequence, last sequence and base offset of the latest batches.
    batches: list[tuple[int, int, int]] = field(default_factory=list)


@dataclass
class FakePartition:
    """``leader`` is a node id; ``batches`` are (header, bytes) with their final offsets."""

    leader: int
    leader_epoch: int = 0
    adding: tuple[int, ...] = ()  # replicas that a reassignment is adding; not in sync yet
    log_start_offset: int = 0
    log_end_offset: int = 0
    max_message_bytes: int = 1 << 20
    batches: list[tuple[BatchHeader, bytes]] = field(default_factory=list)
    producers: dict[int, ProducerState] = field(default_factory=dict)
    # Batch indexes of open transactions, by producer, and of aborted ones.
    open: dict[int, list[int]] = field(default_factory=dict)
    aborted: set[int] = field(default_factory=set)

    def append(self, records: Buffer) -> tuple[ErrorCode, int]:
        """Returns error and base offset; for a duplicate batch, those of the original."""
        batch = bytearray(records)
        header = read_header(batch)
        check_batch(batch, 0, header, client=True)
        assert header.size == len(batch)
        if len(batch) > self.max_message_bytes:
            return ErrorCode.MESSAGE_TOO_LARGE, -1
        offset = self.log_end_offset
        if header.has_producer_id:
            error, known = self._check_sequence(header, offset)
            if error or known >= 0:
                return error, known
        if header.is_transactional:
            self.open.setdefault(header.producer_id, []).append(len(self.batches))
        set_base_offset(batch, 0, offset)
        set_leader_epoch(batch, 0, self.leader_epoch)
        self.batches.append((read_header(batch), bytes(batch)))
        self.log_end_offset += header.record_count
        return ErrorCode.NONE, offset

    def _check_sequence(self, header: BatchHeader, offset: int) -> tuple[ErrorCode, int]:
        state = self.producers.get(header.producer_id)
        first, last = header.base_sequence, header.last_sequence
        if state is None:
            state = self.producers[header.producer_id] = ProducerState(header.producer_epoch)
        elif header.producer_epoch < state.epoch:
            return ErrorCode.INVALID_PRODUCER_EPOCH, -1
        elif header.producer_epoch > state.epoch:
            if first != 0:
                return ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER, -1
            state.epoch, state.batches = header.producer_epoch, []
        else:
            for known_first, known_last, known_offset in state.batches:
                if (first, last) == (known_first, known_last):
                    return ErrorCode.NONE, known_offset
            if state.batches and first != (state.batches[-1][1] + 1) & 0x7FFFFFFF:
                return ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER, -1
        state.batches = [*state.batches[-_REMEMBERED + 1 :], (first, last, offset)]
        return ErrorCode.NONE, -1

    def read(self, offset: int, max_bytes: int) -> bytes:
        """Whole batches, starting with the one that contains ``offset``; at least one."""
        pieces: list[bytes] = []
        first = bisect_right(self.batches, offset, key=lambda batch: batch[0].next_offset)
        for _, data in self.batches[first:]:
            if pieces and max_bytes < len(data):
                break
            pieces.append(data)
            max_bytes -= len(data)
        return b"".join(pieces)

    def values(self) -> list[bytes | None]:
        """All values by offset."""
        return [value for _, data in self.batches for value in decode_batch(data).values]

    def end_transaction(self, producer_id: int, *, committed: bool) -> None:
        """End a transaction as if its marker had been written."""
        ended = self.open.pop(producer_id, [])
        if not committed:
            self.aborted.update(ended)

    def committed_values(self) -> list[bytes | None]:
        """The values that a read_committed consumer gets."""
        left_out = self.aborted.union(*self.open.values())
        return [
            value
            for i, (_, data) in enumerate(self.batches)
            if i not in left_out
            for value in decode_batch(data).values
        ]

    def truncate(self, offset: int) -> None:
        """Remove the batches from ``offset`` on, as an unclean leader election would."""
        self.batches = [b for b in self.batches if b[0].next_offset <= offset]
        self.log_end_offset = self.batches[-1][0].next_offset if self.batches else 0

    def end_of_epoch(self, epoch: int) -> tuple[int, int]:
        """The largest epoch not above ``epoch``, and its end offset (KIP-101)."""
        if epoch > self.leader_epoch:
            return -1, -1
        found = [h for h, _ in self.batches if h.partition_leader_epoch <= epoch]
        later = [h for h, _ in self.batches if h.partition_leader_epoch > epoch]
        end = later[0].base_offset if later else self.log_end_offset
        return (found[-1].partition_leader_epoch if found else epoch), end
