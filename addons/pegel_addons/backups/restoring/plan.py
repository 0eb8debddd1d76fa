"""Decides what a restore changes in a cluster, and why it must not begin. Pure."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial
from typing import NamedTuple

from pegel.text.plurals import counted, some
from pegel.types import TopicPartition
from pegel_addons.backups.restoring.topic_settings import restored_settings, while_restoring
from pegel_addons.backups.storage.format import BackupError, GroupOffset, Moment, TopicBackup
from pegel_tools.copying.settings import (
    CLEANUP_POLICY,
    FENCING_LOCK,
    RETENTION_BYTES,
    RETENTION_MS,
    Changes,
    TopicSettings,
    changed,
)

_SEGMENT_BYTES = "segment.bytes"
_KEEP = f"--set {RETENTION_MS}=-1 --set {RETENTION_BYTES}=-1"


class RestoreRefusedError(BackupError):
    """The restore has not changed anything; each of the ``reasons`` says what to do."""

    def __init__(self, reasons: Sequence[str]) -> None:
        super().__init__("; ".join(reasons))
        self.reasons = tuple(reasons)


class ExistingTopic(NamedTuple):
    """A topic of the cluster; ``ends``: of its partitions, from 0 on."""

    replication: int
    settings: TopicSettings
    ends: tuple[int, ...]


class ExistingGroup(NamedTuple):
    """``placed``: the partitions in which it has an offset."""

    members: int
    is_share: bool
    placed: frozenset[TopicPartition]


@dataclass(frozen=True, slots=True)
class Survey:
    """What a cluster has of the things that a restore writes.

    ``defaults``: the settings of a new topic, if there is one to create and the brokers tell them.
    ``can_fence``: topics can be closed to producers. ``values``: shared state, in base64.
    """

    brokers: int
    same_offsets: bool
    can_fence: bool
    defaults: Mapping[str, str] = field(default_factory=dict)
    topics: Mapping[str, ExistingTopic] = field(default_factory=dict)
    groups: Mapping[str, ExistingGroup] = field(default_factory=dict)
    values: Mapping[str, str] = field(default_factory=dict)


class CheckedPartition(NamedTuple):
    """``end``: the end offset of the complete partition in the cluster.

    ``has_others``: it has records that are not from the backup. ``oldest_ms``: the time of the
    oldest batch to restore, if there is one. ``has_deleted``: its log begins later than the backup,
    and records can only be appended. ``first_tenth_ms``: the newest time in the batches that begin
    in the first tenth of its offsets.
    """

    end: int
    size: int
    oldest_ms: int | None = None
    has_others: bool = False
    has_deleted: bool = False
    first_tenth_ms: int | None = None


class CheckedTopic(NamedTuple):
    """A topic of the backup whose records were read; ``name``: in the cluster."""

    name: str
    topic: TopicBackup
    partitions: tuple[CheckedPartition, ...]

    @property
    def has_deleted(self) -> bool:
        return any(partition.has_deleted for partition in self.partitions)


@dataclass(frozen=True, slots=True)
class TopicPlan:
    """``settings``: the topic's own after the restore; ``meanwhile``: until then.

    ``is_complete``: it has all its records, and may be in use. It keeps its settings, and groups
    keep their offsets in it, so that a repeated restore takes nothing back.
    ``keeps_all``: with the settings of the backup and the operator, retention would delete nothing.
    ``undone_by``: the settings by which retention would delete much, and that the operator has not
    chosen.
    """

    checked: CheckedTopic
    existing: ExistingTopic | None
    replication: int
    settings: Mapping[str, str]
    meanwhile: Mapping[str, str]
    is_complete: bool
    keeps_all: bool
    undone_by: tuple[str, ...] = ()

    @property
    def name(self) -> str:
        return self.checked.name

    @property
    def size(self) -> int:
        return sum(partition.size for partition in self.checked.partitions)


@dataclass(frozen=True, slots=True)
class Plan:
    """``moment``: where everything but the records is from; ``notes``: what may surprise.

    ``is_whole``: includes settings of groups, quotas, shared state, ACLs and users.
    """

    moment: Moment
    same_offsets: bool
    is_whole: bool
    topics: tuple[TopicPlan, ...]
    groups: Mapping[str, tuple[GroupOffset, ...]]
    share_groups: Mapping[str, tuple[GroupOffset, ...]]
    notes: tuple[str, ...]


def plan_restore(
    moment: Moment,
    checked: Sequence[CheckedTopic],
    survey: Survey,
    asked: Changes,
    *,
    is_whole: bool,
    now_ms: int,
) -> Plan:
    """What to change in the cluster; ``obstacles`` says whether that is possible."""
    topics = tuple(_plan_topic(topic, survey, asked, now_ms) for topic in checked)
    # A group that reads the original has no business in a copy under another name.
    in_place = {topic.name: topic for topic in topics if topic.name == topic.checked.topic.name}
    return Plan(
        moment=moment,
        same_offsets=survey.same_offsets,
        is_whole=is_whole,
        topics=topics,
        groups=_offsets_to_set(moment.groups, in_place, survey),
        share_groups=_offsets_to_set(moment.share_groups, in_place, survey),
        notes=(*_gaps(moment, topics), *_notes(topics, survey)),
    )


def _plan_topic(checked: CheckedTopic, survey: Survey, asked: Changes, now_ms: int) -> TopicPlan:
    existing = survey.topics.get(checked.name)
    replication = min(checked.topic.replication, survey.brokers)
    now = TopicSettings({}, survey.defaults) if existing is None else existing.settings
    ends = tuple(partition.end for partition in checked.partitions)
    is_pending = any(ends) or now.is_being_restored
    # Only the fence tells a finished restore from one that was interrupted after its last record.
    is_unfinished = now.is_being_restored or not survey.can_fence
    settings = restored_settings(checked.topic, replication, now, asked)
    keeps_all = _keeps_all(checked, {**now.inherited, **settings}, now_ms)
    plan = partial(TopicPlan, checked, existing, replication, keeps_all=keeps_all)
    if existing is not None and existing.ends == ends and any(ends) and not is_unfinished:
        settings = changed(now.own, asked)
        return plan(settings, settings, is_complete=True)
    if not survey.same_offsets:  # these brokers have no locks
        settings.pop(FENCING_LOCK, None)
    meanwhile = while_restoring(
        settings, now, same_offsets=survey.same_offsets, fenced=survey.can_fence and is_pending
    )
    undoing = _undoing(checked, {**now.inherited, **settings}, now_ms)
    undone_by = tuple(key for key in undoing if asked.get(key) is None)
    return plan(settings, meanwhile, is_complete=False, undone_by=undone_by)


def _undoing(checked: CheckedTopic, settings: Mapping[str, str], now_ms: int) -> Iterator[str]:
    """The settings by which retention would delete more than a tenth of a partition.

    A topic that is as old as its retention always has some records that are about to expire.
    """
    if "delete" not in settings.get(CLEANUP_POLICY, "delete"):
        return
    retention = settings.get(RETENTION_MS, "").strip()
    times = [p.first_tenth_ms for p in checked.partitions if p.first_tenth_ms is not None]
    if retention.isdecimal() and times and min(times) < now_ms - int(retention):
        yield RETENTION_MS
    size_max = settings.get(RETENTION_BYTES, "").strip()
    size = max((partition.size for partition in checked.partitions), default=0)
    # Brokers delete only whole segments, and only if the rest is still as large as the limit.
    segment = settings.get(_SEGMENT_BYTES, "").strip()
    least = max(size // 10, int(segment) if segment.isdecimal() else 0)
    if size_max.isdecimal() and size - int(size_max) > least:
        yield RETENTION_BYTES


def _keeps_all(checked: CheckedTopic, settings: Mapping[str, str], now_ms: int) -> bool:
    if "delete" not in settings.get(CLEANUP_POLICY, "delete"):
        return True
    size_max = settings.get(RETENTION_BYTES, "").strip()
    if size_max.isdecimal() and any(p.size > int(size_max) for p in checked.partitions):
        return False
    retention = settings.get(RETENTION_MS, "").strip()
    times = [p.oldest_ms for p in checked.partitions if p.oldest_ms is not None]
    return not (retention.isdecimal() and times and min(times) < now_ms - int(retention))


def _offsets_to_set(
    groups: Mapping[str, tuple[GroupOffset, ...]], topics: Mapping[str, TopicPlan], survey: Survey
) -> dict[str, tuple[GroupOffset, ...]]:
    def is_wanted(group: str, offset: GroupOffset) -> bool:
        topic, existing = topics.get(offset.topic), survey.groups.get(group)
        if topic is None or offset.partition >= len(topic.checked.partitions):
            return False
        is_placed = existing is not None and offset.topic_partition in existing.placed
        is_empty = not topic.checked.partitions[offset.partition].end
        return not (is_placed and (topic.is_complete or is_empty))

    found = {
        group: tuple(offset for offset in offsets if is_wanted(group, offset))
        for group, offsets in groups.items()
    }
    return {group: offsets for group, offsets in found.items() if offsets}


def _gaps(moment: Moment, topics: Sequence[TopicPlan]) -> Iterator[str]:
    names = {topic.checked.topic.name for topic in topics}
    if behind := sorted({f"{name}-{n}" for name, n, _ in moment.behind if name in names}):
        yield (
            f"records of {some(behind)} may be missing: this backup could not read them, and has "
            "only what was copied before that"
        )
    if moment.has_stale_groups:
        yield "this backup could not read all groups: some may be missing, or have older offsets"
    if moment.may_be_split:
        yield "some transactions may be restored in part, or without their offsets of groups"
    if reviving := sorted(names.intersection(moment.may_revive)):
        yield f"{some(reviving)} may get deleted keys back: this backup may have missed tombstones"
    if moment.may_lack_keys:
        yield "compacted topics may lack keys that were written again during this backup"


def _notes(topics: Sequence[TopicPlan], survey: Survey) -> Iterator[str]:
    pending = [topic for topic in topics if not topic.is_complete]
    if names := [topic.name for topic in topics if topic.is_complete]:
        yield (
            f"{some(names)}: there is nothing to add; settings and the offsets that groups have "
            "there stay as they are"
        )
    if names := [topic.name for topic in topics if topic.checked.has_deleted]:
        yield (
            f"{some(names)}: retention has deleted the oldest records of the backup; to get them, "
            f"restore with --topic, --as NAME and {_KEEP}"
        )
    if names := [t.name for t in pending if t.replication < t.checked.topic.replication]:
        yield (
            f"{some(names)}: fewer replicas than in the backup, because the cluster has only "
            f"{counted(survey.brokers, 'broker')}"
        )
    if replaced := [change for topic in pending for change in _replaced_settings(topic)]:
        yield f"the backup replaces {some(replaced)}; to keep a setting, give it with --set"
    if names := [t.name for t in pending if not t.checked.topic.inherited]:
        yield (
            f"{some(names)}: this backup does not know the old brokers' defaults, such as their "
            f"{RETENTION_MS}; those of this cluster apply, unless you give others with --set"
        )
    if names := [t.name for t in pending if not t.keeps_all]:
        yield (
            f"{some(names)}: retention will soon delete the oldest restored records; "
            f"{_KEEP} keeps them"
        )


def _replaced_settings(topic: TopicPlan) -> Iterator[str]:
    """The settings that somebody has given an existing topic, and that get the backup's value."""
    if topic.existing is None or topic.existing.settings.is_being_restored:
        return
    backed_up = {**topic.checked.topic.inherited, **topic.checked.topic.settings}
    for key, value in topic.existing.settings.own.items():
        if key in backed_up and value != topic.settings.get(key) == backed_up[key]:
            yield f"{key}={value} of {topic.name}"


