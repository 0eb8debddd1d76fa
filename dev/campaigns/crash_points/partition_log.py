"""Crash points of a broker's log directory: every byte of every file.

Whatever happens to one file, the next start either serves exactly what was written (or a prefix of
it, if the file with the newest batch has a torn end), or rejects the log or the whole directory
with a reason that names the file. Committed records are never truncated, and none are invented.
"""

from __future__ import annotations

import asyncio
import errno
import random
from typing import Literal

from dev.campaigns.crash_points.tally import POINTS, Tally, require
from dev.support.logs import NOW, PATH, TOPIC_ID, Harness, batch, config, drain, read_all, settle
from dev.support.memory_disk import MemoryDisk
from pegel.protocol.record_batch.batch import check_batch, iter_batches
from pegel.protocol.record_batch.compression import CorruptBatchError
from pegel.runtime.disks.reserved_space import RESERVED_SPACE_FILE
from pegel_broker.log import LogDirectoryError, LogManager
from pegel_broker.log.checkpoint_files import (
    LOG_START_FILE,
    META_PROPERTIES_FILE,
    PARTITION_METADATA_FILE,
)
from pegel_broker.log.errors import LogError

SETTINGS: dict[str, int | str] = {"segment_bytes": 700, "index_interval_bytes": 150}
COMMITTED = 20  # offsets below it were checkpointed as committed
SYNCED = 28  # offsets below it are on the disk, and the checkpoint says so: amid the last segment
_CHECKPOINT = "recovery-point-offset-checkpoint"
# The first file announces the journal, and the second has the id by which it names the log.
_NEEDED_FOR_REPLAY = (META_PROPERTIES_FILE, PARTITION_METADATA_FILE)
End = Literal["clean stop", "kill", "loss of power"]
# Bytes of a batch that no checksum covers: its base offset and length are checked differently, and
# the leader sets the leader epoch.
_EPOCH_AT = range(12, 16)
_LENGTH_AT = range(8, 12)  # a last batch that seems to continue looks torn


