"""Decides which settings a restored topic has, while it is written and afterwards. Pure.

A topic gets the values that were in effect when it was backed up. Those that it inherited from its
brokers become its own only if the new brokers would give it others.
"""

from __future__ import annotations

from collections.abc import Mapping

from pegel_addons.backups.storage.format import TopicBackup
from pegel_tools.copying.settings import (
    ANY_TIMESTAMP,
    FENCING_LOCK,
    MIN_IN_SYNC,
    RESTORE_LOCK,
    Changes,
    TopicSettings,
    changed,
    keeping_timestamps,
    only_known,
)


def restored_settings(
    topic: TopicBackup, replication: int, now: TopicSettings, asked: Changes
) -> dict[str, str]:
    """The topic's own settings after the restore.

    Args:
        now: those of the topic in the cluster, or those that a new one would have.
        asked: what the operator wants instead of the backup's values.
    """
    inherited = only_known(topic.inherited, now.in_effect)
    inherited.pop(FENCING_LOCK, None)  # always empty: only topics have one
    wanted = {**inherited, **topic.settings}
    if int(wanted.get(MIN_IN_SYNC, 1)) > replication:  # it could not be written otherwise
        wanted[MIN_IN_SYNC] = str(replication)
    # Backups in format 1 do not know what was inherited: the operator may have prepared the topic.
    # What an interrupted restore has set for its own sake is not part of that.
    temporary = {*ANY_TIMESTAMP, FENCING_LOCK}
    own = {key: value for key, value in now.own.items() if key not in temporary}
    own |= {key: wanted[key] for key in topic.settings} | now.not_inherited(wanted)
    return changed(own, asked)


def while_restoring(
    settings: Mapping[str, str], now: TopicSettings, *, same_offsets: bool, fenced: bool
) -> dict[str, str]:
    """The topic's own settings until it is complete; ``settings`` are those for afterwards."""
    if same_offsets:
        return {**settings, FENCING_LOCK: RESTORE_LOCK} if fenced else dict(settings)
    return keeping_timestamps(settings, now.in_effect)
