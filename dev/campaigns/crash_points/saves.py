"""Crash points of saves and truncations: what recovery trusts without reading it must be right.

After each crash, the log is loaded twice: as it is, and from its ``.log`` files alone. Both must
know the same producers, aborted transactions, leader epochs and timestamps.
"""

from __future__ import annotations

import asyncio
import errno
import itertools
from dataclasses import replace
from random import Random
from unittest.mock import patch

from dev.campaigns.crash_points.tally import POINTS, Tally, require
from dev.support.logs import NOW, TOPIC_ID, Harness, admit, config, drain, read_all, settle
from dev.support.memory_disk import MemoryDisk
from pegel.protocol.record_batch.batch import iter_batches
from pegel.protocol.record_batch.control import EndMarker
from pegel.protocol.record_batch.encode import encode_batch
from pegel_broker.log import LogDirectoryError, PartitionLog
from pegel_broker.log.directory import checkpointing, save_turns
from pegel_broker.log.errors import LogError
from pegel_broker.log.loading import epoch_check
from pegel_broker.log.producers import replay
from pegel_broker.log.segments.recovery import BATCH_COST
from pegel_broker.log.write import saving

_DERIVED = (".index", ".timeindex", ".txnindex", ".snapshot", "leader-epoch-checkpoint")
ENDS = ("kill", "power", "some", "zeros")


def crash_around_saves(seed: int, stride: int = 1) -> Tally:
    """The process or the host dies before each disk call of a random history."""

    async def main() -> Tally:
        tally = Tally(f"saves and truncations, seed {seed}, a crash at each disk call")
        for number, end in enumerate(ENDS):
            for stop in itertools.count(number % stride, stride):
                harness = await _run_until(seed, stop)
                if harness is None:
                    break
                _crash(harness, end, Random(stop))
                if POINTS.wanted(where := f"seed {seed}, {end} at {stop}"):
                    tally.take(await _compare(harness.disk, seed, end != "kill", where))
        return tally

    with (
        patch.object(saving, "TAIL_COST", 3 * BATCH_COST),
        patch.multiple(save_turns, INTERVAL=0, URGENT_INTERVAL=0),
        patch.multiple(replay, REFILL_BYTES=0, PACK_AFTER=4),
        patch.object(checkpointing, "FEW_EPOCHS", 1),
        patch.object(epoch_check, "FEW_EPOCHS", 1),
    ):
        return asyncio.run(main())


def _settings(seed: int):
    # Syncs for each batch move the recovery point past what has been saved.
    return config(segment_bytes=1500, index_interval_bytes=100, write_caching=not seed % 2)


async def _run_until(seed: int, stop: int) -> Harness | None:
    """The state when disk call number ``stop`` fails; None if the history has fewer."""
    harness, random, calls = Harness(), Random(seed), itertools.count()

    def fault(_call: str, path: str) -> None:
        if next(calls) >= stop:
            raise OSError(errno.EIO, "the crash", path)

    manager = await harness.manager(_settings(seed))
    log = manager.create("t", 0, TOPIC_ID)
    await drain(20)
    harness.disk.fault = fault
    try:
        for step in range(30):
            _append(log, random, epoch=step // 4)
            await settle(log)
            await drain(8)
            if step % 8 == 7:
                await log.truncate_to(log.log_end_offset - random.randint(1, 8))
            if step % 3 == 0:
                log.checkpoints.write_checkpoints()
    except LogError:
        pass
    manager.directories[0].fail("the end")
    return harness if next(calls) > stop else None


def _append(log: PartitionLog, random: Random, epoch: int) -> None:
    producer_id = random.randrange(3)
    known = log.producers.store.get(producer_id)
    if known is not None and known.transaction_first_offset >= 0 and random.random() < 0.7:
        log.append_marker(EndMarker(producer_id, 0, random.random() < 0.3, 0), epoch, NOW)
        return
    admit(log, producer_id)
    records = encode_batch(
        [b"x" * random.randrange(80)] * random.randint(1, 2),
        timestamps=NOW + random.randrange(1000),
        producer_id=producer_id,
        producer_epoch=0,
        base_sequence=known.batches[-1].last_sequence + 1 if known and known.batches else 0,
        transactional=True,
    )
    log.append_as_leader(records, epoch, NOW)


def _crash(harness: Harness, end: str, random: Random) -> None:
    disk = harness.disk
    harness.kill()
    disk.fault = None
    sizes = {path: len(node.data) for path, node in disk.files.items()}
    if end != "kill":
        disk.crash(None if end == "power" else random)
    if end == "zeros":  # the file system had stored the new size, but not all data
        for path, node in disk.files.items():
            node.data += bytes(max(0, sizes.get(path, 0) - len(node.data)))


async def _compare(disk: MemoryDisk, seed: int, page_cache_lost: bool, where: str) -> str:
    bare = disk.copy()
    for path in [path for path in bare.files if path.endswith(_DERIVED)]:
        bare.remove(path)
    found = await _knowledge(disk, seed, page_cache_lost, where)
    expected = await _knowledge(bare, seed, page_cache_lost, where)
    for name, value in expected.items():
        require(found[name] == value, f"{where}: {name} are {found[name]}, not {value}")
    return "as if everything were read"


async def _knowledge(disk: MemoryDisk, seed: int, page_cache_lost: bool, where: str) -> dict:
    harness = Harness(disk=disk)
    try:
        manager = await harness.manager(_settings(seed), page_cache_lost=page_cache_lost)
    except LogDirectoryError as error:
        require(False, f"{where}: {error}")
    log = manager.get("t", 0)
    require(log is not None and log.offline is None, f"{where}: refused: {log and log.offline}")
    content = await read_all(log)
    times = sorted({header.max_timestamp for _, header in iter_batches(content)})
    # The batches do not show when the broker wrote them, so only compare whether a time is known.
    producers = {
        producer_id: replace(one, transaction_written_ms=min(one.transaction_written_ms, 0))
        for producer_id, one in log.producers.store.freeze().items()
    }
    knowledge = {
        "batches": content,
        "producers": producers,
        "aborted transactions": bytes(log.state.aborted),
        "epochs": log.epochs.entries(),
        "largest timestamps": [segment.max_timestamp for segment in log.segments],
        "offsets by time": [await log.offset_for_timestamp(time) for time in times],
    }
    manager.directories[0].fail("the end")
    return knowledge
