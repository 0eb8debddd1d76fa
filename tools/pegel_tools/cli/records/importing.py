"""Writes input lines, and knows which of them were written however the command ends."""

from __future__ import annotations

import asyncio
import time
from collections import deque
from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, NamedTuple

from pegel.errors import BrokerError, DeliveryTimeoutError, PegelError, RecordTooLargeError
from pegel.producer.batch import failed_parts
from pegel.producer.checks import unchanged_timestamps
from pegel.producer.lines import Columns, Split, WrongLineError
from pegel.producer.partitioner import grouped
from pegel.text.plurals import counted, joined, span
from pegel_tools.cli.records.input_lines import InputLines
from pegel_tools.cli.records.portions import Portions
from pegel_tools.cli.records.topic_checks import TopicChecks, line_numbers
from pegel_tools.cli.shared.options import arguments_checked

if TYPE_CHECKING:
    from pegel.producer.batch import ManyDelivery
    from pegel.producer.producer import Producer
    from pegel.types import OffsetRange

# Acknowledgements are checked at most this many calls late, so that a failure ends the command
# early.
_UNCHECKED_CALLS = 256
# After this many seconds without an acknowledgement, the command says what it is waiting for.
_TELL_AFTER, _LOOK_EVERY = 2.0, 0.1
# No more time counts between two looks: while this process stood still, as after Ctrl-Z, an
# acknowledgement may have arrived that it has yet to read.
_LOOK_MAX = 0.5
# Seconds for which the command goes on after a signal; a container is killed after ten.
_AFTER_SIGNAL = 7.0
# Runs of refused lines that a message lists; the other lines are counted.
_RUNS_MAX = 50


class _Sent(NamedTuple):
    """Lines that were sent but not yet acknowledged.

    Attributes:
        through: once these are acknowledged, all lines up to this one are; 0 if others are needed
            too.
        last: the last of these lines.
        numbers: the line of each record in ``columns``; empty if that is not known.
    """

    delivery: ManyDelivery
    through: int
    last: int
    columns: Columns
    numbers: Sequence[int]

    def longest(self) -> int:
        """The line of the largest record."""
        records = _records(self.columns.keys or (), self.columns.values, range(len(self.numbers)))
        sizes = [len(key or b"") + len(value or b"") for key, value in records]
        return self.numbers[sizes.index(max(sizes))] if sizes else 0

    def may_be_partly_written(self) -> bool:
        """If a broker refused some records of a call, other batches may still be written."""
        failed = failed_parts(self.delivery)
        refused = sum(count for batch, _, count in failed if isinstance(batch.error, BrokerError))
        return self.delivery.was_sent and refused < self.delivery.count

    def refused_lines(self) -> list[int]:
        """The lines that brokers refused; empty unless all the others are surely written."""
        refused: list[tuple[bytes | None, bytes | None]] = []
        for batch, first, count in failed_parts(self.delivery):
            if not isinstance(batch.error, BrokerError) or batch.maybe_written:
                return []
            refused += _records(batch.keys, batch.values, range(first, first + count))
        # The producer regroups records by partition, so they are recognized by their content.
        wanted = set(refused)
        records = _records(self.columns.keys or (), self.columns.values, range(len(self.numbers)))
        found = [n for n, record in zip(self.numbers, records, strict=True) if record in wanted]
        return found if len(found) == len(refused) else []


def _records(
    keys: Sequence[bytes | None], values: Sequence[bytes | None], indexes: range
) -> list[tuple[bytes | None, bytes | None]]:
    return [(keys[i] if i < len(keys) else None, values[i]) for i in indexes]


def _name_lines(numbers: Sequence[int]) -> str:
    """``line 5``, or ``lines 5, 7 to 9 and 12``."""
    runs: list[range] = []
    for number in sorted(numbers):
        start = runs.pop().start if runs and runs[-1].stop == number else number
        runs.append(range(start, number + 1))
    names = [f"{run[0]} to {run[-1]}" if len(run) > 1 else str(run[0]) for run in runs[:_RUNS_MAX]]
    if more := sum(map(len, runs[_RUNS_MAX:])):
        names.append(f"{more:,} more")
    return f"{'lines' if len(numbers) > 1 else 'line'} {joined(names)}"


