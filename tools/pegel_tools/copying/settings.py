"""The settings of a topic, as far as they matter when it is copied to another cluster. Pure."""

from __future__ import annotations

import math
from collections.abc import Collection, Iterable, Mapping
from typing import NamedTuple

from pegel.admin.types import ConfigEntry, ConfigSource

FENCING_LOCK = "fencing.lock"
# Nobody takes this lock, so a topic that demands it rejects producers. Their records would take the
# offsets of those that are still to be restored.
RESTORE_LOCK = "restore-in-progress"
RETENTION_MS, RETENTION_BYTES, CLEANUP_POLICY = "retention.ms", "retention.bytes", "cleanup.policy"
# They decide which records are kept, and every broker knows them.
KEEPING = (CLEANUP_POLICY, RETENTION_MS, RETENTION_BYTES)
DELETE_RETENTION_MS, DEFAULT_DELETE_RETENTION_MS = "delete.retention.ms", 86_400_000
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
# The endings of settings that name brokers. In another cluster, the same ids are other brokers.
_OF_BROKERS = (".replication.throttled.replicas", "async.brokers")

# ``None`` removes a topic's own value, so that the brokers' default applies.
Changes = Mapping[str, str | None]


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

    def not_inherited(self, wanted: Mapping[str, str]) -> dict[str, str]:
        """The ``wanted`` values that the brokers would not give this topic, so it has to set them.

        A topic that a client has created has only defaults, which may delete what is copied to it.
        """
        return {key: value for key, value in wanted.items() if self.inherited.get(key) != value}


def only_known(settings: Mapping[str, str], known: Collection[str]) -> dict[str, str]:
    """Those that the other cluster's brokers have. Old brokers do not reveal which they have."""
    return {key: value for key, value in settings.items() if key in (known or KEEPING)}


def keeping_timestamps(settings: Mapping[str, str], known: Collection[str]) -> dict[str, str]:
    """The settings of a topic that takes copied records with the timestamps that they have."""
    return {**settings, **only_known(ANY_TIMESTAMP, {TIMESTAMP_TYPE, *settings, *known})}


def changed(settings: Mapping[str, str], changes: Changes) -> dict[str, str]:
    return {key: value for key, value in {**settings, **changes}.items() if value is not None}


def difference(before: Mapping[str, str], after: Mapping[str, str]) -> Changes:
    """The changes that lead from ``before`` to ``after``."""
    keys = sorted({*before, *after})
    return {key: after.get(key) for key in keys if before.get(key) != after.get(key)}


def tombstones_kept_ms(settings: Mapping[str, str]) -> int | None:
    """How long a compacted topic keeps the records that delete a key; ``None`` for others."""
    if "compact" not in settings.get(CLEANUP_POLICY, ""):
        return None
    return int(settings.get(DELETE_RETENTION_MS) or DEFAULT_DELETE_RETENTION_MS)


def retention_limit(settings: Mapping[str, str], key: str) -> float:
    """``RETENTION_MS`` or ``RETENTION_BYTES`` as it takes effect; infinite if it does not."""
    limit = int(settings.get(key, -1))
    return limit if limit >= 0 and "delete" in settings.get(CLEANUP_POLICY, "delete") else math.inf


def keeps_less(copy: Mapping[str, str], original: Mapping[str, str]) -> list[str]:
    """The settings that make a copy delete records which its original keeps."""
    limits = (RETENTION_MS, RETENTION_BYTES)
    keys = [k for k in limits if retention_limit(copy, k) < retention_limit(original, k)]
    compacts = tombstones_kept_ms(copy) is not None and tombstones_kept_ms(original) is None
    if compacts or (keys and "delete" not in original.get(CLEANUP_POLICY, "delete")):
        return [CLEANUP_POLICY]
    return keys
