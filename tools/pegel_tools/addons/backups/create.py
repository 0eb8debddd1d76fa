"""Makes a backup, or continues one that was interrupted."""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass, field

from pegel.client import AsyncClient
from pegel.cluster.stored_batches import read_partitions
from pegel.errors import PegelError
from pegel.types import TopicPartition
from pegel_tools.addons.backups import snapshot
from pegel_tools.addons.backups.batches import Seen, seen_by_readers, split
from pegel_tools.addons.backups.choice import Coverage
from pegel_tools.addons.backups.continuing import require_proofs
from pegel_tools.addons.backups.copying import Copying
from pegel_tools.addons.backups.earlier import Earlier, check_file, find_earlier
from pegel_tools.addons.backups.format import BackupError, Moment, TopicBackup, encode
from pegel_tools.addons.backups.inventory import Inventory
from pegel_tools.addons.backups.shared_state import note_backup, values_of
from pegel_tools.addons.backups.snapshot import OffsetsOfGroups, TopicNow
from pegel_tools.addons.backups.stores import Store
from pegel_tools.addons.backups.unavailable import carry_over, find_unavailable, with_earlier_groups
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
    because the user may no longer see them. ``unavailable``: partitions that could not be read, and
    why; ``groups_unavailable``: why not all groups could. Both are as in the last backup.
    """

    moment: Moment
    bytes_copied: int
    again: dict[str, str] = field(default_factory=dict)
    missed: dict[TopicPartition, int] = field(default_factory=dict)
    held_back: list[TopicPartition] = field(default_factory=list)
    not_noted: str = ""
    hidden: list[str] = field(default_factory=list)
    unavailable: dict[TopicPartition, str] = field(default_factory=dict)
    groups_unavailable: str = ""


async def create(
    client: AsyncClient,
    store: Store,
    *,
    timeout: float,
    with_topics: bool = True,
    limit: float | None = None,
    on_progress: Callable[[Progress], None] = lambda _: None,
    on_check: Callable[[Progress], None] = lambda _: None,
    transaction_wait: float = TRANSACTION_WAIT,
    file_bytes: int = FILE_BYTES,
) -> Created:
    """Copy what is new since the last backup in ``store``, up to the log ends of this moment.

    The moment exists once everything is copied. If this fails or is interrupted before, the next
    call continues with what was written. Topics whose files are missing or known to be damaged are
    copied again. If a part of the cluster is unavailable or damaged for ``timeout`` seconds, the
    rest is saved, and the moment is not ``is_complete``.

    Args:
        with_topics: otherwise only users, ACLs, quotas, settings of groups and shared state, in a
            store that has no topics.
        limit: bytes per second.
        on_check: the progress of checking what an earlier release has copied, which is done once.
        transaction_wait: seconds to wait for the end of open transactions.

    Raises:
        BackupError: the backup is damaged, belongs to another cluster, or has topics.
        PegelError: the cluster does not respond, or not to this user.
    """
    cluster_id = (await client.admin.describe_cluster(timeout=timeout)).cluster_id
    backup = _Backup(
        client,
        store,
        cluster_id,
        timeout=timeout,
        with_topics=with_topics,
        pace=Pace(limit),
        on_progress=on_progress,
        on_check=on_check,
        transaction_wait=transaction_wait,
        file_bytes=file_bytes,
    )
    done = await backup.make()
    if with_topics and done.moment.is_complete:
        try:
            await note_backup(client, done.moment.began_ms, timeout)
        except PegelError as error:  # the backup is good all the same
            done.not_noted = str(error)
    return done


@dataclass(slots=True)
class _Backup:
    """The arguments of ``create``, and what its attempts have found so far."""

    client: AsyncClient
    store: Store
    cluster_id: str
    timeout: float
    with_topics: bool
    pace: Pace
    on_progress: Callable[[Progress], None]
    on_check: Callable[[Progress], None]
    transaction_wait: float
    file_bytes: int
    unavailable: dict[TopicPartition, str] = field(default_factory=dict)
    again: dict[str, str] = field(default_factory=dict)
    missed: dict[TopicPartition, int] = field(default_factory=dict)
    progress: Progress = field(default_factory=Progress)
    failures: dict[TopicPartition, PegelError] = field(default_factory=dict)
    has_checked: bool = False

    async def make(self) -> Created:
        """If partitions fail, continue without them, as after an interruption."""
        while True:
            try:
                return await self._attempt()
            except PegelError as error:
                if not error.retriable:
                    raise
                found = {tp: str(why).removeprefix(f"{tp}: ") for tp, why in self.failures.items()}
                found |= await find_unavailable(self.client, self.timeout)
                if found.keys() <= self.unavailable.keys():
                    raise
                self.unavailable |= found

    async def _find_earlier(self) -> Earlier:
        """Find what to build on, after checking the batches that were copied without a check."""
        earlier = await asyncio.to_thread(find_earlier, self.store, self.cluster_id)
        if self.has_checked or not earlier.unchecked:
            return earlier
        total, done = sum(earlier.unchecked.values()), 0
        for number, size in earlier.unchecked.items():
            await asyncio.to_thread(check_file, earlier.inventory, number)
            done += size
            self.on_check(Progress(total, done, done))
            await asyncio.sleep(self.pace.pause(self.client._cluster.clock.monotonic(), size))
        self.has_checked = True
        return await asyncio.to_thread(find_earlier, self.store, self.cluster_id)

    async def _attempt(self) -> Created:
        client, timeout, clock = self.client, self.timeout, self.client._cluster.clock
        earlier = await self._find_earlier()
        last = earlier.last
        last_topics = set() if last is None else {topic.name for topic in last.topics}
        if last_topics and not self.with_topics:
            raise BackupError(
                "this backup has topics: use another location for a backup without topics"
            )
        began_ms = clock.wall_ms()
        # Before the log ends: nobody has committed an offset after them.
        groups = OffsetsOfGroups({}, {})
        topics: list[TopicNow] = []
        if self.with_topics:
            groups = await snapshot.offsets_of_groups(client, timeout)
            topics = _without_unfinished(await snapshot.topics_of(client, timeout), last_topics)
        extents, held_back = await snapshot.extents_of(
            client, topics, timeout, self.transaction_wait, self.unavailable
        )
        existing = extents.keys() | self.unavailable.keys()
        topics = [t for t in topics if t.partitions and existing.issuperset(t.partitions)]
        taken_ms = max(clock.wall_ms(), began_ms, 0 if last is None else last.taken_ms + 1)
        quotas = await snapshot.quotas_of(client, timeout)
        rules = await snapshot.rules_of(client, timeout)
        users = await snapshot.users_of(client, timeout)
        values = await values_of(client, timeout)
        group_settings = await settings_of_groups(client, timeout)

        made = Copying(topics, extents, earlier, began_ms)
        await made.continue_earlier(client)
        self.again, self.missed = made.again | self.again, made.missed | self.missed
        hidden = await hidden_topics(client, last_topics - made.ids.keys())
        if groups.why_incomplete and last is not None:
            groups = with_earlier_groups(groups, last, made.ids)
        writer = DataWriter(self.store, earlier.next_file, self.file_bytes)
        await self._copy(made, writer)
        await carry_over(made, earlier.inventory, writer)
        described = made.described()
        await asyncio.to_thread(_require_files, earlier, writer.last_file, described)
        behind = {tp: ms for tp, ms in made.behind.items() if tp.topic not in made.gone}
        moment = Moment(
            cluster_id=self.cluster_id,
            began_ms=began_ms,
            taken_ms=taken_ms,
            last_file=max(writer.last_file, earlier.last_file),
            topics=described,
            groups=groups.committed,
            quotas=quotas,
            rules=rules,
            users=users,
            share_groups=groups.share,
            shared_state=values,
            group_settings=group_settings,
            marks=tuple((*tp, one) for tp, one in made.marks.items() if tp.topic not in made.gone),
            behind=tuple((*tp, ms) for tp, ms in behind.items()),
            has_stale_groups=bool(groups.why_incomplete),
            is_checked=True,
        )
        await asyncio.to_thread(self.store.create, moment.path, [encode(moment)])
        return Created(
            moment,
            self.progress.bytes_done,
            self.again,
            self.missed,
            held_back,
            hidden=sorted(hidden),
            unavailable={tp: self.unavailable[tp] for tp in behind},
            groups_unavailable=groups.why_incomplete,
        )

    async def _copy(self, made: Copying, writer: DataWriter) -> None:
        cluster, progress = self.client._cluster, self.progress
        doubts = Doubts(self.client)
        doubts.arisen(made.marks)  # they have just been proved

        async def take(tp: TopicPartition, start: int, seen: Seen) -> None:
            if doubts.arisen([tp]) and tp in made.marks:
                proofs = await require_proofs(self.client, {tp: made.marks[tp]})
                if proofs[tp] is Proof.DIFFERENT:
                    raise BackupError(f"{tp} was truncated during the backup: run it again")
            if seen.buffers:
                made.marks[tp] = Mark.of(deque(split(seen.buffers[-1]), maxlen=1)[0].header)
            topic, size = made.topic(tp.topic), sum(map(len, seen.buffers))
            await writer.add(topic, tp.partition, start, seen.next_offset, seen.buffers)
            progress.offsets_done += seen.next_offset - start
            progress.bytes_done += size
            self.on_progress(progress)
            if pause := self.pace.pause(cluster.clock.monotonic(), size):
                await asyncio.sleep(pause)

        wanted = made.wanted()
        left = sum(end - start for start, end in wanted.values())
        progress.offsets_total = progress.offsets_done + left
        try:
            made.gone = await read_partitions(
                cluster,
                wanted,
                made.ids,
                seen_by_readers,
                take,
                timeout=self.timeout,
                checked=True,
                failures=self.failures,
            )
        finally:
            await writer.flush()  # the next backup continues from there


def _without_unfinished(topics: list[TopicNow], known: set[str]) -> list[TopicNow]:
    """Leave out topics that are being restored; ``known`` are those of the last backup.

    Raises:
        BackupError: the last backup has one of them. If its restore were interrupted and repeated,
            it would take this backup for the one to restore.
    """
    for topic in topics:
        if topic.settings.is_being_restored and topic.description.name in known:
            raise BackupError(
                f"topic {topic.description.name!r} is being restored: let `pegel backup restore` "
                "finish, run it again if it was interrupted, or delete the topic"
            )
    return [topic for topic in topics if not topic.settings.is_being_restored]


def _require_files(earlier: Earlier, last_file: int, topics: tuple[TopicBackup, ...]) -> None:
    """Check that no needed file has been lost while the backup was made. Blocks."""
    now = Inventory(earlier.inventory.store)
    if not now.has_only_gained(range(earlier.next_file, last_file + 1), since=earlier.inventory):
        for gap in Coverage(now.sound_files()).gaps(topics):
            raise BackupError(f"{gap}. Run the backup again: it copies what is missing")
