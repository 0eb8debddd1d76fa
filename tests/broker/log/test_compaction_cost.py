"""What compaction costs: bytes and calls at two sizes, memory, and who has to wait for whom."""

from __future__ import annotations

import asyncio
import itertools
import random
import weakref
from collections import Counter
from collections.abc import Iterable
from dataclasses import replace
from typing import Any
from unittest.mock import patch

import pytest

from dev.support.compaction_history import records_of
from dev.support.logs import NOW, PATH, TOPIC_ID, Harness, config, drain, read_all, settle
from dev.support.memory_disk import MemoryFile
from dev.support.tiers import quick_first
from pegel.protocol.record_batch.encode import encode_batch
from pegel.protocol.record_batch.kernel import key_table_reference
from pegel_broker.log import PartitionLog
from pegel_broker.log.checkpoint_files import RECOVERY_POINT_FILE
from pegel_broker.log.compaction import cleaner as cleaner_module
from pegel_broker.log.compaction import decisions, key_table
from pegel_broker.log.compaction.cleaner import Cleaner
from pegel_broker.log.compaction.key_table import KeyTable
from pegel_broker.log.directory import save_turns
from pegel_broker.log.manager.log_manager import LogManager
from pegel_broker.log.segments import rewriting


@pytest.fixture
def cost(monkeypatch: pytest.MonkeyPatch) -> Counter[str]:
    """Bytes that are read and appended, and look-ups of keys. Chunks are small."""
    counted: Counter[str] = Counter()

    def count(owner: Any, name: str, as_what: str, amount: Any) -> None:
        real = getattr(owner, name)

        def call(self: object, *arguments: Any) -> Any:
            result = real(self, *arguments)
            counted[as_what] += amount(arguments, result)
            return result

        monkeypatch.setattr(owner, name, call)

    count(MemoryFile, "read", "read", lambda _, data: len(data))
    count(MemoryFile, "append", "written", lambda given, _: sum(map(len, given[0])))
    count(key_table, "find_key", "look-ups", lambda *_: 1)
    for name in ("put_all", "are_latest"):
        count(KeyTable, name, "look-ups", lambda given, _: len(given[0]))
    monkeypatch.setattr(rewriting, "CHUNK_BYTES", 2_000)
    monkeypatch.setattr(rewriting, "BURST_BYTES", 5_000)
    return counted


async def _manager(h: Harness, segment_bytes: int = 1 << 30) -> LogManager:
    settings = {"cleanup.policy": "compact", "min.cleanable.dirty.ratio": 0}
    return await h.manager(config(settings, segment_bytes=segment_bytes))


async def _put(log: PartitionLog, numbers: Iterable[int], per_batch: int = 10) -> None:
    """Write a record for each of these keys, and close the segment."""
    keys = [b"key-%06d" % number for number in numbers]
    for start in range(0, len(keys), per_batch):
        some = keys[start : start + per_batch]
        log.append_as_leader(
            encode_batch([b"value"] * len(some), keys=some, timestamps=NOW), 0, NOW
        )
    log.high_watermark = log.log_end_offset
    log.roll(NOW)
    await settle(log)
    await drain()


async def _clean_all(cleaner: Cleaner) -> int:
    passes = 0
    while await cleaner.clean_dirtiest():
        passes += 1
    return passes


@pytest.mark.ci
@pytest.mark.interpreted
def test_ten_times_the_keys_cost_ten_times_as_much(cost: Counter[str]) -> None:
    async def measure(keys: int) -> Counter[str]:
        h = Harness()
        manager = await _manager(h, segment_bytes=10_000)
        log = manager.create("t", 0, TOPIC_ID)
        await _put(log, range(keys))
        await _put(log, range(0, keys, 2))
        size = log.size_bytes
        cost.clear()
        assert await _clean_all(Cleaner(h.world, manager)) == 1
        used = cost.copy()
        assert used["written"] <= size
        assert used["read"] <= 2.5 * size
        assert len(records_of(await read_all(log))) == keys
        return used

    few, many = asyncio.run(measure(1_000)), asyncio.run(measure(10_000))
    assert few["look-ups"] == 2 * 1_500
    for name in ("read", "written", "look-ups"):
        assert 0 < many[name] <= 12 * few[name], name


async def test_segments_that_lose_nothing_are_not_written_in_any_pass(cost: Counter[str]) -> None:
    h = Harness()
    manager = await _manager(h, segment_bytes=10_000)
    log = manager.create("t", 0, TOPIC_ID)
    await _put(log, range(2_000))
    segments = list(log.segments)
    cost.clear()
    assert await _clean_all(Cleaner(h.world, manager, table_bytes=lambda: 10_000)) > 4
    assert log.cleaned_offset == 2_000
    assert (cost["written"], log.segments) == (0, segments)


