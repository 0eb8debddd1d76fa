"""Ties a commit to the topics that were read, and not to their names.

A topic that is deleted and created again has a new id. An offset of the old topic, committed by
name, would make the group skip records of the new one.
"""

from __future__ import annotations

import asyncio
import uuid
from collections.abc import Awaitable, Callable, Mapping

from pegel.cluster.metadata import Metadata
from pegel.cluster.metadata_cache import ClusterView
from pegel.errors import TopicNotFoundError
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.offset_commit import OffsetCommitRequest, OffsetCommitResponse
from pegel.protocol.messages.txn_offset_commit import (
    TxnOffsetCommitRequest,
    TxnOffsetCommitResponse,
)
from pegel.protocol.schema import NULL_UUID
from pegel.types import CommittedOffset, TopicPartition

TopicIds = Mapping[str, uuid.UUID]
# Sends one commit within the given seconds; raises PegelError.
SendCommit = Callable[[Mapping[TopicPartition, CommittedOffset], float, TopicIds], Awaitable[None]]

_VERSION_WITH_IDS = {OffsetCommitRequest: 10, TxnOffsetCommitRequest: 6}
# The errors that came with those versions, and what earlier versions respond instead.
_EARLIER_ERRORS: Mapping[type, Mapping[int, int]] = {
    OffsetCommitResponse: {ErrorCode.UNKNOWN_TOPIC_ID: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION},
    TxnOffsetCommitResponse: {
        ErrorCode.UNKNOWN_TOPIC_ID: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
        ErrorCode.GROUP_ID_NOT_FOUND: ErrorCode.ILLEGAL_GENERATION,
        ErrorCode.STALE_MEMBER_EPOCH: ErrorCode.ILLEGAL_GENERATION,
    },
}


def add_ids(request: OffsetCommitRequest | TxnOffsetCommitRequest, ids: TopicIds) -> int | None:
    """Give the topics their ids; return the version that sends ids, unless an id is unknown."""
    for topic in request.topics:
        if topic.name not in ids:
            return None
    for topic in request.topics:
        topic.topic_id = ids[topic.name]
    return _VERSION_WITH_IDS[type(request)]


def add_names(response: OffsetCommitResponse | TxnOffsetCommitResponse, ids: TopicIds) -> None:
    """Turn the errors of a response with ids into those of a response with names."""
    earlier = _EARLIER_ERRORS[type(response)]
    refused = [(t, p) for t in response.topics for p in t.partitions if p.error_code]
    names = {topic_id: name for name, topic_id in ids.items()} if refused else {}
    for topic, partition in refused:
        topic.name = names.get(topic.topic_id, topic.name)
        partition.error_code = earlier.get(partition.error_code, partition.error_code)


def is_recreated(view: ClusterView, ids: TopicIds, name: str) -> bool:
    """Whether the name now belongs to another topic than in ``ids``."""
    topic = view.topics.get(name)
    return topic is not None and name in ids and topic.topic_id not in (ids[name], NULL_UUID)


def is_deleted(view: ClusterView, ids: TopicIds, name: str) -> bool:
    """Whether the topic in ``ids`` is gone, with or without a successor of the same name."""
    return (name in ids and name not in view.topics) or is_recreated(view, ids, name)


async def commit_unless_deleted(
    metadata: Metadata,
    send: SendCommit,
    offsets: Mapping[TopicPartition, CommittedOffset],
    timeout: float,
    ids: TopicIds,
) -> Mapping[TopicPartition, CommittedOffset]:
    """Commit the offsets, except those of deleted topics, and return the committed ones.

    One broker's metadata may be behind, so a missing topic is left out only after a refusal.

    Raises:
        PegelError: the commit has failed.
    """
    loop = asyncio.get_running_loop()
    ends = loop.time() + timeout
    while offsets := {
        tp: offset
        for tp, offset in offsets.items()
        if not is_recreated(metadata.view, ids, tp.topic)
    }:
        try:
            await send(offsets, ends - loop.time(), ids)
            break
        except TopicNotFoundError:
            await metadata.refresh(timeout=ends - loop.time(), total_timeout=timeout)
            gone = {tp for tp in offsets if is_deleted(metadata.view, ids, tp.topic)}
            if not gone:
                raise
            offsets = {tp: offset for tp, offset in offsets.items() if tp not in gone}
    return offsets
