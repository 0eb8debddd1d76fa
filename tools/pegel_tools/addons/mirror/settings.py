"""Which settings a copy gets from its original. Pure.

It gets them when it is created, and later only those that change. So an operator can give the copy
other values, such as a longer retention, and the mirror leaves them alone.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping

from pegel_tools.copying.settings import (
    ANY_TIMESTAMP,
    CLEANUP_POLICY,
    FENCING_LOCK,
    MIN_IN_SYNC,
    RETENTION_BYTES,
    RETENTION_MS,
    TopicSettings,
)

MAX_BATCH_BYTES, DELETE_RETENTION_MS = "max.message.bytes", "delete.retention.ms"
# They decide which records a topic takes and keeps, so the source's defaults count too.
_ESSENTIAL = {
    CLEANUP_POLICY,
    RETENTION_MS,
    RETENTION_BYTES,
    MAX_BATCH_BYTES,
    DELETE_RETENTION_MS,
    "min.compaction.lag.ms",
}
# They depend on the brokers of a cluster, or would change or refuse what the mirror writes.
_NOT_COPIED = {
    MIN_IN_SYNC,
    FENCING_LOCK,
    "unclean.leader.election.enable",
    "remote.storage.enable",
    "local.retention.ms",
    "local.retention.bytes",
    *ANY_TIMESTAMP,
}


def to_copy(original: TopicSettings) -> dict[str, str]:
    return {
        key: value
        for key, value in original.in_effect.items()
        if (key in original.own or key in _ESSENTIAL) and key not in _NOT_COPIED
    }


def for_new_copy(wanted: Mapping[str, str], known: Collection[str]) -> dict[str, str]:
    """``known``: the settings that the destination's brokers have."""
    return {key: value for key, value in {**wanted, **ANY_TIMESTAMP}.items() if key in known}


def changes(
    copied: Mapping[str, str] | None, wanted: Mapping[str, str], copy: TopicSettings
) -> dict[str, str | None]:
    """What to alter in an existing copy; ``None`` as a value removes the setting.

    Args:
        copied: what was ``wanted`` the last time; ``None`` if somebody else created the copy.
    """
    before = wanted if copied is None else copied
    changed = {k: wanted.get(k) for k in {*before, *wanted} if before.get(k) != wanted.get(k)}
    now = copy.in_effect
    return {
        key: value
        for key, value in sorted({**changed, **ANY_TIMESTAMP}.items())
        if key in now and now[key] != value
    }


def tombstones_kept_ms(settings: Mapping[str, str]) -> int | None:
    """How long a compacted topic keeps the records that delete a key; ``None`` for others."""
    is_compacted = "compact" in settings.get(CLEANUP_POLICY, "")
    return int(settings.get(DELETE_RETENTION_MS, 86_400_000)) if is_compacted else None
