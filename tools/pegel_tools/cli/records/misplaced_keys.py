"""Finds keys that a tombstone would miss, because librdkafka's partitioner has placed them.

Compaction works within a partition, so a tombstone in another one deletes nothing.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Collection, Sequence
from functools import partial
from typing import TYPE_CHECKING

from pegel.errors import PegelError
from pegel.producer.partitioner import key_partitioner
from pegel.runtime.scheduling.timeouts import time_limit

if TYPE_CHECKING:
    from pegel.client import AsyncClient

# The search of a partition covers its newest records, up to these limits.
_RECORDS_MAX, _BYTES_MAX = 500_000, 128 << 20
# All searches of a command together take at most so many seconds.
_SECONDS_MAX = 15.0
_FIRST_STRETCH = 10_000
_POLL = 0.05
_OURS, _THEIRS = key_partitioner("murmur2"), key_partitioner("crc32")

# Returns those of the keys that a search is about.
_Wanted = Callable[[Sequence[bytes | None]], Collection[bytes | None]]


class MisplacedKeys:
    """Searches each partition once for keys that Pegel's partitioner would not have put there.

    Args:
        tell: gets a note if a search was incomplete, or if a key is in both partitions.
    """

    def __init__(self, client: AsyncClient, topic: str, tell: Callable[[str], None]) -> None:
        self._client, self._topic, self._tell = client, topic, tell
        self._strangers: dict[int, set[bytes | None]] = {}
        self._seconds_left = _SECONDS_MAX

    async def find(self, keys: Sequence[bytes], count: int) -> dict[bytes, str]:
        """Return the keys that only the other partitioner finds, each with a message."""
        suspects: dict[int, dict[bytes, int]] = {}
        places = zip(keys, _OURS.partitions(keys, count), _THEIRS.partitions(keys, count))  # noqa: B905
        for key, ours, theirs in places:
            if ours is None or theirs is None or ours == theirs:
                continue
            if theirs not in self._strangers:
                wanted = partial(_strangers, partition=theirs, count=count)
                self._strangers[theirs] = await self._present(theirs, wanted)
            if key in self._strangers[theirs]:
                suspects.setdefault(ours, {})[key] = theirs
        missed = {}
        for ours, found in suspects.items():
            present = await self._present(ours, set(found).intersection)
            for key, theirs in found.items():
                if key not in present:
                    missed[key] = _missed(key, ours, theirs)
                    continue
                self._strangers[theirs].discard(key)
                self._tell(
                    "a key is also in the partition that librdkafka chooses; to delete it there "
                    "too, write the tombstones again with --partitioner crc32"
                )
        return missed

    async def _present(self, partition: int, wanted: _Wanted) -> set[bytes | None]:
        """Return the wanted keys whose latest record in the partition has a value."""
        has_value: dict[bytes | None, bool] = {}
        began, why = time.monotonic(), "the topic is too large"
        is_complete = False
        try:
            async with time_limit(max(0.0, self._seconds_left)):
                is_complete = await self._search(partition, wanted, has_value)
        except PegelError as error:
            why = str(error)
        except TimeoutError:
            why = "it takes too long"
        self._seconds_left -= time.monotonic() - began
        if not is_complete:
            self._tell(
                f"not all records were searched for the keys to delete ({why}); if "
                "confluent-kafka or kcat has written the keys, use --partitioner crc32"
            )
        return {key for key, is_there in has_value.items() if is_there}

    async def _search(
        self, partition: int, wanted: _Wanted, has_value: dict[bytes | None, bool]
    ) -> bool:
        """Read ever larger stretches from the end; return whether the start was reached.

        Offsets do not tell how many records there are, because compaction leaves gaps.
        """
        async with self._client.consumer(
            partitions=[(self._topic, partition)],
            offset_reset="earliest",
            isolation="read_committed",
            max_wait=_POLL,
        ) as consumer:
            ((tp, start),) = (await consumer.beginning_offsets()).items()
            end = (await consumer.end_offsets())[tp]
            length, records, size = _FIRST_STRETCH, 0, 0
            while end > start:
                if records >= _RECORDS_MAX or size >= _BYTES_MAX:
                    return False
                first, older = max(start, end - length), {}
                consumer.seek(tp, first)
                while not consumer.reached({tp: end}):
                    if (batch := await consumer.next_batch(timeout=_POLL)) is None:
                        continue
                    records += len(batch)
                    size += sum(map(len, filter(None, batch.values)))
                    if chosen := wanted(batch.keys):
                        pairs = zip(batch.keys, batch.values, strict=True)
                        older.update({k: value is not None for k, value in pairs if k in chosen})
                has_value.update(older | has_value)
                end, length = first, 2 * length
        return True


def _strangers(keys: Sequence[bytes | None], partition: int, count: int) -> set[bytes | None]:
    places = zip(keys, _OURS.partitions(keys, count), strict=True)
    return {key for key, ours in places if ours is not None and ours != partition}


def _missed(key: bytes, ours: int, theirs: int) -> str:
    return (
        f"would not delete the key {key.decode(errors='backslashreplace')!r:.100}: the key is in "
        f"partition {theirs}, where confluent-kafka and kcat put it, but the tombstone would go to "
        f"partition {ours}; add --partitioner crc32, or --partitioner murmur2 to write it there "
        "all the same"
    )
