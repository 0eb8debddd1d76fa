"""Admin calls for many topics, in few requests. Each topic succeeds or fails by itself."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import groupby
from typing import NamedTuple, Protocol

from pegel.admin.base import brokers_share_ms
from pegel.admin.types import ConfigResourceType, PartitionDescription, TopicDescription
from pegel.client import AsyncClient
from pegel.cluster.list_offsets import EARLIEST, LATEST, list_offsets
from pegel.cluster.unanswered import needing_controller
from pegel.errors import (
    PegelError,
    TopicNotFoundError,
    UnsupportedVersionError,
    broker_error,
    left_out,
)
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages import create_partitions as growing
from pegel.protocol.messages import create_topics as creating
from pegel.protocol.messages import delete_topics as deleting
from pegel.protocol.messages import describe_configs as describing
from pegel.protocol.messages import incremental_alter_configs as altering
from pegel.types import TopicPartition

# A request has to be answered within one time-out, also on a slow disk.
_TOPICS_AT_ONCE = 1_000
_PARTITIONS_AT_ONCE = 3_000
# For so few topics, a request each is cheaper than listing all topics of a large cluster.
_FEW_TOPICS = 5
_SET, _DELETE = 0, 1


class Definition(NamedTuple):
    """What a topic should be like. A number that is None is left to the brokers."""

    partitions: int | None
    replication: int | None
    settings: Mapping[str, str]


class Outcome(NamedTuple):
    """What has become of one topic; the rest describes a new one, as far as the brokers tell."""

    name: str
    error: PegelError | None
    replication: int | None = None
    partitions: int | None = None
    settings: Mapping[str, str] = {}


class _Result(Protocol):
    @property
    def error_code(self) -> int: ...
    @property
    def error_message(self) -> str | None: ...


class _Response(NamedTuple):
    results: Mapping[str, _Result]
    throttle_time_ms: int


class ManyTopics:
    """The methods that change topics yield each outcome as soon as its request is answered.

    They raise only errors that concern all topics, such as a time-out.
    """

    def __init__(self, client: AsyncClient, timeout: float) -> None:
        self._admin, self._cluster, self._timeout = client.admin, client._cluster, timeout

    def create(
        self, topics: Mapping[str, Definition], *, validate_only: bool
    ) -> AsyncIterator[Outcome]:
        async def ask(names: Sequence[str]) -> _Response:
            request = creating.CreateTopicsRequest(
                topics=[_creatable(name, topics[name]) for name in names],
                timeout_ms=brokers_share_ms(self._timeout),
                validate_only=validate_only,
            )
            # Kafka before 2.4 has no defaults (KIP-464).
            defaults = any(-1 in {t.num_partitions, t.replication_factor} for t in request.topics)
            try:
                response = await self._admin._ask_controller(
                    request,
                    creating.CreateTopicsResponse,
                    timeout=self._timeout,
                    min_version=4 if defaults else 0,
                )
            except UnsupportedVersionError:
                if not defaults:
                    raise
                raise UnsupportedVersionError(
                    "give the numbers of partitions and replicas, because these brokers are too "
                    "old for default values"
                ) from None
            return _Response({one.name: one for one in response.topics}, response.throttle_time_ms)

        sizes = {name: topic.partitions or 1 for name, topic in topics.items()}
        return self._outcomes(sizes, ask, needs="create")

    def delete(self, names: Sequence[str]) -> AsyncIterator[Outcome]:
        async def ask(some: Sequence[str]) -> _Response:
            response = await self._admin._ask_controller(
                deleting.DeleteTopicsRequest(
                    topics=[deleting.DeleteTopicState(name=name) for name in some],
                    topic_names=list(some),
                    timeout_ms=brokers_share_ms(self._timeout),
                ),
                deleting.DeleteTopicsResponse,
                timeout=self._timeout,
            )
            results = {one.name or "": one for one in response.responses}
            return _Response(results, response.throttle_time_ms)

        return self._outcomes(dict.fromkeys(names, 1), ask, needs="delete")

    def grow(self, partitions: Mapping[str, int], *, validate_only: bool) -> AsyncIterator[Outcome]:
        async def ask(names: Sequence[str]) -> _Response:
            topics = [
                growing.CreatePartitionsTopic(name=name, count=partitions[name], assignments=None)
                for name in names
            ]
            response = await self._admin._ask_controller(
                growing.CreatePartitionsRequest(
                    topics=topics,
                    validate_only=validate_only,
                    timeout_ms=brokers_share_ms(self._timeout),
                ),
                growing.CreatePartitionsResponse,
                timeout=self._timeout,
            )
            return _Response({one.name: one for one in response.results}, response.throttle_time_ms)

        return self._outcomes(partitions, ask, needs="alter")

    def configure(
        self, changes: Mapping[str, Mapping[str, str | None]], *, validate_only: bool
    ) -> AsyncIterator[Outcome]:
        """Set configs, and reset those whose value is None."""

        async def ask(names: Sequence[str]) -> _Response:
            request = altering.IncrementalAlterConfigsRequest(
                resources=[_alterable(name, changes[name]) for name in names],
                validate_only=validate_only,
            )
            with needing_controller(self._cluster, is_change=not validate_only, node_id=None):
                response = await self._cluster.ask_any(
                    request,
                    altering.IncrementalAlterConfigsResponse,
                    timeout=self._timeout,
                    attempt_timeout=self._timeout / 3,
                )
            results = {one.resource_name: one for one in response.responses}
            return _Response(results, response.throttle_time_ms)

        return self._outcomes(dict.fromkeys(changes, 1), ask, needs="alter-configs")

    async def describe(self, names: Sequence[str]) -> AsyncIterator[list[TopicDescription]]:
        """Yield the topics with their offsets, in order, some at a time.

        Raises:
            PegelError: for the first topic that cannot be described.
        """
        listed = {}
        if len(names) > _FEW_TOPICS:
            topics = await self._admin.list_topics(internal=True, timeout=self._timeout)
            listed = {topic.name: topic for topic in topics if topic.partitions}
        for is_listed, run in groupby(names, key=listed.__contains__):
            if is_listed:
                for some in _portions({name: len(listed[name].partitions) for name in run}):
                    yield await self._with_offsets([listed[name] for name in some])
            else:
                for name in run:
                    topic = await self._admin.describe_topic(
                        name, offsets=True, timeout=self._timeout
                    )
                    yield [topic]

    async def _with_offsets(self, topics: Sequence[TopicDescription]) -> list[TopicDescription]:
        led = [
            TopicPartition(topic.name, one.partition)
            for topic in topics
            for one in topic.partitions
            if one.leader >= 0
        ]
        starts, ends = await asyncio.gather(
            list_offsets(self._cluster, dict.fromkeys(led, EARLIEST), timeout=self._timeout),
            list_offsets(self._cluster, dict.fromkeys(led, LATEST), timeout=self._timeout),
        )

        def completed(name: str, one: PartitionDescription) -> PartitionDescription:
            if (tp := TopicPartition(name, one.partition)) not in starts:
                return one
            return replace(one, start_offset=starts[tp].offset, end_offset=ends[tp].offset)

        return [
            replace(topic, partitions=tuple(completed(topic.name, p) for p in topic.partitions))
            for topic in topics
        ]

    async def configs(
        self, names: Sequence[str]
    ) -> dict[str, list[describing.DescribeConfigsResourceResult]]:
        """Return all configs of each topic.

        Raises:
            PegelError: for the first topic whose configs cannot be read.
        """
        found = {}
        for some in _portions(dict.fromkeys(names, 1)):
            resources = [
                describing.DescribeConfigsResource(
                    resource_type=ConfigResourceType.TOPIC,
                    resource_name=name,
                    configuration_keys=None,
                )
                for name in some
            ]
            response = await self._cluster.ask_any(
                describing.DescribeConfigsRequest(resources=resources),
                describing.DescribeConfigsResponse,
                timeout=self._timeout,
            )
            results = {one.resource_name: one for one in response.results}
            for name in some:
                if error := _error(name, results.get(name), "describe-configs"):
                    raise error
                found[name] = results[name].configs
        return found

    async def _outcomes(
        self,
        sizes: Mapping[str, int],
        ask: Callable[[Sequence[str]], Awaitable[_Response]],
        *,
        needs: str,
    ) -> AsyncIterator[Outcome]:
        """Ask in portions, and again for topics that were refused only because of the others."""
        portions = list(_portions(sizes))[::-1]
        while portions:
            names = portions.pop()
            results, throttle_time_ms = await ask(names)
            pause = throttle_time_ms / 1000
            excess, throttled = [], []
            for name in names:
                result = results.get(name)
                if result is not None and len(names) > 1 and _exceeds_request(result):
                    excess.append(name)
                elif result is not None and _is_throttled(result) and 0 < pause < self._timeout:
                    throttled.append(name)
                else:
                    yield _outcome(name, result, needs)
            half = len(excess) // 2
            portions += filter(None, (excess[half:], excess[:half], throttled))
            if throttled:
                await asyncio.sleep(pause)


def _portions(sizes: Mapping[str, int]) -> Iterator[list[str]]:
    """Split topics, which have these numbers of partitions, into requests."""
    portion: list[str] = []
    partitions = 0
    for name, size in sizes.items():
        if portion and (len(portion) == _TOPICS_AT_ONCE or partitions + size > _PARTITIONS_AT_ONCE):
            yield portion
            portion, partitions = [], 0
        portion.append(name)
        partitions += size
    if portion:
        yield portion


def _exceeds_request(result: _Result) -> bool:
    """Whether the request had too many partitions, which the brokers' default can cause."""
    is_violation = result.error_code == ErrorCode.POLICY_VIOLATION
    return is_violation and "request" in (result.error_message or "")


