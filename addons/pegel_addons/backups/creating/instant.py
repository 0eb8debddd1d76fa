"""Finds the ends of all logs and the offsets of groups, with no transaction half committed.

``transactions`` has the steps and their proof. Under load, they succeed only because Pegel's
brokers delay commits meanwhile. The proof does not rely on that pause.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Collection, Iterable, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass
from typing import NamedTuple

from pegel.batches import Batch
from pegel.client import AsyncClient
from pegel.cluster.list_offsets import EARLIEST, LATEST, list_offsets
from pegel.cluster.network.pool import Endpoint
from pegel.cluster.stored_batches import deleted_topics, read_partitions
from pegel.errors import PegelError, TopicNotFoundError, UnsupportedVersionError
from pegel.protocol.messages.fetch import AbortedTransaction
from pegel.protocol.messages.pause_commits import (
    PAUSE_MS_MAX,
    PauseCommitsRequest,
    PauseCommitsResponse,
)
from pegel.protocol.record_batch.compression import Buffer
from pegel.types import TopicPartition
from pegel_addons.backups.creating import snapshot
from pegel_addons.backups.creating.snapshot import OffsetsOfGroups, TopicNow
from pegel_addons.backups.creating.transactions import Tail
from pegel_addons.backups.storage.batches import split
from pegel_addons.backups.storage.format import Extent
from pegel_tools.copying.proof import is_commit

_READ_COMMITTED = 1
# Attempts that delay commits are limited more strictly than those that producers do not notice.
_PAUSES_MAX, _ATTEMPTS_MAX = 5, 30
_POLL_SECONDS = 0.005
_KEPT_COMMITTING = (
    "transactions were being committed whenever the backup read the ends of the logs; stop their "
    "producers for a moment, or see `pegel transactions` if one is stuck"
)


class Instant(NamedTuple):
    """What a backup is to contain; ``extents`` lacks the partitions that are unavailable.

    Attributes:
        left_out: by partition and producer, the first offset of each transaction that was open.
        why_split: why transactions may be in the backup in part; "" if none is.
    """

    topics: list[TopicNow]
    extents: dict[TopicPartition, Extent]
    groups: OffsetsOfGroups
    left_out: dict[TopicPartition, dict[int, int]]
    why_split: str = ""


class _Fetched(NamedTuple):
    batches: list[Batch]
    next_offset: int


@dataclass(slots=True)
class InstantFinder:
    """Finds an ``Instant``.

    Attributes:
        list_topics: returns the topics to back up.
        names: the only topics that the user wants, if any were named.
        failures: gets the partitions whose last batches cannot be read.
    """

    client: AsyncClient
    list_topics: Callable[[], Awaitable[list[TopicNow]]]
    names: Collection[str]
    timeout: float
    unavailable: Collection[TopicPartition]
    failures: dict[TopicPartition, PegelError]
    _pauses: int = 0

    async def find(self) -> Instant:
        """Raises PegelError if a partition that is not ``unavailable`` cannot be read."""
        cluster, attempts = self.client._cluster, 0
        while True:
            topics = await self.list_topics()
            try:
                starts = await self._offsets(self._partitions(topics), EARLIEST)
                groups, tails, why_split = await self._attempt(topics)
                attempts += 1
                # Such a backup is incomplete anyway.
                is_hopeless = self.unavailable or groups.why_incomplete
                if is_hopeless or attempts >= _ATTEMPTS_MAX or not why_split:
                    ends = {tp: tails[tp].end for tp in starts}
                    break
            except TopicNotFoundError:
                if not await deleted_topics(cluster, _ids(topics), _ids(topics), self.timeout):
                    raise
            await asyncio.sleep(cluster.retry_pause(attempts))
        return Instant(
            topics,
            {tp: Extent(min(starts[tp], end), end) for tp, end in ends.items()},
            groups,
            {tp: tails[tp].left_out(end) for tp, end in ends.items()},
            why_split,
        )

    async def _attempt(
        self, topics: list[TopicNow]
    ) -> tuple[OffsetsOfGroups, dict[TopicPartition, Tail], str]:
        """Take the steps once. The text says why transactions may be split."""
        wanted = self._partitions(topics)
        why_no_coordinator = await snapshot.wait_for_coordinators(self.client, self.timeout)
        stable = await self._offsets(wanted, LATEST, _READ_COMMITTED)
        is_useful = self._pauses < _PAUSES_MAX and not (why_no_coordinator or self.unavailable)
        async with self._paused_commits(is_useful=is_useful):
            before = await self._offsets(wanted, LATEST)
            answers = [await self._is_committing()]
            groups = await snapshot.offsets_of_groups(self.client, self.timeout)
            answers.append(await self._is_committing())
            after = await self._offsets(wanted, LATEST)
        tails = {tp: Tail(stable[tp], before[tp], after[tp]) for tp in wanted}
        ids, new = await self._new_partitions(topics)
        # The backup lacks these partitions, so it must lack each transaction that wrote to them.
        tails |= {tp: Tail(0, 0, end) for tp, end in (await self._offsets(new, LATEST)).items()}
        await self._read(tails, ids | _ids(topics))
        groups = groups._replace(why_incomplete=why_no_coordinator or groups.why_incomplete)
        if any(answers) or any(tail.has_late_commit for tail in tails.values()):
            return groups, tails, _KEPT_COMMITTING
        if None in answers and any(tail.has_open for tail in tails.values()):
            return groups, tails, "a transaction coordinator is unavailable"
        return groups, tails, ""

    def _partitions(self, topics: Iterable[TopicNow]) -> list[TopicPartition]:
        return [tp for topic in topics for tp in topic.partitions if tp not in self.unavailable]

    async def _new_partitions(
        self, topics: list[TopicNow]
    ) -> tuple[dict[str, str], list[TopicPartition]]:
        """The ids of all topics, and the partitions that ``topics`` lack."""
        known = {tp for topic in topics for tp in topic.partitions}
        listed = await self.client.admin.list_topics(timeout=self.timeout)
        now = (
            TopicPartition(topic.name, one.partition)
            for topic in listed
            if not self.names or topic.name in self.names
            for one in topic.partitions
            if one.leader >= 0
        )
        ids = {topic.name: str(topic.topic_id) for topic in listed}
        return ids, [tp for tp in now if tp not in known and tp not in self.unavailable]

    async def _offsets(
        self, partitions: Iterable[TopicPartition], time: int, isolation_level: int = 0
    ) -> dict[TopicPartition, int]:
        found = await list_offsets(
            self.client._cluster,
            dict.fromkeys(partitions, time),
            timeout=self.timeout,
            isolation_level=isolation_level,
        )
        return {tp: answer.offset for tp, answer in found.items()}

    async def _is_committing(self) -> bool | None:
        """Whether a commit is decided, and may lack markers; None: a coordinator cannot tell."""
        try:
            found = await self.client.admin.list_transactions(
                states=["PrepareCommit"], timeout=self.timeout
            )
        except PegelError as error:
            if error.retriable or isinstance(error, UnsupportedVersionError):
                return None
            raise
        return None if found.offline and not found else bool(found)

    @asynccontextmanager
    async def _paused_commits(self, *, is_useful: bool) -> AsyncIterator[None]:
        """Delay new commits, and let the others finish, as far as the brokers can."""
        if not is_useful:
            yield
            return
        cluster = self.client._cluster
        pause_id, seconds = cluster.random.getrandbits(31), PAUSE_MS_MAX / 1000
        brokers = list(cluster.metadata.view.brokers.values())
        began = cluster.clock.monotonic()

        async def pause(broker: Endpoint, left: float) -> int | None:
            """The commits under way. Apache Kafka and earlier releases cannot pause."""
            request = PauseCommitsRequest(pause_id=pause_id, duration_ms=int(left * 1000))
            try:
                answer = await cluster.pool.ask(
                    broker, request, PauseCommitsResponse, timeout=seconds / 2
                )
            except PegelError:  # a pause also ends by itself
                return None
            return answer.committing

        async def settle(broker: Endpoint) -> bool:
            """Whether the broker has paused."""
            committing = None
            while (waited := cluster.clock.monotonic() - began) < seconds / 2:
                if not (committing := await pause(broker, seconds - waited)):
                    break
                await asyncio.sleep(_POLL_SECONDS)
            return committing is not None

        try:
            self._pauses += any(await asyncio.gather(*map(settle, brokers)))
            yield
        finally:
            await asyncio.gather(*(pause(broker, 0) for broker in brokers))

    async def _read(self, tails: dict[TopicPartition, Tail], ids: dict[str, str]) -> None:
        async def take(tp: TopicPartition, _: int, fetched: _Fetched) -> None:
            tail = tails[tp]
            if not fetched.batches:
                tail.on_plain(fetched.next_offset)
            for batch in fetched.batches:
                header = batch.header
                if header.is_control:
                    tail.on_marker(
                        header.producer_id, header.base_offset, is_commit=is_commit(batch)
                    )
                elif header.is_transactional:
                    tail.on_transactional(header.producer_id, header.base_offset)
                else:
                    tail.on_plain(header.next_offset)

        await read_partitions(
            self.client._cluster,
            {tp: (one.stable, one.after) for tp, one in tails.items() if one.stable < one.after},
            ids,
            _all_batches,
            take,
            timeout=self.timeout,
            committed=False,
            checked=True,
            failures=self.failures,
        )


def _ids(topics: Iterable[TopicNow]) -> dict[str, str]:
    return {topic.description.name: str(topic.description.topic_id) for topic in topics}


def _all_batches(
    records: Buffer, _: Sequence[AbortedTransaction] | None, position: int, end: int
) -> _Fetched:
    found: list[Batch] = []
    for batch in split(records):
        if batch.header.base_offset >= end:
            return _Fetched(found, end)
        if batch.header.next_offset > position:
            found.append(batch)
            position = batch.header.next_offset
    return _Fetched(found, position)
