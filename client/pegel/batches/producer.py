"""Writes ready-made batches in transactions.

The producer never sends a batch or a commit twice. After any error, the caller starts again with a
new producer, whose epoch fences whatever is still on its way. So any number of batches can be in
flight, and the protocol of KIP-98, which all brokers know, is safe without that of KIP-890.
"""

from __future__ import annotations

import asyncio
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from pegel.client import AsyncClient
from pegel.cluster.coordinator import Coordinator, Kind
from pegel.cluster.network.pool import Endpoint
from pegel.errors import BrokerError, TransactionError, broker_error, check_result, to_error_code
from pegel.producer.transactions import OLD_END, OLD_PRODUCE, join_request
from pegel.protocol.errors import ErrorCode, Result
from pegel.protocol.messages.add_partitions_to_txn import AddPartitionsToTxnResponse
from pegel.protocol.messages.end_txn import EndTxnRequest, EndTxnResponse
from pegel.protocol.messages.init_producer_id import InitProducerIdRequest, InitProducerIdResponse
from pegel.protocol.messages.produce import (
    PartitionProduceData,
    PartitionProduceResponse,
    ProduceRequest,
    ProduceResponse,
    TopicProduceData,
)
from pegel.protocol.record_batch.batch import MAX_SEQUENCE, check_crc, read_header, write_header
from pegel.protocol.record_batch.compression import Buffer
from pegel.types import TopicPartition

_PURPOSE = "batches"
_TRANSACTIONAL = 0x10
# Later versions of AddPartitionsToTxn are for brokers only.
_CLIENTS_JOIN = 3
# Errors that say that a batch was not written, and would not be the next time either.
_REFUSALS = {
    ErrorCode.CORRUPT_MESSAGE,
    ErrorCode.INVALID_RECORD,
    ErrorCode.INVALID_TIMESTAMP,
    ErrorCode.MESSAGE_TOO_LARGE,
    ErrorCode.POLICY_VIOLATION,
    ErrorCode.RECORD_LIST_TOO_LARGE,
    ErrorCode.TOPIC_AUTHORIZATION_FAILED,
    ErrorCode.UNSUPPORTED_COMPRESSION_TYPE,
    ErrorCode.UNSUPPORTED_FOR_MESSAGE_FORMAT,
}

_Batches = Mapping[TopicPartition, Sequence[Buffer]]


@dataclass(slots=True)
class Appended:
    """The first offset of each batch that a partition accepted, and why it refused the next."""

    offsets: list[int] = field(default_factory=list)
    refusal: BrokerError | None = None


