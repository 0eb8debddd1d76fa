"""A share session with one broker: takes jobs from the partitions that it leads.

Requests of a session follow each other; what became of earlier jobs goes with the next one. The
session belongs to its connection: if that breaks, the broker gives the jobs to others.
"""

from __future__ import annotations

import asyncio
import logging
import uuid
from collections import Counter
from collections.abc import Callable, Iterable, Mapping
from typing import Any, NamedTuple

from pegel.cluster.cluster import Cluster
from pegel.cluster.network.pool import Endpoint
from pegel.errors import (
    PegelError,
    UnsupportedVersionError,
    broker_error,
    error_name,
    to_error_code,
)
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages import share_acknowledge as a
from pegel.protocol.messages import share_fetch as f
from pegel.protocol.record_batch import BatchHeader, CorruptBatchError, decode_batch
from pegel.protocol.record_batch.batch import iter_batches, unreadable
from pegel.queues.job import Job, Outcome
from pegel.queues.member import Place
from pegel.text.plurals import counted

_log = logging.getLogger("pegel.consumer")

_FIRST, _FINAL = 0, -1
_HIGHEST = 2**31 - 1
_MAX_BYTES = 50 << 20
# The first version that can renew locks.
_RENEWS_FROM = 2
_STRICT = 1  # never more records than asked for
_LOST = (
    ErrorCode.SHARE_SESSION_NOT_FOUND,
    ErrorCode.INVALID_SHARE_SESSION_EPOCH,
    ErrorCode.SHARE_SESSION_LIMIT_REACHED,
)
_MOVED = (
    ErrorCode.NOT_LEADER_OR_FOLLOWER,
    ErrorCode.FENCED_LEADER_EPOCH,
    ErrorCode.UNKNOWN_TOPIC_ID,
    ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
    ErrorCode.KAFKA_STORAGE_ERROR,
)


class Acknowledgement(NamedTuple):
    """What the broker is to be told about one job.

    ``is_waiting``: nobody works on it, so its delivery need not count. ``error``: why it has
    just failed. ``on_stored`` is called if the broker confirms the outcome.
    """

    outcome: Outcome
    is_waiting: bool = False
    error: str = ""
    on_stored: Callable[[], None] | None = None


