"""Prepares the copies at the start of a session, and finds out where each partition continues."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field, replace

from pegel.admin.types import TopicDescription
from pegel.batches import BatchFetcher
from pegel.client import AsyncClient
from pegel.errors import BrokerError, TopicExistsError, TopicNotFoundError
from pegel.types import TopicPartition
from pegel_tools.addons.mirror import settings
from pegel_tools.addons.mirror.ledger import Ledger, has_records
from pegel_tools.addons.mirror.positions import WHEREVER_IT_BEGINS, Position, orphaned, resume
from pegel_tools.addons.mirror.routes import MirrorError, Route
from pegel_tools.addons.mirror.source import Source, SourceTopic
from pegel_tools.copying.asking import each, settings_of
from pegel_tools.copying.settings import CLEANUP_POLICY, TopicSettings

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


async def deleted_copies(
    destination: AsyncClient, positions: Mapping[TopicPartition, Position]
) -> set[TopicPartition]:
    """The partitions whose positions belong to a copy that does not exist any more."""
    ids = {topic.name: str(topic.topic_id) for topic in await destination.admin.list_topics()}
    return {tp for tp, p in positions.items() if p.copy_id and p.copy_id != ids.get(tp.topic)}


class Copies:
    """The topics of one route in its destination.

    Args:
        opposite: the ledger of the route in the other direction, if both use the same names.
    """

    def __init__(self, client: AsyncClient, route: Route, ledger: Ledger, opposite: Ledger) -> None:
        self._client, self._route = client, route
        self._ledger, self._opposite = ledger, opposite
        self._fetcher = BatchFetcher(client)

    async def prepare(
        self, source: Source, existing: Mapping[str, TopicDescription], now_ms: int
    ) -> Prepared:
        """Create and alter the copies; ``existing`` are the destination's topics."""
        route, prepared = self._route, Prepared()
        names = [copy for name in source.topics if (copy := route.copy_name(name)) in existing]
        found = await settings_of(self._client, [route.positions_topic, *names])
        if route.positions_topic not in found:
            raise TopicNotFoundError(f"{route.positions_topic} is not known to all brokers yet")
        known = found[route.positions_topic].in_effect
        if known[CLEANUP_POLICY] != "compact":
            raise MirrorError(
                f"retention could delete the positions in {route.positions_topic}: set its "
                f"{CLEANUP_POLICY} to compact"
            )

        async def prepare_topic(name: str) -> None:
            copy, topic = route.copy_name(name), source.topics[name]
            try:
                if copy in found:
                    copy_id = str(existing[copy].topic_id)
                    changes, followed = await self._alter(existing[copy], found[copy], topic)
                    in_effect = found[copy].in_effect | {k: v for k, v in changes.items() if v}
                else:
                    followed = dict(topic.settings)
                    in_effect = settings.for_new_copy(topic.settings, known)
                    copy_id = await self._create(copy, topic.partitions, in_effect)
            except BrokerError as error:
                if error.retriable or isinstance(error, TopicExistsError):
                    raise
                self._refuse(prepared, copy, topic, f"the destination refuses: {error}")
            else:
                prepared.settings[copy] = followed
                new = Position(source_id=topic.topic_id, copy_id=copy_id, generation=now_ms)
                max_bytes = int(in_effect.get(settings.MAX_BATCH_BYTES, _DEFAULT_BATCH_BYTES))
                self._resume(prepared, name, topic, new, max_bytes)

        await each(source.topics, prepare_topic)
        await self._check_ends(prepared)
        for tp, position in self._ledger.positions.items():
            original = route.original_name(tp.topic)
            if original is not None and original not in source.names:
                prepared.positions[tp] = orphaned(position, now_ms)
        return prepared

    async def _create(self, copy: str, partitions: int, config: Mapping[str, str]) -> str:
        await self._client.admin.create_topic(copy, partitions=partitions, config=config)
        # Older brokers have ids that their response does not include.
        return str((await self._client.admin.describe_topic(copy)).topic_id)

    async def _alter(
        self, copy: TopicDescription, now: TopicSettings, topic: SourceTopic
    ) -> settings.Update:
        followed = self._ledger.settings.get(copy.name) or self._opposite.settings.get(copy.name)
        update = settings.update(followed, topic.settings, now)
        if update.changes:
            await self._client.admin.alter_config("topic", copy.name, update.changes)
        if len(copy.partitions) < topic.partitions:
            await self._client.admin.grow_topic(copy.name, topic.partitions)
        return update

    def _refuse(self, prepared: Prepared, copy: str, topic: SourceTopic, problem: str) -> None:
        nothing = Position(source_id=topic.topic_id, copy_id="", generation=0)
        for number in range(topic.partitions):
            tp = TopicPartition(copy, number)
            stored = self._ledger.positions.get(tp, nothing)
            prepared.positions[tp] = replace(stored, problem=problem)

    def _resume(
        self, prepared: Prepared, name: str, topic: SourceTopic, new: Position, max_bytes: int
    ) -> None:
        copy, stored = self._route.copy_name(name), self._ledger.positions
        first = stored.get(TopicPartition(copy, 0))
        # A partition that is added to a topic that is being copied owes all its records.
        is_known = first is not None and first.copy_id == new.copy_id
        new = replace(new, offset=0 if is_known else WHEREVER_IT_BEGINS)
        kept_ms = settings.tombstones_kept_ms(topic.settings)
        for number in range(topic.partitions):
            tp = TopicPartition(copy, number)
            prepared.positions[tp] = resume(stored.get(tp), new, self._opposite.positions.get(tp))
            prepared.targets[tp] = Target(TopicPartition(name, number), 0, max_bytes, kept_ms)

    async def _check_ends(self, prepared: Prepared) -> None:
        """Stop the partitions whose logs do not end with what the mirror wrote last."""
        # Asking for its end waits until a new partition has a leader, which the map needs too.
        offset_map = TopicPartition(self._route.offsets_topic, 0)
        ends = await self._fetcher.ends([*prepared.targets, offset_map], committed=False)
        stable = await self._fetcher.ends(prepared.targets)

        async def check(tp: TopicPartition) -> None:
            position = prepared.positions[tp]
            ours = position.end.copy
            if ends[tp] < ours:
                problem = f"the copy has lost its records from offset {ends[tp]} on"
            elif stable[tp] < ends[tp] or await has_records(self._fetcher, tp, ours, ends[tp]):
                problem = f"the copy has records after offset {ours} that this route did not write"
            else:
                prepared.targets[tp].next_offset = ends[tp]
                return
            advice = f"; to copy the topic again, delete {tp.topic} in {self._route.destination}"
            prepared.positions[tp] = replace(position, problem=problem + advice)
            del prepared.targets[tp]

        await each(list(prepared.targets), check)
