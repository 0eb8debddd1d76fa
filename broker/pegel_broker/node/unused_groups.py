"""Deletes the longest unused groups and queues, once there are more than the cluster keeps."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Iterator, Sequence
from typing import Any, NamedTuple

from pegel.protocol.errors import ErrorCode
from pegel.runtime.logging.log_events import Event
from pegel_broker.coordinator.group.registry import is_of_addon
from pegel_broker.coordinator.group.shard import GroupShard
from pegel_broker.coordinator.group.unused import unused_groups_max, unused_since_ms, weight_of
from pegel_broker.coordinator.runtime import steps
from pegel_broker.handlers.context import Broker
from pegel_broker.handlers.group_membership import ask_group
from pegel_broker.handlers.registry import delete_addon_group

_log = logging.getLogger("pegel.broker")

# Seconds between two looks at the counters, and between two counts while groups change slowly.
_LOOK_INTERVAL, _COUNT_INTERVAL = 1.0, 30.0
# The groups may exceed the bound by its twentieth before they are counted early.
_SLACK = 20
_DELETED_AT_ONCE = 100
_NAMED_MAX = 10


class _Unused(NamedTuple):
    since_ms: int
    group_id: str
    weight: int


class UnusedGroups:
    """Keeps this broker's share of the bound, which is its share of ``__consumer_offsets``."""

    def __init__(self, broker: Broker, memory_bytes: int | None) -> None:
        self._broker = broker
        self._memory_bytes = memory_bytes

    async def run(self) -> None:
        """Run until cancelled."""
        clock = self._broker.world.clock
        counted, counted_at, room = 0, clock.monotonic(), 0
        while True:
            await asyncio.sleep(_LOOK_INTERVAL)
            growth = abs(self._activity() - counted)
            is_due = clock.monotonic() >= counted_at + _COUNT_INTERVAL
            if growth > room or (is_due and (growth or not room)):
                counted, counted_at = self._activity(), clock.monotonic()
                room = await self.sweep()

    def _shards(self) -> Iterator[GroupShard]:
        runtime = self._broker.coordinators.groups
        return (runtime.machine(n) for n in runtime.partitions() if not runtime.check(n))

    def _activity(self) -> int:
        """Return a number that grows at least as fast as the number of groups and offsets."""
        counters = self._broker.coordinators.group_counters
        groups = sum(len(shard.groups) for shard in self._shards())
        return groups + counters.offset_commits + counters.rebalances

    def _bound(self) -> int:
        image = self._broker.image
        topic = image.topics_by_name.get(self._broker.coordinators.groups.topic)
        if topic is None:
            return 0
        hosts = {n for state in topic.partitions for n in state.replicas} & image.brokers.keys()
        sizes = [self._memory_bytes or -1, *(image.brokers[n].capacity.memory_bytes for n in hosts)]
        whole = unused_groups_max(min((size for size in sizes if size > 0), default=None))
        return -(-whole * len(list(self._shards())) // len(topic.partitions))

    async def sweep(self) -> int:
        """Delete the groups beyond the bound; return by how many they may grow until next time."""
        bound, unused = self._bound(), await self._find()
        excess = sum(one.weight for one in unused) - bound
        if excess <= 0:
            return max(-excess, bound // _SLACK)
        doomed, deleted = list[_Unused](), list[str]()
        for one in sorted(unused):
            if excess > 0:
                doomed.append(one)
                excess -= one.weight
        for first in range(0, len(doomed), _DELETED_AT_ONCE):
            deleted += await self._delete(doomed[first : first + _DELETED_AT_ONCE])
        if deleted:
            reason = f"this broker keeps {bound:,} groups without members"
            oldest = ", ".join(deleted[:_NAMED_MAX])
            _log.warning(
                Event("unused_groups_deleted", count=len(deleted), oldest=oldest, reason=reason)
            )
        return bound // _SLACK if len(deleted) == len(doomed) else 0

    async def _find(self) -> list[_Unused]:
        now_ms = self._broker.world.clock.wall_ms()
        groups = [group for shard in self._shards() for group in shard.groups.values()]
        found = []
        for count, group in enumerate(groups, 1):
            if (since_ms := unused_since_ms(group, now_ms)) is not None:
                found.append(_Unused(since_ms, group.group_id, weight_of(group)))
            if count % steps.CHECKS_PER_STEP == 0:
                await asyncio.sleep(0)
        return found

    async def _delete(self, groups: Sequence[_Unused]) -> list[str]:
        """Return the names of the groups that are gone."""
        errors = await asyncio.gather(*map(self._delete_one, groups))
        return [one.group_id for one, error in zip(groups, errors, strict=True) if not error]

    async def _delete_one(self, one: _Unused) -> ErrorCode:
        broker, name = self._broker, one.group_id
        partition = broker.coordinators.group_partition(name)
        if error := broker.coordinators.groups.check(partition):
            return error
        shard = broker.coordinators.groups.machine(partition)
        if not shard.is_unused_since(name, one.since_ms):
            return ErrorCode.NON_EMPTY_GROUP
        if is_of_addon(shard.groups[name]):
            return await delete_addon_group(broker, name) or ErrorCode.NONE
        answer: ErrorCode | asyncio.Future[Any] = ask_group(
            broker, name, lambda machine, _now, handle: machine.delete_group(name, handle)
        )
        return answer if isinstance(answer, ErrorCode) else ErrorCode((await answer)[0])
