"""Makes a backup, or continues one that was interrupted."""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field

from pegel.client import AsyncClient
from pegel.cluster.stored_batches import read_partitions
from pegel.errors import PegelError
from pegel.types import TopicPartition
from pegel_tools.addons.backups import snapshot
from pegel_tools.addons.backups.batches import Seen, seen_by_readers, split
from pegel_tools.addons.backups.contents import data_files, moments, next_number
from pegel_tools.addons.backups.continuing import prove_copies, require_proofs
from pegel_tools.addons.backups.copies import Copy, copies, why_again
from pegel_tools.addons.backups.format import BackupError, Extent, Moment, TopicBackup, encode
from pegel_tools.addons.backups.shared_state import note_backup, values_of
from pegel_tools.addons.backups.snapshot import OffsetsOfGroups, TopicNow
from pegel_tools.addons.backups.stores import Store
from pegel_tools.addons.backups.writing import FILE_BYTES, DataWriter
from pegel_tools.copying.asking import hidden_topics
from pegel_tools.copying.group_settings import settings_of_groups
from pegel_tools.copying.pace import Pace, Progress
from pegel_tools.copying.proof import Doubts, Mark, Proof

# How long to wait for open transactions: as long as they last by default.
TRANSACTION_WAIT = 60.0


@dataclass(slots=True)
class Created:
    """A finished backup. ``again``: topics that were read from their beginning, and why.

    ``missed``: records that were deleted before they could be copied, by partition. ``held_back``:
    partitions with a transaction that did not end. ``not_noted``: why the cluster, and so its
    metric, does not know of this backup. ``hidden``: topics of the last backup that this one lacks
    because the user may no longer see them.
    """

    moment: Moment
    bytes_copied: int
    again: dict[str, str] = field(default_factory=dict)
    missed: dict[TopicPartition, int] = field(default_factory=dict)
    held_back: list[TopicPartition] = field(default_factory=list)
    not_noted: str = ""
    hidden: list[str] = field(default_factory=list)


async def create(
    client: AsyncClient,
    store: Store,
    *,
    timeout: float,
    with_topics: bool = True,
    limit: float | None = None,
    on_progress: Callable[[Progress], None] = lambda _: None,
    transaction_wait: float = TRANSACTION_WAIT,
    file_bytes: int = FILE_BYTES,
) -> Created:
    """Copy what is new since the last backup in ``store``, up to the log ends of this moment.

    The moment exists once everything is copied. If this fails or is interrupted before, the next
    call continues with what was written.

    Args:
        with_topics: otherwise only users, ACLs, quotas, settings of groups and shared state, in a
            store that has no topics.
        limit: bytes per second.
        transaction_wait: seconds to wait for the end of open transactions.

    Raises:
        BackupError: the backup is damaged, belongs to another cluster, or has topics.
        PegelError: the cluster does not respond, or not to this user.
    """
    cluster = client._cluster
    cluster_id = (await client.admin.describe_cluster(timeout=timeout)).cluster_id
    # First: if another backup writes there meanwhile, both use this number, and one of them fails.
    number = await asyncio.to_thread(next_number, store)
    last = await asyncio.to_thread(_last, store, cluster_id)
    if last is not None and last.topics and not with_topics:
        raise BackupError("this backup has topics: use another place for one without them")
    if last is not None:  # pruning may have removed the newest files
        number = max(number, last.last_file + 1)
    newer = await asyncio.to_thread(data_files, store, 0 if last is None else last.last_file)
    began_ms = cluster.clock.wall_ms()
    # Before the log ends: nobody has committed an offset after them.
    groups = OffsetsOfGroups({}, {})
    topics: list[TopicNow] = []
    if with_topics:
        groups = await snapshot.offsets_of_groups(client, timeout)
        topics = _without_unfinished(await snapshot.topics_of(client, timeout), last)
    extents, held_back = await snapshot.extents_of(client, topics, timeout, transaction_wait)
    topics = [topic for topic in topics if (topic.description.name, 0) in extents]
    taken_ms = max(cluster.clock.wall_ms(), began_ms, 0 if last is None else last.taken_ms + 1)
    quotas = await snapshot.quotas_of(client, timeout)
    rules = await snapshot.rules_of(client, timeout)
    users = await snapshot.users_of(client, timeout)
    values = await values_of(client, timeout)
    group_settings = await settings_of_groups(client, timeout)

    made = _Copying(topics, extents, began_ms)
    known = copies(last, newer)
    await made.continue_from(client, store, known, is_first=last is None)
    hidden = await hidden_topics(client, known.keys() - made.ids.keys())
    writer = DataWriter(store, number, file_bytes)
    await _copy(client, made, writer, Pace(limit), on_progress, timeout)
    moment = Moment(
        cluster_id=cluster_id,
        began_ms=began_ms,
        taken_ms=taken_ms,
        last_file=max(
            writer.last_file, last.last_file if last else 0, *(file.number for file in newer)
        ),
        topics=made.described(),
        groups=groups.committed,
        quotas=quotas,
        rules=rules,
        users=users,
        share_groups=groups.share,
        shared_state=values,
        group_settings=group_settings,
        marks=tuple((*tp, mark) for tp, mark in made.marks.items() if tp.topic not in made.gone),
    )
    await asyncio.to_thread(store.create, moment.path, [encode(moment)])
    done = Created(moment, made.progress.bytes_done, made.again, made.missed, held_back)
    done.hidden = sorted(hidden)
    if with_topics:
        try:
            await note_backup(client, began_ms, timeout)
        except PegelError as error:  # the backup is good all the same
            done.not_noted = str(error)
    return done


