"""The coordinators' runtime, with logs that the test commits itself."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from random import Random
from typing import Any

import pytest

from dev.support.waiting import until
from pegel.protocol.errors import ErrorCode
from pegel.protocol.record_batch.batch import (
    HEADER_SIZE,
    LENGTH_OVERHEAD,
    read_header,
    write_header,
)
from pegel.protocol.record_batch.control import EndMarker, encode_marker
from pegel.protocol.record_batch.decode import decode_batch
from pegel.protocol.record_batch.encode import encode_batch
from pegel.runtime.clock import RealClock
from pegel_broker.coordinator.runtime import runtime as runtime_module
from pegel_broker.coordinator.runtime.effects import (
    Effects,
    Moment,
    Record,
    Transaction,
)
from pegel_broker.coordinator.runtime.loading import Stretch
from pegel_broker.coordinator.runtime.replaying import DECODE_SLICE
from pegel_broker.coordinator.runtime.runtime import CoordinatorRuntime
from tests.broker.coordinator.runtime.harness import (
    PARTITION,
    Diary,
    FakeLog,
    LoopClock,
    Runtime,
    batch,
    loaded,
    running_runtime,
)

TIMEOUT = 10.0


def write(runtime: Runtime, *values: bytes) -> asyncio.Future[Any]:
    handle: asyncio.Future[Any] = asyncio.get_running_loop().create_future()

    def operation(_machine: Diary, _now: Moment) -> Effects:
        effects = Effects()
        effects.write([Record(b"k", value) for value in values], handle)
        return effects

    assert runtime.call(PARTITION, operation) is ErrorCode.NONE
    return handle


@pytest.mark.parametrize("is_unloaded", [False, True])
async def test_many_committed_records_are_replayed_in_several_turns(
    is_unloaded: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Such as the tombstones of a group with thousands of offsets."""
    monkeypatch.setattr(runtime_module, "REPLAYED_AT_ONCE", 2)

    async with running_runtime() as runtime:
        diary = await loaded(runtime, log := FakeLog())
        *_, last = [write(runtime, value, value) for value in (b"a", b"b", b"c")]
        log.commit()
        assert diary.replayed == [b"a", b"a"]
        assert not runtime.is_settled(PARTITION)
        if is_unloaded:
            runtime.unload(PARTITION)
        all_values = [b"a", b"a", b"b", b"b", b"c", b"c"]
        assert await last == (ErrorCode.NOT_COORDINATOR if is_unloaded else all_values)


async def test_a_coordinator_serves_requests_once_its_log_is_committed_and_replayed() -> None:
    async with running_runtime() as runtime:
        log = FakeLog([batch(b"1", b"2"), batch(b"3")])
        log.held = asyncio.Event()
        assert runtime.check(PARTITION) is ErrorCode.NOT_COORDINATOR
        runtime.load(PARTITION, log)
        await asyncio.sleep(0)
        log.commit(2)  # not everything yet: an older leader's last write may still be acknowledged
        await asyncio.sleep(0)
        assert runtime.check(PARTITION) is ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
        assert runtime.call(PARTITION, lambda *_: pytest.fail("called")) is (
            ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
        )
        log.commit()
        for _ in range(10):
            await asyncio.sleep(0)
        assert runtime.check(PARTITION) is ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
        log.held.set()
        await until(lambda: runtime.check(PARTITION) is ErrorCode.NONE, pause=0)
        assert runtime.machine(PARTITION).replayed == [b"1", b"2", b"3"]


class WholeLog(FakeLog):
    """The whole log is read at once."""

    async def read(self, offset: int, max_bytes: int) -> tuple[list[memoryview], int]:
        return [memoryview(batch) for _, batch in self._batches], self.end_offset


