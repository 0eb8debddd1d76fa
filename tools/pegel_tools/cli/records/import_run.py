"""One run of ``pegel produce``: its inputs one after another, its transaction and its progress."""

from __future__ import annotations

import asyncio
import sys
import time
import uuid
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Literal

from pegel.errors import PegelError, RequestTimeoutError, TransactionAbortedError
from pegel.protocol.errors import ErrorCode
from pegel.runtime.scheduling.timeouts import time_limit
from pegel.text.plurals import counted, span
from pegel_tools.cli.records.importing import Import, carry_out
from pegel_tools.cli.records.input_lines import STANDARD_INPUT, InputLines
from pegel_tools.cli.records.portions import Portions
from pegel_tools.cli.records.refusals import RefusalWatch
from pegel_tools.cli.shared.near_names import with_near_name
from pegel_tools.cli.shared.options import explain
from pegel_tools.cli.shared.output import echo, print_json, show_progress

if TYPE_CHECKING:
    from pegel.client import AsyncClient
    from pegel.producer.lines import Split
    from pegel.types import OffsetRange
    from pegel_tools.rates import Rate

# A delivery fails when there is no progress (``--timeout``), not because many records are queued.
_DELIVERY_TIMEOUT_MIN = 600.0
# The seconds that brokers allow a transaction by default, and what clients ask for by default.
_TRANSACTION_LONGEST, _TRANSACTION_USUAL = 900.0, 60.0
# How long a failed import waits for its transaction's abort, or for brokers to accept its writes
# with acks=0, in seconds. The wait is short, because a container has only ten seconds to stop.
_LAST_STEP_TIMEOUT = 2.5
_SHOW_AFTER, _SHOW_EVERY = 1.0, 0.5

OpenInput = Callable[[str], tuple[InputLines, "Split"]]


class ImportRun:
    """An input begins only when the one before it is acknowledged, so a failure has one place.

    Args:
        on_written: gets the offsets of acknowledged records; in a transaction, after its commit.
    """

    def __init__(
        self,
        client: AsyncClient,
        topic: str,
        *,
        partition: int | None,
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
            linger_ms=2.0,
            delivery_timeout=max(timeout, _DELIVERY_TIMEOUT_MIN),
            transactional_id=self._transactional_id,
        )
        self._producer = self._new_producer(transaction_timeout=_TRANSACTION_LONGEST)
        self._refusals = RefusalWatch(self._tell)
        self._producer._watch_writes_without_acks(self._refusals.on_write)
        self._portions = Portions(rate)
        self._uncommitted: list[OffsetRange] = []
        self._job: Import | None = None
        self._finished = 0  # inputs
        self._is_committing = False
        self._started = time.monotonic()
        self._shown = 0.0
        self._size = self.records = 0

    async def write(self, names: Sequence[str], open_input: OpenInput, first_line: int) -> str:
        """Write the inputs, and close the producer. Return what went wrong, or ""."""
        problem = ""
        try:
            await self._write(names, open_input, first_line)
        except PegelError as error:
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
        name = names[self._finished] if self._job is not None else STANDARD_INPUT
        if self._transactional_id is not None:
            outcome = await self._abort()
        else:
            outcome = await self._settle(names)
        is_named = name != STANDARD_INPUT or (self._job is not None and len(names) > 1)
        return f"{name}: " * is_named + "; ".join(filter(None, [problem, *outcome]))

    async def _write(self, names: Sequence[str], open_input: OpenInput, first_line: int) -> None:
        if self._transactional_id is not None:
            await self._within_timeout(self._begin(), "the transaction has not begun")
        for name in names:
            lines, split = open_input(name)
            self._job = job = Import(
                self._producer,
                self._topic,
                self._partition,
                split,
                1 if self._finished else first_line,
                on_written=self._on_acknowledged,
                has_acks=self._has_acks,
                portions=self._portions,
            )
            await carry_out(job, lines, self._timeout, self._tell)
            if not self.records:  # Without this, an empty input would hide a mistyped topic.
                looking = self._producer._look_up(self._topic)
                await self._within_timeout(looking, f"no broker has described {self._topic}")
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

    async def _within_timeout(self, step: Awaitable[object], failure: str) -> None:
        try:
            async with time_limit(self._timeout):
                await step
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

    async def _settle(self, names: Sequence[str]) -> list[str]:
        """Wait for the last records, and return messages on the lines and files written."""
        assert self._job is not None
        await self._job.close()
        told = [self._job.told()]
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
        now = time.monotonic()
        is_due = now - self._started >= _SHOW_AFTER and now - self._shown >= _SHOW_EVERY
        if is_due and sys.stderr.isatty():
            self._shown = now
            show_progress(
                f"{self.records:,} records, {self.records / (now - self._started):,.0f}/s"
            )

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