async def valid_records(
    split: Split, checks: TopicChecks | None, lines: list[bytes], before: int
) -> tuple[list[bytes], Columns, WrongLineError | None]:
    """Return the lines before the first wrong one, their records, and what is wrong."""
    wrong = None
    while True:
        try:
            if checks is None:
                return lines, split(lines, before), wrong
            return lines, await checks.records(split, lines, before), wrong
        except WrongLineError as error:
            wrong, lines = error, lines[: error.line - before - 1]


class Import:
    """Sends lines, counted from 1, and keeps track of their state.

    Attributes:
        written: all lines up to this one are acknowledged.
        sent: no line after this one has been sent.
        close_timeout: seconds to wait for unacknowledged lines when the command ends.
    """

    def __init__(
        self,
        producer: Producer,
        topic: str,
        partition: int | None,
        split: Split,
        first_line: int,
        *,
        on_written: Callable[[OffsetRange], None] = lambda _: None,
        has_acks: bool = True,
        portions: Portions | None = None,
        checks: TopicChecks | None = None,
    ) -> None:
        self._checks = checks
        self._portions = portions or Portions()
        self._outcome = "is written" if has_acks else "is sent (--acks 0 confirms nothing)"
        self._on_written = on_written
        self._producer, self._topic, self._partition = producer, topic, partition
        self._split = split
        self._before = first_line - 1
        self._unchecked: deque[_Sent] = deque()
        self._too_large = 0  # the line that a broker rejected because of its size
        # Lines after ``written`` and up to this one may have been written; 0: there are none.
        self._in_doubt = 0
        self._refused: list[int] = []  # empty unless all other lines up to ``sent`` are written
        self._is_all_sent = False
        self.written = self.sent = self._before
        self.close_timeout = 10.0
        self.acknowledged = 0
        self.size = 0

    async def write(self, lines: InputLines) -> None:
        """Write all lines, or those before the first invalid one.

        Raises:
            PegelError: a line is not a valid record, or was not written.
        """
        wrong: PegelError | None = None
        while wrong is None and not lines.is_stopped:
            try:
                chunk = await lines.next()
            except PegelError as error:
                wrong = error
                break
            if not chunk:
                self._is_all_sent = not lines.is_stopped
                break
            wrong = await self._write_chunk(chunk, lines)
        while self._unchecked:
            await self._check()
        if wrong is not None:
            raise wrong
        if lines.count < self._before:
            there = counted(lines.count, "line")
            raise PegelError(
                f"the input has only {there}, so --from-line {self._before + 1} writes nothing"
            )

    async def _write_chunk(self, chunk: list[bytes], lines: InputLines) -> PegelError | None:
        """Send the lines before the first invalid one; returns what is wrong with that one."""
        before = lines.count - len(chunk)
        start = max(0, self._before - before)
        while start < len(chunk):
            if pause := self._portions.pause(time.monotonic()):
                await lines.pause(pause)
            if lines.is_stopped:
                break
            portion = self._portions.take(chunk, start)
            if wrong := await self._write_portion(portion, before + start):
                return wrong
            start += len(portion)
            # The first records wait for connections and logins, which parsing would slow down.
            while self._unchecked and (
                self._unchecked[0].delivery.done
                or len(self._unchecked) > _UNCHECKED_CALLS
                or (not self.acknowledged and start < len(chunk))
            ):
                await self._check()
        return None

    async def _write_portion(self, portion: list[bytes], before: int) -> PegelError | None:
        began = time.monotonic()
        portion, columns, wrong = await valid_records(self._split, self._checks, portion, before)
        self._portions.on_parsed(len(portion), columns, began, time.monotonic())
        self.size += sum(map(len, portion))
        if columns.values:
            calls, through = len(self._unchecked), before + len(portion)
            numbers = line_numbers(portion, before, len(columns.values))
            try:
                await self._send(columns, numbers, through)
            except (asyncio.CancelledError, PegelError) as error:
                if isinstance(error, asyncio.CancelledError) or len(self._unchecked) > calls:
                    self.sent = self._in_doubt = through
                raise
            self.sent = through
        return wrong

    async def _send(self, columns: Columns, numbers: Sequence[int], through: int) -> None:
        """Make one call per partition that the records name, or a single one if they name none."""
        if self._partition is not None or columns.partitions is None:
            await self._send_to(self._partition, columns, numbers, through, through)
            return
        chosen = grouped(columns.partitions)
        # Begin with the highest partition: if it exists, all do, and nothing is sent before that is
        # known.
        order = sorted(chosen, key=lambda partition: -1 if partition is None else partition)
        for partition in reversed(order):
            done = through if partition == order[0] else 0
            records, lines = columns, numbers
            if len(chosen) > 1:
                records = columns.of(chosen[partition])
                lines = [numbers[index] for index in chosen[partition]] if numbers else ()
            await self._send_to(partition, records, lines, done, through)

    async def _send_to(
        self,
        partition: int | None,
        columns: Columns,
        numbers: Sequence[int],
        through: int,
        last: int,
    ) -> None:
        now = time.time_ns() // 1_000_000
        timestamps = [now if at is None else at for at in columns.timestamps or ()]
        with arguments_checked():
            delivery = await self._producer.send_many_soon(
                self._topic,
                columns.values,
                keys=columns.keys,
                headers=columns.headers,
                partition=partition,
                timestamps=unchanged_timestamps(timestamps) or None,
            )
        self._unchecked.append(_Sent(delivery, through, last, columns, numbers))

    async def _check(self) -> None:
        sent = self._unchecked[0]
        try:
            result = await sent.delivery
        except PegelError as error:
            if isinstance(error, RecordTooLargeError):
                self._too_large = self._too_large or sent.longest()
            # The user knows lines, not the calls that this command makes.
            notes = getattr(error, "__notes__", ())
            error.__notes__ = [note for note in notes if "records of the call" not in note]
            raise
        self._unchecked.popleft()
        self.acknowledged += result.count
        self.written = max(self.written, sent.through)
        for written in result.ranges:
            self._on_written(written)

    async def close(self) -> None:
        """Close the producer, and settle the remaining lines."""

        async def close_producer() -> None:
            with suppress(PegelError):  # reported with the state of the lines
                await self._producer.close(timeout=self.close_timeout)

        # A cancelled wait is resumed first, or the producer would log that failure too.
        await asyncio.gather(self.settle(), close_producer())

    async def settle(self) -> None:
        """Wait for the remaining lines, and find out what became of them."""
        written = None
        is_certain = not self._in_doubt
        refused: list[int] = []
        while self._unchecked:
            sent = self._unchecked[0]
            try:
                await self._check()
                if written is not None:
                    self._in_doubt = max(self._in_doubt, sent.last)
            except PegelError:
                written = self.written if written is None else written
                lines = sent.refused_lines()
                refused += lines
                is_certain = is_certain and bool(lines)
                if sent.may_be_partly_written():
                    self._in_doubt = max(self._in_doubt, sent.last)
                self._unchecked.popleft()
        self.written = self.written if written is None else written
        self._refused = refused if is_certain else []

    def too_large_line(self) -> str:
        """Which line a broker has rejected because of its size; "" if none."""
        return f"that is line {self._too_large:,}" if self._too_large else ""

    def told(self) -> str:
        """What was written, and how to continue; "" if nothing was sent."""
        # Continuing at the first refused line would repeat later lines, or fail again.
        if self._refused and (self._in_doubt or (self._too_large and self.acknowledged)):
            return self._told_refused()
        if self._too_large:
            return f"{self.too_large_line()}; {self._told_written()}"
        return self._told_written()

    def _told_refused(self) -> str:
        which = "those lines" if len(self._refused) > 1 else "that line"
        told = (
            f"everything up to line {self.sent:,} {self._outcome} except "
            f"{_name_lines(self._refused)}: fix the cause, then send only {which} again"
        )
        if self._is_all_sent:
            return told
        return f"{told}; if the input has more lines, continue with --from-line {self.sent + 1}"

    def _told_written(self) -> str:
        if self.sent == self._before:
            return ""
        nothing = self.written == self._before
        done = f"everything up to line {self.written:,} {self._outcome}"
        if not self._in_doubt:
            next_line = self.written + 1
            return (
                "nothing was written"
                if nothing
                else f"{done}: continue with --from-line {next_line}"
            )
        count = self._in_doubt - self.written
        doubtful = f"line {self._in_doubt:,}"
        if count > 1:
            doubtful = f"some of the lines {self.written + 1:,} to {self._in_doubt:,}"
        return (
            (f"{doubtful} may be written" if nothing else f"{done}, and {doubtful} may be")
            + f": check with `pegel consume {self._topic} --offset -{count} --exit-at-end`, then "
            "continue at line N with --from-line N"
        )

    def oldest_unacknowledged(self) -> ManyDelivery | None:
        return next((s.delivery for s in self._unchecked if not s.delivery.done), None)

    def obstacle(self) -> str:
        """Why nothing is being acknowledged, and which commands tell more."""
        why = self._producer.obstacle() or "the broker does not answer"
        return f"{why}; see `pegel explain {self._topic}` and `pegel cluster health`"

    def is_throttled(self) -> bool:
        return self._producer.is_throttled()


