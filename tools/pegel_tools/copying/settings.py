"""The settings of a topic, as far as they matter when it is copied to another cluster. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import NamedTuple

from pegel.admin.types import ConfigEntry, ConfigSource

FENCING_LOCK = "fencing.lock"
# Nobody takes this lock, so a topic that demands it rejects producers. Their records would take the
# offsets of those that are still to be restored.
RESTORE_LOCK = "restore-in-progress"
RETENTION_MS, RETENTION_BYTES, CLEANUP_POLICY = "retention.ms", "retention.bytes", "cleanup.policy"
MIN_IN_SYNC = "min.insync.replicas"
_LONG_MAX = str(2**63 - 1)
# Brokers that assign offsets may also change or refuse timestamps, unless topics are set like this.
TIMESTAMP_TYPE = "message.timestamp.type"
ANY_TIMESTAMP = {
    TIMESTAMP_TYPE: "CreateTime",
    "message.timestamp.before.max.ms": _LONG_MAX,
    "message.timestamp.after.max.ms": _LONG_MAX,
    "message.timestamp.difference.max.ms": _LONG_MAX,
}
# Settings that name brokers; they only limit a reassignment.
_OF_BROKERS = ".replication.throttled.replicas"


class TopicSettings(NamedTuple):
    """What a topic has set itself, and what it gets from its brokers."""

    own: Mapping[str, str]
    inherited: Mapping[str, str]

    @classmethod
    def of(cls, entries: Iterable[ConfigEntry]) -> TopicSettings:
        """From what ``describe_config`` returns."""
        own: dict[str, str] = {}
        inherited: dict[str, str] = {}
        for entry in entries:
            if entry.value is not None and not entry.name.endswith(_OF_BROKERS):
                (own if entry.source is ConfigSource.TOPIC else inherited)[entry.name] = entry.value
        return cls(own, inherited)

    @property
    def in_effect(self) -> dict[str, str]:
        return {**self.inherited, **self.own}

    @property
    def is_being_restored(self) -> bool:
        return self.own.get(FENCING_LOCK) == RESTORE_LOCK