async def test_replaying_thousands_of_commits_does_not_block_the_event_loop(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """A broker that sends no heartbeats for seconds is fenced, and the next one has to replay
    them."""
    since_others = longest = 0
    add = Stretch.add

    def counted(self: Stretch, keys: list[bytes | None], *more: Any) -> None:
        nonlocal since_others, longest
        since_others += len(keys)
        longest = max(longest, since_others)
        add(self, keys, *more)

    async def others() -> None:
        nonlocal since_others
        while True:
            since_others = 0
            await asyncio.sleep(0)

    monkeypatch.setattr(Stretch, "add", counted)
    async with running_runtime() as runtime:
        working = asyncio.create_task(others())
        diary = await loaded(runtime, WholeLog([batch(b"%d" % n) for n in range(1000)]))
        working.cancel()
        assert diary.replayed == [b"%d" % n for n in range(1000)]
    assert longest == DECODE_SLICE


async def test_only_the_last_record_of_a_key_is_replayed() -> None:
    async with running_runtime() as runtime:
        keys = [b"a", b"b", b"a", b"c", b"b"]
        batches = [
            encode_batch([b"%d" % n], keys=[key], timestamps=1) for n, key in enumerate(keys)
        ]
        assert (await loaded(runtime, WholeLog(batches))).replayed == [b"2", b"3", b"4"]


async def test_a_write_is_replayed_and_answered_once_it_is_committed() -> None:
    async with running_runtime() as runtime:
        log = FakeLog([batch(b"old")])
        machine = await loaded(runtime, log)
        first, second = write(runtime, b"a", b"b"), write(runtime, b"c")
        assert (machine.replayed, first.done()) == ([b"old"], False)
        log.commit(3)
        assert first.result() == [b"old", b"a", b"b"]
        assert not second.done()
        log.commit()
        assert second.result() == [b"old", b"a", b"b", b"c"]


@pytest.mark.parametrize(
    ("refused", "told"),
    [
        (ErrorCode.NOT_ENOUGH_REPLICAS, ErrorCode.COORDINATOR_NOT_AVAILABLE),
        (ErrorCode.NOT_LEADER_OR_FOLLOWER, ErrorCode.NOT_COORDINATOR),
        (ErrorCode.KAFKA_STORAGE_ERROR, ErrorCode.NOT_COORDINATOR),
        (ErrorCode.MESSAGE_TOO_LARGE, ErrorCode.MESSAGE_TOO_LARGE),  # for the machine to say
    ],
)
async def test_a_rejected_write_is_reported_with_a_coordinator_error(
    refused: ErrorCode, told: ErrorCode
) -> None:
    async with running_runtime() as runtime:
        log = FakeLog()
        machine = await loaded(runtime, log)
        log.refuse = refused
        assert write(runtime, b"a").result() is told
        assert machine.replayed == []


async def test_a_large_write_is_compressed() -> None:
    async with running_runtime() as runtime:
        log = FakeLog()
        machine = await loaded(runtime, log)
        log.max_bytes = 1_000
        large = b"x" * 2_000
        done = write(runtime, large, b"a")
        log.commit()
        assert done.result() == [large, b"a"]
        random = Random(1).randbytes(2_000)
        assert write(runtime, random).result() is ErrorCode.MESSAGE_TOO_LARGE
        assert machine.replayed == [large, b"a"]
        runtime.unload(PARTITION)
        assert (await loaded(runtime, log)).replayed == [b"a"]  # the last one with their key


async def test_what_the_next_coordinator_could_not_decompress_is_not_written() -> None:
    """A client can ask for it: each offset in a transaction repeats the name of its group."""
    async with running_runtime() as runtime:
        log = FakeLog()
        await loaded(runtime, log)
        assert write(runtime, bytes(40 << 20)).result() is ErrorCode.MESSAGE_TOO_LARGE
        assert not log.end_offset


async def test_a_write_that_times_out_still_counts_once_it_is_committed() -> None:
    async with running_runtime(commit_timeout=0.02) as runtime:
        log = FakeLog()
        machine = await loaded(runtime, log)
        late, next_one = write(runtime, b"late"), write(runtime, b"next")
        async with asyncio.timeout(TIMEOUT):
            assert await late is ErrorCode.COORDINATOR_NOT_AVAILABLE
            assert await next_one is ErrorCode.COORDINATOR_NOT_AVAILABLE
        assert machine.replayed == []
        log.commit()
        assert machine.replayed == [b"late", b"next"]
        in_time = write(runtime, b"in time")
        log.commit()
        assert in_time.result() == [b"late", b"next", b"in time"]


async def test_waiting_requests_are_answered_when_the_partition_moves() -> None:
    async with running_runtime() as runtime:
        log = FakeLog()
        machine = await loaded(runtime, log)
        waiting: asyncio.Future[Any] = asyncio.get_running_loop().create_future()
        machine.waiting.append(waiting)
        pending = write(runtime, b"a")
        runtime.unload(PARTITION)
        assert pending.result() is ErrorCode.NOT_COORDINATOR
        assert waiting.result() == "unloaded"
        assert runtime.check(PARTITION) is ErrorCode.NOT_COORDINATOR
        log.commit()  # nobody waits for the response
        assert machine.replayed == []


async def test_a_partition_can_move_away_and_back_while_it_is_loaded() -> None:
    async with running_runtime() as runtime:
        log = FakeLog([batch(b"1")])
        runtime.load(PARTITION, log)
        await asyncio.sleep(0)
        runtime.unload(PARTITION)
        log.commit()
        again = FakeLog([batch(b"1"), batch(b"2")])
        assert (await loaded(runtime, again)).replayed == [b"1", b"2"]


async def test_nothing_is_answered_without_a_lease() -> None:
    async with running_runtime() as runtime:
        log = FakeLog()
        await loaded(runtime, log)
        log.may_serve = log.may_act = False
        assert runtime.check(PARTITION) is ErrorCode.NOT_COORDINATOR
        log.may_serve = log.may_act = True
        assert runtime.check(PARTITION) is ErrorCode.NONE


async def test_a_deadline_that_passes_without_a_lease_causes_no_busy_loop() -> None:
    async with running_runtime() as runtime:
        log = FakeLog()
        machine = await loaded(runtime, log)
        log.may_serve = log.may_act = False
        looked = 0
        past = RealClock().monotonic() - 1.0

        def next_deadline() -> float:
            nonlocal looked
            looked += 1
            return past

        machine.next_deadline = next_deadline  # type: ignore[method-assign]
        runtime._arm_at(past)
        for _ in range(200):
            await asyncio.sleep(0)
        assert 0 < looked < 10  # not once in each iteration of the event loop


async def test_an_unreadable_record_prevents_loading() -> None:
    async with running_runtime() as runtime:
        log = FakeLog([batch(b"1"), batch(b"broken"), batch(b"3")])
        runtime.load(PARTITION, log)
        log.commit()
        replica = runtime.shard(PARTITION)
        assert replica is not None
        await until(lambda: replica.failed != "", pause=0)
        assert "not a page" in replica.failed
        assert runtime.check(PARTITION) is ErrorCode.NOT_COORDINATOR


async def test_waiting_writes_are_limited(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(runtime_module, "MAX_PENDING_WRITES", 3)
    async with running_runtime() as runtime:
        log = FakeLog()
        await loaded(runtime, log)
        handles = [write(runtime, b"%d" % n) for n in range(4)]
        assert handles[3].result() is ErrorCode.COORDINATOR_NOT_AVAILABLE
        log.commit()
        assert handles[2].result() == [b"0", b"1", b"2"]


async def test_timers_run_when_they_are_due() -> None:
    async with running_runtime() as runtime:
        log = FakeLog()
        machine = await loaded(runtime, log)
        waiting: asyncio.Future[Any] = asyncio.get_running_loop().create_future()
        machine.waiting.append(waiting)
        due = RealClock().monotonic() + 0.03
        machine.deadline = due + 5
        runtime.call(PARTITION, lambda *_: Effects())
        machine.deadline = due  # an earlier one takes its place
        runtime.call(PARTITION, lambda *_: Effects())
        async with asyncio.timeout(TIMEOUT):
            assert await waiting == "time"
        assert RealClock().monotonic() >= due
        assert machine.on_time_calls == 1


async def test_timers_of_many_partitions_run_in_turns_the_earliest_first() -> None:
    async with running_runtime() as runtime:
        count = 2 * runtime_module.TIMERS_AT_ONCE
        for partition in range(count):
            runtime.load(partition, FakeLog())
        await until(lambda: not any(map(runtime.check, range(count))), pause=0)
        machines = [runtime.machine(partition) for partition in reversed(range(count))]
        for deadline, machine in enumerate(machines):
            machine.deadline = deadline - count
        runtime._on_timer()
        assert [m.on_time_calls for m in machines] == [1] * (count // 2) + [0] * (count // 2)
        await until(lambda: all(machine.on_time_calls for machine in machines), pause=0)


async def test_transaction_markers_are_not_replayed_as_records() -> None:
    async with running_runtime() as runtime:
        marker = batch(b"marker")
        marker[22] |= 0x20
        marker[17:21] = _crc(marker).to_bytes(4, "big")
        log = FakeLog([batch(b"1"), marker, batch(b"2")])
        assert (await loaded(runtime, log)).replayed == [b"1", b"2"]


def _crc(data: bytearray) -> int:
    from pegel.protocol.record_batch.batch import compute_crc

    return compute_crc(data, 0, len(data))


class Ledger(Diary):
    """A state machine that takes part in transactions."""

    def replay_open(self, producer_id: int, record: Record) -> None:
        self.replayed.append(b"%d?" % producer_id + (record.value or b""))

    def replay_end(self, producer_id: int, *, committed: bool) -> None:
        self.replayed.append(b"%d%s" % (producer_id, b"+" if committed else b"-"))


class MarkedLog(WholeLog):
    on_marker: Callable[[EndMarker, int], None] | None = None

    def watch_markers(self, on_marker: Callable[[EndMarker, int], None]) -> None:
        self.on_marker = on_marker

    def end(self, producer_id: int, *, committed: bool) -> None:
        """The transaction coordinator's marker is appended."""
        marker = EndMarker(producer_id, 0, committed, 0)
        self.append(encode_marker(marker, 1))
        if self.on_marker is not None:
            self.on_marker(marker, self.end_offset)


@asynccontextmanager
async def running_ledgers() -> AsyncIterator[Runtime]:
    runtime: Runtime = CoordinatorRuntime("topic", LoopClock(), lambda _: Ledger())
    try:
        yield runtime
    finally:
        await runtime.close()


async def test_transactional_writes_and_their_marker_are_replayed_in_log_order() -> None:
    async with running_ledgers() as runtime:
        log = MarkedLog()
        ledger = await loaded(runtime, log)

        def operation(_machine: Diary, _now: Moment) -> Effects:
            effects = Effects()
            effects.write([Record(b"k", b"a")], handle, Transaction(5, 3))
            return effects

        handle: asyncio.Future[Any] = asyncio.get_running_loop().create_future()
        runtime.call(PARTITION, operation)
        log.end(5, committed=True)
        after = write(runtime, b"b")
        log.commit()
        assert after.result() == ledger.replayed == [b"5?a", b"5+", b"b"]
        (_, batch), *_ = log._batches
        header = decode_batch(batch).header
        assert header.is_transactional
        assert (header.producer_id, header.producer_epoch, header.base_sequence) == (5, 3, -1)


async def test_a_marker_that_arrives_during_loading_is_replayed_once() -> None:
    async with running_ledgers() as runtime:
        log = MarkedLog(
            [encode_batch([b"a"], keys=[b"k"], timestamps=1, producer_id=5, transactional=True)]
        )
        log.held = asyncio.Event()
        runtime.load(PARTITION, log)
        log.end(5, committed=True)
        log.commit()
        for _ in range(10):
            await asyncio.sleep(0)
        log.end(6, committed=False)  # after what is being read
        log.end_offset -= 1
        last = log._batches.pop()
        log.held.set()
        await until(lambda: runtime.check(PARTITION) is ErrorCode.NONE, pause=0)
        log._batches.append(last)
        log.end_offset += 1
        ledger = runtime.machine(PARTITION)
        assert ledger.replayed == [b"5+", b"a"]
        assert await asyncio.wait_for(_settled(runtime, log), TIMEOUT) is ErrorCode.NONE
        assert ledger.replayed == [b"5+", b"a", b"6-"]


async def _settled(runtime: Runtime, log: FakeLog) -> ErrorCode:
    settled = asyncio.create_task(runtime.settle(PARTITION))
    await asyncio.sleep(0)
    log.commit()
    return await settled


async def test_a_marker_emptied_by_compaction_still_ends_its_transaction() -> None:
    async with running_ledgers() as runtime:
        opened = encode_batch([b"a"], keys=[b"k"], timestamps=1, producer_id=5, transactional=True)
        marker = encode_marker(EndMarker(5, 0, True, 0), 1)
        header = read_header(marker)
        del marker[HEADER_SIZE:]
        size = HEADER_SIZE - LENGTH_OVERHEAD
        write_header(marker, 0, header._replace(batch_length=size, record_count=0))
        log = MarkedLog()
        log._batches = [(0, opened), (1, marker)]
        log.end_offset = log.epoch_start_offset = 2
        assert (await loaded(runtime, log)).replayed == [b"5-"]
