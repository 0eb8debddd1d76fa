"""Decides where a backup begins to read each partition, and what it keeps of unavailable ones."""

from __future__ import annotations

from collections.abc import Collection, Mapping

from pegel.client import AsyncClient
from pegel.types import TopicPartition
from pegel_addons.backups.creating.continuing import prove_copies
from pegel_addons.backups.creating.copies import Copy, copies, why_again
from pegel_addons.backups.creating.earlier import Earlier
from pegel_addons.backups.creating.snapshot import TopicNow
from pegel_addons.backups.creating.tombstones import TombstoneWatch
from pegel_addons.backups.storage.format import PARTLY_LOST_MS, Extent, TopicBackup
from pegel_tools.copying.proof import Mark, Proof
from pegel_tools.copying.settings import tombstones_kept_ms

_NOTHING = Extent(0, 0)


class Copying:
    """What has to be read of each topic. ``extents`` lacks the partitions that are unavailable.

    An unavailable partition keeps the records of the last backup, so that pruning cannot remove
    what may be their only copy. If files were lost, it keeps the longest unbroken range of them: a
    gap would look like compaction, and later backups would not fill it.

    Attributes:
        behind: for each unavailable partition, when its records were complete; 0 if never.
        carried: the unavailable partitions of topics that are copied again, each with the earlier
            copy from which its records have to be taken.
    """

    def __init__(
        self,
        topics: list[TopicNow],
        extents: Mapping[TopicPartition, Extent],
        earlier: Earlier,
        began_ms: int,
    ) -> None:
        self._topics, self._earlier = topics, earlier
        self._extents, self._now_ms = dict(extents), began_ms
        self.ids = {t.description.name: str(t.description.topic_id) for t in topics}
        # A new copy needs a later time than the one before it, even if the clock was set back.
        self._began = dict.fromkeys(self.ids, began_ms) | {
            name: max(began_ms, copy.began + 1) for name, copy in earlier.copies.items()
        }
        self._from = {tp: extent.start for tp, extent in extents.items()}
        self._kept: dict[TopicPartition, Extent] = {}
        self._continued: dict[str, Copy] = {}
        self._finished = copies(earlier.last, ())
        self._last_topics = {
            topic.name: topic
            for topic in (earlier.last.topics if earlier.last else ())
            if topic.topic_id == self.ids.get(topic.name)
        }
        self.again: dict[str, str] = {}
        self.missed: dict[TopicPartition, int] = {}
        self.marks: dict[TopicPartition, Mark] = {}
        self.behind: dict[TopicPartition, int] = {}
        self.carried: dict[TopicPartition, Copy] = {}
        self.gone: set[str] = set()  # deleted meanwhile

    async def continue_earlier(
        self, client: AsyncClient, just_read: Collection[tuple[str, str, int]] = ()
    ) -> None:
        """Continue the copies that are intact, and whose last batches the cluster still has.

        ``just_read``: the copies, as from ``topic``, that this run has brought up to date. They go
        on even if compaction has changed their last batches, as they would in the middle of a read.
        """
        continued, fresh = {}, set()
        for topic in self._topics:
            if (copy := self._earlier.copies.get(name := topic.description.name)) is None:
                continue
            present = topic.present(self._extents)
            available = copy.without({tp.partition for tp in self._unavailable(topic)})
            if (name, copy.topic_id, copy.began) in just_read:
                fresh.add(name)
                available.complete_ms, available.behind = self._now_ms, {}
            if why := why_again(available, present, self._now_ms) or self._why_lacking(topic, copy):
                self.again[name] = why
            else:
                continued[name] = available
        proofs = await prove_copies(client, self._earlier.inventory, continued, self._extents)
        for tp, proof in proofs.items():
            if proof is Proof.DIFFERENT:
                self.again[tp.topic] = (
                    "it was truncated, and its records differ from those in the backup"
                )
            elif proof is Proof.UNKNOWN and tp.topic not in fresh:
                # It may have been cut back too. A log is usually compacted when half of it is new,
                # so this costs little more than reading on.
                why = "the last batch that was backed up has been compacted, or is damaged"
                self.again.setdefault(tp.topic, why)
        continued = {name: copy for name, copy in continued.items() if name not in self.again}
        self._continued = continued
        for name, copy in continued.items():
            self._began[name] = copy.began
            self._from |= {TopicPartition(name, n): end for n, end in copy.ends.items()}
            self.marks |= {TopicPartition(name, n): mark for n, mark in copy.marks.items()}
        for topic in self._topics:
            for tp in self._unavailable(topic):
                self._keep(tp, is_continued=tp.topic in continued)
        self._find_missed()

    def _unavailable(self, topic: TopicNow) -> list[TopicPartition]:
        return [tp for tp in topic.partitions if tp not in self._extents]

    def _last_extent(self, tp: TopicPartition) -> Extent:
        topic = self._last_topics.get(tp.topic)
        if topic is None or tp.partition >= len(topic.partitions):
            return _NOTHING
        return topic.partitions[tp.partition]

    def _why_lacking(self, topic: TopicNow, copy: Copy) -> str:
        """Why the store lacks records on which the new backup would build; "" if it has all."""
        last = self._last_topics.get(topic.description.name)
        if last is not None and last.copy != copy.began and self._unavailable(topic):
            return "a partition became unavailable while the topic was being copied"
        for tp in topic.partitions:
            start = (self._extents.get(tp) or self._last_extent(tp)).start
            key, end = (tp.topic, copy.began, tp.partition), copy.ends.get(tp.partition, start)
            if not self._earlier.coverage.has(key, start, end):
                return "files of earlier backups are missing or damaged"
        return ""

    def _keep(self, tp: TopicPartition, *, is_continued: bool) -> None:
        """Give an unavailable partition the records that the store has."""
        self._kept[tp], self.behind[tp] = _NOTHING, 0
        is_from_last = not is_continued and tp.topic in self._last_topics
        copy = (self._finished if is_from_last else self._earlier.copies).get(tp.topic)
        if copy is None or copy.topic_id != self.ids[tp.topic] or not copy.ends.get(tp.partition):
            return
        whole = Extent(self._last_extent(tp).start, copy.ends[tp.partition])
        key, coverage = (tp.topic, copy.began, tp.partition), self._earlier.coverage
        if coverage.has(key, whole.start, whole.end):
            self._kept[tp] = whole
            self.behind[tp] = copy.behind.get(tp.partition, copy.complete_ms)
        elif left := coverage.within(key, whole.start, whole.end):
            self._kept[tp] = max(reversed(left), key=lambda extent: extent.end - extent.start)
            self.behind[tp] = PARTLY_LOST_MS
        else:
            return
        if not is_continued:
            self.carried[tp] = copy
        if self._kept[tp].end == whole.end and tp.partition in copy.marks:
            self.marks[tp] = copy.marks[tp.partition]

    def _find_missed(self) -> None:
        for tp, extent in self._extents.items():
            copy = self._earlier.copies.get(tp.topic)
            is_same_topic = copy is not None and copy.topic_id == self.ids[tp.topic]
            if copy is not None and is_same_topic and tp.partition in copy.ends:
                backed_up = copy.ends[tp.partition]
            else:  # it was created after the last backup, if there was one
                backed_up = extent.start if self._earlier.last is None else 0
            if extent.start > backed_up:
                self.missed[tp] = extent.start - backed_up

    def wanted(self) -> dict[TopicPartition, tuple[int, int]]:
        """The offsets that are still to be read."""
        return {
            tp: (self._from[tp], extent.end)
            for tp, extent in self._extents.items()
            if self._from[tp] < extent.end and tp.topic not in self.gone
        }

    def on_read(self, tp: TopicPartition, next_offset: int) -> None:
        self._from[tp] = next_offset

    def end_early(self) -> dict[TopicPartition, int]:
        """Give up what is still to be read, and return where those partitions end instead."""
        ends = {tp: start for tp, (start, _) in self.wanted().items()}
        for tp, end in ends.items():
            self._extents[tp] = Extent(min(self._extents[tp].start, end), end)
        return ends

    def new_watches(self) -> dict[str, TombstoneWatch]:
        """Return one for each compacted topic."""
        watches = {}
        for topic in self._topics:
            if (kept_ms := tombstones_kept_ms(topic.settings.in_effect)) is not None:
                copy = self._continued.get(name := topic.description.name)
                since_ms = self._now_ms if copy is None else copy.all_complete_ms
                watches[name] = TombstoneWatch(since_ms + kept_ms, is_continued=copy is not None)
        return watches

    def topic(self, name: str) -> tuple[str, str, int]:
        return name, self.ids[name], self._began[name]

    def described(self) -> tuple[TopicBackup, ...]:
        extents = {**self._extents, **self._kept}
        return tuple(
            TopicBackup(
                *self.topic(topic.description.name),
                max((len(p.replicas) for p in topic.description.partitions), default=1),
                topic.settings.own,
                tuple(extents[tp] for tp in topic.partitions),
                topic.settings.inherited,
            )
            for topic in self._topics
            if topic.description.name not in self.gone
        )
