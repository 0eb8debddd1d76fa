"""What a change of a topic would do: the values that would apply, and the records that would go.

Records are counted as offsets, because only reading a whole log would tell more.
"""

from __future__ import annotations

import math
from collections.abc import Iterable, Mapping
from contextlib import suppress
from typing import NamedTuple

from pegel.admin.types import ConfigEntry, PartitionDescription, TopicDescription
from pegel.client import AsyncClient
from pegel.errors import AuthorizationError, PegelError
from pegel.text.plurals import counted
from pegel.types import TopicPartition
from pegel_tools.copying.settings import (
    CLEANUP_POLICY,
    DELETE_RETENTION_MS,
    KEEPING,
    MIN_IN_SYNC,
    RETENTION_BYTES,
    RETENTION_MS,
    Changes,
    changed,
    retention_limit,
    tombstones_kept_ms,
)
from pegel_tools.many_topics import Definition, ManyTopics, Outcome

AS_OFFSETS = "counted as offsets, which include aborted records and markers of transactions"
# Compaction keeps replaced records and tombstones for at least these times.
COMPACTION_DELAYS = ("min.compaction.lag.ms", DELETE_RETENTION_MS)
# The settings that decide which records a topic keeps, with the names of their defaults.
BROKER_NAMES = {key: f"log.{key}" for key in KEEPING} | {
    key: f"log.cleaner.{key}" for key in COMPACTION_DELAYS
}
# A preview of a new topic names these, also if they are defaults.
_NAMED_FOR_NEW = (*KEEPING, MIN_IN_SYNC)


class Loss(NamedTuple):
    """How many of a topic's records new settings would delete.

    Attributes:
        expired: those beyond the limits of retention, at most. Only whole segments are deleted.
        compacted: those of which compaction would keep only the newest of each key.
        is_partial: whether some partitions have no leader, and are not counted.
    """

    expired: int = 0
    compacted: int = 0
    is_partial: bool = False

    def __str__(self) -> str:
        parts = [f"up to {counted(self.expired, 'record')}"] if self.expired else []
        if self.compacted:
            parts.append(
                f"all but the newest of each key among {counted(self.compacted, 'record')}, "
                "and any without a key"
            )
        if self.is_partial:
            parts.append("an unknown number in partitions without a leader")
        return ", and ".join(parts) or "no records"


class Effect(NamedTuple):
    """``after`` has the new value of each changed setting; None if this user may not know it."""

    before: Mapping[str, str]
    after: Mapping[str, str | None]
    loss: Loss


def offset_count(partitions: Iterable[PartitionDescription]) -> int:
    """The number of offsets in the partitions that have a leader."""
    return sum((p.end_offset or 0) - (p.start_offset or 0) for p in partitions)


def default_text(value: str | None) -> str:
    """Name the default that a setting gets back."""
    if value is None:
        return "the default, which this user may not read"
    return f"{value or 'empty'} (default)"


def named_defaults(new: Outcome, given: Mapping[str, object]) -> dict[str, str]:
    """Return the defaults that decide what a new topic keeps, as far as the brokers have told."""
    return {k: new.settings[k] for k in _NAMED_FOR_NEW if k in new.settings and k not in given}


def new_topic_text(new: Outcome, given: Mapping[str, object]) -> str:
    """Describe the topic that a creation with ``validate_only`` has returned."""
    numbers = (new.partitions, "partition"), (new.replication, "replica")
    parts = [counted(number, what) for number, what in numbers if number]
    parts += [f"{key}={value}" for key, value in given.items()]
    parts += [f"{key}={default_text(value)}" for key, value in named_defaults(new, given).items()]
    return ", ".join(parts) or "the brokers' defaults"


def limits_of_broker(entries: Iterable[ConfigEntry], *, ignored: str = "") -> dict[str, str]:
    """Return the settings in ``BROKER_NAMES`` that topics get from a broker with these configs."""
    values = {e.name: e.value for e in entries if e.value is not None and e.name != ignored}
    found = {key: values[name] for key, name in BROKER_NAMES.items() if name in values}
    for unit, milliseconds in ("minutes", 60_000), ("hours", 3_600_000):
        if (coarser := values.get(f"log.retention.{unit}")) is not None:
            found.setdefault(RETENTION_MS, str(max(int(coarser) * milliseconds, -1)))
    return found


def compacts_sooner(after: Mapping[str, str], before: Mapping[str, str]) -> list[str]:
    """Return the delays of compaction that get shorter in a compacted topic."""
    if tombstones_kept_ms(after) is None:
        return []
    return [key for key in COMPACTION_DELAYS if int(after.get(key, 0)) < int(before.get(key, 0))]