class BatchProducer:
    """Writes ready-made batches in transactions.

    Call ``start``, and then ``send`` and ``commit`` in turns, one call at a time.

    If a call raises ``PegelError``, it is unknown whether it had an effect, and the producer must
    not be used again. Starting another producer with the same id settles the open transaction.
    """

    def __init__(
        self, client: AsyncClient, transactional_id: str, *, transaction_timeout: float = 60.0
    ) -> None:
        self._cluster, self._name = client._cluster, transactional_id
        self._timeout = self._cluster.options.request_timeout
        self._transaction_timeout = transaction_timeout
        self._coordinator = Coordinator(
            self._cluster, transactional_id, kind=Kind.TRANSACTION, needs="write"
        )
        self._committer: Endpoint | None = None
        self._producer_id = self._epoch = -1
        self._joined: set[TopicPartition] = set()
        # The next sequence number of each partition that has taken a batch.
        self._sequences: dict[TopicPartition, int] = {}

    @property
    def in_transaction(self) -> bool:
        """Whether there is anything to commit."""
        return bool(self._joined)

    @property
    def producer_id(self) -> int:
        """The producer id in this producer's batches and markers; -1 before ``start``."""
        return self._producer_id

    async def start(self) -> None:
        """Fence earlier producers with this id; on return, their transactions have ended."""
        request = InitProducerIdRequest(
            transactional_id=self._name,
            transaction_timeout_ms=int(self._transaction_timeout * 1000),
        )
        response = await self._coordinator.ask(
            request, InitProducerIdResponse, timeout=self._timeout, every=True
        )
        self._check(response)
        self._producer_id, self._epoch = response.producer_id, response.producer_epoch

    async def send(self, batches: _Batches) -> dict[TopicPartition, Appended]:
        """Append batches in their order, as part of the open transaction or of a new one.

        The offsets in each batch must have no gaps. A partition that refuses a batch takes none
        after it; the transaction can be committed all the same.

        Raises:
            ValueError: a batch has a wrong checksum. Nothing was sent.
        """
        for some in batches.values():
            for batch in some:  # Each batch gets a new checksum, which would hide any damage.
                check_crc(batch, 0, read_header(batch))
        results = {tp: Appended() for tp in batches}
        await self._join(results)
        # A broker that does not know the producer yet accepts any sequence number, so it would take
        # a second batch after refusing the first.
        first = {tp: some[:1] for tp, some in batches.items() if tp not in self._sequences}
        await self._produce(first, results)
        rest = {tp: some[1:] if tp in first else some for tp, some in batches.items()}
        await self._produce(rest, results)
        return results

    async def commit(self) -> None:
        """Commit what was sent since the last commit."""
        if not self._joined:
            return
        request = EndTxnRequest(
            transactional_id=self._name,
            producer_id=self._producer_id,
            producer_epoch=self._epoch,
            committed=True,
        )
        # Only once: a copy that arrived late would commit a part of the next transaction.
        self._committer = self._committer or await self._coordinator.find(timeout=self._timeout)
        response = await self._cluster.pool.ask(
            self._committer, request, EndTxnResponse, max_version=OLD_END
        )
        self._check(response)
        self._joined.clear()

    def _check(self, response: Result) -> None:
        check_result(response, f"transactional id {self._name!r}", needs="write", name=self._name)

    async def _join(self, results: Mapping[TopicPartition, Appended]) -> None:
        """Add the partitions to the transaction; if one is refused, retry without it."""
        while new := [tp for tp, r in results.items() if not r.refusal and tp not in self._joined]:
            request = join_request(self._name, self._producer_id, self._epoch, new)
            response = await self._coordinator.ask(
                request,
                AddPartitionsToTxnResponse,
                lambda answer: next(iter(_join_errors(answer).values()), 0),
                timeout=self._timeout,
                newest=_CLIENTS_JOIN,
                every=True,
            )
            errors = _join_errors(response)
            for tp, code in errors.items():
                results[tp].refusal = _refusal(tp, code, None)
            if not errors:
                self._joined.update(new)

    async def _produce(self, batches: _Batches, results: Mapping[TopicPartition, Appended]) -> None:
        # A request can carry only one batch per partition, so the nth request gets each partition's
        # nth batch.
        requests: dict[tuple[Endpoint, int], dict[TopicPartition, bytearray]] = {}
        for tp, some in batches.items():
            if not some or results[tp].refusal:
                continue
            await self._cluster.metadata.topic(tp.topic, needs="write", partition=tp.partition)
            if (leader := self._cluster.metadata.view.leader(*tp)) is None:
                raise broker_error(ErrorCode.LEADER_NOT_AVAILABLE, str(tp))
            sequence = self._sequences.get(tp, 0)
            for number, batch in enumerate(some):
                requests.setdefault((leader, number), {})[tp] = self._own(batch, sequence)
                sequence = (sequence + read_header(batch).record_count) & MAX_SEQUENCE
        for leader in {leader for leader, _ in requests}:  # then requests leave in their order
            await self._cluster.pool.reach(leader, _PURPOSE, timeout=self._timeout)
        asking = [self._ask(leader, sent) for (leader, _), sent in requests.items()]
        for sent, answers in zip(requests.values(), await asyncio.gather(*asking), strict=True):
            for tp, batch in sent.items():
                self._on_answer(tp, batch, answers.get(tp), results[tp])

    def _own(self, batch: Buffer, sequence: int) -> bytearray:
        """Return a copy of the batch with this producer's id, epoch and sequence number."""
        header, copy = read_header(batch), bytearray(batch)
        header = header._replace(
            base_offset=0,
            partition_leader_epoch=-1,
            attributes=header.attributes | _TRANSACTIONAL,
            producer_id=self._producer_id,
            producer_epoch=self._epoch,
            base_sequence=sequence,
        )
        write_header(copy, 0, header)
        return copy

    async def _ask(
        self, leader: Endpoint, batches: Mapping[TopicPartition, bytearray]
    ) -> dict[TopicPartition, PartitionProduceResponse]:
        topics = {tp.topic: TopicProduceData(name=tp.topic) for tp in batches}
        for tp, batch in batches.items():
            data = PartitionProduceData(index=tp.partition, records=batch)
            topics[tp.topic].partition_data.append(data)
        request = ProduceRequest(
            transactional_id=self._name,
            acks=-1,
            timeout_ms=int(self._timeout * 1000),
            topic_data=list(topics.values()),
        )
        response = await self._cluster.pool.transfer(
            leader,
            request,
            ProduceResponse,
            purpose=_PURPOSE,
            timeout=self._timeout,
            max_version=OLD_PRODUCE,
        )
        return {
            TopicPartition(topic.name, answer.index): answer
            for topic in response.responses
            for answer in topic.partition_responses
        }

    def _on_answer(
        self,
        tp: TopicPartition,
        batch: bytearray,
        answer: PartitionProduceResponse | None,
        result: Appended,
    ) -> None:
        if answer is None:
            raise TransactionError(f"the broker left {tp} out of its response")
        if result.refusal is not None:
            if not answer.error_code:  # the broker had forgotten the idle producer
                raise TransactionError(f"{tp} accepted a batch after refusing an earlier one")
        elif answer.error_code:
            result.refusal = _refusal(tp, answer.error_code, answer.error_message)
        else:
            result.offsets.append(answer.base_offset)
            self._sequences[tp] = (read_header(batch).last_sequence + 1) & MAX_SEQUENCE


def _refusal(tp: TopicPartition, code: int, message: str | None) -> BrokerError:
    """The error for a partition's code; raises it if it concerns more than these records."""
    error = broker_error(code, str(tp), message, needs="write", name=tp.topic)
    if to_error_code(code) not in _REFUSALS:
        raise error
    return error


def _join_errors(response: AddPartitionsToTxnResponse) -> dict[TopicPartition, int]:
    return {
        TopicPartition(topic.name, result.partition_index): result.partition_error_code
        for topic in response.results_by_topic_v3_and_below
        for result in topic.results_by_partition
        if result.partition_error_code not in {ErrorCode.NONE, ErrorCode.OPERATION_NOT_ATTEMPTED}
    }
