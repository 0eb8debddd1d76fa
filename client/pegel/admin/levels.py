"""Log end offsets and high watermarks of a Pegel cluster, on leaders and followers."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import islice
from typing import NamedTuple

from pegel.protocol.messages.describe_levels import DescribeLevelsResponse


class PartitionLevel(NamedTuple):
    """A partition as its leader sees it.

    Records below ``high_watermark`` are on every in-sync replica, those below ``log_end`` on the
    leader. ``followers`` has the log end offset of each follower, -1 if it has not reported to this
    leader yet.
    """

    topic: str
    partition: int
    leader: int
    leader_epoch: int
    log_start: int
    high_watermark: int
    log_end: int
    size_bytes: int
    followers: tuple[tuple[int, int], ...]


def levels_of(leader: int, response: DescribeLevelsResponse) -> Iterator[PartitionLevel]:
    """Converts a broker's response from columns to rows."""
    followers = zip(response.followers, response.follower_ends, strict=True)
    names = (
        name
        for name, count in zip(response.topics, response.partition_counts, strict=True)
        for _ in range(count)
    )
    for name, number, epoch, start, committed, end, size, count in zip(
        names,
        response.partitions,
        response.leader_epochs,
        response.log_starts,
        response.high_watermarks,
        response.log_ends,
        response.sizes,
        response.follower_counts,
        strict=True,
    ):
        yield PartitionLevel(
            topic=name,
            partition=number,
            leader=leader,
            leader_epoch=epoch,
            log_start=start,
            high_watermark=committed,
            log_end=end,
            size_bytes=size,
            followers=tuple(islice(followers, count)),
        )
