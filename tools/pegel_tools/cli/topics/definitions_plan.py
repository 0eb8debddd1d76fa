"""Decides what ``pegel topics apply`` changes, and what it refuses. Pure."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from typing import NamedTuple

from pegel.text.plurals import counted
from pegel_tools.copying.settings import (
    KEEPING,
    TopicSettings,
    changed,
    keeps_less,
)
from pegel_tools.dry_run.topic_changes import COMPACTION_DELAYS, compacts_sooner, default_text
from pegel_tools.many_topics import Definition


class Existing(NamedTuple):
    """A topic of the cluster."""

    partitions: int
    replication: int
    settings: TopicSettings


class Change(NamedTuple):
    """What has to be done to a topic. A number that stays is None; a setting of None is reset."""

    before: Existing | None
    partitions: int | None
    replication: int | None
    settings: Mapping[str, str | None]


def plan_changes(
    wanted: Mapping[str, Definition], existing: Mapping[str, Existing]
) -> dict[str, Change]:
    """Return a change for each topic that is missing, or differs from its definition."""
    changes = {}
    for name, topic in wanted.items():
        if (now := existing.get(name)) is None:
            changes[name] = Change(None, *topic)
            continue
        own = now.settings.own
        change = Change(
            now,
            None if topic.partitions == now.partitions else topic.partitions,
            None if topic.replication == now.replication else topic.replication,
            {
                key: topic.settings.get(key)
                for key in sorted({*own, *topic.settings})
                if _normal(own.get(key)) != _normal(topic.settings.get(key))
            },
        )
        if change.partitions or change.replication or change.settings:
            changes[name] = change
    return changes


def _normal(value: str | None) -> str | None:
    """Brokers may spell a list or a truth value differently than it was set."""
    if value is not None and value.lower() in {"true", "false"}:
        return value.lower()
    return value and re.sub(r"\s*,\s*", ",", value)


def reset_limits(change: Change) -> list[str]:
    """The settings that the change resets, of those that decide which records are kept."""
    return [key for key in (*KEEPING, *COMPACTION_DELAYS) if change.settings.get(key, "") is None]


def refusals(name: str, change: Change, defaults: Mapping[str, str]) -> Iterator[str]:
    """Say why the change would shrink the topic, or delete records without having been asked to.

    Args:
        defaults: the values that its ``reset_limits`` would get, as far as they are known.
    """
    if (now := change.before) is None:
        return
    if change.partitions and change.partitions < now.partitions:
        yield (
            f"topic {name} has {counted(now.partitions, 'partition')}, and cannot shrink to "
            f"{change.partitions}: write partitions = {now.partitions}"
        )
    if change.replication and change.replication < now.replication:
        yield (
            f"topic {name} has {counted(now.replication, 'replica')}, and this command removes "
            f"none: write replication = {now.replication}, or run `pegel topics alter {name} "
            f"--replication {change.replication}`"
        )
    resets = reset_limits(change)
    asked = changed(
        now.settings.in_effect, {k: v for k, v in change.settings.items() if v is not None}
    )
    # Resets that are harmless one by one can delete records together.
    after = changed(asked, {key: defaults.get(key) for key in resets})
    harmful = keeps_less(after, asked) + compacts_sooner(after, asked)
    for key in resets:
        if key in harmful or (key in KEEPING and key not in defaults):
            yield (
                f"topic {name} has {key}={now.settings.own[key]}, which the file lacks, and the "
                f"default may delete records: add the setting to the file, or run `pegel topics "
                f"alter {name} --unset {key}`"
            )


def describe_change(change: Change, now: Existing, after: Mapping[str, str | None]) -> str:
    """Describe a topic's change, as in ``partitions 3 -> 6, retention.ms -1 (default) -> 60000``.

    ``after`` has the values that the changed settings will have.
    """
    parts = [f"partitions {now.partitions} -> {change.partitions}"] if change.partitions else []
    if change.replication:
        parts.append(f"replicas {now.replication} -> {change.replication}")
    for key, value in change.settings.items():
        before = now.settings.own.get(key, default_text(now.settings.inherited.get(key, "")))
        parts.append(f"{key} {before} -> {default_text(after[key]) if value is None else value}")
    return ", ".join(parts)
