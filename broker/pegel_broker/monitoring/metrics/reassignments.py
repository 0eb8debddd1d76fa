"""Metrics of reassignments: what the controller has started, and what leaders still have to send.

Like all readings, these run beside the event loop; see ``collector``.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from math import isfinite

from pegel.metrics import Reading
from pegel_broker.monitoring.metrics import declared as d
from pegel_broker.replication.manager import ReplicaManager
from pegel_broker.replication.partition.partition import Leader
from pegel_broker.replication.partition.replica import LocalReplica
from pegel_controller.metadata import MetadataImage
from pegel_controller.node.node import ControllerNode

# Partitions to read without yielding.
_SLICE = 2_000


class ReassignmentReadings:
    """Reads these metrics for one page after another. ``pause`` lets other threads run."""

    def __init__(self, pause: Callable[[], None]) -> None:
        self._pause = pause
        # Images are immutable, so the other two attributes are computed once for each.
        self._image: MetadataImage | None = None
        self._moving: list[tuple[str, int]] = []
        self._to_rebuild = 0

    def of_controller(self, controller: ControllerNode, now: float) -> Iterator[Reading]:
        self._scan(controller.image)
        yield d.controller_to_rebuild, [((), self._to_rebuild)]
        yield d.controller_reassignments, [((), len(self._moving))]
        yield d.controller_reassigned, [((), controller.stats.reassignments_finished)]
        named = self._moving[: d.MAX_REASSIGNMENT_SERIES] if controller.active else []
        yield d.controller_reassigning, [((topic, str(number)), 1) for topic, number in named]
        countdowns = controller.controller.replacements.countdowns(now)
        yield (
            d.controller_countdown,
            [((str(broker),), left) for broker, left in countdowns.items() if isfinite(left)],
        )

    def of_leaders(self, replicas: ReplicaManager, image: MetadataImage) -> Iterator[Reading]:
        self._scan(image)
        left: list[tuple[tuple[str, str], int]] = []
        if self._moving:
            here = {(one.core.topic, one.core.partition): one for one in replicas.unsorted()}
            for topic, number in self._moving:
                replica = here.get((topic, number))
                adding = image.topics_by_name[topic].partitions[number].adding
                if replica is not None and (lacking := _lacking(replica, adding)) is not None:
                    left.append(((topic, str(number)), lacking))
                    self._pause()
        yield d.reassignment_left, [((), sum(lacking for _, lacking in left))]
        yield d.partition_reassignment_left, left[: d.MAX_REASSIGNMENT_SERIES]

    def _scan(self, image: MetadataImage) -> None:
        if image is self._image:
            return
        live = {node_id for node_id, broker in image.brokers.items() if not broker.fenced}
        moving, to_rebuild, seen = [], 0, 0
        for topic in image.topics_by_id.values():
            for number, partition in enumerate(topic.partitions):
                if partition.reassigning:
                    moving.append((topic.name, number))
                if not live.issuperset(partition.replicas):
                    to_rebuild += len(set(partition.replicas) - live)
                seen += 1
                if seen % _SLICE == 0:
                    self._pause()
        self._image, self._moving, self._to_rebuild = image, sorted(moving), to_rebuild


def _lacking(replica: LocalReplica, adding: Sequence[int]) -> int | None:
    """Return the bytes that the new replicas lack together; None unless this replica leads."""
    state = replica.core.state
    if not isinstance(state, Leader):
        return None
    followers = state.followers.copy()
    ends = [followers[b].log_end_offset for b in adding if b in followers and b not in state.isr]
    segments = [(segment.base_offset, segment.size) for segment in replica.log.segments.copy()]
    return sum(bytes_from(end, segments, replica.log.log_end_offset) for end in ends)


def bytes_from(offset: int, segments: Sequence[tuple[int, int]], log_end_offset: int) -> int:
    """Estimate a log's bytes from ``offset`` on, given each segment's base offset and size."""
    total, end = 0, log_end_offset
    for base_offset, size in reversed(segments):
        if end <= offset:
            break
        total += size if offset <= base_offset else size * (end - offset) // (end - base_offset)
        end = base_offset
    return total