def obstacles(plan: Plan, survey: Survey) -> Iterator[str]:
    """Why the plan would fail half way, or destroy what the cluster has."""
    for topic in plan.topics:
        if why := _topic_obstacle(topic):
            yield (
                f"{why}: stop its clients and delete it, or restore it under another name with "
                f"--topic {topic.checked.topic.name} --as NAME"
            )
    for key in RETENTION_MS, RETENTION_BYTES:
        if names := [topic.name for topic in plan.topics if key in topic.undone_by]:
            yield (
                f"{some(names)}: retention would delete restored records within minutes, because "
                f"of {key}: keep them with --set {key}=-1, or choose another limit with --set"
            )
    for groups, is_share in (plan.groups, False), (plan.share_groups, True):
        for name in groups:
            group = survey.groups.get(name)
            if group is not None and group.members:
                members = counted(group.members, "member")
                yield (
                    f"group {name!r} has {members}, so its offsets cannot be set: stop them first "
                    "(one that was killed counts until its session times out, usually after 45 s)"
                )
            elif group is not None and group.is_share != is_share:
                yield f"group {name!r} has a different type than in the backup: delete it first"
    # A backup without topics is made to copy these things over those of another cluster.
    if plan.is_whole and plan.moment.topics:
        values = plan.moment.shared_state
        if keys := [
            one.key for one in values if survey.values.get(one.key, one.value) != one.value
        ]:
            yield (
                f"shared state has other values for {some(keys)}, which would be lost: delete them "
                "with `pegel state delete`, or restore only topics with --topic"
            )


def _topic_obstacle(topic: TopicPlan) -> str:
    existing, partitions = topic.existing, topic.checked.partitions
    if existing is None:
        return ""
    if len(existing.ends) > len(partitions):
        return (
            f"topic {topic.name!r} exists with {len(existing.ends)} partitions, and the backup has "
            f"{len(partitions)}"
        )
    if any(partition.has_others for partition in partitions):
        return f"topic {topic.name!r} has records that are not from this backup"
    if topic.checked.has_deleted and topic.keeps_all:
        return f"topic {topic.name!r} no longer has the oldest records of this backup"
    if existing.replication < topic.replication and not topic.is_complete:
        return (
            f"topic {topic.name!r} exists with {counted(existing.replication, 'replica')}, and "
            f"should have {topic.replication}"
        )
    return ""