def _without_unfinished(topics: list[TopicNow], last: Moment | None) -> list[TopicNow]:
    """Leave out topics that are being restored.

    Raises:
        BackupError: the last backup has one of them. If its restore were interrupted and repeated,
            it would take this backup for the one to restore.
    """
    known = set() if last is None else {topic.name for topic in last.topics}
    for topic in topics:
        if topic.settings.is_being_restored and topic.description.name in known:
            raise BackupError(
                f"topic {topic.description.name!r} is being restored: let `pegel backup restore` "
                "finish, run it again if it was interrupted, or delete the topic"
            )
    return [topic for topic in topics if not topic.settings.is_being_restored]


def _last(store: Store, cluster_id: str) -> Moment | None:
    last = next(iter(moments(store, newest=1)), None)
    if last is not None and last.cluster_id != cluster_id:
        raise BackupError(
            f"this backup is of cluster {last.cluster_id}, not of {cluster_id}: use another place"
        )
    return last


class _Copying:
    """What has to be read of each topic."""

    def __init__(
        self, topics: list[TopicNow], extents: Mapping[TopicPartition, Extent], began_ms: int
    ) -> None:
        self._topics = topics
        self.extents, self._now_ms = extents, began_ms
        self._began = {topic.description.name: began_ms for topic in topics}
        self.ids = {t.description.name: str(t.description.topic_id) for t in topics}
        self._from = {tp: extent.start for tp, extent in extents.items()}
        self.again: dict[str, str] = {}
        self.missed: dict[TopicPartition, int] = {}
        self.marks: dict[TopicPartition, Mark] = {}
        self.gone: set[str] = set()  # deleted meanwhile
        self.progress = Progress()

    async def continue_from(
        self, client: AsyncClient, store: Store, known: Mapping[str, Copy], *, is_first: bool
    ) -> None:
        """Continue the ``known`` copies whose last batches the cluster still has."""
        continued = {}
        for topic in self._topics:
            if (copy := known.get(name := topic.description.name)) is None:
                continue
            if why := why_again(copy, topic.present(self.extents), self._now_ms):
                self.again[name] = why
            else:
                continued[name] = copy
        proofs = await prove_copies(client, store, continued, self.extents)
        for tp, proof in proofs.items():
            if proof is Proof.DIFFERENT:
                self.again[tp.topic] = "it was cut back, and has other records than were backed up"
            elif proof is Proof.UNKNOWN:
                # It may have been cut back too. A log is usually compacted when half of it is new,
                # so this costs little more than reading on.
                why = "the last batch that was backed up has been compacted"
                self.again.setdefault(tp.topic, why)
        for tp, extent in self.extents.items():
            copy = known.get(tp.topic)
            is_same_topic = copy is not None and copy.topic_id == self.ids[tp.topic]
            if copy is not None and is_same_topic and tp.partition in copy.ends:
                backed_up = copy.ends[tp.partition]
            else:  # it was created after the last backup, if there was one
                backed_up = extent.start if is_first else 0
            if extent.start > backed_up:
                self.missed[tp] = extent.start - backed_up
            if copy is None or tp.topic in self.again:
                continue
            self._began[tp.topic] = copy.began
            self._from[tp] = copy.ends.get(tp.partition, extent.start)
            if (mark := copy.marks.get(tp.partition)) is not None:
                self.marks[tp] = mark

    def wanted(self) -> dict[TopicPartition, tuple[int, int]]:
        found = {
            tp: (self._from[tp], extent.end)
            for tp, extent in self.extents.items()
            if self._from[tp] < extent.end
        }
        self.progress.offsets_total = sum(end - start for start, end in found.values())
        return found

    def topic(self, name: str) -> tuple[str, str, int]:
        return name, self.ids[name], self._began[name]

    def described(self) -> tuple[TopicBackup, ...]:
        return tuple(
            TopicBackup(
                *self.topic(topic.description.name),
                max((len(p.replicas) for p in topic.description.partitions), default=1),
                topic.settings.own,
                tuple(
                    self.extents[TopicPartition(topic.description.name, p.partition)]
                    for p in topic.description.partitions
                ),
                topic.settings.inherited,
            )
            for topic in self._topics
            if topic.description.name not in self.gone
        )


async def _copy(
    client: AsyncClient,
    made: _Copying,
    writer: DataWriter,
    pace: Pace,
    on_progress: Callable[[Progress], None],
    timeout: float,
) -> None:
    clock, progress = client._cluster.clock, made.progress

    doubts = Doubts(client)
    doubts.arisen(made.marks)  # they have just been proved

    async def take(tp: TopicPartition, start: int, seen: Seen) -> None:
        if doubts.arisen([tp]) and tp in made.marks:
            proofs = await require_proofs(client, {tp: made.marks[tp]})
            if proofs[tp] is Proof.DIFFERENT:
                raise BackupError(f"{tp} was cut back during the backup: run it again")
        if seen.buffers:
            made.marks[tp] = Mark.of(deque(split(seen.buffers[-1]), maxlen=1)[0].header)
        size = sum(map(len, seen.buffers))
        await writer.add(made.topic(tp.topic), tp.partition, start, seen.next_offset, seen.buffers)
        progress.offsets_done += seen.next_offset - start
        progress.bytes_done += size
        on_progress(progress)
        if pause := pace.pause(clock.monotonic(), size):
            await asyncio.sleep(pause)

    wanted = made.wanted()
    try:
        made.gone = await read_partitions(
            client._cluster, wanted, made.ids, seen_by_readers, take, timeout=timeout
        )
    finally:
        await writer.flush()  # the next backup continues from there
