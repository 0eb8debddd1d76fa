"""Converts the request versions that Kafka 4 has removed (KIP-896), so that no handler sees one.

Most of them only lack fields, for which decoding has filled in the defaults. A request is converted
after the gate has admitted it, and while it is metered, so ACLs and quotas apply as usual.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping
from typing import Any

from pegel.protocol.api_keys import ApiInfo, ApiKey
from pegel.protocol.error_responses import refusal
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.describe_configs import DescribeConfigsRequest, DescribeConfigsResponse
from pegel.protocol.messages.list_offsets import (
    ListOffsetsPartition,
    ListOffsetsPartitionResponse,
    ListOffsetsRequest,
    ListOffsetsResponse,
    ListOffsetsTopic,
    ListOffsetsTopicResponse,
)
from pegel.protocol.schema import Message
from pegel.runtime.scheduling.steps import Steps
from pegel.runtime.scheduling.turns import completed
from pegel_broker.handlers.request import Answer, Handler, M, Request
from pegel_broker.replication.leader.list_offsets import EARLIEST, LATEST
from pegel_controller.config import ConfigSource
from pegel_controller.metadata.image import RESOURCE_TOPIC

_Found = dict[tuple[str, int], ListOffsetsPartitionResponse]


def with_old_versions(api: ApiInfo, handler: Handler[M]) -> Handler[M]:
    """Extend ``handler`` to the old versions of its API. Without any, return it as it is."""
    current_from = api.current_from
    if api.min_version == current_from:
        return handler

    def answer(request: Request[M]) -> Answer:
        if request.version >= current_from:
            return handler(request)
        convert = _CONVERSIONS.get((api.key, request.version))
        current = request.with_message(request.message, current_from)
        return handler(current) if convert is None else convert(current, handler)

    return answer


def _refuse_zookeeper_offsets(request: Request[Message], _handler: Handler[Message]) -> Answer:
    """Version 0 is about offsets in ZooKeeper. Kafka without ZooKeeper gives this response too."""
    return refusal(request.message, ErrorCode.UNSUPPORTED_VERSION)


# -- DescribeConfigs


def _describe_configs(
    request: Request[DescribeConfigsRequest], handler: Handler[DescribeConfigsRequest]
) -> Answer:
    """Version 0 says whether a value is the default, instead of where it comes from."""
    answer = handler(request)  # at once, so that the requests of a connection stay in order

    async def respond() -> Message:
        response = await _response(answer)
        assert isinstance(response, DescribeConfigsResponse)
        return await completed(_mark_defaults(response))

    return respond()


def _mark_defaults(response: DescribeConfigsResponse) -> Steps[Message]:
    """A value that a topic inherits is a default, or tools would store it as the topic's own."""
    for result in response.results:
        for config in result.configs:
            if result.resource_type == RESOURCE_TOPIC:
                config.is_default = config.config_source != ConfigSource.DYNAMIC_TOPIC_CONFIG
            else:
                config.is_default = config.config_source == ConfigSource.DEFAULT_CONFIG
        yield 1 + len(result.configs) // 10
    return response


# -- ListOffsets


async def _list_offsets(
    request: Request[ListOffsetsRequest], handler: Handler[ListOffsetsRequest]
) -> Message:
    """Version 0 returns a descending list of offsets from which a consumer can begin to read.

    The list has the offset for the timestamp and then the log start offset, if the client wants
    that many. The log's end stands for a timestamp after the last record.
    """

    async def look_up(timestamp_for: Callable[[ListOffsetsPartition], int | None]) -> _Found:
        topics = await completed(_questions(request.message, timestamp_for))
        message = ListOffsetsRequest(replica_id=request.message.replica_id, topics=topics)
        response = await _response(handler(request.with_message(message, request.version)))
        assert isinstance(response, ListOffsetsResponse)
        return {(t.name, p.partition_index): p for t in response.topics for p in t.partitions}

    # The end comes first: a later one could be beyond a record that the search has not seen.
    ends = await look_up(lambda p: LATEST if p.timestamp >= 0 else None)
    found = await look_up(lambda p: p.timestamp)
    starts = await look_up(lambda p: EARLIEST if p.max_num_offsets > 1 else None)
    return await completed(_offset_lists(request.message, ends, found, starts))


def _questions(
    message: ListOffsetsRequest, timestamp_for: Callable[[ListOffsetsPartition], int | None]
) -> Steps[list[ListOffsetsTopic]]:
    """The partitions of ``message`` with other timestamps, without those that get None."""
    topics = []
    for topic in message.topics:
        topics.append(ListOffsetsTopic(name=topic.name))
        for p in topic.partitions:
            if (timestamp := timestamp_for(p)) is not None:
                asked = ListOffsetsPartition(partition_index=p.partition_index, timestamp=timestamp)
                topics[-1].partitions.append(asked)
            yield 1
    return topics


def _offset_lists(
    message: ListOffsetsRequest, ends: _Found, found: _Found, starts: _Found
) -> Steps[Message]:
    response = ListOffsetsResponse()
    for topic in message.topics:
        response.topics.append(ListOffsetsTopicResponse(name=topic.name))
        for p in topic.partitions:
            key = topic.name, p.partition_index
            first = found[key]
            if first.offset < 0 and not first.error_code:
                first = ends.get(key, first)
            parts = first, starts.get(key, first)
            error = first.error_code or parts[1].error_code
            offsets = [] if error else sorted({part.offset for part in parts} - {-1}, reverse=True)
            response.topics[-1].partitions.append(
                ListOffsetsPartitionResponse(
                    partition_index=p.partition_index,
                    error_code=error,
                    old_style_offsets=offsets[: max(p.max_num_offsets, 0)],
                )
            )
            yield 1
    return response


async def _response(answer: Message | Awaitable[Message] | None) -> Message:
    assert answer is not None
    return answer if isinstance(answer, Message) else await answer


# By API and version: the old versions that differ in more than missing fields.
_CONVERSIONS: Mapping[tuple[ApiKey, int], Callable[[Request[Any], Handler[Any]], Answer]] = {
    (ApiKey.LIST_OFFSETS, 0): _list_offsets,
    (ApiKey.OFFSET_COMMIT, 0): _refuse_zookeeper_offsets,
    (ApiKey.OFFSET_FETCH, 0): _refuse_zookeeper_offsets,
    (ApiKey.DESCRIBE_CONFIGS, 0): _describe_configs,
}
