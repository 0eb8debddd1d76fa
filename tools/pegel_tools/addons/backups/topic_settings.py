"""Decides which settings a restored topic has, while it is written and afterwards. Pure.

A topic gets the values that were in effect when it was backed up. Those that it inherited from its
brokers become its own only if the new brokers would give it others.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

from pegel_tools.addons.backups.format import TopicBackup

FENCING_LOCK = "fencing.lock"
# Nobody takes this lock, so a topic that demands it rejects producers. Their records would take the
# offsets of those that are still to be restored.
RESTORE_LOCK = "restore-in-progress"
RETENTION_MS, RETENTION_BYTES, CLEANUP_POLICY = "retention.ms", "retention.bytes", "cleanup.policy"
# They decide which records are kept, and every broker knows them.
_ESSENTIAL = (CLEANUP_POLICY, RETENTION_MS, RETENTION_BYTES)
_MIN_IN_SYNC = "min.insync.replicas"
_LONG_MAX = str(2**63 - 1)
# Brokers that assign offsets may also change or refuse timestamps, unless topics are set like this.
_TIMESTAMP_TYPE = "message.timestamp.type"
_ANY_TIMESTAMP = {
    _TIMESTAMP_TYPE: "CreateTime",
    "message.timestamp.before.max.ms": _LONG_MAX,
    "message.timestamp.after.max.ms": _LONG_MAX,
    "message.timestamp.difference.max.ms": _LONG_MAX,
}

# ``None`` removes a topic's own value, so that the brokers' default applies.
Changes = Mapping[str, str | None]


class TopicSettings(NamedTuple):
    """What a topic has set itself, and what it gets from its brokers."""

    own: Mapping[str, str]
    inherited: Mapping[str, str]

    @property
    def in_effect(self) -> dict[str, str]:
        return {**self.inherited, **self.own}

    @property
    def is_being_restored(self) -> bool:
        return self.own.get(FENCING_LOCK) == RESTORE_LOCK


def restored_settings(
    topic: TopicBackup, replication: int, now: TopicSettings, asked: Changes
) -> dict[str, str]:
    """The topic's own settings after the restore.

    Args:
        now: those of the topic in the cluster, or those that a new one would have.
        asked: what the operator wants instead of the backup's values.
    """
    known = now.in_effect.keys() or _ESSENTIAL  # old brokers do not reveal their defaults
    inherited = {key: value for key, value in topic.inherited.items() if key in known}
    inherited.pop(FENCING_LOCK, None)  # always empty: only topics have one
    wanted = {**inherited, **topic.settings}
    if int(wanted.get(_MIN_IN_SYNC, 1)) > replication:  # it could not be written otherwise
        wanted[_MIN_IN_SYNC] = str(replication)
    # Backups in format 1 do not know what was inherited: the operator may have prepared the topic.
    # What an interrupted restore has set for its own sake is not part of that.
    temporary = {*_ANY_TIMESTAMP, FENCING_LOCK}
    own = {key: value for key, value in now.own.items() if key not in temporary}
    own |= {
        key: value
        for key, value in wanted.items()
        if key in topic.settings or now.inherited.get(key) != value
    }
    return changed(own, asked)


def while_restoring(
    settings: Mapping[str, str], now: TopicSettings, *, same_offsets: bool, fenced: bool
) -> dict[str, str]:
    """The topic's own settings until it is complete; ``settings`` are those for afterwards."""
    if same_offsets:
        return {**settings, FENCING_LOCK: RESTORE_LOCK} if fenced else dict(settings)
    known = {_TIMESTAMP_TYPE, *settings, *now.in_effect}
    return {**settings, **{key: value for key, value in _ANY_TIMESTAMP.items() if key in known}}


def changed(settings: Mapping[str, str], changes: Changes) -> dict[str, str]:
    return {key: value for key, value in {**settings, **changes}.items() if value is not None}


def difference(before: Mapping[str, str], after: Mapping[str, str]) -> Changes:
    """The changes that lead from ``before`` to ``after``."""
    keys = sorted({*before, *after})
    return {key: after.get(key) for key in keys if before.get(key) != after.get(key)}
