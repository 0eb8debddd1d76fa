"""One run of ``pegel produce``: its inputs one after another, its transaction and its progress."""

from __future__ import annotations

import asyncio
import os
import sys
import time
import uuid
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from functools import cache, partial
from typing import TYPE_CHECKING, Literal, TypeVar

from pegel.errors import PegelError, RequestTimeoutError, TransactionAbortedError
from pegel.protocol.errors import ErrorCode
from pegel.runtime.scheduling.timeouts import time_limit
from pegel.text.plurals import counted, span
from pegel.text.untrusted_text import visible
from pegel_tools.cli.records.importing import Import, carry_out, valid_records
from pegel_tools.cli.records.input_lines import (
    BYTES,
    STANDARD_INPUT,
    DamagedFileError,
    InputLines,
    Reading,
    is_packed,
    is_regular_file,
)
from pegel_tools.cli.records.misplaced_keys import MisplacedKeys
from pegel_tools.cli.records.portions import Portions
from pegel_tools.cli.records.refusals import RefusalWatch
from pegel_tools.cli.records.topic_checks import TopicChecks
from pegel_tools.cli.shared.near_names import with_near_name
from pegel_tools.cli.shared.options import arguments_checked, explain
from pegel_tools.cli.shared.output import echo, print_json, show_progress

if TYPE_CHECKING:
    from pegel.client import AsyncClient
    from pegel.producer.lines import Split
    from pegel.types import OffsetRange
    from pegel_tools.cli.records.input_formats import InputFormats
    from pegel_tools.rates import Rate

# A delivery fails when there is no progress (``--timeout``), not because many records are queued.
_DELIVERY_TIMEOUT_MIN = 600.0
# The seconds that brokers allow a transaction by default, and what clients ask for by default.
_TRANSACTION_LONGEST, _TRANSACTION_USUAL = 900.0, 60.0
# How long a failed import waits for its transaction's abort, or for brokers to accept its writes
# with acks=0, in seconds. The wait is short, because a container has only ten seconds to stop.
_LAST_STEP_TIMEOUT = 2.5
# The size of a file whose check is not worth a shortcut.
_QUICKLY_CHECKED = 1 << 20
_SHOW_AFTER, _SHOW_EVERY = 1.0, 0.5

T = TypeVar("T")


