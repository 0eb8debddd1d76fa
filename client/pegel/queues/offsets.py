"""Where a share group begins in each partition (KIP-932).

Every record before the start offset is done, and some of those after it may be.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping

from pegel.admin.group_kinds import GroupPosition
from pegel.cluster.cluster import Cluster
from pegel.cluster.coordinator import Coordinator
from pegel.cluster.request_splitting import by_key
from pegel.errors import check_result
from pegel.protocol.errors import ErrorCode, Result
from pegel.protocol.messages import alter_share_group_offsets as alter
from pegel.protocol.messages import delete_share_group_offsets as delete
from pegel.protocol.messages import describe_share_group_offsets as describe
from pegel.types import TopicPartition


async def share_positions(
    cluster: Cluster, group: str, timeout: float, among: Iterable[TopicPartition] | None = None
) -> dict[TopicPartition, GroupPosition]:
    """Like ``all_share_positions``, without the partitions in which the group has not begun."""
    positions = await all_share_positions(cluster, group, timeout, among)
    return {tp: position for tp, position in positions.items() if position.start >= 0}


async def all_share_positions(
    cluster: Cluster, group: str, timeout: float, among: Iterable[TopicPartition] | None = None
) -> dict[TopicPartition, GroupPosition]:
    """Where the group is in these partitions or, by default, in all that it was ever assigned.

    The start is -1 in those in which it has not begun.

    Raises:
        PegelError: for example, the brokers do not support share groups.
    """
    asked = describe.DescribeShareGroupOffsetsRequestGroup(group_id=group, topics=None)
    if among is not None:
        asked.topics = [
            describe.DescribeShareGroupOffsetsRequestTopic(topic_name=name, partitions=partitions)
            for name, partitions in by_key(sorted(among)).items()
        ]
    response = await Coordinator(cluster, group).ask(
        describe.DescribeShareGroupOffsetsRequest(groups=[asked]),
        describe.DescribeShareGroupOffsetsResponse,
        lambda answer: _first_code(_described(answer)),
        timeout=timeout,
        every=True,
    )
    _check(group, _described(response), needs="describe")
    return {
        TopicPartition(topic.topic_name, one.partition_index): GroupPosition(
            one.start_offset, one.lag if one.lag >= 0 else None
        )
        for told in response.groups
        for topic in told.topics
        for one in topic.partitions
        if not one.error_code
    }


def _described(response: describe.DescribeShareGroupOffsetsResponse) -> Iterator[Result]:
    for group in response.groups:
        yield group
        for topic in group.topics:
            for one in topic.partitions:
                if one.error_code != ErrorCode.UNKNOWN_TOPIC_OR_PARTITION:  # it was deleted
                    yield one


async def set_start_offsets(
    cluster: Cluster, group: str, offsets: Mapping[TopicPartition, int], timeout: float
) -> None:
    """Let a group without members begin there; creates the group if it does not exist.

    Raises:
        PegelError: for example, the brokers do not support share groups.
    """
    topics: dict[str, alter.AlterShareGroupOffsetsRequestTopic] = {}
    for (name, partition), offset in offsets.items():
        topic = topics.setdefault(name, alter.AlterShareGroupOffsetsRequestTopic(topic_name=name))
        topic.partitions.append(
            alter.AlterShareGroupOffsetsRequestPartition(
                partition_index=partition, start_offset=offset
            )
        )
    response = await Coordinator(cluster, group, needs="read").ask(
        alter.AlterShareGroupOffsetsRequest(group_id=group, topics=list(topics.values())),
        alter.AlterShareGroupOffsetsResponse,
        lambda answer: _first_code(_altered(answer)),
        timeout=timeout,
        every=True,
    )
    _check(group, _altered(response), needs="read")


async def delete_start_offsets(
    cluster: Cluster, group: str, topics: Iterable[str], timeout: float
) -> None:
    """Let a group without members forget these topics.

    Raises:
        PegelError: for example, the group has members.
    """
    named = [delete.DeleteShareGroupOffsetsRequestTopic(topic_name=name) for name in topics]
    response = await Coordinator(cluster, group, needs="delete").ask(
        delete.DeleteShareGroupOffsetsRequest(group_id=group, topics=named),
        delete.DeleteShareGroupOffsetsResponse,
        lambda answer: _first_code([answer, *answer.responses]),
        timeout=timeout,
    )
    _check(group, [response], needs="delete")
    _check(group, response.responses, needs="read")


def _altered(response: alter.AlterShareGroupOffsetsResponse) -> Iterator[Result]:
    yield response
    for topic in response.responses:
        yield from topic.partitions


def _first_code(results: Iterable[Result]) -> int:
    return next((one.error_code for one in results if one.error_code), 0)


def _check(group: str, results: Iterable[Result], *, needs: str) -> None:
    for result in results:
        check_result(result, f"share group {group!r}", needs=needs)
