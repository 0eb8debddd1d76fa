"""Reads the definitions of a cluster's topics, and checks and makes a plan's changes."""

from __future__ import annotations

from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import suppress

from pegel.admin.types import ConfigSource, TopicDescription
from pegel.client import AsyncClient
from pegel.errors import AuthorizationError
from pegel_tools.cli.shared.options import explain
from pegel_tools.cli.topics.definitions_plan import (
    COMPACTION_DELAYS,
    Change,
    Existing,
    refusals,
    reset_limits,
)
from pegel_tools.copying.settings import (
    FENCING_LOCK,
    KEEPING,
    RESTORE_LOCK,
    RETENTION_MS,
    TopicSettings,
)
from pegel_tools.health.collecting.optional_apis import if_supported
from pegel_tools.many_topics import Definition, ManyTopics, Outcome


async def read_existing(
    client: AsyncClient, topics: Sequence[TopicDescription], timeout: float
) -> dict[str, Existing]:
    """Leave out what a move or a restore has changed only for its own duration."""
    targets = {}
    with suppress(AuthorizationError):  # the right to describe topics does not include moves
        moves = await if_supported(client.admin.list_reassignments(timeout=timeout), [])
        targets = {move.partition.topic: len(move.target) for move in moves}
    configs = await ManyTopics(client, timeout).configs([topic.name for topic in topics])
    found = {}
    for topic in topics:
        own: dict[str, str] = {}
        inherited: dict[str, str] = {}
        for one in configs[topic.name]:
            is_throttle = one.name.endswith(".replication.throttled.replicas")
            is_restore = (one.name, one.value) == (FENCING_LOCK, RESTORE_LOCK)
            if one.value is not None and not is_throttle and not is_restore:
                is_own = one.config_source == ConfigSource.TOPIC
                (own if is_own else inherited)[one.name] = one.value
        replication = targets.get(topic.name, topic.replication)
        settings = TopicSettings(own, inherited)
        found[topic.name] = Existing(len(topic.partitions), replication, settings)
    return found


async def find_problems(
    client: AsyncClient, changes: Mapping[str, Change], timeout: float
) -> list[str]:
    """Say what would be refused, except for changes in the number of replicas."""
    many = ManyTopics(client, timeout)
    problems = [
        explain(outcome.error)
        async for outcome in make_changes(many, _without_shrinking(changes), validate_only=True)
        if outcome.error is not None
    ]
    if problems:  # the values may not even be numbers
        return problems
    resets_limits = any(map(reset_limits, changes.values()))
    defaults = await _default_limits(client, timeout) if resets_limits else {}
    return [
        problem for name, change in changes.items() for problem in refusals(name, change, defaults)
    ]


def _without_shrinking(changes: Mapping[str, Change]) -> dict[str, Change]:
    """``refusals`` has better advice for these than the brokers have."""
    return {
        name: change._replace(partitions=None)
        if change.before and (change.partitions or 0) < change.before.partitions
        else change
        for name, change in changes.items()
    }


async def _default_limits(client: AsyncClient, timeout: float) -> dict[str, str]:
    """Return the limits of a topic that has none itself; nothing, if this user may not know."""
    try:
        broker = (await client.admin.describe_cluster(timeout=timeout)).controller_id
        configs = await client.admin.describe_config("broker", str(broker), timeout=timeout)
    except AuthorizationError:
        return {}
    values = {one.name: one.value for one in configs if one.value is not None}
    names = {key: f"log.{key}" for key in KEEPING}
    names |= {key: f"log.cleaner.{key}" for key in COMPACTION_DELAYS}
    found = {key: values[name] for key, name in names.items() if name in values}
    for unit, milliseconds in ("minutes", 60_000), ("hours", 3_600_000):
        if (coarser := values.get(f"log.retention.{unit}")) is not None:
            found.setdefault(RETENTION_MS, str(int(coarser) * milliseconds))
    return found


async def make_changes(
    many: ManyTopics, changes: Mapping[str, Change], *, validate_only: bool
) -> AsyncIterator[Outcome]:
    """Create, configure and grow topics. A topic has an outcome for each of these steps."""
    new = {
        name: Definition(
            change.partitions,
            change.replication,
            {key: value for key, value in change.settings.items() if value is not None},
        )
        for name, change in changes.items()
        if change.before is None
    }
    old = {name: change for name, change in changes.items() if name not in new}
    settings = {name: change.settings for name, change in old.items() if change.settings}
    partitions = {name: change.partitions for name, change in old.items() if change.partitions}
    for step in (
        many.create(new, validate_only=validate_only),
        many.configure(settings, validate_only=validate_only),
        many.grow(partitions, validate_only=validate_only),
    ):
        async for outcome in step:
            yield outcome
