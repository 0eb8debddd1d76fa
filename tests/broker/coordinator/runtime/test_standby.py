"""A follower keeps a state machine ready, so that a failover leaves little to replay."""

from __future__ import annotations

import asyncio

import pytest

from dev.support.waiting import until
from pegel.protocol.errors import ErrorCode
from pegel_broker.coordinator.runtime import standby
from tests.broker.coordinator.runtime.harness import (
    PARTITION,
    FakeLog,
    Runtime,
    batch,
    loaded,
    running_runtime,
)


class FollowedLog(FakeLog):
    """Counts the batches that are read; ``replace_from`` truncates it."""

    def __init__(self, *values: bytes) -> None:
        super().__init__([batch(value) for value in values])
        self.reads = self.rounds = 0
        self.has_lost_tombstones = False
        self._epochs = [0] * len(values)
        self.commit()

    def add(self, value: bytes, epoch: int = 0) -> None:
        self.append(batch(value))
        self._epochs.append(epoch)
        self.epoch_start_offset = self.end_offset
        self.commit()

    def replace_from(self, offset: int, *values: bytes) -> None:
        del self._batches[offset:], self._epochs[offset:]
        self.end_offset = self.epoch_start_offset = self.high_watermark = offset
        for value in values:
            self.add(value, epoch=1)

    async def read(self, offset: int, max_bytes: int) -> tuple[list[memoryview], int]:
        self.reads += 1
        return await super().read(offset, max_bytes)

    def epoch_at(self, offset: int) -> int | None:
        return self._epochs[offset] if self.start_offset <= offset < self.end_offset else None

    def may_have_lost_tombstones(self, offset: int, seconds: float) -> bool:
        return self.has_lost_tombstones

    def roll_if_large(self, now_ms: int) -> None:
        self.rounds += 1


@pytest.fixture(autouse=True)
def quick_rounds(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(standby, "INTERVAL", 0.002)


async def standing_by(runtime: Runtime, log: FollowedLog) -> FollowedLog:
    runtime.standbys.add(PARTITION, log)
    await until(lambda: log.rounds > 0, pause=0)
    return log


@pytest.mark.parametrize("count", [20, 200])
async def test_a_new_coordinator_replays_only_what_its_standby_has_not(count: int) -> None:
    async with running_runtime() as runtime:
        values = [b"%d" % number for number in range(count)]
        log = await standing_by(runtime, FollowedLog(*values))
        assert runtime.check(PARTITION) is ErrorCode.NOT_COORDINATOR
        log.reads = 0
        log.add(b"last")
        assert (await loaded(runtime, log)).replayed == [*values, b"last"]
        assert log.reads == 1


async def test_a_standby_replays_only_what_is_committed() -> None:
    async with running_runtime() as runtime:
        log = FollowedLog(b"a", b"b")
        log.commit(1)
        await standing_by(runtime, log)
        assert log.reads == 1


@pytest.mark.parametrize("others", [(), (b"x",), (b"x", b"y", b"z")])
async def test_a_standby_forgets_records_that_were_truncated(others: tuple[bytes, ...]) -> None:
    async with running_runtime() as runtime:
        log = await standing_by(runtime, FollowedLog(b"a", b"lost"))
        log.replace_from(1, *others)
        assert (await loaded(runtime, log)).replayed == [b"a", *others]


async def test_a_standby_notices_a_truncation_during_its_read() -> None:
    async with running_runtime() as runtime:
        log = await standing_by(runtime, FollowedLog(b"a", b"lost"))
        log.held = asyncio.Event()
        log.add(b"lost too")
        await until(lambda: log.reads == 3, pause=0)
        log.replace_from(1, b"x", b"y")
        log.held.set()
        assert (await loaded(runtime, log)).replayed == [b"a", b"x", b"y"]


async def test_a_standby_starts_over_if_records_were_deleted_before_it_read_them() -> None:
    async with running_runtime() as runtime:
        log = await standing_by(runtime, FollowedLog(b"a"))
        log.add(b"tombstone")
        log.add(b"b")
        log.start_offset = 2
        assert (await loaded(runtime, log)).replayed == [b"b"]


async def test_a_standby_starts_over_if_compaction_has_overtaken_it() -> None:
    async with running_runtime() as runtime:
        log = await standing_by(runtime, FollowedLog(b"deleted", b"b"))
        del log._batches[0]
        log.has_lost_tombstones = True
        assert (await loaded(runtime, log)).replayed == [b"b"]


async def test_a_former_coordinator_stands_by_again() -> None:
    async with running_runtime() as runtime:
        log = await standing_by(runtime, FollowedLog(b"a"))
        (await loaded(runtime, log)).replayed.append(b"ahead of the log")
        runtime.unload(PARTITION)
        log.rounds = 0
        await until(lambda: log.rounds > 0, pause=0)
        log.reads = 0
        assert (await loaded(runtime, log)).replayed == [b"a"]
        assert log.reads == 0


async def test_a_standby_counts_as_loading_until_it_has_caught_up(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(standby, "FEW_RECORDS", 1)
    async with running_runtime() as runtime:
        short, long = FollowedLog(b"a"), FollowedLog(b"a", b"b")
        runtime.standbys.add(0, short)
        runtime.standbys.add(1, long)
        assert runtime.standbys.loading() == [1]
        await until(lambda: long.rounds > 0, pause=0)
        assert runtime.standbys.loading() == []


async def test_a_standby_that_has_given_up_counts_as_loading_until_it_succeeds() -> None:
    """Otherwise the controller would elect it, although other replicas are ready."""
    async with running_runtime() as runtime:
        log = FollowedLog(b"a", b"broken")
        failed = runtime.standbys.add(PARTITION, log)
        await until(lambda: failed.retry_at is not None, pause=0)
        assert runtime.standbys.loading() == [PARTITION]
        log.replace_from(1, b"b")
        failed.retry_at = 0.0
        await until(lambda: log.rounds > 0, pause=0)
        assert runtime.standbys.loading() == []


async def test_partitions_that_will_move_here_are_replayed_first() -> None:
    async with running_runtime() as runtime:
        other, preferred = FollowedLog(b"a"), FollowedLog(b"a")
        other.held = asyncio.Event()
        runtime.standbys.add(0, other)
        runtime.standbys.add(1, preferred).is_preferred = True
        await until(lambda: other.reads > 0, pause=0)
        assert preferred.reads == 1


async def test_a_log_that_cannot_be_replayed_is_not_read_again_and_again(
    caplog: pytest.LogCaptureFixture,
) -> None:
    async with running_runtime() as runtime:
        broken, other = FollowedLog(b"a", b"broken"), FollowedLog(b"a")
        runtime.standbys.add(0, broken)
        await standing_by(runtime, other)
        await until(lambda: other.rounds > 3, pause=0)
        assert broken.reads == 2
    assert "cannot replay topic-0 as a standby coordinator: not a page" in caplog.text
