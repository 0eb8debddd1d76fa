"""Restores a backup into a cluster, in two steps.

``check`` reads the backup and the cluster, and either refuses or returns a plan. ``carry_out``
writes: topics and records first, then who uses them. Topics reject producers until their records
and the offsets of groups are complete. Every step can be repeated, so a restore that was
interrupted is simply run again.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Collection, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from itertools import compress
from typing import NamedTuple, TypeVar

from pegel.client import AsyncClient
from pegel.errors import AuthorizationError, PegelError
from pegel.protocol.errors import ErrorCode
from pegel.queues.offsets import set_start_offsets
from pegel.types import CommittedOffset, TopicPartition
from pegel_addons.backups.restoring.access import restore_quotas, restore_rules, restore_users
from pegel_addons.backups.restoring.appending import (
    NewOffsets,
    SameOffsets,
    Target,
    Told,
    keep_offsets,
)
from pegel_addons.backups.restoring.group_settings import restore_settings_of_groups
from pegel_addons.backups.restoring.plan import (
    CheckedPartition,
    CheckedTopic,
    Plan,
    RestoreRefusedError,
    Survey,
    obstacles,
    plan_restore,
)
from pegel_addons.backups.restoring.source import StoredTopic, find_topics
from pegel_addons.backups.restoring.survey import refusals_of_brokers, survey_cluster
from pegel_addons.backups.restoring.topics import open_topics, prepare_topics, trim
from pegel_addons.backups.shared_state import (
    continue_revisions,
    note_backup,
    restore_values,
    revision_of,
)
from pegel_addons.backups.storage.format import Moment
from pegel_addons.backups.storage.stored import StoredPartition
from pegel_addons.backups.storage.stores import Store
from pegel_tools.copying.asking import each
from pegel_tools.copying.pace import Pace, Progress
from pegel_tools.copying.settings import Changes

T = TypeVar("T")
OnProgress = Callable[[Progress], None]

# Partitions that are written together share the brokers' syncs. Each takes a few MB of memory.
_PARTITIONS_AT_ONCE = 16


@dataclass(slots=True)
class Restored:
    """``moment``: where everything but the records is from.

    ``same_offsets``: whether records have the offsets that they had. ``without_password``: users of
    Apache Kafka, which does not tell what checks their passwords. ``rules_left_out``: ACLs, because
    the brokers have no authorizer. ``groups_left_out``: share groups, which the brokers do not
    support; ``values_left_out``: entries of shared state, for the same reason.
    ``settings_refused``: groups whose settings the brokers refuse, and why. ``unreadable``: for
    partitions with batches whose records cannot be read, the first and last offset of each.
    ``has_low_tokens``: the brokers cannot continue fencing tokens above those of the backup.
    """

    moment: Moment
    same_offsets: bool
    topics: int = 0
    groups: int = 0
    bytes_written: int = 0
    without_password: list[str] = field(default_factory=list)
    rules_left_out: int = 0
    groups_left_out: list[str] = field(default_factory=list)
    values_left_out: int = 0
    settings_refused: dict[str, str] = field(default_factory=dict)
    unreadable: dict[str, list[tuple[int, int]]] = field(default_factory=dict)
    has_low_tokens: bool = False


class _Partition(NamedTuple):
    """``at``: where the log in the cluster ended when it was checked."""

    stored: StoredPartition
    target: Target
    at: int


class CheckedRestore(NamedTuple):
    """A restore that nothing stands in the way of."""

    plan: Plan
    partitions: Mapping[TopicPartition, _Partition]

    @property
    def damaged(self) -> dict[str, list[tuple[int, int]]]:
        """By partition, the first and last offsets of batches that the backup copied damaged."""
        found = {str(tp): sorted(one.stored.damaged) for tp, one in self.partitions.items()}
        return {name: offsets for name, offsets in found.items() if offsets}


async def restore(
    client: AsyncClient,
    store: Store,
    *,
    timeout: float,
    until_ms: int | None = None,
    only: Collection[str] = (),
    rename: Mapping[str, str] | None = None,
    settings: Changes | None = None,
    limit: float | None = None,
    on_progress: OnProgress = lambda _: None,
) -> Restored:
    """``check``, and then ``carry_out``."""
    checked = await check(
        client,
        store,
        timeout=timeout,
        until_ms=until_ms,
        only=only,
        rename=rename,
        settings=settings,
    )
    return await carry_out(client, checked, timeout=timeout, limit=limit, on_progress=on_progress)


async def check(
    client: AsyncClient,
    store: Store,
    *,
    timeout: float,
    until_ms: int | None = None,
    only: Collection[str] = (),
    rename: Mapping[str, str] | None = None,
    settings: Changes | None = None,
    on_progress: OnProgress = lambda _: None,
) -> CheckedRestore:
    """Read all records that are to be restored, and plan what to change. Writes nothing.

    Args:
        until_ms: leave out what was written later; by default, restores the last moment.
        only: these topics, and the offsets of groups in them, but no settings of groups, quotas,
            ACLs, users or shared state.
        rename: new names of topics, by their names in the backup. Groups get no offsets in these.
        settings: for all topics, instead of their own; ``None`` removes one.

    Raises:
        RestoreRefusedError: the restore would fail, or destroy something that the cluster has.
        BackupError: the backup is damaged, or lacks what is wanted.
        PegelError: the cluster does not respond, or not to this user.
    """
    moment, found = await asyncio.to_thread(find_topics, store, until_ms, only)
    topics = {(rename or {}).get(one.topic.name, one.topic.name): one for one in found}
    same_offsets = await keep_offsets(client._cluster, timeout)
    look = partial(
        survey_cluster,
        client,
        moment,
        list(topics),
        same_offsets=same_offsets,
        is_whole=not only,
        timeout=timeout,
    )

    async def decide(survey: Survey, read: Mapping[TopicPartition, CheckedPartition]) -> Plan:
        now_ms = client._cluster.clock.wall_ms()
        checked = [_checked(name, stored, read) for name, stored in topics.items()]
        asked = settings or {}
        plan = plan_restore(moment, checked, survey, asked, is_whole=not only, now_ms=now_ms)
        reasons = [*obstacles(plan, survey), *await refusals_of_brokers(client, plan, timeout)]
        if reasons:
            raise RestoreRefusedError(reasons)
        return plan

    # Reading may take hours. So the cluster is looked at before, to refuse at once, and again
    # afterwards, because clients may have connected meanwhile.
    survey = await look()
    partitions = _partitions(client, moment, topics, survey, timeout)
    if same_offsets:  # otherwise, only reading tells where logs will end
        await decide(survey, {tp: _unread(partition) for tp, partition in partitions.items()})

    async def read_one(_: TopicPartition, one: _Partition, told: Told) -> CheckedPartition:
        return await one.target.check(one.stored, one.at, told)

    read, _ = await _each_partition(client, partitions, read_one, Pace(None), on_progress)
    survey = await look()
    for tp, partition in partitions.items():
        if _end(survey, tp) != partition.at:
            read[tp] = read[tp]._replace(has_others=True)
    return CheckedRestore(await decide(survey, read), partitions)


def _checked(
    name: str, stored: StoredTopic, read: Mapping[TopicPartition, CheckedPartition]
) -> CheckedTopic:
    partitions = tuple(read[TopicPartition(name, one.number)] for one in stored.partitions)
    return CheckedTopic(name, stored.topic, partitions)


def _unread(partition: _Partition) -> CheckedPartition:
    """What is known of it without reading."""
    end = partition.stored.end
    return CheckedPartition(end, size=0, has_others=partition.at > end)


def _end(survey: Survey, tp: TopicPartition) -> int:
    topic = survey.topics.get(tp.topic)
    return topic.ends[tp.partition] if topic and tp.partition < len(topic.ends) else 0


def _partitions(
    client: AsyncClient,
    moment: Moment,
    topics: Mapping[str, StoredTopic],
    survey: Survey,
    timeout: float,
) -> dict[TopicPartition, _Partition]:
    committed: dict[TopicPartition, list[int]] = {}
    for offsets in (*moment.groups.values(), *moment.share_groups.values()):
        for one in offsets:
            committed.setdefault(one.topic_partition, []).append(one.offset)
    found = {}
    for name, topic in topics.items():
        for stored in topic.partitions:
            tp = TopicPartition(name, stored.number)
            target: Target = (
                SameOffsets(client, tp, timeout)
                if survey.same_offsets
                else NewOffsets(client, tp, committed.get(tp, ()), timeout)
            )
            found[tp] = _Partition(stored, target, _end(survey, tp))
    return found


async def _each_partition(
    client: AsyncClient,
    partitions: Mapping[TopicPartition, _Partition],
    work: Callable[[TopicPartition, _Partition, Told], Awaitable[T]],
    pace: Pace,
    on_progress: OnProgress,
) -> tuple[dict[TopicPartition, T], Progress]:
    """Do ``work`` for a few partitions at a time, and add up what it reports."""
    clock, turn = client._cluster.clock, asyncio.Semaphore(_PARTITIONS_AT_ONCE)
    progress = Progress(sum(one.stored.end - one.stored.start for one in partitions.values()))

    async def run(tp: TopicPartition, partition: _Partition) -> T:
        reached = partition.stored.start

        async def told(next_offset: int, size: int) -> None:
            nonlocal reached
            progress.bytes_done += size
            progress.offsets_done += max(0, next_offset - reached)
            reached = max(reached, next_offset)
            on_progress(progress)
            if pause := pace.pause(clock.monotonic(), size):
                await asyncio.sleep(pause)

        async with turn:
            result = await work(tp, partition, told)
            await told(partition.stored.end, 0)
            return result

    try:
        async with asyncio.TaskGroup() as group:
            tasks = {tp: group.create_task(run(tp, one)) for tp, one in partitions.items()}
    except ExceptionGroup as failed:  # the others were cancelled
        raise failed.exceptions[0] from None
    return {tp: task.result() for tp, task in tasks.items()}, progress


async def carry_out(
    client: AsyncClient,
    checked: CheckedRestore,
    *,
    timeout: float,
    limit: float | None = None,
    on_progress: OnProgress = lambda _: None,
) -> Restored:
    """Write what ``check`` has planned, at most ``limit`` bytes per second.

    Raises:
        PegelError: the restore is unfinished. Checking and carrying it out again continues it.
    """
    plan, moment = checked.plan, checked.plan.moment
    done = Restored(moment, plan.same_offsets, len(plan.topics))

    async def write_one(tp: TopicPartition, one: _Partition, told: Told) -> None:
        await one.target.write(one.stored, one.at, told)
        if plan.same_offsets and one.stored.start:
            await trim(client, tp, one.stored.start, timeout)

    # First, so that no program gets a low token while the records are written.
    done.has_low_tokens = not await _continue_tokens(client, plan, timeout)
    await prepare_topics(client, plan.topics, timeout)
    _, written = await _each_partition(
        client, checked.partitions, write_one, Pace(limit), on_progress
    )
    done.bytes_written = written.bytes_done
    done.unreadable = {
        str(tp): sorted(offsets)
        for tp, one in checked.partitions.items()
        if (offsets := one.target.unreadable | one.stored.damaged)
    }
    done.groups_left_out = await _restore_groups(client, checked, timeout)
    done.groups = len(plan.groups) + len(plan.share_groups) - len(done.groups_left_out)
    if plan.is_whole:
        done.settings_refused = await restore_settings_of_groups(
            client, moment.group_settings, timeout
        )
        await restore_quotas(client, moment, timeout)
        done.values_left_out = await restore_values(client, moment.shared_state, timeout)
    if plan.is_whole and plan.topics:
        with suppress(PegelError):  # so that the alert fires unless backups are resumed
            await note_backup(client, moment.began_ms, timeout, only_first=True)
    await open_topics(client, plan.topics, timeout)
    if plan.is_whole:
        # Last: the rights and the password of the user who restores may change.
        done.rules_left_out = await restore_rules(client, moment.rules, timeout)
        done.without_password = await restore_users(client, moment.users, timeout)
    return done


async def _continue_tokens(client: AsyncClient, plan: Plan, timeout: float) -> bool:
    """Whether new fencing tokens are above those of the backup's cluster.

    Single topics need higher tokens too, unless they return to the cluster that has issued theirs.
    """
    moment = plan.moment
    if plan.is_whole:
        return await continue_revisions(client, moment.revision, timeout)
    if not moment.revision:
        return True
    cluster_id = (await client.admin.describe_cluster(timeout=timeout)).cluster_id
    try:
        if (
            cluster_id == moment.cluster_id
            and await revision_of(client, timeout) >= moment.revision
        ):
            return True
        return await continue_revisions(client, moment.revision, timeout)
    except AuthorizationError:
        return False


async def _restore_groups(
    client: AsyncClient, checked: CheckedRestore, timeout: float
) -> list[str]:
    """Set their offsets, never beyond what was restored.

    Share groups get jobs again that were done already, if one before them was not. Returns the
    share groups that were left out, because the brokers do not support them.
    """

    def moved(tp: TopicPartition, offset: int) -> int:
        return checked.partitions[tp].target.moved(offset)

    async def commit(group: str) -> None:
        committed = {
            one.topic_partition: CommittedOffset(
                moved(one.topic_partition, one.offset), metadata=one.metadata
            )
            for one in checked.plan.groups[group]
        }
        await client.admin.alter_group_offsets(group, committed, timeout=timeout)

    async def is_left_out(group: str) -> bool:
        offsets = checked.plan.share_groups[group]
        starts = {one.topic_partition: moved(one.topic_partition, one.offset) for one in offsets}
        try:
            await set_start_offsets(client._cluster, group, starts, timeout)
        except PegelError as error:
            if error.code is not ErrorCode.UNSUPPORTED_VERSION:
                raise
            return True
        return False

    await each(checked.plan.groups, commit)
    share_groups = checked.plan.share_groups
    return list(compress(share_groups, await each(share_groups, is_left_out)))
