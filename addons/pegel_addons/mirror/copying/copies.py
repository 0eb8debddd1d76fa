"""Prepares the copies at the start of a session, and finds out where each partition continues."""

from __future__ import annotations

import logging
from collections.abc import Collection, Mapping
from dataclasses import dataclass, field, replace

from pegel.admin.types import TopicDescription
from pegel.batches import BatchFetcher
from pegel.client import AsyncClient
from pegel.errors import BrokerError, PegelError, TopicExistsError, TopicNotFoundError
from pegel.text.plurals import counted
from pegel.types import TopicPartition
from pegel_addons.mirror.progress.history import History
from pegel_addons.mirror.progress.ledger import Ledger, OffsetMap
from pegel_addons.mirror.progress.positions import (
    WHEREVER_IT_BEGINS,
    Position,
    Problem,
    orphaned,
    resume,
)
from pegel_addons.mirror.progress.source import Source, SourceTopic, copy_of
from pegel_addons.mirror.progress.verdict import CopyEnd, CopyTopic, copy_problem
from pegel_addons.mirror.routing import settings
from pegel_addons.mirror.routing.routes import MirrorError, Route
from pegel_tools.copying.asking import each, settings_of
from pegel_tools.copying.proof import Proof, bounds_of, has_records, prove
from pegel_tools.copying.settings import CLEANUP_POLICY, changed, tombstones_kept_ms

_log = logging.getLogger("pegel.mirror")

_DEFAULT_BATCH_BYTES = 1_000_000


@dataclass(slots=True)
class Target:
    """A partition of a copy that can be written.

    Attributes:
        next_offset: where the next batch goes unless somebody else writes.
    """

    original: TopicPartition
    next_offset: int
    max_batch_bytes: int
    tombstones_kept_ms: int | None


@dataclass(slots=True)
class Prepared:
    """By partition or name of the copy. A position without a target has a problem, or no source."""

    positions: dict[TopicPartition, Position] = field(default_factory=dict)
    targets: dict[TopicPartition, Target] = field(default_factory=dict)
    settings: dict[str, Mapping[str, str]] = field(default_factory=dict)


async def describe_copies(
    destination: AsyncClient, existing: Mapping[str, TopicDescription], names: Collection[str]
) -> dict[str, CopyTopic]:
    """Those with these names among the destination's ``existing`` topics."""
    found = await settings_of(destination, [name for name in names if name in existing])
    return {
        name: CopyTopic(str(existing[name].topic_id), len(existing[name].partitions), now)
        for name, now in found.items()
    }


async def ends_of_copies(
    destination: AsyncClient, positions: Mapping[TopicPartition, Position], *, is_fenced: bool
) -> dict[TopicPartition, CopyEnd]:
    """Compare how partitions of the destination end with their positions.

    Args:
        is_fenced: no mirror is writing, so an open transaction is somebody else's.
    """
    fetcher, bounds = BatchFetcher(destination), await bounds_of(destination, positions)
    marks = {tp: p.copy_mark for tp, p in positions.items() if p.copy_mark is not None}
    proofs = await prove(destination, marks, bounds)

    async def end_of(tp: TopicPartition) -> CopyEnd:
        ours, (_, stable, end) = positions[tp].end.copy, bounds[tp]
        proof = proofs.get(tp, Proof.UNKNOWN if ours else Proof.SAME)
        after = marks[tp].end if tp in marks and proof is Proof.SAME else ours
        try:
            has_more = await has_records(fetcher, tp, after, stable)
        except PegelError as error:
            if error.retriable:
                raise
            return CopyEnd(bounds[tp], error, has_more=False)
        return CopyEnd(bounds[tp], proof, has_more or (is_fenced and stable < end))

    return dict(zip(positions, await each(positions, end_of), strict=True))


async def note_starts(
    origin: AsyncClient, route: Route, source: Source, prepared: Prepared
) -> None:
    """Record where the source begins for partitions that are stopped before their first record.

    Their records are reported as waiting from now on, so deleting those is a loss.
    """
    positions = prepared.positions
    unstarted = [
        tp
        for tp in source.readable
        if (position := positions[copy_of(route, tp)]).offset == WHEREVER_IT_BEGINS
        and position.problem
        and not position.incident
    ]
    for tp, bounds in (await bounds_of(origin, unstarted)).items():
        copy = copy_of(route, tp)
        positions[copy] = replace(positions[copy], offset=bounds.start)


