"""Makes a backup, or continues one that was interrupted."""

from __future__ import annotations

import asyncio
from collections import Counter, deque
from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass, field

from pegel.client import AsyncClient
from pegel.cluster.stored_batches import read_partitions
from pegel.errors import PegelError
from pegel.text.plurals import some
from pegel.types import TopicPartition
from pegel_addons.backups.creating import snapshot
from pegel_addons.backups.creating.continuing import require_proofs
from pegel_addons.backups.creating.copying import Copying
from pegel_addons.backups.creating.earlier import Earlier, check_file, find_earlier
from pegel_addons.backups.creating.instant import Instant, InstantFinder
from pegel_addons.backups.creating.readable import (
    TRANSACTION_WAIT,
    ends_of,
    readable_ends,
    wait_for_transactions,
)
from pegel_addons.backups.creating.rechecking import next_share
from pegel_addons.backups.creating.snapshot import OffsetsOfGroups, TopicNow
from pegel_addons.backups.creating.tombstones import TombstoneWatch, record_count
from pegel_addons.backups.creating.unavailable import (
    carry_over,
    find_unavailable,
    with_earlier_groups,
)
from pegel_addons.backups.shared_state import (
    count_hidden_values,
    note_backup,
    revision_of,
    values_of,
)
from pegel_addons.backups.storage.batches import Seen, seen_by_readers, split
from pegel_addons.backups.storage.choice import Coverage
from pegel_addons.backups.storage.format import BackupError, Moment, TopicBackup, encode
from pegel_addons.backups.storage.inventory import Inventory
from pegel_addons.backups.storage.stores import Store
from pegel_addons.backups.storage.writing import FILE_BYTES, DataWriter
from pegel_tools.copying.asking import all_hidden_topics, hidden_topics
from pegel_tools.copying.group_settings import settings_of_groups
from pegel_tools.copying.pace import Pace, Progress
from pegel_tools.copying.proof import Doubts, Mark, Proof

# How often a backup moves its end forward because of compaction. Each round has less to copy.
_ROUNDS_MAX = 20


