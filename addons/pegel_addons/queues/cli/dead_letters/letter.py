"""What a dead letter says, and which job it stands for. Pure."""

from __future__ import annotations

import re
from collections.abc import Iterable
from hashlib import blake2b
from typing import NamedTuple

from pegel.protocol import dead_letters as names
from pegel.protocol.record_batch.columns import Record, RecordHeaders
from pegel.types import TopicPartition

# A job that was sent back has one for each of its letters, with the letter's place.
SENT_BACK = "pegel.dead-letter"
_PLACE = re.compile(r"([\w.-]{1,249})-(\d{1,9})@(\d{1,18})", re.ASCII)
# How far the clock of a job's producer may be ahead of the clock that stamps its letter.
_CLOCK_SKEW_MS = 60_000


class Place(NamedTuple):
    """Where a record is."""

    topic: str
    partition: int
    offset: int

    def __str__(self) -> str:
        return f"{self.topic}-{self.partition}@{self.offset}"

    @property
    def tp(self) -> TopicPartition:
        return TopicPartition(self.topic, self.partition)


def parse_place(text: str) -> Place | None:
    """From a text such as ``jobs-0@17``; None if it has another form."""
    found = _PLACE.fullmatch(text)
    return None if found is None else Place(found[1], int(found[2]), int(found[3]))


class Content(NamedTuple):
    """What is written when a job is sent back."""

    key: bytes | None
    value: bytes | None
    headers: RecordHeaders


class Letter(NamedTuple):
    """A dead letter without the job's key and value, which may be large.

    Attributes:
        place, timestamp: of the letter itself; the time is in ms since the epoch.
        origin: where the job was.
        group, attempts, error: "" or None if the letter does not say.
        digest: of the job's key and value; None if the letter has no copy of them.
        job_id: the job's ``Job.id``; "" in letters of brokers and of earlier releases.
    """

    place: Place
    timestamp: int
    origin: Place
    group: str
    attempts: int | None
    error: str
    digest: bytes | None
    job_id: str = ""


def letter_of(tp: TopicPartition, record: Record) -> Letter | None:
    """None if the record is not a dead letter."""
    # A job may have such headers of its own; those of its letter come last.
    told = {name: (value or b"").decode(errors="replace") for name, value in record.headers}
    text = told.get(names.ORIGIN)
    if text is None:
        text = f"{told.get(names.TOPIC, '')}-{told.get(names.PARTITION)}@{told.get(names.OFFSET)}"
    origin = parse_place(text)
    if origin is None:
        return None
    attempts = told.get(names.ATTEMPTS, told.get(names.DELIVERY_COUNT, ""))
    has_copy = names.TOPIC not in told or _content(record) != Content(None, None, ())
    return Letter(
        place=Place(*tp, record.offset),
        timestamp=record.timestamp,
        origin=origin,
        group=told.get(names.GROUP, ""),
        attempts=int(attempts) if re.fullmatch("[0-9]{1,9}", attempts) else None,
        error=told.get(names.MESSAGE, ""),
        digest=_digest(record) if has_copy else None,
        job_id=told.get(names.ID, ""),
    )


def _digest(record: Record) -> bytes:
    parts = (part and blake2b(part).digest() for part in (record.key, record.value))
    return blake2b(repr(tuple(parts)).encode(), digest_size=16).digest()


def _content(record: Record) -> Content:
    """Without the headers that a job gets on its way to the dead letters and back."""
    own = tuple(
        (name, value)
        for name, value in record.headers
        if not name.startswith(names.PREFIX)
        and name not in {names.ORIGIN, names.ATTEMPTS, SENT_BACK}
    )
    return Content(record.key, record.value, own)


def by_job(letters: Iterable[Letter]) -> list[list[Letter]]:
    """The letters of each job, in their order, but one with a copy first.

    A job has several if a broker failed while it wrote one, if both its worker and a broker wrote
    one, or if several groups gave it up. Different ids or copies with the same origin are different
    jobs: their topic was deleted and created again.
    """
    jobs: list[list[Letter]] = []
    by_origin: dict[Place, list[list[Letter]]] = {}
    for letter in letters:
        known = by_origin.setdefault(letter.origin, [])
        same = next((job for job in reversed(known) if _may_be_same(job[0], letter)), None)
        if same is None:
            known.append([letter])
            jobs.append(known[-1])
        elif same[0].digest is None and letter.digest is not None:
            same.insert(0, letter)
        else:
            same.append(letter)
    return jobs


def _may_be_same(one: Letter, other: Letter) -> bool:
    if one.job_id and other.job_id:
        return one.job_id == other.job_id
    return one.digest is None or other.digest is None or one.digest == other.digest


def from_original(letter: Letter, original: Record | None) -> Content | None:
    """The job, if it is the record at the letter's origin; a broker's copy lacks its headers.

    The topic may have been created again, and have another record at that offset.
    """
    if original is None:
        return None
    if letter.digest is None:
        is_same = original.timestamp <= letter.timestamp + _CLOCK_SKEW_MS
    else:
        is_same = _digest(original) == letter.digest
    return _content(original) if is_same else None


def with_id(job: Content, job_id: str) -> Content:
    """The job with the header that keeps its ``Job.id``; unchanged if that id is not known."""
    if not job_id:
        return job
    others = (header for header in job.headers if header[0] != names.JOB_ID)
    return job._replace(headers=(*others, (names.JOB_ID, job_id.encode())))


def from_copy(letter: Letter, record: Record | None) -> Content | None:
    """The job as the letter's own ``record`` has it, if it does."""
    return None if record is None or letter.digest is None else _content(record)