class TopicPreviews:
    """Asks the cluster, and changes nothing. All methods raise PegelError."""

    def __init__(self, client: AsyncClient, timeout: float) -> None:
        self._client, self._admin, self._timeout = client, client.admin, timeout
        self._defaults: dict[int, Mapping[str, str]] = {}
        self._sizes: dict[TopicPartition, int] | None = None

    async def new_topic(self, name: str, topic: Definition) -> Outcome:
        """Return what the brokers would make of the definition, or why they would refuse it."""
        many = ManyTopics(self._client, self._timeout)
        (outcome,) = [one async for one in many.create({name: topic}, validate_only=True)]
        return outcome

    async def defaults(self, replication: int) -> Mapping[str, str]:
        """Return the defaults of a topic's settings, as far as this user may know them."""
        if replication not in self._defaults:
            name = f"pegel-preview-{self._client._cluster.random.getrandbits(64):x}"
            found = (await self.new_topic(name, Definition(1, replication, {}))).settings
            if not found:
                with suppress(AuthorizationError):
                    cluster = await self._admin.describe_cluster(timeout=self._timeout)
                    broker = str(cluster.controller_id)
                    found = limits_of_broker(
                        await self._admin.describe_config("broker", broker, timeout=self._timeout)
                    )
            self._defaults[replication] = found
        return self._defaults[replication]

    async def effect(self, name: str, changes: Changes) -> Effect:
        """Return what these changes would do. The brokers must have accepted them in a trial."""
        entries = await self._admin.describe_config("topic", name, timeout=self._timeout)
        before = {one.name: one.value for one in entries if one.value is not None}
        replication = 1  # It matters only for the default of this setting:
        if MIN_IN_SYNC in changes:
            replication = (
                await self._admin.describe_topic(name, timeout=self._timeout)
            ).replication
        return Effect(before, *await self.change(name, before, changes, replication))

    async def change(
        self, name: str, before: Mapping[str, str], changes: Changes, replication: int
    ) -> tuple[Changes, Loss]:
        """Like ``effect``, for a topic whose settings are known."""
        after = dict(changes)
        if resets := [key for key, value in changes.items() if value is None]:
            defaults = await self.defaults(replication)
            after |= {key: defaults.get(key) for key in resets}
        # An unknown default may be as strict as any.
        worst = {key: "compact,delete" if key == CLEANUP_POLICY else "0" for key in BROKER_NAMES}
        assumed = {key: worst.get(key) if value is None else value for key, value in after.items()}
        return after, await self.loss(name, before, changed(before, assumed))

    async def loss(self, name: str, before: Mapping[str, str], after: Mapping[str, str]) -> Loss:
        """Count the records that the settings ``after`` delete, unless they are no stricter."""
        age, size = (
            limit
            if (limit := retention_limit(after, key)) < retention_limit(before, key)
            else math.inf
            for key in (RETENTION_MS, RETENTION_BYTES)
        )
        compacts = bool(compacts_sooner(after, before)) or (
            tombstones_kept_ms(before) is None and tombstones_kept_ms(after) is not None
        )
        if age == size == math.inf and not compacts:
            return Loss()
        topic = await self._admin.describe_topic(name, offsets=True, timeout=self._timeout)
        led = {TopicPartition(name, p.partition): p for p in topic.partitions if p.leader >= 0}
        too_old, too_many = await self._older(led, age), await self._beyond(led, size)
        expired = sum(max(too_old.get(tp, 0), too_many.get(tp, 0)) for tp in led)
        compacted = offset_count(led.values()) - expired if compacts else 0
        return Loss(expired, compacted, is_partial=len(led) < len(topic.partitions))

    async def _older(
        self, partitions: Mapping[TopicPartition, PartitionDescription], age_ms: float
    ) -> dict[TopicPartition, int]:
        oldest_ms = self._client._cluster.clock.wall_ms() - age_ms
        if oldest_ms <= 0:
            return {}
        times = dict.fromkeys(partitions, int(oldest_ms))
        found = await self._admin.list_offsets(times, timeout=self._timeout)
        return {
            tp: offset_count([p])
            if found[tp].offset < 0
            else max(0, found[tp].offset - (p.start_offset or 0))
            for tp, p in partitions.items()
        }

    async def _beyond(
        self, partitions: Mapping[TopicPartition, PartitionDescription], size_max: float
    ) -> dict[TopicPartition, int]:
        """Assume records of equal size; of a partition whose size is unknown, all may go."""
        if size_max == math.inf:
            return {}
        if self._sizes is None:
            self._sizes = {}
            with suppress(PegelError):
                for directory in await self._admin.describe_log_dirs(timeout=self._timeout):
                    for one in directory.replicas:
                        tp = TopicPartition(one.topic, one.partition)
                        self._sizes[tp] = max(one.size_bytes, self._sizes.get(tp, 0))
        return {
            tp: math.ceil(
                offset_count([p]) * max(0, 1 - size_max / (self._sizes.get(tp, math.inf) or 1))
            )
            for tp, p in partitions.items()
        }


async def check_deletions_enabled(client: AsyncClient, timeout: float) -> None:
    """Brokers cannot try a deletion out, so a preview looks for their reasons to refuse one."""
    configs: list[ConfigEntry] = []
    with suppress(PegelError):  # deleting does not need the right to describe brokers
        broker = (await client.admin.describe_cluster(timeout=timeout)).controller_id
        configs = await client.admin.describe_config("broker", str(broker), timeout=timeout)
    if any((one.name, one.value) == ("delete.topic.enable", "false") for one in configs):
        raise PegelError(
            "topics cannot be deleted, because the cluster has delete.topic.enable=false"
        )


def check_deletable(topic: TopicDescription) -> None:
    """Raise PegelError if brokers would refuse to delete this topic."""
    if topic.is_internal and all(p.leader >= 0 for p in topic.partitions):
        raise PegelError(
            f"{topic.name} is an internal topic, which can be deleted only if it is broken"
        )
