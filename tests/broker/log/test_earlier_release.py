"""A directory of an earlier release is compacted by today's rules.

That release wrote no delete horizon into a tombstone whose batch kept its size, did not check
whether other replicas had it, and did not roll segments for ``max.compaction.lag.ms``.
"""

from __future__ import annotations

from dev.support.compaction_history import records_of
from dev.support.logs import NOW, PATH, Harness, config, drain, read_all
from pegel.protocol.record_batch import encode_batch, read_header
from pegel.protocol.record_batch.retain import retain_records
from pegel_broker.log import LogManager, PartitionLog
from pegel_broker.log.compaction.cleaner import Cleaner

DAY_MS = 86_400_000
VALUE = b"x" * 40
# By base offset: offsets, keys and values. Records below 8 were compacted.
SEGMENTS = {
    0: [(1, b"b", VALUE), (2, b"a", None)],
    3: [(3, b"d", VALUE), (4, b"e", VALUE)],
    5: [(5, b"f", VALUE), (6, b"c", None), (7, b"g", VALUE)],
    8: [(8, b"h", VALUE), (9, b"b", None), (10, b"z", VALUE)],
    11: [(11, b"z", VALUE), (12, b"z", VALUE)],
}
HAS_HORIZON = {2: NOW + DAY_MS}
NO_PRODUCERS = bytes.fromhex("000148674bc700000000")
FILES = {
    ".kafka_cleanshutdown": b'{"version":0,"brokerEpoch":-1}',
    "cleaner-offset-checkpoint": b"0\n1\nt 0 8\n",
    "log-start-offset-checkpoint": b"0\n0\n",
    "meta.properties": (
        b"#\ncluster.id=cluster-1\ndirectory.id=zWE-MNjxSt-Rt1hKImWx9Q\nnode.id=1\nversion=1\n"
    ),
    "recovery-point-offset-checkpoint": b"0\n1\nt 0 13\n",
    "replication-offset-checkpoint": b"0\n1\nt 0 13\n",
    "t-0/compaction": b"",
    "t-0/leader-epoch-checkpoint": b"0\n1\n0 0\n",
    "t-0/partition.metadata": b"version: 0\ntopic_id: ABEiM0RVZneImaq7zN3u_w",
    "t-0/00000000000000000013.snapshot": NO_PRODUCERS,
}


def _batch(offset: int, key: bytes, value: bytes | None) -> bytes:
    batch = encode_batch([value], keys=[key], timestamps=NOW, base_offset=offset, leader_epoch=0)
    horizon = HAS_HORIZON.get(offset)
    if horizon is None:
        return bytes(batch)
    noted = retain_records(
        batch, 0, read_header(batch), lambda *_record: True, delete_horizon_ms=horizon
    )
    assert noted is not None
    return bytes(noted)


def written() -> dict[str, bytes]:
    """All files, by their paths in the directory."""
    files = dict(FILES)
    for base, records in SEGMENTS.items():
        name = f"t-0/{base:020d}"
        files[f"{name}.log"] = b"".join(_batch(*record) for record in records)
        files[f"{name}.index"] = b""
        newest = records[0][0] - base  # the first that is as new as any
        files[f"{name}.timeindex"] = NOW.to_bytes(8, "big") + newest.to_bytes(4, "big")
        if base:
            files[f"{name}.snapshot"] = NO_PRODUCERS
    return files


async def _opened(now_ms: int, settings: dict[str, int]) -> tuple[Harness, LogManager]:
    harness = Harness()
    harness.clock.now_ms = now_ms
    harness.disk.make_directories(f"{PATH}/t-0")
    for name, data in written().items():
        harness.disk.write_file(f"{PATH}/{name}", data)
    compacted = {"cleanup.policy": "compact", "min.cleanable.dirty.ratio": 0, **settings}
    return harness, await harness.manager(config(compacted))


def _log(manager: LogManager) -> PartitionLog:
    log = manager.get("t", 0)
    assert log is not None
    assert (log.offline, log.log_end_offset) == (None, 13)
    return log


async def _offsets(log: PartitionLog) -> list[int]:
    return [record.offset for record in records_of(await read_all(log))]


async def test_tombstones_wait_for_all_replicas_and_a_new_delete_horizon() -> None:
    harness, manager = await _opened(NOW + 2 * DAY_MS, {"delete.retention.ms": DAY_MS})
    log, in_sync = _log(manager), False
    assert log.cleaned_offset == 8
    cleaner = Cleaner(harness.world, manager, lambda _topic, _partition: in_sync)
    assert await cleaner.clean_dirtiest()
    assert await _offsets(log) == list(range(2, 13)), "what the tombstone at 9 deletes is gone"
    in_sync = True
    assert await cleaner.clean(log)
    assert await _offsets(log) == list(range(3, 13)), "only the one at 2 had a horizon"
    harness.clock.now_ms += DAY_MS - 1
    assert await cleaner.clean(log)
    assert {6, 9} < set(await _offsets(log))
    harness.clock.now_ms += 1
    assert await cleaner.clean(log)
    assert await _offsets(log) == [3, 4, 5, 7, 8, 10, 11, 12]
    await manager.close()


async def test_the_active_segment_is_rolled_when_it_has_been_dirty_for_too_long() -> None:
    harness, manager = await _opened(NOW + DAY_MS, {"max.compaction.lag.ms": DAY_MS})
    log, cleaner = _log(manager), Cleaner(harness.world, manager)
    cleaner.roll_overdue()
    assert log.segments[-1].base_offset == 11
    harness.clock.now_ms += 1
    cleaner.roll_overdue()
    await drain()
    assert log.segments[-1].base_offset == 13
    assert await cleaner.clean_dirtiest()
    assert (await _offsets(log))[-2:] == [9, 12]
    await manager.close()
