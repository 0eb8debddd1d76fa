"""``pegel consume --latest``: keeps the present record of each key. Pure."""

from __future__ import annotations

from collections.abc import Iterator
from operator import itemgetter

from pegel.protocol.record_batch.batch import BatchHeader
from pegel.protocol.record_batch.columns import RecordColumns, RecordHeaders
from pegel.types import ConsumerBatch

_BATCH_RECORDS = 5_000
# The offset, timestamp, key, value and headers of a record.
_Record = tuple[int, int, bytes | None, bytes | None, RecordHeaders]


class LatestRecords:
    """Within a partition, the highest offset counts; between partitions, the later timestamp.

    Attributes:
        without_key: how many records had no key; they are left out.
        in_several_partitions: how many keys ``batches`` has found in more than one partition.
    """

    def __init__(self) -> None:
        self._topics: dict[str, dict[int, dict[bytes | None, _Record]]] = {}
        self._header: BatchHeader | None = None
        self.without_key = self.in_several_partitions = 0

    def add(self, batch: ConsumerBatch) -> None:
        """Take the next records of a partition."""
        self._header = batch.columns.header
        latest = self._topics.setdefault(batch.topic, {}).setdefault(batch.partition, {})
        columns = batch.offsets, batch.timestamps, batch.keys, batch.values, batch.headers
        latest.update(zip(batch.keys, zip(*columns, strict=True), strict=True))
        if latest.pop(None, None) is not None:
            self.without_key += batch.keys.count(None)

    def batches(self) -> Iterator[ConsumerBatch]:
        """Yield the records of the keys that are not deleted, by topic, partition and offset."""
        for topic, partitions in sorted(self._topics.items()):
            self._drop_outdated(partitions)
            for partition, latest in sorted(partitions.items()):
                records = [record for record in latest.values() if record[3] is not None]
                records.sort(key=itemgetter(0))
                for start in range(0, len(records), _BATCH_RECORDS):
                    assert self._header is not None
                    columns = map(list, zip(*records[start : start + _BATCH_RECORDS], strict=True))
                    yield ConsumerBatch(topic, partition, RecordColumns(self._header, *columns))

    def _drop_outdated(self, partitions: dict[int, dict[bytes | None, _Record]]) -> None:
        """A key moves to another partition if the topic grows, or if the partitioner changes."""
        homes: dict[bytes | None, dict[bytes | None, _Record]] = {}
        moved = set()
        for _, latest in sorted(partitions.items()):
            for key in homes.keys() & latest.keys():
                moved.add(key)
                older = latest if latest[key][1] < homes[key][key][1] else homes[key]
                del older[key]
            homes.update(dict.fromkeys(latest, latest))
        self.in_several_partitions += len(moved)