class ImportRun:
    """An input begins only when the one before it is acknowledged, so a failure has one place.

    Regular files are read twice, so that nothing is written if one of them has a wrong line.

    Args:
        partitioner: None if the user has not chosen one.
        on_written: gets the offsets of acknowledged records; in a transaction, after its commit.
    """

    def __init__(
        self,
        client: AsyncClient,
        topic: str,
        *,
        partition: int | None,
        partitioner: Literal["murmur2", "crc32"] | None,
        acks: Literal[0, 1, "all"],
        compression: Literal["none", "gzip", "snappy", "lz4", "zstd"],
        rate: Rate | None,
        transaction: bool,
        timeout: float,
        on_written: Callable[[OffsetRange], None] | None,
    ) -> None:
        self._client, self._topic, self._partition = client, topic, partition
        self._has_acks, self._timeout, self._on_written = acks != 0, timeout, on_written
        self._transactional_id = f"pegel-produce-{uuid.uuid4().hex}" if transaction else None
        self._new_producer = partial(
            client.producer,
            acks=acks,
            compression=compression,
            partitioner=partitioner or "murmur2",
            linger_ms=2.0,
            delivery_timeout=max(timeout, _DELIVERY_TIMEOUT_MIN),
            transactional_id=self._transactional_id,
        )
        self._producer = self._new_producer(transaction_timeout=_TRANSACTION_LONGEST)
        # A transaction begins only after the check, but its producer looks nothing up before that.
        self._finder = self._new_producer(transactional_id=None) if transaction else self._producer
        self._refusals = RefusalWatch(self._tell)
        self._producer._watch_writes_without_acks(self._refusals.on_write)
        self._portions = Portions(rate)
        self._tell_once = cache(self._tell)
        self._checks = TopicChecks(
            client,
            topic,
            self._partition_count,
            is_compressed=compression != "none",
            has_partition=partition is not None,
            misplaced=None if partitioner else MisplacedKeys(client, topic, self._tell_once),
        )
        self._plain: set[str] = set()
        self._checked: str | None = None  # the input that is being checked
        self._uncommitted: list[OffsetRange] = []
        self._job: Import | None = None
        self._finished = 0  # inputs
        self._has_begun = self._is_committing = False
        self._started = time.monotonic()
        self._shown = 0.0
        self._size = self.records = 0

    async def write(self, names: Sequence[str], formats: InputFormats, first_line: int) -> str:
        """Write the inputs, and close the producer. Return what went wrong, or ""."""
        problem, is_damaged = "", False
        try:
            await self._check_files(names, formats, first_line)
            await self._write(names, formats, first_line)
        except PegelError as error:
            is_damaged = isinstance(error, DamagedFileError)
            if isinstance(error, TransactionAbortedError):
                self._is_committing = False
            problem = await with_near_name(self._client, explain(error))
        except asyncio.CancelledError:
            problem = "interrupted"
        self._hide_progress()
        if not problem:
            with suppress(PegelError):  # everything is acknowledged
                await self._producer.close(timeout=self._timeout)
            return await self._refusals.finish(self._timeout)
        if not self._has_begun:
            with suppress(PegelError):
                await self._producer.close(timeout=0.0)
            if self._checked is None:
                return problem
            place = f"{self._checked}: " * (self._checked != STANDARD_INPUT or len(names) > 1)
            return f"{place}{problem}; nothing was written"
        name = names[self._finished] if self._job is not None else STANDARD_INPUT
        if self._transactional_id is not None:
            outcome = await self._abort()
        else:
            outcome = await self._settle(names, is_damaged=is_damaged)
        is_named = name != STANDARD_INPUT or (self._job is not None and len(names) > 1)
        return f"{name}: " * is_named + "; ".join(filter(None, [problem, *outcome]))

    async def _check_files(
        self, names: Sequence[str], formats: InputFormats, first_line: int
    ) -> None:
        """Raise PegelError if a regular file among the inputs has a wrong line."""
        files = [
            (index, name) for index, name in enumerate(names) if is_regular_file(_source(name))
        ]
        if files:  # A mistyped topic should not have to wait for a long file.
            await self._partition_count()
        for index, name in files:
            self._checked = name
            reading, split = formats.of(name, 1 if index else first_line, self._tell_once)
            try:
                if await self._check_file(name, reading, split):
                    self._plain.add(name)
            except PegelError:
                if is_packed(name) and not reading.is_whole:  # Damage may have spoilt the line.
                    await self._check_file(name, Reading(BYTES, first_line=sys.maxsize), split)
                raise
        self._checked = None

    async def _check_file(self, name: str, reading: Reading, split: Split) -> bool:
        """Return whether the file is plain, so that nothing in it needs another look."""
        is_plain = None
        if reading.is_plain is not None and os.stat(_source(name)).st_size > _QUICKLY_CHECKED:
            is_plain = partial(_fits_and, reading.is_plain, await self._checks.largest_record())
        longest = self._checks.longest_line
        lines = InputLines(_source(name), reading, longest, peeks=True, is_plain=is_plain)
        while chunk := await lines.next():
            before = max(lines.count - len(chunk), reading.first_line - 1)
            if before < lines.count:
                chunk = chunk[before - lines.count :]
                _, _, wrong = await valid_records(split, self._checks, chunk, before)
                if wrong is not None:
                    raise wrong
            if self._is_progress_due():
                show_progress(f"checking {visible(name)}: {lines.count:,} lines")
        return lines.is_plain

    async def _partition_count(self) -> int:
        with arguments_checked():
            looking = self._finder._look_up(self._topic)
            return await self._within_timeout(looking, f"no broker has described {self._topic}")

    async def _write(self, names: Sequence[str], formats: InputFormats, first_line: int) -> None:
        self._has_begun = True
        if self._transactional_id is not None:
            await self._within_timeout(self._begin(), "the transaction has not begun")
        for name in names:
            is_plain, start = name in self._plain, 1 if self._finished else first_line
            reading, split = formats.of(name, start, self._tell_once, is_plain=is_plain)
            lines = InputLines(_source(name), reading, self._checks.longest_line)
            self._job = job = Import(
                self._producer,
                self._topic,
                self._partition,
                split,
                reading.first_line,
                on_written=self._on_acknowledged,
                has_acks=self._has_acks,
                portions=self._portions,
                checks=None if is_plain else self._checks,
            )
            await carry_out(job, lines, self._timeout, self._tell)
            if not self.records:  # Without this, an empty input would hide a mistyped topic.
                await self._partition_count()
            self._size += job.size
            self._job, self._finished = None, self._finished + 1
        if self._transactional_id is not None:
            self._is_committing = True
            await self._within_timeout(
                self._producer.commit_transaction(), "the commit was not confirmed"
            )
            for records in self._uncommitted:
                assert self._on_written is not None
                self._on_written(records)

    async def _within_timeout(self, step: Awaitable[T], failure: str) -> T:
        try:
            async with time_limit(self._timeout):
                return await step
        except TimeoutError as error:
            if isinstance(error, PegelError):
                raise
            raise RequestTimeoutError(f"{failure} within {span(self._timeout)}") from None

    async def _begin(self) -> None:
        try:
            await self._producer.begin_transaction()
        except PegelError as error:
            if getattr(error, "code", None) is not ErrorCode.INVALID_TRANSACTION_TIMEOUT:
                raise
            self._producer = self._new_producer(transaction_timeout=_TRANSACTION_USUAL)
            await self._producer.begin_transaction()

    async def _abort(self) -> list[str]:
        """End the transaction, and return what became of its records."""
        job, outcome = self._job, "nothing was written, as the transaction was not committed"
        if self._is_committing:
            outcome = (
                "either all records or none are written: check with `pegel consume "
                f"{self._topic} --offset -1 --exit-at-end`"
            )
        with suppress(PegelError, TimeoutError):  # then the brokers abort it after its timeout
            async with time_limit(_LAST_STEP_TIMEOUT):
                await self._producer.abort_transaction()
        if job is not None:
            job.close_timeout = 0.0
            await job.close()
            return [job.too_large_line(), outcome]
        with suppress(PegelError):
            await self._producer.close(timeout=0.0)
        return [outcome]

    async def _settle(self, names: Sequence[str], *, is_damaged: bool) -> list[str]:
        """Wait for the last records, and return messages on the lines and files written."""
        assert self._job is not None
        await self._job.close()
        told = [self._job.told()]
        if is_damaged and self._job.acknowledged:
            written = counted(self._job.acknowledged, "record")
            told = [f"{written} from it were written, and any of them may be wrong"]
        if self._finished:
            done = "written" if self._has_acks else "sent"
            earlier = (
                f"{names[0]} is {done}: leave it out"
                if self._finished == 1
                else f"the {self._finished:,} files before it are {done}: leave them out"
            )
            told = [text.replace("nothing was", "nothing of this file was") for text in told]
            told.append(f"{earlier} when you continue")
        if later := len(names) - self._finished - 1:
            told.append(f"{counted(later, 'later file')} {'were' if later > 1 else 'was'} not read")
        if loss := await self._refusals.finish(self._job.close_timeout or _LAST_STEP_TIMEOUT):
            told[0] = f"{loss}. If you accept that loss, {told[0]}" if told[0] else loss
        return told

    def _on_acknowledged(self, records: OffsetRange) -> None:
        self.records += records.count
        if self._on_written is not None and self._transactional_id is not None:
            self._uncommitted.append(records)
        elif self._on_written is not None:
            self._on_written(records)
        if self._is_progress_due():
            rate = self.records / (self._shown - self._started)
            show_progress(f"{self.records:,} records, {rate:,.0f}/s")

    def _is_progress_due(self) -> bool:
        now = time.monotonic()
        is_due = now - self._started >= _SHOW_AFTER and now - self._shown >= _SHOW_EVERY
        if is_due and sys.stderr.isatty():
            self._shown = now
            return True
        return False

    def _tell(self, note: str) -> None:
        self._hide_progress()
        echo(f"pegel: {note}", err=True)

    def _hide_progress(self) -> None:
        if self._shown and sys.stderr.isatty():  # A terminal that was closed is none any more.
            show_progress("")

    def report(self, as_json: bool) -> None:
        seconds = time.monotonic() - self._started
        if as_json:
            written = {"topic": self._topic, "records": self.records, "bytes": self._size}
            print_json({**written, "seconds": round(seconds, 3)})
        elif sys.stderr.isatty():
            echo(f"{counted(self.records, 'record')} in {seconds:.1f} s", err=True)


def _fits_and(is_plain: Callable[[bytes], bool], size: int, text: bytes) -> bool:
    return len(text) <= size and is_plain(text)


def _source(name: str) -> int | str:
    return sys.stdin.fileno() if name == STANDARD_INPUT else name