class ShareSession:
    """A worker's share session with one broker; a new one is opened after each error.

    Attributes:
        losses: how often that happened. The broker has given all jobs from before to others.
        lock_seconds: how long a job may take without ``renew``; 0 if it is not known yet.
        confirmed: how many jobs the broker has confirmed as done.
    """

    def __init__(
        self,
        cluster: Cluster,
        group: str,
        member_id: str,
        node: Endpoint,
        *,
        dead_letter_topic: str,
        read_committed: bool,
    ) -> None:
        self.node = node
        self.losses = 0
        self.confirmed = 0
        self.lock_seconds = 0.0
        self._cluster = cluster
        self._group = group
        self._member_id = member_id
        self._dead_letter_topic = dead_letter_topic
        self._isolation_level = int(read_committed)
        self._purpose = f"queue {member_id}"
        self._epoch = _FIRST
        self._places: frozenset[Place] = frozenset()
        # By partition and offset: what to tell the broker.
        self._said: dict[Place, dict[int, Acknowledgement]] = {}
        # The same for the request that is on its way.
        self._telling: dict[Place, dict[int, Acknowledgement]] = {}
        # How often the broker has refused to renew the locks in a partition.
        self._refusals: Counter[Place] = Counter()
        self._turn = asyncio.Lock()
        self._renews = True
        self._failures = 0

    def losses_in(self, place: Place) -> int:
        """When this changes, the jobs from that partition are lost."""
        return self.losses + self._refusals[place]

    def unconfirmed(self) -> int:
        """How many jobs are done, and wait for the broker to confirm that."""
        return _count_done([*self._said.values(), *self._telling.values()])

    def say(self, place: Place, offset: int, said: Acknowledgement) -> None:
        """Tell the broker with the next request."""
        self._said.setdefault(place, {})[offset] = said

    async def fetch(
        self,
        places: frozenset[Place],
        names: Mapping[Any, str],
        most: int,
        wait: float,
        waiting_from: int,
    ) -> list[Job]:
        """Up to ``most`` jobs, after at most ``wait`` seconds; a little later after a problem.

        From the delivery ``waiting_from`` on, a job waits until ``renew`` says otherwise.

        Raises:
            PegelError: asking again will not help.
        """
        try:
            jobs, is_stale = await self._fetch(places, names, most, wait, waiting_from)
        except PegelError as error:
            if not error.retriable:
                raise
            _log.info("cannot fetch jobs from %s: %s", self.node, error)
            jobs, is_stale = [], True
        if is_stale:
            self._cluster.metadata.request_refresh()
            self._failures += 1
            await asyncio.sleep(self._cluster.retry_pause(self._failures - 1))
        else:
            self._failures = 0
        return jobs

    async def _fetch(
        self,
        places: frozenset[Place],
        names: Mapping[Any, str],
        most: int,
        wait: float,
        waiting_from: int,
    ) -> tuple[list[Job], bool]:
        """The jobs, and whether another broker has some of the partitions now."""
        async with self._turn:
            said = self._take_news()
            first = self._epoch == _FIRST
            added = places if first else places - self._places
            # The broker adds partitions that have news.
            gone = frozenset() if first else (self._places | said.keys()) - places
            request = f.ShareFetchRequest(
                group_id=self._group,
                member_id=self._member_id,
                share_session_epoch=self._epoch,
                max_wait_ms=round(wait * 1000),
                min_bytes=1,
                max_bytes=_MAX_BYTES,
                max_records=most,
                batch_size=most,
                share_acquire_mode=_STRICT,
                waiting_from=waiting_from,
                dead_letter_topic=self._dead_letter_topic,
                isolation_level=self._isolation_level,
                topics=_topics(f.FetchTopic, f.FetchPartition, f, added, said),
                forgotten_topics_data=[
                    f.ForgottenTopic(topic_id=topic_id, partitions=[number])
                    for topic_id, number in sorted(gone)
                ],
            )
            response = await self._ask(request, f.ShareFetchResponse, wait)
            if response is None:
                return [], False
            self._places = places
        self.lock_seconds = response.acquisition_lock_timeout_ms / 1000
        jobs: list[Job] = []
        is_stale = False
        for topic in response.responses:
            for data in topic.partitions:
                place = topic.topic_id, data.partition_index
                self._report(place, names, said, data.acknowledge_error_code)
                if data.error_code:
                    _check_moved(place, names, data.error_code)
                    is_stale = True
                else:
                    jobs += self._jobs(place, names.get(topic.topic_id, ""), data)
        return jobs, is_stale and not jobs

    async def tell(self, *, final: bool = False) -> None:
        """Send the news; ``final`` ends the session. Raises PegelError."""
        async with self._turn:
            said = self._take_news()
            if self._epoch == _FIRST or not (said or final):
                return
            request = a.ShareAcknowledgeRequest(
                group_id=self._group,
                member_id=self._member_id,
                share_session_epoch=_FINAL if final else self._epoch,
                topics=_topics(a.AcknowledgeTopic, a.AcknowledgePartition, a, (), said),
            )
            response = await self._ask(request, a.ShareAcknowledgeResponse, 0.0)
        for topic in () if response is None else response.responses:
            for data in topic.partitions:
                self._report((topic.topic_id, data.partition_index), {}, said, data.error_code)

    async def end(self) -> None:
        """Send the news, and end the session with its connection. Raises PegelError."""
        try:
            await self.tell(final=True)
        finally:
            self._cluster.pool.drop(self.node.node_id, self._purpose)

    async def renew(self, held: Callable[[], Iterable[tuple[Place, int, Acknowledgement]]]) -> None:
        """Keep the locks of the jobs that are ``held`` when it is its turn. Raises PegelError.

        ``held`` returns the partition and offset of each, and what to say about it.
        """
        async with self._turn:
            said: dict[Place, dict[int, Acknowledgement]] = {}
            for place, offset, renewal in held():
                said.setdefault(place, {})[offset] = renewal
            if self._epoch == _FIRST or not said or not self._renews:
                return
            request = a.ShareAcknowledgeRequest(
                group_id=self._group,
                member_id=self._member_id,
                share_session_epoch=self._epoch,
                is_renew_ack=True,
                topics=_topics(a.AcknowledgeTopic, a.AcknowledgePartition, a, (), said),
            )
            try:
                response = await self._ask(request, a.ShareAcknowledgeResponse, 0.0, _RENEWS_FROM)
            except UnsupportedVersionError:
                self._renews = False
                _log.warning(
                    "%s cannot renew locks: a job that outlasts its lock is delivered again",
                    self.node,
                )
                return
        for topic in () if response is None else response.responses:
            for data in topic.partitions:
                if data.error_code:  # another broker leads, or a lock has run out
                    self._refusals[topic.topic_id, data.partition_index] += 1
                    _log.info(
                        "%s refused to renew locks: %s", self.node, error_name(data.error_code)
                    )

    # -- requests

    def _take_news(self) -> dict[Place, dict[int, Acknowledgement]]:
        said, self._said = self._said, {}
        if self._epoch == _FIRST and said:
            _log.info("%s has given %s to others", self.node, counted(_count(said), "job"))
            return {}
        self._telling = said
        return said

    async def _ask(
        self, request: Any, response_type: Any, wait: float, min_version: int = 0
    ) -> Any:
        """None if the session is over, and a new one begins with the next request."""
        timeout = wait + self._cluster.options.request_timeout
        epoch, self._epoch = self._epoch, _FIRST  # unless it succeeds
        try:
            response = await self._cluster.pool.ask(
                self.node,
                request,
                response_type,
                purpose=self._purpose,
                timeout=timeout,
                min_version=min_version,
            )
        except UnsupportedVersionError:
            self._epoch = epoch  # nothing was sent
            raise
        except PegelError:
            self.losses += 1
            raise
        finally:
            told, self._telling = self._telling, {}
        code = to_error_code(response.error_code)
        self.losses += code is not ErrorCode.NONE
        if code in _LOST:
            _log.info("share session with %s: %s", self.node, code.message)
            return None
        if code:
            raise broker_error(
                code,
                f"share group {self._group!r}",
                response.error_message,
                needs="read",
                name=self._group,
            )
        self.confirmed += _count_done(told.values())  # ``_report`` subtracts those that are refused
        self._epoch = 1 if epoch == _HIGHEST else epoch + 1
        return response

    def _report(
        self,
        place: Place,
        names: Mapping[Any, str],
        said: Mapping[Place, Mapping[int, Acknowledgement]],
        error: int,
    ) -> None:
        """Pass on how the broker has responded to the acknowledgements in one partition."""
        if not error:
            for acknowledgement in said.get(place, {}).values():
                if acknowledgement.on_stored is not None:
                    acknowledgement.on_stored()
        else:
            self.confirmed -= _count_done([said.get(place, {})])
            what = f"{names.get(place[0], 'a queue')}-{place[1]}"
            _log.warning(
                "%s",
                broker_error(
                    error,
                    what,
                    "jobs were acknowledged too late, and may be delivered to another worker",
                ),
            )

    def _jobs(self, place: Place, name: str, data: f.PartitionData) -> list[Job]:
        """The records that were acquired; offsets without one are reported as such."""
        deliveries = {
            offset: acquired.delivery_count
            for acquired in data.acquired_records
            for offset in range(acquired.first_offset, acquired.last_offset + 1)
        }
        jobs = []
        buffer = memoryview(bytes(data.records or b""))  # type: ignore[arg-type]
        for position, header in iter_batches(buffer):
            if header.is_control:
                continue
            try:
                records = decode_batch(buffer, position).records()
            except CorruptBatchError as error:
                why = unreadable(header, error).message
                _log.error("%s-%d: %s; its jobs are released", name, place[1], why)
                self._release(place, header, deliveries)
                continue
            for record in records:
                count = deliveries.pop(record.offset, 0)
                if count:
                    jobs.append(
                        Job(
                            topic=name,
                            topic_id=place[0],
                            partition=place[1],
                            offset=record.offset,
                            timestamp=record.timestamp,
                            key=record.key,
                            value=record.value,
                            headers=record.headers,
                            deliveries=count,
                        )
                    )
        for offset in deliveries:
            self.say(place, offset, Acknowledgement(Outcome.GAP))
        return jobs

    def _release(self, place: Place, header: BatchHeader, deliveries: dict[int, int]) -> None:
        """Give back the jobs of an unreadable batch, and remove them from ``deliveries``.

        They are not rejected, because the batch may have been damaged on its way here. If it was
        not, the broker gives up on them at the group's delivery limit.
        """
        for offset in [n for n in deliveries if header.base_offset <= n <= header.last_offset]:
            del deliveries[offset]
            self.say(place, offset, Acknowledgement(Outcome.RELEASE))


