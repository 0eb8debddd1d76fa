"""A coordinator that loads a compacted log has the same state as one that followed it."""

from __future__ import annotations

from uuid import UUID

import pytest

from dev.support.compaction_history import History, records_of, table_of
from dev.support.logs import read_all
from pegel.protocol.record_batch.batch import iter_batches
from pegel_broker.coordinator.group.offsets import CommittedOffset, OffsetTable
from pegel_broker.coordinator.runtime.effects import Record
from pegel_broker.coordinator.runtime.replaying import replay_batches


class Offsets:
    """Offsets of a group; metadata stands for the value of a record."""

    def __init__(self) -> None:
        self.table = OffsetTable()

    def replay(self, record: Record) -> None:
        number = int(record.key.removeprefix(b"key-"))
        if record.value is None:
            self.table.remove("t", number)
        else:
            self.table.put("t", number, _offset(record.value))

    def replay_open(self, producer_id: int, record: Record) -> None:
        if record.value is None:  # no coordinator writes a tombstone in a transaction
            record = record._replace(value=b"")
        number = int(record.key.removeprefix(b"key-"))
        self.table.put_open(producer_id, "t", number, _offset(record.value or b""))

    def replay_end(self, producer_id: int, *, committed: bool) -> None:
        self.table.end(producer_id, committed=committed)

    def known(self) -> dict[bytes, bytes]:
        return {
            b"key-%d" % number: offset.metadata.encode("latin-1")
            for _, number, offset in self.table
            if offset.metadata
        }


def _offset(value: bytes) -> CommittedOffset:
    return CommittedOffset(0, -1, value.decode("latin-1"), 0, -1, UUID(int=0))


class Loaded(History):
    """Loads the fully compacted log as well, a few batches at a time."""

    times = 0

    async def catch_up(self) -> None:
        await super().catch_up()
        for replica in self.replicas:
            data = bytes(await read_all(replica.log))
            cuts = [at for at, _ in iter_batches(data)][:: self.random.choice((1, 3, 1000))]
            offsets = Offsets()
            for start, end in zip(cuts, [*cuts[1:], len(data)], strict=True):
                await replay_batches(offsets, [memoryview(data)[start:end]])  # type: ignore[arg-type]
            assert offsets.known() == table_of(records_of(data))
            self.times += 1


@pytest.mark.parametrize("seed", range(3))
async def test_transactions_survive_compaction(seed: int) -> None:
    history = Loaded(seed)
    await history.run(80)
    assert history.times == 9
