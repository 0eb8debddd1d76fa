"""A dead-letter topic: its letters, and sending their jobs back once each.

Transactions would not do: share groups also get the records of aborted ones, unless they are told
otherwise. So the ends of the jobs' partitions are stored before jobs are sent, and each job names
its letters in a header. After an interruption, the records behind those ends show which jobs have
arrived. A lock keeps two programs from sending at the same time.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Sequence
from typing import NamedTuple

from pegel.client import AsyncClient
from pegel.errors import (
    CorruptResponseError,
    LockTimeoutError,
    PegelError,
    RecordTooLargeError,
    TopicNotFoundError,
    UnsupportedFeatureError,
)
from pegel.producer.batch import Delivery
from pegel.producer.producer import Producer
from pegel.protocol.record_batch.columns import Record
from pegel.queues.job import job_id
from pegel.types import TopicPartition
from pegel_addons.queues.cli.dead_letters.letter import (
    SENT_BACK,
    Letter,
    Place,
    by_job,
    from_copy,
    from_original,
    letter_of,
    parse_place,
    with_id,
)
from pegel_addons.queues.cli.dead_letters.progress import Progress, waiting_before
from pegel_addons.queues.cli.dead_letters.records import Records

# Jobs that are sent before the progress is stored again.
JOBS_AT_ONCE = 1_000
# Seconds until the lock of a killed program is free. By then, its last writes have arrived.
LOCK_TTL = 10.0
_GONE = "its dead letter has no copy of the record, and the job is no longer in its topic"
_TOO_LARGE = f"with the header {SENT_BACK}, it is too large: raise max.message.bytes of its topic"

# Called with each letter, its record, and whether it was sent back.
OnLetter = Callable[[Letter, Record, bool], None]


class Survey(NamedTuple):
    """The topic ends at ``ends``; ``strangers`` is the number of records that are no letters."""

    ends: dict[TopicPartition, int]
    strangers: int


class SendResult(NamedTuple):
    """The result of sending jobs back.

    ``failed`` has the origin of each job that was not sent, and why; its letters still wait.
    """

    sent: int
    failed: list[tuple[Place, str]]
    strangers: int  # as in ``Survey``


class _UnsendableError(Exception):
    """It is certain that the job was not written."""


class DeadLetterTopic:
    """Lists the letters of one topic, and sends their jobs back.

    Each request may take ``timeout`` seconds. All methods raise PegelError.
    """

    def __init__(self, client: AsyncClient, name: str, timeout: float) -> None:
        self._client = client
        self._name = name
        self._timeout = timeout
        # Of both the lock and the shared value.
        self._key = f"dead-letters/{name}"
        self._records = Records(client._cluster, timeout)
        # The offsets in the jobs' topics when each was first looked at; none if it does not exist.
        self._extents: dict[str, dict[TopicPartition, range]] = {}

    # -- reading

    async def read(self, on_letter: OnLetter, *, with_sent: bool = False) -> Survey:
        """Pass on the letters that wait, or all of them, one partition after the other."""
        progress = await self._progress()
        arrived = await self._arrived(progress)
        extents = await self._records.extents(self._name)
        strangers = 0
        for tp, offsets in extents.items():
            waiting = progress.waiting_in(tp.partition)

            def on_records(records: Sequence[Record], tp: TopicPartition = tp) -> None:
                nonlocal strangers
                for record in records:
                    letter = letter_of(tp, record)
                    if letter is None:
                        strangers += 1
                        continue
                    waits = progress.waiting_in(tp.partition).has(record.offset)
                    was_sent = letter.place in arrived or not waits
                    if with_sent or not was_sent:
                        on_letter(letter, record, was_sent)

            start = offsets.start if with_sent else max(offsets.start, waiting.first)
            await self._records.scan(tp, range(start, offsets.stop), on_records)
        return Survey({tp: offsets.stop for tp, offsets in extents.items()}, strangers)

    async def _progress(self) -> Progress:
        nothing = Progress(await self._records.topic_id(self._name))
        try:
            entry = await self._client.state.get(self._key, timeout=self._timeout)
        except UnsupportedFeatureError:  # nothing can have been sent back
            return nothing
        try:
            stored = nothing if entry is None else Progress.decode(entry.value)
        except ValueError:
            raise PegelError(
                f"cannot parse {self._key!r}, which records the dead letters already sent back. If "
                "you delete it, all dead letters count as waiting"
            ) from None
        return stored if stored.topic_id == nothing.topic_id else nothing

    async def _arrived(self, progress: Progress) -> set[Place | None]:
        """The letters of the jobs that an interrupted program has sent."""
        found: set[Place | None] = set()

        def on_records(records: Sequence[Record]) -> None:
            found.update(
                parse_place((value or b"").decode(errors="replace"))
                for record in records
                for name, value in record.headers
                if name == SENT_BACK
            )

        for tp, start in progress.in_doubt.items():
            offsets = (await self._extents_of(tp.topic)).get(tp, range(0))
            await self._records.scan(tp, range(start, offsets.stop), on_records)
        return found

    async def _extents_of(self, topic: str) -> dict[TopicPartition, range]:
        if topic not in self._extents:
            try:
                self._extents[topic] = await self._records.extents(topic)
            except TopicNotFoundError:
                self._extents[topic] = {}
        return self._extents[topic]

    # -- sending

    async def send_back(
        self,
        only: Collection[Place] = (),
        on_progress: Callable[[int, int], None] = lambda _done, _total: None,
    ) -> SendResult:
        """Write the job of each waiting letter to its topic, or ``only`` the jobs from there.

        ``on_progress`` is called with the number of jobs that are handled, and of all jobs.
        """
        topic_id = await self._records.topic_id(self._name)
        lock = self._client.lock(self._key, ttl=LOCK_TTL, timeout=LOCK_TTL + self._timeout)
        try:
            async with lock as owner, self._client.producer() as producer:
                self._extents.clear()
                letters: list[Letter] = []
                survey = await self.read(lambda letter, _record, _sent: letters.append(letter))
                self._extents.clear()
                jobs = [job for job in by_job(letters) if not only or job[0].origin in only]
                waiting = {letter.place for letter in letters}
                unknown = sorted(set(only) - {job[0].origin for job in jobs})
                sent, failed = (
                    0,
                    [(origin, "no dead letter of this job is waiting") for origin in unknown],
                )

                async def store(in_doubt: dict[TopicPartition, int]) -> None:
                    progress = Progress(topic_id, waiting_before(survey.ends, waiting), in_doubt)
                    await self._client.state.put(
                        self._key, progress.encode(), lock=owner, timeout=self._timeout
                    )

                for at in range(0, len(jobs), JOBS_AT_ONCE):
                    on_progress(at, len(jobs))
                    some = jobs[at : at + JOBS_AT_ONCE]
                    targets = {await self._target(job[0].origin) for job in some}
                    await store(await self._records.ends(filter(None, targets)))
                    for job, why in zip(some, await self._send_all(producer, some), strict=True):
                        if why:
                            failed.append((job[0].origin, why))
                        else:
                            sent += 1
                            waiting.difference_update(letter.place for letter in job)
                await store({})
        except LockTimeoutError:
            raise PegelError(
                f"another program is sending the dead letters of {self._name} back: `pegel locks` "
                "shows it"
            ) from None
        return SendResult(sent, failed, survey.strangers)

    async def _target(self, origin: Place) -> TopicPartition | None:
        """The job's own partition, unless its topic has fewer now; None if that is gone."""
        count = len(await self._extents_of(origin.topic))
        return TopicPartition(origin.topic, origin.partition % count) if count else None

    async def _send_all(
        self, producer: Producer[bytes, bytes], jobs: Sequence[Sequence[Letter]]
    ) -> list[str]:
        """For each job, why it was not written; "" if it was. Raises if that is not certain."""
        deliveries: list[Delivery | str] = []
        for job in jobs:
            try:
                deliveries.append(await self._send(producer, job))
            except _UnsendableError as error:
                deliveries.append(str(error))
            except RecordTooLargeError:
                deliveries.append(_TOO_LARGE)
        return [each if isinstance(each, str) else await _failure(each) for each in deliveries]

    async def _send(self, producer: Producer[bytes, bytes], letters: Sequence[Letter]) -> Delivery:
        """Raises _UnsendableError, or what ``send_soon`` does."""
        letter, origin = letters[0], letters[0].origin
        target = await self._target(origin)
        if target is None:
            raise _UnsendableError(f"the topic {origin.topic} does not exist")
        is_there = origin.offset in (await self._extents_of(origin.topic)).get(origin.tp, ())
        original, why_not = None, _GONE
        try:
            original = await self._records.at(origin) if is_there else None
        except CorruptResponseError as error:
            why_not = f"its dead letter has no copy of the record, and the job is lost: {error}"
        job = from_original(letter, original)
        first_id = next((each.job_id for each in letters if each.job_id), "")
        if job is not None and not first_id:
            topic_id = await self._records.topic_id(origin.topic)
            first_id = job_id(topic_id, origin.partition, origin.offset, job.headers)
        job = job or from_copy(letter, await self._records.at(letter.place))
        if job is None:
            raise _UnsendableError(why_not)
        job = with_id(job, first_id)
        marks = [(SENT_BACK, str(each.place).encode()) for each in letters]
        return await producer.send_soon(
            target.topic,
            job.value,
            key=job.key,
            partition=target.partition,
            headers=[*job.headers, *marks],
        )


async def _failure(delivery: Delivery) -> str:
    try:
        await delivery
    except RecordTooLargeError:
        return _TOO_LARGE
    return ""
