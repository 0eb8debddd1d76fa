"""Admin calls for transactions: which are open, which producers write, which hang (KIP-664)."""

from __future__ import annotations

import asyncio
from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from functools import partial

from pegel.admin.base import AdminBase
from pegel.admin.listings import (
    TRANSACTIONS_TOPIC,
    despite_moves,
    list_on_all_brokers,
    offline,
    why_unlisted,
)
from pegel.admin.types import (
    OPEN_STATES,
    CoordinatedList,
    HeldBack,
    ProducerDescription,
    TransactionDescription,
    TransactionListing,
)
from pegel.arguments.checks import check_names
from pegel.cluster.coordinator import Coordinator, Kind, find_coordinators
from pegel.cluster.list_offsets import LATEST, list_offsets
from pegel.cluster.network.pool import Endpoint
from pegel.cluster.request_splitting import by_key, in_portions
from pegel.errors import broker_error, check_result, left_out
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.describe_producers import (
    DescribeProducersRequest,
    DescribeProducersResponse,
    TopicRequest,
)
from pegel.protocol.messages.describe_transactions import (
    DescribeTransactionsRequest,
    DescribeTransactionsResponse,
    TransactionState,
)
from pegel.protocol.messages.init_producer_id import InitProducerIdRequest, InitProducerIdResponse
from pegel.protocol.messages.list_transactions import (
    ListTransactionsRequest,
    ListTransactionsResponse,
)
from pegel.protocol.messages.write_txn_markers import (
    WritableTxnMarker,
    WritableTxnMarkerTopic,
    WriteTxnMarkersRequest,
    WriteTxnMarkersResponse,
)
from pegel.types import TopicPartition

_COMMITTED = 1  # isolation level, as in the protocol


