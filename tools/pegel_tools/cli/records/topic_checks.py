"""Finds out, before records are sent, that the topic would refuse them or that they would miss."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING

from pegel.config import MAX_BATCH_BYTES
from pegel.errors import PegelError
from pegel.producer.lines import Columns, Split, WrongLineError
from pegel.protocol.record_batch.kernel import pair_sizes

if TYPE_CHECKING:
    from pegel.client import AsyncClient
    from pegel_tools.cli.records.misplaced_keys import MisplacedKeys

# Nobody limits batches to less, so the topic's settings are not needed for smaller records.
_ALWAYS_FITS = 1024
# A batch of one record is at least so much larger than the record's key and value.
_OVERHEAD = 68
# With escapes, base64 or a schema, a line may be so many times as long as its record.
_LINE_PER_RECORD = 8


def line_numbers(lines: list[bytes], before: int, records: int) -> Sequence[int]:
    """The line of each record, or nothing if in doubt. Some formats skip blank lines."""
    if records == len(lines):
        return range(before + 1, before + 1 + records)
    numbers = [number for number, line in enumerate(lines, before + 1) if line.strip()]
    return numbers if len(numbers) == records else ()


class TopicChecks:
    """Asks for the topic's settings only when a record gives cause to.

    A user who may not read the settings learns of such records from the broker.

    Args:
        partition_count: looks up how many partitions the topic has.
        has_partition: the user has chosen the partition of all records.
        misplaced: searches for the keys of tombstones; None if the user has chosen their place.
    """

    def __init__(
        self,
        client: AsyncClient,
        topic: str,
        partition_count: Callable[[], Awaitable[int]],
        *,
        is_compressed: bool,
        has_partition: bool,
        misplaced: MisplacedKeys | None,
    ) -> None:
        self._client, self._topic, self._partition_count = client, topic, partition_count
        self._is_compressed, self._has_partition = is_compressed, has_partition
        self._misplaced = misplaced
        self._settings: dict[str, str | None] | None = None

    async def longest_line(self) -> int:
        """Return the bytes beyond which a line surely is no record of this topic."""
        return min(MAX_BATCH_BYTES, _LINE_PER_RECORD * await self._largest_batch())

    async def largest_record(self) -> int:
        """Return the bytes that a key and a value may have together."""
        return await self._largest_batch() - _OVERHEAD

    async def records(self, split: Split, lines: list[bytes], before: int) -> Columns:
        """Return the records of these lines.

        Raises:
            WrongLineError: a line is wrong, but not necessarily the first such line.
            PegelError: the cluster does not respond.
        """
        columns = split(lines, before)
        if not columns.values:
            return columns
        longest = max(pair_sizes(columns.values, columns.keys, 0))
        wrong = await self._too_large(columns, longest) if longest > _ALWAYS_FITS else None
        wrong = wrong or await self._without_key(columns) or await self._wrong_partition(columns)
        if wrong and (numbers := line_numbers(lines, before, len(columns.values))):
            raise WrongLineError(numbers[wrong[0]], wrong[1])
        return columns

    async def _too_large(self, columns: Columns, longest: int) -> tuple[int, str] | None:
        limit = await self._largest_batch()
        if longest + _OVERHEAD <= limit:
            return None
        for index, value in enumerate(columns.values):
            key = columns.keys[index] if columns.keys else None
            if (size := len(value or b"") + len(key or b"") + _OVERHEAD) > limit:
                return index, (
                    f"is too large: its record takes {size:,} bytes, and max.message.bytes of "
                    f"topic {self._topic!r} is {limit:,}; raise that with `pegel topics configs "
                    f"{self._topic} --set max.message.bytes=N`, or try --compression zstd"
                )
        return None

    async def _without_key(self, columns: Columns) -> tuple[int, str] | None:
        """If no record has a key, the broker refuses the first one, so nothing is written."""
        if not columns.keys or all(columns.keys) or None not in columns.keys:
            return None
        if "compact" not in (await self._setting("cleanup.policy") or ""):
            return None
        return columns.keys.index(None), f"has no key, but topic {self._topic!r} is compacted"

    async def _wrong_partition(self, columns: Columns) -> tuple[int, str] | None:
        if self._has_partition:
            return None
        highest = max(filter(None, columns.partitions or ()), default=0)
        if columns.partitions and highest and highest >= (count := await self._partition_count()):
            return columns.partitions.index(highest), (
                f"names partition {highest}, but topic {self._topic!r} has only {count}; give it "
                f"as many partitions as the original has (`pegel topics grow {self._topic} "
                f"--partitions N`, at least {highest + 1}), or write everything to one partition "
                "with --partition 0"
            )
        if self._misplaced is None or not columns.keys or all(columns.values):
            return None
        places = columns.partitions or [None] * len(columns.keys)
        records = enumerate(zip(columns.keys, columns.values, places, strict=True))
        tombstones = {
            key: index
            for index, (key, value, partition) in reversed(list(records))
            if key and value is None and partition is None
        }
        if not tombstones:
            return None
        missed = await self._misplaced.find(list(tombstones), await self._partition_count())
        return min(((tombstones[key], why) for key, why in missed.items()), default=None)

    async def _largest_batch(self) -> int:
        limit = None if self._is_compressed else await self._setting("max.message.bytes")
        return MAX_BATCH_BYTES + _OVERHEAD if limit is None else int(limit)

    async def _setting(self, name: str) -> str | None:
        if self._settings is None:
            await self._partition_count()
            self._settings = {}
            with suppress(PegelError):
                entries = await self._client.admin.describe_config("topic", self._topic)
                self._settings = {entry.name: entry.value for entry in entries}
        return self._settings.get(name)