def _check_moved(place: Place, names: Mapping[Any, str], error: int) -> None:
    """Raises PegelError if waiting will not help."""
    if to_error_code(error) not in _MOVED:
        name = names.get(place[0], "")
        raise broker_error(error, f"{name or 'a topic'}-{place[1]}", needs="read", name=name)


def _count_done(partitions: Iterable[Mapping[int, Acknowledgement]]) -> int:
    return sum(one.outcome is Outcome.ACCEPT for said in partitions for one in said.values())


def _count(said: Mapping[Place, Mapping[int, Acknowledgement]]) -> int:
    return sum(map(len, said.values()))


def _together(said: Mapping[int, Acknowledgement]) -> list[tuple[int, int, Acknowledgement]]:
    """Neighbouring offsets with the same outcome: brokers limit how much a request may list."""
    found: list[tuple[int, int, Acknowledgement]] = []
    for offset in sorted(said):
        outcome = said[offset]._replace(on_stored=None)
        if found and found[-1][1:] == (offset - 1, outcome):
            found[-1] = (found[-1][0], offset, outcome)
        else:
            found.append((offset, offset, outcome))
    return found


def _topics(
    topic: Any,
    partition: Any,
    module: Any,
    places: Iterable[Place],
    said: Mapping[Place, Mapping[int, Acknowledgement]],
) -> list[Any]:
    """These partitions, and all that have news."""
    found: dict[uuid.UUID, list[Any]] = {}
    for place in sorted({*places, *said}):
        batches = [
            module.AcknowledgementBatch(
                first_offset=first,
                last_offset=last,
                acknowledge_types=[outcome],
                is_waiting=is_waiting,
                error=error[: f.ERROR_MAX].encode(errors="replace").decode(),
            )
            for first, last, (outcome, is_waiting, error, _) in _together(said.get(place, {}))
        ]
        found.setdefault(place[0], []).append(
            partition(partition_index=place[1], acknowledgement_batches=batches)
        )
    return [topic(topic_id=topic_id, partitions=parts) for topic_id, parts in found.items()]
