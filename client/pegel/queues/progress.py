"""What the members of share groups work on (KIP-932)."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping

from pegel.admin.types import JobError, ShareProgress
from pegel.cluster.cluster import Cluster
from pegel.errors import UnsupportedVersionError, check_result
from pegel.protocol.messages import describe_share_partitions as progress
from pegel.types import TopicPartition


async def share_progress(
    cluster: Cluster, group: str, leaders: Mapping[TopicPartition, int], timeout: float
) -> dict[TopicPartition, ShareProgress]:
    """What the members do, as the partitions' leaders know it; only Pegel's brokers tell.

    Raises:
        PegelError: a leader does not respond.
    """
    topics: dict[int, set[str]] = {}
    for tp, leader in leaders.items():
        topics.setdefault(leader, set()).add(tp.topic)
    brokers = cluster.metadata.view.brokers
    answers = await asyncio.gather(
        *(
            cluster.pool.ask(
                brokers[leader],
                progress.DescribeSharePartitionsRequest(group_id=group, topics=sorted(names)),
                progress.DescribeSharePartitionsResponse,
                timeout=timeout,
            )
            for leader, names in topics.items()
            if leader in brokers
        ),
        return_exceptions=True,
    )
    found: dict[TopicPartition, ShareProgress] = {}
    for answer in answers:
        if isinstance(answer, UnsupportedVersionError):
            continue
        if isinstance(answer, BaseException):
            raise answer
        check_result(answer, f"share group {group!r}", name=group)
        for topic in answer.topics:
            for one in topic.partitions:
                found[TopicPartition(topic.topic_name, one.partition_index)] = ShareProgress(
                    held={holder.member_id: holder.records for holder in one.holders},
                    in_flight=one.in_flight,
                    max_in_flight=one.max_in_flight,
                    given_up=one.given_up,
                    last_given_up=one.last_given_up,
                    redelivered=one.redelivered,
                    rejected=one.rejected,
                    lock_timeouts=one.lock_timeouts,
                    idle=None if one.idle_ms < 0 else one.idle_ms / 1000,
                    longest={
                        h.member_id: (h.longest_offset, h.longest_ms / 1000)
                        for h in one.holders
                        if h.longest_offset >= 0
                    },
                    failing=one.failing_offset,
                    failed_deliveries=one.failed_deliveries,
                    max_deliveries=one.max_deliveries,
                    held_back=one.held_back,
                    skipped=None if one.skipped < 0 else one.skipped,
                    dead_letter_topic=one.dead_letter_topic,
                    archiving=one.archiving,
                    archiving_problem=one.archiving_problem,
                    retrying=None if one.retrying < 0 else one.retrying,
                    failed_in_a_row=one.failed_in_a_row,
                    last_error=_last_error(one),
                    workers_dead_letter_topic=one.members_letter_topic,
                )
    return found


def _last_error(partition: progress.SharePartition) -> JobError | None:
    if not partition.last_error:
        return None
    age = partition.last_error_ms / 1000
    return JobError(partition.last_error_offset, partition.last_error, age)