async def written(end: End) -> tuple[MemoryDisk, bytes]:
    """A log with two leader epochs, an idempotent producer and several segments, and its content.

    Its last batch is synced only in the journal, so a power failure takes it from the segment.
    """
    harness = Harness()
    manager = await harness.manager(config(**SETTINGS))
    log = manager.create("t", 0, TOPIC_ID)
    for number in range(15):
        records = batch(2, fill=b"%d" % number, producer=(7, 0, 2 * number), timestamp=NOW + number)
        log.append_as_leader(records, 1 + number // 7, NOW)
        await settle(log)
        if log.log_end_offset == SYNCED:
            await log.flush()
    log.high_watermark = COMMITTED
    log.checkpoints.write_files()
    log.checkpoints.write_checkpoints()
    await drain()
    content = await read_all(log)
    if end == "clean stop":
        await manager.close()
    elif end == "kill":
        harness.kill()
    else:
        harness.lose_power()
    return harness.disk, content


async def _stays_refused(harness: Harness, manager: LogManager, why: str) -> None:
    """Checks that a clean shutdown and a kill change nothing.

    The position may become more precise: a start after a clean shutdown verifies no checksums, but
    the next one does.
    """
    file = why.partition(": ")[0]
    for end in ("shutdown", "kill"):
        if end == "shutdown":
            await manager.close()
        else:
            harness.kill()
        manager = await harness.manager(config(**SETTINGS))
        log = manager.get("t", 0)
        again = None if log is None else log.offline
        require(
            str(again).startswith(f"{file}: "),
            f"refused with {why}, and after a {end} with {again}",
        )
    harness.kill()


async def outcome(disk: MemoryDisk, content: bytes, touched: str, end: End) -> str:
    """The result of a start with ``disk``; raises CrashPointError if it is wrong."""
    harness = Harness(disk=disk)
    records = _records(disk)
    try:
        lost = end == "loss of power"
        manager = await harness.manager(config(**SETTINGS), page_cache_lost=lost)
    except LogDirectoryError as error:
        harness.kill()
        name = touched.rpartition("/")[2]
        require(name in str(error) or PATH in str(error), f"{touched}: the error names it: {error}")
        return "directory refused"
    log = manager.get("t", 0)
    require(log is not None, f"{touched}: the log is forgotten")
    assert log is not None
    if log.offline is not None:
        require(PATH in log.offline, f"{touched}: the reason names a file: {log.offline}")
        await _stays_refused(harness, manager, log.offline)
        allowed = [records] if end == "clean stop" else [records, _replayed(records, content)]
        require(_records(disk) in allowed, f"{touched}: the log is refused, and was changed")
        return "log refused"
    require(log.log_start_offset == 0, f"{touched}: the log begins at {log.log_start_offset}")
    try:
        found = await read_all(log)
    except LogError:
        require(log.finding is not None, f"{touched}: a read fails, but no damage is reported")
        harness.kill()
        return "refused at a read"
    whole = found == content
    if not whole and not content.startswith(found):
        # A start reads nothing below the recovery point. Consumers and followers detect the
        # corruption.
        require(not _passes(found), f"{touched}: other records than were written")
        harness.kill()
        return "refused by who reads it"
    ends = [header.last_offset + 1 for _at, header in iter_batches(found)]
    require(log.log_end_offset == (ends[-1] if ends else 0), f"{touched}: a wrong log end")
    require(log.log_end_offset >= COMMITTED, f"{touched}: committed records are gone")
    if not touched.rpartition(" at point ")[0].endswith(_CHECKPOINT):  # else nobody could know
        require(log.log_end_offset >= SYNCED, f"{touched}: records that were synced are gone")
    sequences = log.producers.describe().get(7)
    if sequences is not None:
        last = sequences[1][-1].last_offset
        require(last == log.log_end_offset - 1, f"{touched}: the producer's last batch is {last}")
    else:
        require(False, f"{touched}: the producer is forgotten")
    log.append_as_leader(batch(2, producer=(7, 0, log.log_end_offset)), 3, NOW)
    await settle(log)
    require((await read_all(log)).startswith(found), f"{touched}: what was there is still there")
    await manager.close()
    return "whole" if whole else "prefix"


def _records(disk: MemoryDisk) -> dict[str, bytes]:
    return {path: bytes(f.data) for path, f in disk.files.items() if path.endswith(".log")}


def _replayed(records: dict[str, bytes], content: bytes) -> dict[str, bytes]:
    """The segments after the journal has appended the log's last batch to the newest one."""
    last_at = max(at for at, _header in iter_batches(content))
    return records | {max(records): records[max(records)] + content[last_at:]}


def _passes(found: bytes) -> bool:
    """Whether a follower would accept all of it: its checksums are correct, and its offsets
    consecutive."""
    following = 0
    try:
        for at, header in iter_batches(found):
            check_batch(found, at, header)
            if header.base_offset != following:
                return False
            following = header.next_offset
    except CorruptBatchError:
        return False
    return True


def damage_every_file(end: End, stride: int = 1) -> list[Tally]:
    """Truncates each file at each byte, deletes it, and flips a bit of each byte."""

    async def main() -> list[Tally]:
        origin, content = await written(end)
        tallies: dict[str, Tally] = {}
        for path in sorted(origin.files):
            name = path.rpartition("/")[2]
            if name == RESERVED_SPACE_FILE:
                continue  # it is empty
            kind = "*" + name[20:] if name[:20].isdigit() else name
            title = f"{kind}, {end}"
            tally = tallies.setdefault(title, Tally(title))
            size = len(origin.files[path].data)
            last = path == max(p for p in origin.files if p.endswith(".log"))
            is_journal = name.startswith("journal.")
            serves_replay = is_journal or name in _NEEDED_FOR_REPLAY
            has_tail = serves_replay if end == "loss of power" else last
            # A journal is large, and consists mostly of padding.
            step = 23 * stride if is_journal else stride
            for point in range(0, 2 * size + 1, step):
                if not POINTS.wanted(f"{path} at {point}"):
                    continue
                disk = origin.copy()
                data = disk.files[path].data
                if point == 2 * size:
                    disk.remove(path)
                elif point < size:
                    del data[point:]
                else:
                    data[point - size] ^= 1 << point % 8
                field = _field(path, origin, point - size)
                if field in _EPOCH_AT:
                    continue
                result = await outcome(disk, content, f"{path} at point {point}", end)
                torn_tail_only = result != "prefix" or has_tail
                require(torn_tail_only, f"{path} at point {point}: records behind it are cut")
                if end == "kill" and last and size <= point < 2 * size:
                    # A kill leaves the beginning of a write: a complete but invalid batch was
                    # corrupted later.
                    refused = result == "log refused" or field in _LENGTH_AT
                    require(refused, f"{path} at point {point}: a turned bit gives {result}")
                tally.take(result)
        return list(tallies.values())

    return asyncio.run(main())


def log_start_damaged() -> list[Tally]:
    """A flipped bit in a log start offset without a checksum deletes no record and no replica."""

    async def main(end: End) -> Tally:
        tally = Tally(f"{LOG_START_FILE}, each bit turned, {end}")
        origin, _content = await written(end)
        path = f"{PATH}/{LOG_START_FILE}"
        row = b"0\n1\nt 0 12\n"
        for bit in range(8 * len(row)):
            if not POINTS.wanted(where := f"{path} after a {end} at bit {bit}"):
                continue
            disk = origin.copy()
            data = bytearray(row)
            data[bit // 8] ^= 1 << bit % 8
            disk.write_file(path, bytes(data))
            records = _records(disk)
            harness = Harness(disk=disk)
            try:
                manager = await harness.manager(config(**SETTINGS))
            except LogDirectoryError:
                tally.take("directory refused")
            else:
                log = manager.get("t", 0)
                require(log is not None, f"{where}: the log is forgotten")
                assert log is not None
                most = COMMITTED if end == "clean stop" else log.log_end_offset
                start = log.log_start_offset
                require(log.offline is not None or start <= most, f"{where}: begins at {start}")
                tally.take("log refused" if log.offline else "taken")
            require(_records(disk) == records, f"{where}: records are gone")
            harness.kill()
        return tally

    return [asyncio.run(main("clean stop")), asyncio.run(main("kill"))]


def _field(path: str, disk: MemoryDisk, position: int) -> int:
    """The position within its batch of the byte at ``position`` in a log; -1 elsewhere."""
    if not path.endswith(".log") or position < 0:
        return -1
    starts = [at for at, _header in iter_batches(bytes(disk.files[path].data))]
    before = [at for at in starts if at <= position]
    return position - before[-1] if before else -1


def crash_at_every_call(stride: int = 1) -> Tally:
    """The host or the process dies before each disk call, during appends, rolls, truncations,
    checkpoints and deletions; with ``flush.messages=1``, nothing flushed may be lost."""

    async def main() -> Tally:
        tally = Tally("log directory, a crash at each disk call")
        for power in ("kill", "power", "some"):
            stop = 0
            while True:
                stored, harness = await _run_until(stop)
                if harness is None:
                    break
                harness.kill()
                harness.disk.fault = None
                if power != "kill":
                    harness.disk.crash(random.Random(stop) if power == "some" else None)
                if POINTS.wanted(where := f"{power} at {stop}"):
                    tally.take(await _recovered(harness.disk, stored, where))
                stop += stride
        return tally

    return asyncio.run(main())


async def _run_until(stop: int) -> tuple[int, Harness | None]:
    """The log end that was reported as flushed, and the state after the crash; None if there was
    none."""
    harness = Harness()
    calls = 0

    def fault(_call: str, path: str) -> None:
        nonlocal calls
        calls += 1
        if calls > stop:
            raise OSError(errno.EIO, "the crash", path)

    harness.disk.fault = fault
    stored = 0
    try:
        manager = await harness.manager(config(flush_messages=1, **SETTINGS))
        log = manager.create("t", 0, TOPIC_ID)
        for number in range(12):
            log.append_as_leader(batch(2, producer=(7, 0, 2 * number)), 1, NOW)
            await settle(log)
            if log.offline is not None:
                break
            stored = log.stored_offset
            if number == 8:
                log.high_watermark = stored
                log.checkpoints.write_checkpoints()
                await drain(20)
        if log.offline is None:
            await manager.close()
    except LogError:
        return stored, harness
    return stored, harness if calls > stop else None


async def _recovered(disk: MemoryDisk, stored: int, where: str) -> str:
    harness = Harness(disk=disk)
    manager = await harness.manager(config(flush_messages=1, **SETTINGS), page_cache_lost=True)
    log = manager.get("t", 0)
    if log is None:
        require(stored == 0, f"{where}: the log is forgotten")
        manager.create("t", 0, TOPIC_ID)
        await manager.close()
        return "whole"
    require(log.offline is None, f"{where}: refused: {log.offline}")
    require(log.log_end_offset >= stored, f"{where}: ends at {log.log_end_offset} of {stored}")
    content = await read_all(log)
    offsets = [header.base_offset for _at, header in iter_batches(content)]
    require(offsets == list(range(0, log.log_end_offset, 2)), f"{where}: offsets {offsets}")
    log.append_as_leader(batch(2, producer=(7, 0, log.log_end_offset)), 2, NOW)
    await settle(log)
    await manager.close()
    return "whole" if log.log_end_offset - 2 == stored else "prefix"
