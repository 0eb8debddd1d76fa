"""A coordinators' runtime with a simple state machine, and logs that the test commits itself."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from typing import Any

from dev.support.waiting import until
from pegel.protocol.errors import ErrorCode
from pegel.protocol.record_batch.decode import decode_batch
from pegel.protocol.record_batch.encode import encode_batch
from pegel.runtime.clock import RealClock
from pegel_broker.coordinator.runtime.effects import Effects, Moment, Record, Write
from pegel_broker.coordinator.runtime.runtime import CoordinatorRuntime

PARTITION = 7


class LoopClock:
    def monotonic(self) -> float:
        return RealClock().monotonic()

    def wall_ms(self) -> int:
        return 1_700_000_000_000


class FakeLog:
    """A partition in memory; ``commit()`` moves its high watermark to the end."""

    def __init__(self, batches: list[bytearray] | None = None) -> None:
        self.epoch = 1
        self.may_serve = self.may_act = True
        self.start_offset = 0
        self.high_watermark = 0
        self.end_offset = 0
        self.refuse = ErrorCode.NONE
        self.max_bytes = 1 << 20
        self.held: asyncio.Event | None = None
        self._batches: list[tuple[int, bytearray]] = []
        self._watcher: Callable[[], None] | None = None
        for batch in batches or []:
            self.append(batch)
        self.epoch_start_offset = self.end_offset

    def append(self, batch: bytearray) -> tuple[ErrorCode, int]:
        if self.refuse:
            return self.refuse, -1
        if len(batch) > self.max_bytes:
            return ErrorCode.MESSAGE_TOO_LARGE, -1
        self._batches.append((self.end_offset, batch))
        self.end_offset += len(decode_batch(batch))
        return ErrorCode.NONE, self.end_offset

    async def read(self, offset: int, max_bytes: int) -> tuple[list[memoryview], int]:
        if self.held is not None:
            await self.held.wait()
        base, batch = next((b, d) for b, d in self._batches if b >= offset)
        return [memoryview(batch)], base + len(decode_batch(batch))

    def watch(self, on_high_watermark: Callable[[], None] | None) -> None:
        self._watcher = on_high_watermark

    def commit(self, offset: int | None = None) -> None:
        self.high_watermark = self.end_offset if offset is None else offset
        if self._watcher is not None:
            self._watcher()


class Diary:
    """A state machine that records what was replayed and returns it."""

    def __init__(self) -> None:
        self.replayed: list[bytes] = []
        self.waiting: list[Any] = []
        self.deadline: float | None = None
        self.on_time_calls = 0

    def replay(self, record: Record) -> None:
        if record.value == b"broken":
            raise ValueError("not a page")
        self.replayed.append(record.value or b"")

    def on_loaded(self, now: Moment) -> Effects:
        return Effects()

    def on_committed(self, now: Moment, write: Write) -> Effects:
        effects = Effects()
        effects.reply(write.context, list(self.replayed))
        return effects

    def on_failed(self, now: Moment, write: Write, error: ErrorCode) -> Effects:
        effects = Effects()
        effects.reply(write.context, error)
        return effects

    def next_deadline(self) -> float | None:
        return self.deadline

    def on_time(self, now: Moment) -> Effects:
        self.on_time_calls += 1
        self.deadline = None
        effects = Effects()
        for handle in self.waiting:
            effects.reply(handle, "time")
        return effects

    def on_unload(self) -> Effects:
        effects = Effects()
        for handle in self.waiting:
            effects.reply(handle, "unloaded")
        return effects


def batch(*values: bytes) -> bytearray:
    return encode_batch(values, keys=list(values), timestamps=1)


Runtime = CoordinatorRuntime[Diary]


@asynccontextmanager
async def running_runtime(**options: Any) -> AsyncIterator[Runtime]:
    runtime = CoordinatorRuntime("topic", LoopClock(), lambda _: Diary(), **options)
    try:
        yield runtime
    finally:
        await runtime.close()


async def loaded(runtime: Runtime, log: FakeLog) -> Diary:
    runtime.load(PARTITION, log)
    log.commit()
    await until(lambda: runtime.check(PARTITION) is ErrorCode.NONE, pause=0)
    return runtime.machine(PARTITION)
