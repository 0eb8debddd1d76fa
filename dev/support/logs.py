"""Logs on an in-memory disk, and batches for them."""

from __future__ import annotations

import asyncio
import random
import uuid
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field

from dev.support.disk_queue import LoopDiskQueues
from dev.support.memory_disk import MemoryDisk
from pegel.protocol.record_batch.decode import decode_batch
from pegel.protocol.record_batch.encode import encode_batch
from pegel.runtime import World
from pegel.runtime.clock import RealClock
from pegel.runtime.scheduling.callbacks import ignore
from pegel_broker.log import LogConfig, LogManager, PartitionLog, ReadResult
from pegel_broker.log.directory.log_directory import AWAITED_SYNC_QUEUES, BULK_SYNC_QUEUE
from pegel_broker.log.state import LogListener

TOPIC_ID = uuid.UUID("00112233-4455-6677-8899-aabbccddeeff")
PATH = "/data"
# The queues whose work makes a log's batches durable.
SYNC_QUEUES = ("log-journal", *AWAITED_SYNC_QUEUES, BULK_SYNC_QUEUE)
NOW = 1_700_000_000_000


class FixedClock:
    """Wall clock at ``now_ms``, and the real monotonic clock."""

    def __init__(self, now_ms: int = NOW) -> None:
        self.now_ms = now_ms

    def monotonic(self) -> float:
        return RealClock().monotonic()

    def wall_ms(self) -> int:
        return self.now_ms


@dataclass
class Harness:
    """An environment without a network; ``manager()`` returns a broker's logs in it."""

    disk: MemoryDisk = field(default_factory=MemoryDisk)
    queues: LoopDiskQueues = field(default_factory=LoopDiskQueues)
    clock: FixedClock = field(default_factory=FixedClock)
    seed: int = 1

    @property
    def world(self) -> World:
        return World(self.clock, None, self.disk, self.queues, random.Random(self.seed))  # type: ignore[arg-type]

    async def manager(
        self, config: LogConfig | None = None, *, page_cache_lost: bool = False
    ) -> LogManager:
        manager = LogManager(self.world, [PATH], config)
        await manager.start("cluster-1", 1, page_cache_lost=page_cache_lost)
        return manager

    def kill(self) -> None:
        """Kills the process but not the host: everything written remains."""
        self.queues.drop()
        self.disk.locks.clear()

    def lose_power(self, seed: int | None = None) -> None:
        """Cuts the host's power: unsynced data is lost, or with ``seed`` a random part of it."""
        self.queues.drop()
        self.disk.crash(None if seed is None else random.Random(seed))


class Listening(LogListener):
    """A log's listener that calls these functions."""

    def __init__(
        self,
        *,
        stored: Callable[[], object] = ignore,
        log_start: Callable[[], object] = ignore,
        offline: Callable[[], object] = ignore,
    ) -> None:
        self._stored, self._log_start, self._offline = stored, log_start, offline

    def on_stored(self) -> None:
        self._stored()

    def on_log_start(self) -> None:
        self._log_start()

    def on_offline(self, reason: str) -> None:
        self._offline()


async def reopen(disk: MemoryDisk, **more: bool) -> tuple[LogManager, PartitionLog]:
    """The logs of a new process on this disk, and the one that every test here writes to."""
    manager = await Harness(disk=disk).manager(**more)
    log = manager.get("t", 0)
    assert log is not None
    return manager, log


def config(values: Mapping[str, int | str] | None = None, **settings: int | str) -> LogConfig:
    """``config(segment_bytes=1000)`` and so on; Kafka's names with underscores."""
    merged = {key.replace("_", "."): value for key, value in settings.items()}
    return LogConfig.from_values({**(values or {}), **merged})


# A config without syncs, for tests in which only the segments, and no journal, hold the records.
CACHING = config(write_caching=True)


def batch(
    count: int = 1,
    *,
    size: int = 10,
    timestamp: int = NOW,
    producer: tuple[int, int, int] | None = None,
    base_offset: int = 0,
    leader_epoch: int = -1,
    fill: bytes = b"x",
) -> bytearray:
    """``count`` records of ``size`` bytes; ``producer`` is (id, epoch, base sequence)."""
    values = [fill * size for _ in range(count)]
    producer_id, epoch, sequence = producer or (-1, -1, -1)
    return encode_batch(
        values,
        timestamps=timestamp,
        base_offset=base_offset,
        leader_epoch=leader_epoch,
        producer_id=producer_id,
        producer_epoch=epoch,
        base_sequence=sequence,
    )


def admit(log: PartitionLog, producer_id: int, epoch: int = 0) -> None:
    """The transaction coordinator confirms that the partition is part of the producer's
    transaction."""
    verification = log.producers.begin_verification(producer_id, epoch, 0, NOW, has_own_epoch=False)
    if verification is not None:
        verification.lowest_sequence = 2**31 - 1
        verification.grant(epoch)


async def read(log: PartitionLog, offset: int, max_bytes: int = 1 << 20, **more: int) -> ReadResult:
    """Reads, and waits if necessary."""
    limit = more.get("limit_offset", log.log_end_offset)
    result = log.read(offset, max_bytes, limit_offset=limit, min_one=bool(more.get("min_one", 1)))
    return result if isinstance(result, ReadResult) else await result


async def read_all(log: PartitionLog, start: int | None = None) -> bytes:
    """Everything from the log start to the log end, joined."""
    offset = log.log_start_offset if start is None else start
    pieces = []
    while offset < log.log_end_offset:
        result = await read(log, offset)
        assert result.records, f"nothing at {offset} of {log.log_end_offset}"
        assert result.size == sum(len(r) for r in result.records)
        pieces += [bytes(r) for r in result.records]
        assert result.next_offset > offset
        offset = result.next_offset
    return b"".join(pieces)


async def settle(log: PartitionLog) -> None:
    """Waits until everything appended is stored."""
    while log.stored_offset < log.log_end_offset and log.offline is None:
        await asyncio.sleep(0)


async def drain(turns: int = 200) -> None:
    """Lets the event loop run, for work that nobody waits for."""
    for _ in range(turns):
        await asyncio.sleep(0)


def timestamps(data: bytes) -> list[int]:
    return decode_batch(data).timestamps