@dataclass(slots=True)
class Created:
    """A finished backup. ``again``: topics that were read from their beginning, and why.

    ``missed``: records that were deleted before they could be copied, by partition. ``held_back``:
    partitions with a transaction that did not end. ``not_noted``: why the cluster, and so its
    metric, does not know of this backup. ``hidden``: topics that this backup lacks because the user
    may not see them. ``unavailable``: partitions that could not be read, and why;
    ``groups_unavailable``: why not all groups could. Both are as in the last backup. ``why_split``:
    why the backup may have parts of transactions. ``overtaken``: compacted topics that may lack
    keys. ``hidden_values``: how many shared values the user may not see.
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
    why_split: str = ""
    overtaken: list[str] = field(default_factory=list)
    hidden_values: int = 0


async def create(
    client: AsyncClient,
    store: Store,
    *,
    timeout: float,
    with_topics: bool = True,
    only: Collection[str] = (),
    limit: float | None = None,
    on_progress: Callable[[Progress], None] = lambda _: None,
    on_check: Callable[[Progress], None] = lambda _: None,
    on_wait: Callable[[list[TopicPartition]], None] = lambda _: None,
    transaction_wait: float = TRANSACTION_WAIT,
    file_bytes: int = FILE_BYTES,
) -> Created:
    """Copy what is new since the last backup in ``store``, up to the log ends of this moment.

    The moment exists once everything is copied. If this fails or is interrupted before, the next
    call continues with what was written. A share of the earlier files is read again, and topics
    whose files are missing or damaged are copied again. If a part of the cluster is unavailable or
    damaged for ``timeout`` seconds, the rest is saved, and the moment is not ``is_complete``.

    Args:
        with_topics: otherwise only users, ACLs, quotas, settings of groups and shared state, in a
            store that has no topics.
        only: these topics, and the offsets of groups in them.
        limit: bytes per second.
        on_check: the progress of checking the files of earlier backups.
        on_wait: gets the partitions in which records wait behind an open transaction.
        transaction_wait: seconds to wait for the end of such transactions, unless they hang.

    Raises:
        BackupError: the backup is damaged, belongs to another cluster, or has other topics; or
            a topic of ``only`` does not exist.
        PegelError: the cluster does not respond, or not to this user.
    """
    cluster_id = (await client.admin.describe_cluster(timeout=timeout)).cluster_id
    backup = _Backup(
        client,
        store,
        cluster_id,
        timeout=timeout,
        with_topics=with_topics,
        only=only,
        pace=Pace(limit),
        on_progress=on_progress,
        on_check=on_check,
        on_wait=on_wait,
        transaction_wait=transaction_wait,
        file_bytes=file_bytes,
    )
    done = await backup.make()
    if with_topics and done.moment.is_complete and not (done.hidden or done.hidden_values):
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
    only: Collection[str]
    pace: Pace
    on_progress: Callable[[Progress], None]
    on_check: Callable[[Progress], None]
    on_wait: Callable[[list[TopicPartition]], None]
    transaction_wait: float
    file_bytes: int
    unavailable: dict[TopicPartition, str] = field(default_factory=dict)
    again: dict[str, str] = field(default_factory=dict)
    missed: dict[TopicPartition, int] = field(default_factory=dict)
    progress: Progress = field(default_factory=Progress)
    failures: dict[TopicPartition, PegelError] = field(default_factory=dict)
    last_checked: int | None = None
    just_read: set[tuple[str, str, int]] = field(default_factory=set)
    rounds: int = 1
    whole_from: dict[TopicPartition, int] = field(default_factory=dict)
    # By copy, as from ``Copying.topic``, because a copy may take several rounds.
    watches: dict[tuple[str, str, int], TombstoneWatch] = field(default_factory=dict)
    read_too_slowly: set[str] = field(default_factory=set)

    async def make(self) -> Created:
        """If partitions fail, continue without them, as after an interruption."""
        while True:
            try:
                if done := await self._attempt():
                    return done
                self.rounds += 1
            except PegelError as error:
                if not error.retriable:
                    raise
                found = {tp: str(why).removeprefix(f"{tp}: ") for tp, why in self.failures.items()}
                found |= await find_unavailable(self.client, self.timeout)
                if found.keys() <= self.unavailable.keys():
                    raise
                self.unavailable |= found

    async def _find_earlier(self) -> Earlier:
        """Find what to build on, after checking a share of it, and all that was never checked."""
        earlier = await asyncio.to_thread(find_earlier, self.store, self.cluster_id)
        if self.last_checked is not None:
            return earlier
        share = next_share(earlier.sizes, earlier.last.last_checked if earlier.last else 0)
        sizes = earlier.unchecked | {number: earlier.sizes[number] for number in share}
        total, done, is_intact = sum(sizes.values()), 0, True
        for number, size in sizes.items():
            is_intact &= await asyncio.to_thread(check_file, earlier.inventory, number)
            done += size
            self.on_check(Progress(total, done, done))
            await asyncio.sleep(self.pace.pause(self.client._cluster.clock.monotonic(), size))
        self.last_checked = share[-1] if share else 0
        if is_intact:
            return earlier
        return await asyncio.to_thread(find_earlier, self.store, self.cluster_id)

    async def _find_instant(self, last_topics: set[str]) -> Instant:
        client, timeout, only = self.client, self.timeout, self.only
        if not self.with_topics:
            if last_topics:
                raise BackupError(
                    "this backup has topics: use another location for a backup without topics"
                )
            return Instant([], {}, OffsetsOfGroups({}, {}), {})
        if only:
            await _require_named(client, only, last_topics, timeout)

        async def list_topics() -> list[TopicNow]:
            found = await snapshot.topics_of(client, timeout, only or None)
            return _without_unfinished(found, last_topics)

        instant = await InstantFinder(
            client,
            list_topics,
            names=only,
            timeout=timeout,
            unavailable=self.unavailable,
            failures=self.failures,
        ).find()
        return instant._replace(groups=instant.groups.in_topics(only)) if only else instant

    async def _find_hidden(self, lost: set[str]) -> frozenset[str]:
        """``lost``: the topics of the last backup that this one lacks."""
        if self.only or not self.with_topics:
            return frozenset()
        hidden = await hidden_topics(self.client, lost)
        try:
            return hidden | await all_hidden_topics(self.client, self.timeout)
        except PegelError as error:
            if not (error.retriable and self.unavailable):  # then the backup is incomplete anyway
                raise
            return hidden

    async def _attempt(self) -> Created | None:
        """None: the backup needs another round, because compaction may have overtaken it."""
        client, timeout, clock = self.client, self.timeout, self.client._cluster.clock
        earlier = await self._find_earlier()
        last = earlier.last
        last_topics = set() if last is None else {topic.name for topic in last.topics}
        began_ms = clock.wall_ms()
        instant = await self._find_instant(last_topics)
        topics, extents, groups = instant.topics, instant.extents, instant.groups
        existing = extents.keys() | self.unavailable.keys()
        topics = [t for t in topics if t.partitions and existing.issuperset(t.partitions)]
        taken_ms = max(clock.wall_ms(), began_ms, 0 if last is None else last.taken_ms + 1)
        quotas = await snapshot.quotas_of(client, timeout)
        rules = await snapshot.rules_of(client, timeout)
        users = await snapshot.users_of(client, timeout)
        values = await values_of(client, timeout)
        revision = await revision_of(client, timeout)
        hidden_values = 0 if self.only else await count_hidden_values(client, timeout)
        group_settings = await settings_of_groups(client, timeout)

        made = Copying(topics, extents, earlier, began_ms)
        await made.continue_earlier(client, self.just_read)
        self.again, self.missed = made.again | self.again, made.missed | self.missed
        hidden = await self._find_hidden(last_topics - made.ids.keys())
        if groups.why_incomplete and last is not None:
            groups = with_earlier_groups(groups, last, made.ids)
        writer = DataWriter(self.store, earlier.next_file, self.file_bytes)
        for name, watch in made.new_watches().items():
            self.watches.setdefault(made.topic(name), watch)
        overtaken = await self._copy(made, writer)
        if overtaken and self._may_go_on():
            self.just_read = {made.topic(name) for name in made.ids}
            return None
        may_revive = await self._find_reviving(made)
        if may_revive - self.read_too_slowly and self._may_go_on():
            # The next round finds these copies too old. Each topic gets one more try.
            self.read_too_slowly |= may_revive
            self.just_read = {made.topic(name) for name in made.ids.keys() - may_revive}
            return None
        held_back = made.end_early()
        await carry_over(made, earlier.inventory, writer)
        described = made.described()
        await asyncio.to_thread(_require_files, earlier, writer.last_file, described)
        behind = {tp: ms for tp, ms in made.behind.items() if tp.topic not in made.gone}
        left_out = [
            (*tp, producer_id, first)
            for tp, found in instant.left_out.items()
            for producer_id, first in sorted(found.items())
            if tp not in held_back or first < held_back[tp]
        ]
        if last is not None:  # an unavailable partition keeps the records of the last backup
            left_out += [one for one in last.left_out if TopicPartition(*one[:2]) in behind]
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
            left_out=tuple(left_out),
            may_be_split=bool(instant.why_split or held_back),
            may_lack_keys=bool(overtaken or may_revive),
            may_revive=tuple(sorted(may_revive)),
            revision=revision,
            last_checked=self.last_checked or 0,
            whole_from=tuple((*tp, offset) for tp, offset in self.whole_from.items()),
        )
        await asyncio.to_thread(self.store.create, moment.path, [encode(moment)])
        return Created(
            moment,
            self.progress.bytes_done,
            self.again,
            self.missed,
            list(held_back),
            hidden=sorted(hidden),
            unavailable={tp: self.unavailable[tp] for tp in behind},
            groups_unavailable=groups.why_incomplete,
            why_split=instant.why_split,
            overtaken=sorted(overtaken),
            hidden_values=hidden_values,
        )

    def _may_go_on(self) -> bool:
        # With unavailable partitions, the backup is incomplete anyway.
        return self.rounds < _ROUNDS_MAX and not self.unavailable

    async def _find_reviving(self, made: Copying) -> set[str]:
        """Return the topics whose copies may lack tombstones."""
        cluster, counts = self.client._cluster, Counter[TopicPartition]()
        watches = {name: one for name in made.ids if (one := self.watches.get(made.topic(name)))}
        wanted = {
            tp: offsets
            for watch in watches.values()
            for tp, offsets in watch.to_count().items()
            if tp not in self.unavailable
        }

        async def count(tp: TopicPartition, _start: int, seen: Seen) -> None:
            counts[tp] += record_count(seen)
            size = sum(map(len, seen.buffers))
            await asyncio.sleep(self.pace.pause(cluster.clock.monotonic(), size))

        if wanted:
            made.gone |= await read_partitions(
                cluster,
                wanted,
                made.ids,
                seen_by_readers,
                count,
                timeout=self.timeout,
                failures=self.failures,
            )
        return {name for name, watch in watches.items() if watch.may_revive(counts)} - made.gone

    async def _copy(self, made: Copying, writer: DataWriter) -> set[str]:
        """Copy what is wanted, and return the topics in which compaction may have overtaken that.

        A record from after the backup's end can replace one that is not copied yet. That takes a
        gap in the copied offsets, and a log that has grown. The next round then copies the later
        records too. Records behind an open transaction are copied when that transaction has ended.
        """
        client, timeout, progress = self.client, self.timeout, self.progress
        left = sum(end - start for start, end in made.wanted().values())
        progress.offsets_total = progress.offsets_done + left
        doubts = Doubts(client)
        doubts.arisen(made.marks)  # they have just been proved
        overtaken: set[str] = set()
        deadline = None
        while wanted := made.wanted():
            ends = {tp: end for tp, (_, end) in wanted.items()}
            ends = await readable_ends(client, ends, made.ids, timeout)
            made.gone |= {tp.topic for tp in wanted.keys() - ends.keys()}
            readable = {tp: (wanted[tp][0], end) for tp, end in ends.items() if wanted[tp][0] < end}
            with_gaps = await self._read(made, writer, readable, doubts)
            grown = await ends_of(client, with_gaps, made.ids, timeout)
            overtaken |= {tp.topic for tp, end in grown.items() if end > wanted[tp][1]}
            if overtaken and self._may_go_on():
                break
            deadline = deadline or client._cluster.clock.monotonic() + self.transaction_wait
            positions = {tp: start for tp, (start, _) in made.wanted().items()}
            if positions and not await wait_for_transactions(
                client,
                positions,
                made.ids,
                timeout=timeout,
                deadline=deadline,
                on_wait=self.on_wait,
            ):
                break
        return overtaken - made.gone

    async def _read(
        self,
        made: Copying,
        writer: DataWriter,
        wanted: Mapping[TopicPartition, tuple[int, int]],
        doubts: Doubts,
    ) -> set[TopicPartition]:
        """Copy these offsets, and return the compacted partitions that lacked some of them."""
        with_gaps = set[TopicPartition]()
        cluster, progress = self.client._cluster, self.progress

        async def take(tp: TopicPartition, start: int, seen: Seen) -> None:
            if doubts.arisen([tp]) and tp in made.marks:
                proofs = await require_proofs(self.client, {tp: made.marks[tp]})
                if proofs[tp] is Proof.DIFFERENT:
                    raise BackupError(f"{tp} was truncated during the backup: run it again")
            if seen.buffers:
                made.marks[tp] = Mark.of(deque(split(seen.buffers[-1]), maxlen=1)[0].header)
            topic, size = made.topic(tp.topic), sum(map(len, seen.buffers))
            await writer.add(topic, tp.partition, start, seen.next_offset, seen.buffers)
            made.on_read(tp, seen.next_offset)
            if watch := self.watches.get(topic):
                watch.on_read(tp, start, seen, cluster.clock.wall_ms())
                self.whole_from[tp] = max(self.whole_from.get(tp, start), seen.gaps_end)
                with_gaps.update([tp] if seen.gaps_end else ())
            progress.offsets_done += seen.next_offset - start
            progress.bytes_done += size
            self.on_progress(progress)
            if pause := self.pace.pause(cluster.clock.monotonic(), size):
                await asyncio.sleep(pause)

        try:
            made.gone |= await read_partitions(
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
        return with_gaps


async def _require_named(
    client: AsyncClient, names: Collection[str], last_topics: set[str], timeout: float
) -> None:
    """Check that the named topics exist, and that they include those of the last backup."""
    listed = {topic.name for topic in await client.admin.list_topics(timeout=timeout)}
    if missing := sorted(set(names) - listed):
        raise BackupError(
            f"topic {missing[0]!r} does not exist, or this user may not see it: `pegel topics "
            "list` shows the names"
        )
    # Otherwise a restore would lack them, and pruning would remove their records.
    if others := sorted((last_topics & listed) - set(names)):
        raise BackupError(
            f"the last backup here also has {some(others)}: name these topics too, or use another "
            "location"
        )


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
