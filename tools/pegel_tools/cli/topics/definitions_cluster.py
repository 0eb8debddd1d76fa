"""Reads the definitions of a cluster's topics, and checks and makes a plan's changes."""

from __future__ import annotations

from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import suppress

from pegel.admin.types import ConfigSource, TopicDescription
from pegel.client import AsyncClient
from pegel.errors import AuthorizationError
from pegel_tools.cli.shared.options import explain
from pegel_tools.cli.topics.definitions_plan import (
    Change,
    Existing,
    describe_change,
    refusals,
    reset_limits,
)
from pegel_tools.copying.settings import (
    FENCING_LOCK,
    RESTORE_LOCK,
    TopicSettings,
)
from pegel_tools.dry_run.topic_changes import Loss, TopicPreviews, new_topic_text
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
    defaults = await TopicPreviews(client, timeout).defaults(1) if resets_limits else {}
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


async def preview_changes(
    client: AsyncClient, changes: Mapping[str, Change], timeout: float
) -> dict[str, tuple[str, Loss]]:
    """Return for each change its effective values in words, and the records that it deletes."""
    previews, many, found = TopicPreviews(client, timeout), ManyTopics(client, timeout), {}
    new = {name: change for name, change in changes.items() if change.before is None}
    async for outcome in make_changes(many, new, validate_only=True):
        found[outcome.name] = new_topic_text(outcome, new[outcome.name].settings), Loss()
    for name, change in changes.items():
        if (now := change.before) is not None:
            before = now.settings.in_effect
            replication = change.replication or now.replication
            after, loss = await previews.change(name, before, change.settings, replication)
            found[name] = describe_change(change, now, after), loss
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