class TransactionAdmin(AdminBase):
    """The part of ``Admin`` for transactions."""

    async def list_transactions(
        self,
        *,
        states: Sequence[str] = (),
        producer_ids: Sequence[int] = (),
        timeout: float | None = None,
    ) -> CoordinatedList[TransactionListing]:
        """Return the transactional ids of all coordinators, sorted by name.

        Retries until the time-out while a broker fails, or coordinators move or load. Ids whose
        partition of ``__transaction_state`` is offline are missing.

        Args:
            states: only transactions in one of these states, such as "Ongoing".
            producer_ids: only transactions of these producers.

        Raises:
            PegelError: a broker does not respond, so the list would be incomplete.
        """
        check_names("states", states)
        answers = await self._ask_for_transactions(states, producer_ids, self._timeout(timeout))
        found = {
            t.transactional_id: TransactionListing(
                t.transactional_id, t.transaction_state, t.producer_id, node_id
            )
            for node_id, answer in answers.items()
            for t in answer.transaction_states
        }
        return CoordinatedList((found[name] for name in sorted(found)), offline(answers.values()))

    async def _ask_for_transactions(
        self, states: Sequence[str], producer_ids: Sequence[int], wait: float
    ) -> dict[int, ListTransactionsResponse]:
        request = ListTransactionsRequest(
            state_filters=list(states), producer_id_filters=list(producer_ids), wants_left_out=True
        )
        return await list_on_all_brokers(
            self._cluster, request, ListTransactionsResponse, "transactions", wait
        )

    async def describe_transactions(
        self, transactional_ids: Sequence[str], *, timeout: float | None = None
    ) -> dict[str, TransactionDescription]:
        """Describe the transactions, by transactional id; omit ids that no producer uses.

        Raises:
            PegelError: a transaction cannot be described; errors never cause an omission.
        """
        check_names("transactional_ids", transactional_ids)
        attempt = partial(self._describe_transactions, transactional_ids)
        return await despite_moves(self._cluster, attempt, self._timeout(timeout))

    async def _describe_transactions(
        self, transactional_ids: Sequence[str], wait: float
    ) -> dict[str, TransactionDescription]:
        found: dict[str, TransactionDescription] = {}
        for portion in in_portions(dict.fromkeys(transactional_ids)):
            where = await find_coordinators(self._cluster, portion, wait, Kind.TRANSACTION)
            by_node = by_key((endpoint, name) for name, endpoint in where.items())
            answers = await asyncio.gather(
                *(
                    self._cluster.pool.ask(
                        endpoint,
                        DescribeTransactionsRequest(transactional_ids=names),
                        DescribeTransactionsResponse,
                        timeout=wait,
                    )
                    for endpoint, names in by_node.items()
                )
            )
            for endpoint, answer in zip(by_node, answers, strict=True):
                for t in answer.transaction_states:
                    if t.error_code == ErrorCode.TRANSACTIONAL_ID_NOT_FOUND:
                        continue
                    what = f"transactional id {t.transactional_id!r}"
                    check_result(t, what, needs="describe", name=t.transactional_id)
                    found[t.transactional_id] = _description(t, endpoint.node_id)
        return found

    async def abort_transaction(
        self, transactional_id: str, *, timeout: float | None = None
    ) -> None:
        """Abort the open transaction with this id, and fence its producer.

        Raises:
            BrokerError: no producer uses the id (TRANSACTIONAL_ID_NOT_FOUND). PegelError.
        """
        wait = self._timeout(timeout)
        known = (await self.describe_transactions([transactional_id], timeout=wait)).get(
            transactional_id
        )
        if known is None:
            raise broker_error(
                ErrorCode.TRANSACTIONAL_ID_NOT_FOUND,
                f"transactional id {transactional_id!r}",
                "no producer has this id",
            )
        # Does what a new producer would do: the coordinator responds when the transaction has
        # ended.
        coordinator = Coordinator(
            self._cluster, transactional_id, kind=Kind.TRANSACTION, needs="write"
        )
        response = await coordinator.ask(
            InitProducerIdRequest(
                transactional_id=transactional_id,
                transaction_timeout_ms=int(known.timeout * 1000),
            ),
            InitProducerIdResponse,
            timeout=wait,
            every=True,
        )
        what = f"transactional id {transactional_id!r}"
        check_result(response, what, needs="write", name=transactional_id)

    async def describe_producers(
        self,
        partitions: Iterable[TopicPartition | tuple[str, int]],
        *,
        timeout: float | None = None,
    ) -> dict[TopicPartition, tuple[ProducerDescription, ...]]:
        """The producers that write to these partitions, as known to the partitions' leaders.

        Raises:
            TopicNotFoundError, PegelError: for the first partition that has no result.
        """
        return await self._producers(partitions, self._timeout(timeout), only_open=False)

    async def _producers(
        self, partitions: Iterable[tuple[str, int]], wait: float, *, only_open: bool
    ) -> dict[TopicPartition, tuple[ProducerDescription, ...]]:
        """With ``only_open``, brokers may leave out the producers that are in no transaction."""
        wanted = [TopicPartition(*tp) for tp in partitions]
        attempt = partial(self._ask_for_producers, wanted, only_open)
        return await despite_moves(self._cluster, attempt, wait)

    async def _ask_for_producers(
        self, wanted: Sequence[TopicPartition], only_open: bool, wait: float
    ) -> dict[TopicPartition, tuple[ProducerDescription, ...]]:
        found: dict[TopicPartition, tuple[ProducerDescription, ...]] = {}
        for leader, led in (await self._by_leader(wanted, wait)).items():
            for portion in in_portions(led):
                request = DescribeProducersRequest(
                    topics=[
                        TopicRequest(name=name, partition_indexes=indexes)
                        for name, indexes in by_key(portion).items()
                    ],
                    only_open=only_open,
                )
                answer = await self._cluster.pool.ask(
                    leader, request, DescribeProducersResponse, timeout=wait
                )
                for topic in answer.topics:
                    for p in topic.partitions:
                        tp = TopicPartition(topic.name, p.partition_index)
                        check_result(p, str(tp), needs="read", name=tp.topic)
                        found[tp] = tuple(
                            ProducerDescription(
                                s.producer_id,
                                s.producer_epoch,
                                s.last_sequence,
                                s.last_timestamp,
                                s.coordinator_epoch,
                                None
                                if s.current_txn_start_offset < 0
                                else s.current_txn_start_offset,
                            )
                            for s in p.active_producers
                        )
        for tp in wanted:
            if tp not in found:
                raise left_out(str(tp))
        return found

    async def held_back(
        self,
        partitions: Iterable[TopicPartition | tuple[str, int]],
        *,
        timeout: float | None = None,
    ) -> dict[TopicPartition, HeldBack]:
        """The oldest open transaction in each partition that has one.

        ``read_committed`` consumers do not get any records from that transaction's first offset on.

        Raises:
            UnsupportedVersionError: Apache Kafka before 3.0 does not report this. PegelError.
        """
        wait = self._timeout(timeout)
        wanted = dict.fromkeys((TopicPartition(*tp) for tp in partitions), LATEST)
        ends, stable = await asyncio.gather(
            list_offsets(self._cluster, wanted, timeout=wait),
            list_offsets(self._cluster, wanted, timeout=wait, isolation_level=_COMMITTED),
        )
        behind = {
            tp: ends[tp].offset - stable[tp].offset
            for tp in wanted
            if stable[tp].offset < ends[tp].offset
        }
        oldest = await self._oldest_open(behind, wait)
        if not oldest:
            return {}
        producer_ids = sorted({producer.producer_id for producer in oldest.values()})
        answers = (await self._ask_for_transactions((), producer_ids, wait)).values()
        missing = offline(answers)
        if not all(answer.names_left_out for answer in answers):
            missing |= await self._without_leader(TRANSACTIONS_TOPIC, wait)
        doubts = why_unlisted(oldest, answers, missing, self._cluster.clock.wall_ms())
        known = await self._open_among(answers, wait)
        unknown = [
            tp
            for tp, producer in oldest.items()
            if not _belongs(tp, known.get(producer.producer_id))
        ]
        # A transaction may have ended between the requests; a hanging transaction is still open.
        again = await self._oldest_open(unknown, wait)
        found: dict[TopicPartition, HeldBack] = {}
        for tp, producer in oldest.items():
            if tp in unknown and _which(again.get(tp)) != _which(producer):
                continue
            transaction = None if tp in unknown else known[producer.producer_id]
            found[tp] = HeldBack(tp, producer, transaction, behind[tp], doubts.get(tp, ""))
        return found

    async def abort_hanging(self, held: HeldBack, *, timeout: float | None = None) -> bool:
        """End, in one partition, a transaction that no coordinator will end.

        Looks at the partition again first. Returns False, and changes nothing, if that transaction
        is no longer known to hang: the abort could otherwise hit its producer's next transaction.

        Raises:
            ValueError: the transaction is known to its coordinator; use ``abort_transaction``,
                which ends it in all partitions. Also if it is not known to hang.
            PegelError: the transaction could not be ended.
        """
        if held.transaction is not None:
            raise ValueError(
                f"the transaction of {held.transaction.transactional_id!r} is not hanging: use "
                "abort_transaction(), which ends it in all of its partitions"
            )
        if held.why_unknown:
            raise ValueError(f"cannot confirm that the transaction is hanging: {held.why_unknown}")
        wait, tp = self._timeout(timeout), held.partition
        now = (await self.held_back([tp], timeout=wait)).get(tp)
        if now is None or not now.hangs or _which(now.producer) != _which(held.producer):
            return False
        (leader,) = await self._by_leader([tp], wait)
        request = WriteTxnMarkersRequest(
            markers=[
                WritableTxnMarker(
                    producer_id=held.producer.producer_id,
                    producer_epoch=held.producer.producer_epoch,
                    coordinator_epoch=max(0, held.producer.coordinator_epoch),
                    topics=[
                        WritableTxnMarkerTopic(name=tp.topic, partition_indexes=[tp.partition])
                    ],
                )
            ]
        )
        answer = await self._cluster.pool.ask(
            leader, request, WriteTxnMarkersResponse, timeout=wait
        )
        codes = [p.error_code for m in answer.markers for t in m.topics for p in t.partitions]
        if not codes:
            raise left_out(str(tp))
        if codes[0] == ErrorCode.REQUEST_TIMED_OUT:
            why = "its leader is waiting for coordinators or replicas; try again"
            raise broker_error(codes[0], str(tp), why)
        if codes[0]:
            raise broker_error(codes[0], str(tp), needs="alter")
        return True

    async def _oldest_open(
        self, partitions: Iterable[TopicPartition], wait: float
    ) -> dict[TopicPartition, ProducerDescription]:
        """For each partition, the producer whose open transaction starts first."""
        found: dict[TopicPartition, ProducerDescription] = {}
        for tp, producers in (await self._producers(partitions, wait, only_open=True)).items():
            first = min(
                (p for p in producers if p.open_since_offset is not None),
                key=lambda p: p.open_since_offset or 0,
                default=None,
            )
            if first is not None:
                found[tp] = first
        return found

    async def _open_among(
        self, answers: Iterable[ListTransactionsResponse], wait: float
    ) -> dict[int, TransactionDescription]:
        """Describe the listed transactions that are open, by producer."""
        names = [t.transactional_id for answer in answers for t in answer.transaction_states]
        described = await self.describe_transactions(names, timeout=wait)
        return {t.producer_id: t for t in described.values() if t.is_open}

    async def _by_leader(
        self, partitions: Collection[TopicPartition], wait: float
    ) -> Mapping[Endpoint, list[TopicPartition]]:
        metadata = self._cluster.metadata
        found: dict[Endpoint, list[TopicPartition]] = defaultdict(list)
        metadata.want(tp.topic for tp in partitions)
        for tp in partitions:
            await metadata.topic(tp.topic, timeout=wait, needs="read", partition=tp.partition)
            leader = metadata.view.leader(*tp)
            if leader is None:
                raise broker_error(ErrorCode.LEADER_NOT_AVAILABLE, str(tp))
            found[leader].append(tp)
        return found


def _belongs(tp: TopicPartition, transaction: TransactionDescription | None) -> bool:
    return transaction is not None and tp in transaction.partitions


def _which(producer: ProducerDescription | None) -> tuple[int, int, int | None] | None:
    """Identifies the open transaction in a partition."""
    if producer is None:
        return None
    return producer.producer_id, producer.producer_epoch, producer.open_since_offset


def _description(t: TransactionState, coordinator: int) -> TransactionDescription:
    # Coordinators report the start time even after the transaction has ended.
    is_open = t.transaction_state in OPEN_STATES and t.transaction_start_time_ms >= 0
    return TransactionDescription(
        transactional_id=t.transactional_id,
        state=t.transaction_state,
        producer_id=t.producer_id,
        producer_epoch=t.producer_epoch,
        timeout=t.transaction_timeout_ms / 1000,
        started_ms=t.transaction_start_time_ms if is_open else None,
        partitions=tuple(
            TopicPartition(topic.topic, p) for topic in t.topics for p in topic.partitions
        ),
        coordinator=coordinator,
    )