@pytest.mark.parametrize("updated", [0, 499, 999])
async def test_a_segment_is_complete_wherever_its_first_change_is(
    cost: Counter[str], updated: int
) -> None:
    h = Harness()
    manager = await _manager(h)
    log = manager.create("t", 0, TOPIC_ID)
    await _put(log, range(1_000))
    await _put(log, [updated])
    before, open_files = records_of(await read_all(log)), h.disk.open_files
    cost.clear()
    assert await Cleaner(h.world, manager).clean_dirtiest()
    assert cost["written"] == log.segments[0].size
    assert h.disk.open_files <= open_files
    h.lose_power()
    log = (await _manager(h)).get("t", 0)
    assert records_of(await read_all(log)) == [r for r in before if r.offset != updated]


async def test_small_segments_are_merged_without_copying_a_large_one(cost: Counter[str]) -> None:
    h = Harness()
    manager = await _manager(h)
    log = manager.create("t", 0, TOPIC_ID)
    cleaner = Cleaner(h.world, manager)
    await _put(log, range(300))
    large, written = log.segments[0], 0
    for number in range(1_000, 1_032):
        await _put(log, [number])
        cost.clear()
        assert await cleaner.clean_dirtiest()
        written += cost["written"]
        assert len(log.segments) <= 7
    assert log.segments[0] is large
    assert written <= 5 * (log.size_bytes - large.size), "once for each doubling"


