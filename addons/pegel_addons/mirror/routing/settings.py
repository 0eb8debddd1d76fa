"""Which settings a copy gets from its original. Pure.

A setting follows the original as long as the copy has the value that the mirror gave it. So an
operator can give the copy other values, such as a longer retention, and they stay.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from typing import NamedTuple

from pegel_tools.copying.settings import (
    ANY_TIMESTAMP,
    DELETE_RETENTION_MS,
    FENCING_LOCK,
    KEEPING,
    MIN_IN_SYNC,
    Changes,
    TopicSettings,
    difference,
    keeping_timestamps,
    only_known,
)

MAX_BATCH_BYTES = "max.message.bytes"
# They decide which records a topic takes and keeps, so the source's defaults count too.
_ESSENTIAL = {*KEEPING, MAX_BATCH_BYTES, DELETE_RETENTION_MS, "min.compaction.lag.ms"}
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
    return keeping_timestamps(only_known(wanted, known), known)


class Update(NamedTuple):
    """What to alter in a copy, and what it follows afterwards."""

    changes: Changes
    followed: dict[str, str]


def update(
    followed: Mapping[str, str] | None, wanted: Mapping[str, str], copy: TopicSettings
) -> Update:
    """``followed`` is from the last update; ``None`` if somebody else has created the copy."""
    before, now = wanted if followed is None else followed, copy.in_effect
    after = dict(before)
    changes = dict(difference(now, now | only_known(ANY_TIMESTAMP, now)))
    if followed is None:
        needed = only_known(copy.not_inherited(wanted), now)
        changes |= {key: value for key, value in needed.items() if key not in copy.own}
    for key in sorted({*before, *wanted} & now.keys()):
        # The old value stays in ``after``, or the original could meet the copy's and take it along.
        is_overridden = now[key] != before[key] if key in before else key in copy.own
        if not is_overridden and before.get(key) != wanted.get(key):
            changes[key] = wanted.get(key)
            after.pop(key, None)
    return Update(changes, after | {key: wanted[key] for key in changes if key in wanted})
