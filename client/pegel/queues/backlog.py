"""The jobs that wait for a share group in partitions that none of its workers has asked for yet.

A leader decides where the group begins only when it is first asked for jobs, which a busy worker
may not do for a long time.
"""

from __future__ import annotations

import logging
from collections.abc import Collection
from contextlib import suppress

from pegel.admin.group_kinds import GroupPosition
from pegel.cluster.cluster import Cluster
from pegel.cluster.list_offsets import EARLIEST, list_offsets
from pegel.errors import BrokerError
from pegel.queues.configs import group_config
from pegel.text.parsing.iso_duration import duration_ms
from pegel.types import TopicPartition

_log = logging.getLogger("pegel.consumer")

_BY_DURATION = "by_duration:"


def first_timestamp(reset: str, now_ms: int) -> int | None:
    """The timestamp for ListOffsets that ``share.auto.offset.reset`` means; None for the end."""
    if reset == "earliest":
        return EARLIEST
    if reset.startswith(_BY_DURATION):
        with suppress(ValueError):  # Apache Kafka knows more forms
            return max(now_ms - duration_ms(reset.removeprefix(_BY_DURATION)), 0)
    return None


async def first_positions(
    cluster: Cluster, group: str, partitions: Collection[TopicPartition], timeout: float
) -> dict[TopicPartition, GroupPosition]:
    """Where the group would begin now; omits partitions in which that is the end, or unknown.

    Raises:
        PegelError: a broker does not respond.
    """
    try:
        reset = await group_config(cluster, group, "share.auto.offset.reset", timeout)
        timestamp = first_timestamp(reset or "", cluster.clock.wall_ms())
        if timestamp is None:
            return {}
        topics = sorted({tp.topic for tp in partitions})
        cluster.metadata.want(topics)
        for topic in topics:
            await cluster.metadata.topic(topic, timeout=timeout)
        led = [tp for tp in sorted(partitions) if cluster.metadata.view.leader(*tp) is not None]
        found = await list_offsets(cluster, dict.fromkeys(led, timestamp), timeout=timeout)
    except BrokerError as error:  # for example, this user may not read the group's configs
        _log.info("cannot determine the start offsets of share group %r: %s", group, error)
        return {}
    return {tp: GroupPosition(one.offset, None) for tp, one in found.items() if one.offset >= 0}