async def test_only_the_producers_of_a_chunk_are_looked_up(
    cost: Counter[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    h = Harness()
    manager = await _manager(h)
    log = manager.create("t", 0, TOPIC_ID)
    for producer_id in range(500):
        of = {"producer_id": producer_id, "producer_epoch": 0, "base_sequence": 0}
        log.append_as_leader(encode_batch([b"v"], keys=[b"k"], timestamps=NOW, **of), 0, NOW)
    await _put(log, [0])
    known = []
    real = decisions.compact

    def compact(chunk: bytes, keys: Any, rules: decisions.Rules, **more: bool) -> Any:
        known.append(len(rules.producer_ends))
        return real(chunk, keys, rules, **more)

    monkeypatch.setattr(decisions, "compact", compact)
    assert await Cleaner(h.world, manager).clean_dirtiest()
    assert sum(known) == 500
    assert max(known) < 50


async def test_the_cleaner_pauses_for_the_processor_time_of_its_steps(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """Not for their duration, which is mostly waiting on a busy machine."""
    pauses: list[float] = []
    real_sleep = asyncio.sleep

    async def sleep(seconds: float) -> None:
        pauses.append(seconds)
        await real_sleep(0)

    h = Harness()
    manager = await _manager(h)
    log = manager.create("t", 0, TOPIC_ID)
    await _put(log, [1, 1], per_batch=1)
    world = replace(h.world, thread_time=itertools.count(0, 0.25).__next__)
    monkeypatch.setattr(asyncio, "sleep", sleep)
    await Cleaner(world, manager).clean(log)
    assert log.cleaned_offset == 2
    assert set(pauses) == {0.25}


async def test_compaction_that_is_behind_takes_the_time_that_the_event_loop_leaves(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    pauses: list[float] = []
    real_sleep = asyncio.sleep

    async def sleep(seconds: float) -> None:
        pauses.append(seconds)
        await real_sleep(0)

    h = Harness()
    manager = await _manager(h)
    log = manager.create("t", 0, TOPIC_ID)
    await _put(log, [*range(500)] * 2)
    # Each step takes half a second, while the event loop uses 1/64 of one.
    times = (time for n in itertools.count() for time in (0, 0.5, n / 64))
    monkeypatch.setattr(asyncio, "sleep", sleep)
    await Cleaner(replace(h.world, thread_time=times.__next__), manager).clean(log)
    assert pauses[:2] == [0.5, 0.5]
    assert set(pauses[2:]) == {0.125}


async def test_every_log_gets_a_pass_before_any_gets_another() -> None:
    h = Harness()
    manager = await _manager(h)
    large, other = (manager.create(topic, 0, TOPIC_ID) for topic in ("large", "other"))
    cleaner = Cleaner(h.world, manager, table_bytes=lambda: 2_000)
    await _put(other, range(50))
    await _clean_all(cleaner)
    await _put(other, [0])
    await _put(large, range(1_000))
    assert await cleaner.clean_dirtiest()
    assert 0 < large.cleaned_offset < 500, "it is still the dirtiest"
    assert await cleaner.clean_dirtiest()
    assert other.cleaned_offset == 51


async def test_a_small_log_is_compacted_during_the_pass_over_a_large_one(
    cost: Counter[str],
) -> None:
    h = Harness()
    manager = await _manager(h)
    large, small = (manager.create(topic, 0, TOPIC_ID) for topic in ("large", "small"))
    await _put(large, [*range(3_000), 0])
    await _put(small, [0, 0, 0])
    cleaner = Cleaner(h.world, manager, interval=lambda: 0.0)
    cleaning = asyncio.create_task(cleaner.clean(large))
    while not small.cleaned_offset and not cleaning.done():
        await asyncio.sleep(0)
    assert (small.cleaned_offset, large.cleaned_offset) == (3, 0)
    assert await cleaning
    assert len(records_of(await read_all(large))) == 3_000


async def test_a_log_whose_pass_failed_is_tried_again_later(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    h = Harness()
    manager = await _manager(h)
    log = manager.create("t", 0, TOPIC_ID)
    await _put(log, [0, 0])
    cleaner = Cleaner(h.world, manager)
    with monkeypatch.context() as broken:
        broken.setattr(decisions, "compact", None)
        assert await _clean_all(cleaner) == 1
    assert (await _clean_all(cleaner), log.cleaned_offset) == (0, 0)
    monkeypatch.setattr(cleaner_module, "RETRY_AFTER", 0.0)
    assert (await _clean_all(cleaner), log.cleaned_offset) == (1, 2)


async def test_a_segment_that_was_closed_just_before_a_crash_is_compacted(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    h = Harness()
    log = (await _manager(h)).create("t", 0, TOPIC_ID)
    await _put(log, [0, 0])
    await _put(log, [1])
    h.kill()
    h.disk.files.pop(f"{PATH}/{RECOVERY_POINT_FILE}", None)
    monkeypatch.setattr(save_turns, "INTERVAL", 0)
    manager = await _manager(h)
    log = manager.get("t", 0)
    log.high_watermark = log.log_end_offset
    async with asyncio.timeout(60):
        while not await Cleaner(h.world, manager).clean_dirtiest():
            await asyncio.sleep(0)
    assert [record.offset for record in records_of(await read_all(log))] == [1, 2]


async def test_memory_is_held_only_during_a_pass(monkeypatch: pytest.MonkeyPatch) -> None:
    mapped = []
    real = key_table.mmap.mmap

    def remember(*arguments: int, **more: int) -> Any:
        memory = real(*arguments, **more)
        mapped.append((len(memory), weakref.ref(memory)))
        return memory

    h = Harness()
    manager = await _manager(h)
    cleaner = Cleaner(h.world, manager, table_bytes=lambda: 8_000)
    await _put(manager.create("t", 0, TOPIC_ID), range(100))
    monkeypatch.setattr(key_table.mmap, "mmap", remember)
    assert await _clean_all(cleaner) == 1
    assert [(size, memory()) for size, memory in mapped] == [(7_000, None)]


@pytest.mark.parametrize("collides", [False, True])
@pytest.mark.parametrize("seed", quick_first(range(10), quick=3))
def test_the_table_agrees_with_a_dict_until_it_is_full(
    seed: int, collides: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    if collides:
        monkeypatch.setattr(key_table_reference, "hash", lambda _: 7, raising=False)
        for name in ("put_keys", "find_key", "are_latest"):
            monkeypatch.setattr(key_table, name, getattr(key_table_reference, name))
    r = random.Random(seed)
    # Some are prefixes of others, and some look like lengths or unused memory.
    keys = [bytes(r.choices(b"\0\2a", k=r.choice([0, 1, 2, 3, 5, 70]))) for _ in range(600)]
    table, expected = KeyTable(r.randrange(100, 3_000), 600, base_offset=2**40), {}
    for offset, key in enumerate(keys, 2**40):
        if table.has_room(1, len(key), offset):
            table.put_all([key], [offset])
            expected[key] = offset
    assert 0 < len(table) == len(expected) < len(set(keys))
    keep = table.survivors(keep_tombstones=True)
    for shift in -(2**40), -1, 0, 2**32:
        offsets = [expected.get(key, 2**40) + shift for key in keys]
        latest = [shift >= 0 or key not in expected for key in keys]
        assert list(table.are_latest(keys, offsets)) == latest
        assert list(map(keep, offsets, keys, itertools.repeat(False))) == latest


def test_a_table_takes_more_keys_than_it_hands_to_the_kernel_at_once() -> None:
    keys = [b"%d" % (number % 2_500) for number in range(3_000)]
    table = KeyTable(1 << 16, len(keys), base_offset=0)
    with patch.object(key_table, "put_keys", wraps=key_table.put_keys) as put_keys:
        table.put_all(keys, list(range(3_000)))
    handed = [len(call.args[2]) for call in put_keys.call_args_list]
    assert max(handed) < sum(handed) == len(keys)
    assert len(table) == 2_500
    assert table.are_latest(keys, list(range(3_000))) == b"\0" * 500 + b"\1" * 2_500


def test_what_fits_into_a_table() -> None:
    for count in range(1, 70):
        for key_bytes in (0, count, 1_000 * count):
            table = KeyTable(KeyTable.size_for(count, key_bytes), count, 5)
            assert table.has_room(count, key_bytes, 5 + 2**32 - 1)
            assert not table.has_room(count, key_bytes, 5 + 2**32)