async def carry_out(
    job: Import, lines: InputLines, timeout: float, tell: Callable[[str], None]
) -> None:
    """Write everything, unless the oldest unacknowledged lines stay so for ``timeout`` seconds.

    When cancelled, it stops reading and waits up to ``_AFTER_SIGNAL`` seconds for what was
    already sent. ``tell`` gets the reasons for long waits.

    Raises:
        DeliveryTimeoutError: nothing is being acknowledged; it says why.
        PegelError: writing failed.
    """
    writing = asyncio.ensure_future(job.write(lines))
    try:
        await _watch(job, writing, timeout, tell)
    except asyncio.CancelledError:
        lines.stop()
        job.close_timeout = 0.0
        await asyncio.wait({writing}, timeout=_AFTER_SIGNAL)
        raise
    finally:
        writing.cancel()
        await asyncio.wait({writing})
        failed = None if writing.cancelled() else writing.exception()
    if failed is not None:
        raise failed


async def _watch(
    job: Import, writing: asyncio.Future[None], timeout: float, tell: Callable[[str], None]
) -> None:
    """Wait until writing ends. Raises DeliveryTimeoutError."""
    oldest, waited, told = None, 0.0, ""
    reported_quota = False
    looked = time.monotonic()
    while not (await asyncio.wait({writing}, timeout=_LOOK_EVERY))[0]:
        before, looked = looked, time.monotonic()
        found = job.oldest_unacknowledged()
        if found is None or found is not oldest:
            oldest, waited = found, 0.0
            continue
        if job.is_throttled():  # it will continue, however long that takes
            waited = 0.0
            if not reported_quota:
                tell(
                    "throttled, as this client is above its quota; it will continue by itself "
                    "(see `pegel quotas list`)"
                )
                reported_quota = True
            continue
        waited, why = waited + min(looked - before, _LOOK_MAX), job.obstacle()
        if waited >= timeout:
            job.close_timeout = 0.0
            raise DeliveryTimeoutError(f"no acknowledgement within {span(timeout)}: {why}")
        if waited >= _TELL_AFTER and why != told:
            tell(f"waiting for an acknowledgement: {why}")
            told = why