class Copies:
    """The topics of one route in its destination.

    Args:
        opposite: the ledger of the route in the other direction, if both use the same names.
    """

    def __init__(
        self, client: AsyncClient, route: Route, ledger: Ledger, opposite: Ledger, history: History
    ) -> None:
        self._client, self._route, self._history = client, route, history
        self._ledger, self._opposite = ledger, opposite
        self._fetcher = BatchFetcher(client)

    async def prepare(
        self, source: Source, existing: Mapping[str, TopicDescription], now_ms: int
    ) -> Prepared:
        """Check the copies, then create and alter them. ``existing``: the destination's topics."""
        route = self._route
        names = [route.copy_name(name) for name in source.topics]
        copies = await describe_copies(self._client, existing, names)
        known = await self._known_settings()
        positions = {
            tp: position
            for name, topic in source.topics.items()
            if (copy := copies.get(route.copy_name(name))) is not None
            for tp, position in self._resumed(name, topic, copy.topic_id, copy.partitions, now_ms)
        }
        ends = await ends_of_copies(self._client, positions, is_fenced=True)
        found, errors = await self._find_again(source, positions, ends, now_ms)
        positions |= found
        ends |= await ends_of_copies(self._client, found, is_fenced=True)
        problems = {tp: copy_problem(route, tp, positions[tp], end) for tp, end in ends.items()}
        problems |= errors
        prepared = Prepared()

        async def prepare_topic(name: str) -> None:
            copy_name, topic = route.copy_name(name), source.topics[name]
            copy = copies.get(copy_name)
            checked = [TopicPartition(copy_name, n) for n in range(copy.partitions if copy else 0)]
            problem = next(filter(None, (problems[tp] for tp in checked)), None)
            if problem and not any(positions[tp].end.copy for tp in checked):
                self._refuse(prepared, name, topic, problem)  # it is somebody else's
                return
            try:
                if copy is None:
                    prepared.settings[copy_name] = topic.settings
                    in_effect = settings.for_new_copy(topic.settings, known)
                    copy_id = await self._create(copy_name, topic.partitions, in_effect)
                else:
                    copy_id, in_effect = copy.topic_id, copy.settings.in_effect
                    if not problem:
                        changes, followed = await self._alter(copy_name, copy, topic)
                        prepared.settings[copy_name] = followed
                        in_effect = changed(in_effect, changes)
            except BrokerError as error:
                if error.retriable or isinstance(error, TopicExistsError):
                    raise
                prepared.settings.pop(copy_name, None)
                self._refuse(prepared, name, topic, Problem(f"the destination refuses: {error}"))
                return
            max_bytes = int(in_effect.get(settings.MAX_BATCH_BYTES, _DEFAULT_BATCH_BYTES))
            kept_ms = tombstones_kept_ms(topic.settings)
            for tp, resumed in self._resumed(name, topic, copy_id, topic.partitions, now_ms):
                position = found.get(tp, resumed)
                # A copy with a problem has not been given the partitions that it lacks.
                if stopped := problems.get(tp, problem):
                    prepared.positions[tp] = position.stopped_by(stopped)
                    continue
                prepared.positions[tp] = position
                next_offset = ends[tp].bounds.end if tp in ends else 0
                original = TopicPartition(name, tp.partition)
                prepared.targets[tp] = Target(original, next_offset, max_bytes, kept_ms)

        await each(source.topics, prepare_topic)
        # Asking for its end waits until a new partition has a leader.
        new = [tp for tp in prepared.targets if tp not in ends]
        await self._fetcher.ends([*new, TopicPartition(route.offsets_topic, 0)])
        for tp, position in source.missing(route, self._ledger.positions):
            if tp.topic not in source.hidden:
                prepared.positions[copy_of(route, tp)] = orphaned(position, now_ms)
        return prepared

    async def _find_again(
        self,
        source: Source,
        positions: Mapping[TopicPartition, Position],
        ends: Mapping[TopicPartition, CopyEnd],
        now_ms: int,
    ) -> tuple[dict[TopicPartition, Position], dict[TopicPartition, Problem]]:
        """New positions for copies that are ahead of theirs, and why some cannot be sought."""
        route = self._route
        found: dict[TopicPartition, Position] = {}
        errors: dict[TopicPartition, Problem] = {}
        # Retention may have deleted the records that follow a position.
        ahead = [
            tp
            for tp in source.partitions
            if (end := ends.get(copy := copy_of(route, tp))) is not None
            and (end.has_more or end.bounds.start > positions[copy].after_commit)
            and end.proof is not Proof.DIFFERENT
        ]
        if not ahead:
            return found, errors
        mapped = await OffsetMap(self._client, route).recent_ends(len(source.partitions))

        async def find(tp: TopicPartition) -> None:
            copy = copy_of(route, tp)
            position = positions[copy]
            if copy not in mapped or mapped[copy].end.copy <= position.end.copy:
                return
            try:
                if ends[copy].has_more:
                    again = await self._history.find_again(tp, position, mapped[copy], now_ms)
                elif mapped[copy].end.copy <= ends[copy].bounds.start:
                    again = await self._history.repeat(tp, position, mapped[copy].end, now_ms)
                else:
                    return  # the map describes an earlier copy
                if again is not None:
                    found[copy] = again
            except PegelError as error:
                errors[copy] = Problem(
                    f"its position is lost, and cannot be recovered at the moment: {error}"
                )

        await each(ahead, find)
        if confirmed := sum(ends[copy].has_more for copy in found):
            _log.warning(
                "%s: %s had lost entries; recovered the position in %s",
                route,
                route.positions_topic,
                counted(confirmed, "partition"),
            )
        return found, errors

    async def _known_settings(self) -> Mapping[str, str]:
        """The settings of the positions topic, which show what the destination's brokers know."""
        name = self._route.positions_topic
        if (found := (await settings_of(self._client, [name])).get(name)) is None:
            raise TopicNotFoundError(f"{name} is not known to all brokers yet")
        if found.in_effect[CLEANUP_POLICY] != "compact":
            raise MirrorError(
                f"retention could delete the positions in {name}: set its {CLEANUP_POLICY} to "
                "compact"
            )
        return found.in_effect

    async def _create(self, copy: str, partitions: int, config: Mapping[str, str]) -> str:
        try:
            await self._client.admin.create_topic(copy, partitions=partitions, config=config)
        except TopicExistsError:
            await self._client.admin.describe_topic(copy)  # raises if the user may not see it
            raise
        # Older brokers have ids that their response does not include.
        return str((await self._client.admin.describe_topic(copy)).topic_id)

    async def _alter(self, name: str, copy: CopyTopic, topic: SourceTopic) -> settings.Update:
        first = self._ledger.positions.get(TopicPartition(name, 0))
        # A client may have created the copy again, with nothing but defaults.
        is_known = first is not None and first.copy_id == copy.topic_id
        followed = self._ledger.settings.get(name) if is_known else None
        update = settings.update(
            followed or self._opposite.settings.get(name), topic.settings, copy.settings
        )
        if update.changes:
            await self._client.admin.alter_config("topic", name, update.changes)
        if copy.partitions < topic.partitions:
            await self._client.admin.grow_topic(name, topic.partitions)
        return update

    def _refuse(self, prepared: Prepared, name: str, topic: SourceTopic, problem: Problem) -> None:
        nothing = self._unstarted(name, topic, copy_id="", now_ms=0)
        for number in range(topic.partitions):
            tp = TopicPartition(self._route.copy_name(name), number)
            stored = self._ledger.positions.get(tp, nothing)
            prepared.positions[tp] = stored.stopped_by(problem)

    def _resumed(
        self, name: str, topic: SourceTopic, copy_id: str, count: int, now_ms: int
    ) -> list[tuple[TopicPartition, Position]]:
        """Where the first ``count`` partitions of a copy continue."""
        new = self._unstarted(name, topic, copy_id, now_ms)
        stored, opposite = self._ledger.positions, self._opposite.positions
        partitions = (TopicPartition(self._route.copy_name(name), n) for n in range(count))
        return [(tp, resume(stored.get(tp), new, opposite.get(tp))) for tp in partitions]

    def _unstarted(self, name: str, topic: SourceTopic, copy_id: str, now_ms: int) -> Position:
        """A topic or partition that is created while the route asks for it owes all its records."""
        route, owner = self._route, self._ledger.owner
        first = self._ledger.positions.get(TopicPartition(route.copy_name(name), 0))
        is_owed = (first is not None and bool(first.copy_id)) or (
            owner is not None and owner.copies(route, name)
        )
        offset = 0 if is_owed else WHEREVER_IT_BEGINS
        return Position(
            source_id=topic.topic_id, copy_id=copy_id, generation=now_ms, offset=offset, records=0
        )