def _is_throttled(result: _Result) -> bool:
    return result.error_code == ErrorCode.THROTTLING_QUOTA_EXCEEDED


def _outcome(name: str, result: _Result | None, needs: str) -> Outcome:
    error = _error(name, result, needs)
    if not isinstance(result, creating.CreatableTopicResult):
        return Outcome(name, error)
    replication, partitions = (
        number if number > 0 else None
        for number in (result.replication_factor, result.num_partitions)
    )
    settings = {one.name: one.value for one in result.configs or () if one.value is not None}
    return Outcome(name, error, replication, partitions, settings)


def _error(name: str, result: _Result | None, needs: str) -> PegelError | None:
    what = f"topic {name!r}"
    if result is None:
        return left_out(what)
    if result.error_code == ErrorCode.UNKNOWN_TOPIC_OR_PARTITION:
        return TopicNotFoundError(f"there is no {what}; `pegel topics list` shows those that exist")
    if result.error_code:
        detail = result.error_message or None
        return broker_error(result.error_code, what, detail, needs=needs, name=name)
    return None


def _creatable(name: str, topic: Definition) -> creating.CreatableTopic:
    return creating.CreatableTopic(
        name=name,
        num_partitions=topic.partitions or -1,
        replication_factor=topic.replication or -1,
        configs=[
            creating.CreatableTopicConfig(name=key, value=value)
            for key, value in topic.settings.items()
        ],
    )


def _alterable(name: str, changes: Mapping[str, str | None]) -> altering.AlterConfigsResource:
    configs = [
        altering.AlterableConfig(
            name=key, config_operation=_DELETE if value is None else _SET, value=value
        )
        for key, value in changes.items()
    ]
    return altering.AlterConfigsResource(
        resource_type=ConfigResourceType.TOPIC, resource_name=name, configs=configs
    )
