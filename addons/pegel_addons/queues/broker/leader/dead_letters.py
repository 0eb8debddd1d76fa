"""Writes dead letters to the topic of a share group, at whichever broker leads it (KIP-1191).

The broker writes them in its own name, so members need no right to. For the same reason, the right
to change a group's configs must not be enough to write to any topic: the topic has to allow dead
letters, and to have the prefix that the brokers demand.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Awaitable, Callable, Mapping, Sequence

from pegel.errors import PegelError
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.produce import (
    PartitionProduceData,
    ProduceRequest,
    ProduceResponse,
    TopicProduceData,
)
from pegel_addons.queues.broker.leader.batch_cache import cache_of
from pegel_addons.queues.broker.leader.letters import JobCopy, JobOrigin, copies_in, letters_of
from pegel_addons.queues.broker.leader.options import DeadLetterOptions
from pegel_addons.queues.broker.leader.partition import GivenUpRecord
from pegel_broker.coordinator.inter_broker_client import InterBrokerClient
from pegel_broker.log.errors import LogError
from pegel_broker.log.partition_log import PartitionLog
from pegel_broker.replication.manager import ReplicaManager
from pegel_controller.config import Value, effective_topic_config, value_now
from pegel_controller.metadata.image import TopicState
from pegel_controller.metadata.wire import Wire
from pegel_controller.rpc import messages as m
from pegel_controller.rpc.framing import RpcError

_log = logging.getLogger("pegel.broker")

# Seconds.
TIMEOUT = 10.0
# How much is read from the log for one batch of letters.
READ_BYTES = 1 << 20
_ALLOWED = "errors.deadletterqueue.group.enable"
_PREFIX = "errors.deadletterqueue.topic.name.prefix"
_AUTO_CREATE = "errors.deadletterqueue.auto.create.topics.enable"
_ALL_REPLICAS = -1
_TOO_LARGE = (ErrorCode.MESSAGE_TOO_LARGE, ErrorCode.RECORD_LIST_TOO_LARGE)

# Sends a request to the active controller: the method, the request and a timeout.
CallController = Callable[[str, Wire, float], Awaitable[Wire]]


class DeadLetterError(Exception):
    """The letters cannot be written now. The message tells an operator why, and what to do."""


class DeadLetterWriter:
    """Writes the dead letters of all share partitions of a broker. ``static``: its properties."""

    def __init__(
        self,
        node_id: int,
        static: Mapping[str, str],
        replicas: ReplicaManager,
        peers: InterBrokerClient,
        call_controller: CallController,
    ) -> None:
        self._node_id = node_id
        self._static = static
        self._replicas = replicas
        self._peers = peers
        self._call_controller = call_controller

    async def write(
        self,
        options: DeadLetterOptions,
        origin: JobOrigin,
        log: PartitionLog,
        jobs: Sequence[GivenUpRecord],
    ) -> Sequence[GivenUpRecord]:
        """Write the letters of the first jobs, as one batch. Returns these jobs, at least one.

        Raises:
            DeadLetterError: it is not certain that all in-sync replicas have any of the letters.
        """
        topic, max_bytes = await self._topic(options.topic)
        copies: Mapping[int, JobCopy] = {}
        if options.copies_records:
            jobs, copies = await _read_copies(log, jobs, max_bytes)
        while True:
            letters = letters_of(origin, jobs, copies, max_bytes, self._replicas.clock.wall_ms())
            error, why = await self._produce(topic, origin.partition, letters.batch)
            if error not in _TOO_LARGE or len(letters.batch) > max_bytes:
                break
            # The leader has other limits, or the topic's compression has made the batch larger.
            max_bytes = len(letters.batch) - 1 if letters.jobs == 1 else max_bytes
            jobs = jobs[:1]
        if error:
            raise DeadLetterError(f"{topic.name} refuses them: {why or error.message}")
        for offset in letters.too_large:
            _log.warning(
                "the dead letter for offset %d of %s-%d has no copy of the record, which is too "
                "large for the max.message.bytes of %s",
                *(offset, origin.topic, origin.partition, topic.name),
            )
        return jobs[: letters.jobs]

    def _setting(self, name: str) -> Value:
        return value_now(self._replicas.image, self._static, name, broker_id=self._node_id)

    async def _topic(self, name: str) -> tuple[TopicState, int]:
        """The topic, and the size of the largest batch that it accepts. Raises DeadLetterError."""
        prefix = str(self._setting(_PREFIX))
        if not name.startswith(prefix):
            raise DeadLetterError(
                f"the name {name} does not begin with {prefix!r}, the brokers' {_PREFIX}"
            )
        if name not in self._replicas.image.topics_by_name and self._setting(_AUTO_CREATE):
            await self._create(name)
        image = self._replicas.image
        topic = image.topics_by_name.get(name)
        if topic is None:
            raise DeadLetterError(
                f"the topic {name} does not exist; create it with {_ALLOWED}=true"
            )
        configs = effective_topic_config(image, name, self._static, self._node_id)
        if not configs[_ALLOWED]:
            raise DeadLetterError(
                f"the topic {name} does not accept dead letters; set its {_ALLOWED}=true"
            )
        return topic, int(str(configs["max.message.bytes"]))

    async def _create(self, name: str) -> None:
        configs = ((_ALLOWED, "true"), ("message.timestamp.type", "CreateTime"))
        topic = m.CreatableTopic(name, configs=configs)
        request = m.CreateTopicsRequest((topic,), False, int(TIMEOUT * 1000))
        try:
            response = await self._call_controller("create_topics", request, TIMEOUT)
        except RpcError as error:
            raise DeadLetterError(f"the topic {name} cannot be created: {error}") from None
        assert isinstance(response, m.CreateTopicsResponse)
        for result in response.topics:
            if result.error and result.error != ErrorCode.TOPIC_ALREADY_EXISTS:
                raise DeadLetterError(f"the topic {name} cannot be created: {result.message}")

    async def _produce(
        self, topic: TopicState, origin_partition: int, batch: bytearray
    ) -> tuple[ErrorCode, str | None]:
        """What the leader responds. Raises DeadLetterError if it does not."""
        partition = origin_partition % len(topic.partitions)
        leader = topic.partitions[partition].leader
        if leader < 0:
            raise DeadLetterError(f"{topic.name}-{partition} has no leader")
        data = PartitionProduceData(index=partition, records=memoryview(batch))
        request = ProduceRequest(
            acks=_ALL_REPLICAS,
            timeout_ms=int(TIMEOUT * 1000),
            topic_data=[
                TopicProduceData(name=topic.name, topic_id=topic.topic_id, partition_data=[data])
            ],
        )
        try:
            response = await self._peers.ask(leader, request, TIMEOUT)
        except PegelError as error:
            raise DeadLetterError(
                f"broker {leader}, which leads {topic.name}-{partition}, does not respond: {error}"
            ) from None
        assert isinstance(response, ProduceResponse)
        result = response.responses[0].partition_responses[0]
        return ErrorCode(result.error_code), result.error_message


async def _read_copies(
    log: PartitionLog, jobs: Sequence[GivenUpRecord], max_bytes: int
) -> tuple[Sequence[GivenUpRecord], Mapping[int, JobCopy]]:
    """The first jobs, at least one, and the copies of those that the log still has.

    Raises:
        DeadLetterError: the log cannot be read.
    """
    deleted = [job for job in jobs if job.offset < log.log_start_offset]
    if deleted:
        return deleted, {}
    first = jobs[0].offset
    try:
        reading = log.read(first, READ_BYTES, limit_offset=log.log_end_offset)
        read = await reading if isinstance(reading, asyncio.Future) else reading
    except LogError as error:
        raise DeadLetterError(f"the record at offset {first} cannot be read: {error}") from None
    stock = cache_of(first, read.next_offset, map(memoryview, read.records), ())
    copies = copies_in(stock.batches, [job.offset for job in jobs], max_bytes)
    last = max(copies, default=first)
    return [job for job in jobs if job.offset <= last], copies
