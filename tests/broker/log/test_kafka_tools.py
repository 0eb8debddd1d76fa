"""Apache Kafka's log dump tool reads our files."""

from __future__ import annotations

import asyncio
import random
import subprocess
from pathlib import Path

import pytest

from dev.support.kafka_jars import CLASSPATH
from dev.support.logs import NOW, TOPIC_ID, admit, batch, config
from pegel.protocol.record_batch import encode_batch
from pegel.protocol.record_batch.control import EndMarker
from pegel.runtime import World
from pegel.runtime.clock import RealClock
from pegel.runtime.disks.disk import RealDisk, ThreadDiskQueue
from pegel_broker.log import LogManager

pytestmark = [pytest.mark.java]


async def _write(path: Path) -> None:
    world = World(RealClock(), None, RealDisk(), ThreadDiskQueue, random.Random(1))  # type: ignore[arg-type]
    manager = LogManager(world, [str(path)])
    await manager.start("cluster-1", 1)
    log = manager.create(
        "t", 0, TOPIC_ID, config(segment_bytes=6000, index_interval_bytes=400, retention_ms=-1)
    )
    for number in range(120):
        log.append_as_leader(
            batch(3, size=50, timestamp=NOW + number // 2, producer=(9, 0, 3 * number)), 4, NOW
        )
        if number % 10 == 0:
            await log.flush()
    await manager.close()


async def _write_transactions(path: Path) -> None:
    """Each segment ends some transactions; the last one stays open."""
    world = World(RealClock(), None, RealDisk(), ThreadDiskQueue, random.Random(1))  # type: ignore[arg-type]
    manager = LogManager(world, [str(path)])
    await manager.start("cluster-1", 1)
    log = manager.create("t", 0, TOPIC_ID, config(segment_bytes=1000, retention_ms=-1))
    for epoch in range(20):
        records = encode_batch(
            [b"x" * 50],
            timestamps=NOW,
            producer_id=9,
            producer_epoch=epoch,
            base_sequence=0,
            transactional=True,
        )
        admit(log, 9, epoch)
        log.append_as_leader(records, 4, NOW)
        if epoch < 19:
            log.append_marker(EndMarker(9, epoch + 1, epoch % 2 == 0, 3), 4, NOW, 2)
    log.high_watermark = log.log_end_offset
    await manager.close()


def _dump(files: list[Path], *options: str) -> str:
    done = subprocess.run(
        [
            "java",
            "-cp",
            CLASSPATH,
            "org.apache.kafka.tools.DumpLogSegments",
            *options,
            "--files",
            ",".join(map(str, files)),
        ],
        capture_output=True,
        text=True,
        timeout=120,
        check=False,
    )
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout + done.stderr


def test_the_dump_tool_finds_no_error_in_any_file(tmp_path: Path) -> None:
    asyncio.run(_write(tmp_path))
    folder = tmp_path / "t-0"
    logs = sorted(folder.glob("*.log"))
    assert len(logs) > 2
    text = _dump(logs, "--deep-iteration")
    assert text.count("isvalid: true") == 120
    assert "isvalid: false" not in text
    assert "producerId: 9 " in text
    for suffix in ("index", "timeindex"):
        files = sorted(folder.glob(f"*.{suffix}"))
        assert len(files) == len(logs)
        for options in ([], ["--index-sanity-check"]):
            text = _dump(files, *options)
            for complaint in ("Mismatches", "passed sanity check"):
                assert (complaint in text) == (complaint != "Mismatches" and bool(options)), text
            assert "out of order" not in text
            assert "not found" not in text
    snapshots = sorted(folder.glob("*.snapshot"))
    text = _dump(snapshots[-1:])
    assert "producerId: 9 producerEpoch: 0" in text
    assert "lastSequence: 359" in text


def test_the_dump_tool_reads_transactions(tmp_path: Path) -> None:
    asyncio.run(_write_transactions(tmp_path))
    folder = tmp_path / "t-0"
    text = _dump(sorted(folder.glob("*.log")), "--print-data-log")
    assert "isvalid: false" not in text
    assert text.count("endTxnMarker: COMMIT coordinatorEpoch: 3") == 10
    assert text.count("endTxnMarker: ABORT coordinatorEpoch: 3") == 9
    indexes = sorted(folder.glob("*.txnindex"))
    assert len(indexes) > 2
    text = _dump(indexes)
    for number in range(1, 19, 2):
        first = 2 * number
        told = f"producerId: 9 firstOffset: {first} lastOffset: {first + 1} "
        assert f"{told}lastStableOffset: {first + 2}" in text, text
    text = _dump(sorted(folder.glob("*.snapshot"))[-1:])
    assert "producerEpoch: 19 coordinatorEpoch: 3 currentTxnFirstOffset: OptionalLong[38]" in text
