"""Among the gaps of a compacted log, neither of two overlapping batches counts as intact."""

from __future__ import annotations

import struct

import pytest

from dev.support.logs import NOW, TOPIC_ID, Harness, config, drain, read, settle
from pegel.protocol.record_batch.batch import read_header
from pegel.protocol.record_batch.encode import encode_batch
from pegel.protocol.record_batch.retain import retain_records
from pegel_broker.log import CorruptLogError, ReadResult
from pegel_broker.log.leader_epochs import LeaderEpochs
from pegel_broker.log.log_check import LogCheck
from pegel_broker.log.segments.batch_check import BatchCheck
from pegel_broker.log.segments.recovery import scan_batches

OFFSETS = range(0, 200, 10)


def _batch(offset):
    keys, at = [b"a", b"b"], NOW + offset
    return bytes(encode_batch(keys, keys=keys, timestamps=at, base_offset=offset, leader_epoch=0))


SIZE = len(_batch(0))


async def _log_with(old, new):
    """Return a log with a batch at each of ``OFFSETS``, of which one has changed its offset."""
    h, settings = Harness(), config(cleanup_policy="compact")
    manager = await h.manager(settings)
    log = manager.create("t", 0, TOPIC_ID)
    log.append_as_follower(b"".join(map(_batch, OFFSETS)))
    await settle(log)
    await manager.close()
    log = (await h.manager(settings)).get("t", 0)
    struct.pack_into(">q", h.disk.files[log.segments[0].path()].data, old // 10 * SIZE, new)
    log.state.is_damage_lasting = True
    return log


@pytest.mark.parametrize(("old", "new"), [(30, 158), (30, 39), (40, 8), (40, 31)])
@pytest.mark.parametrize("max_bytes", [1, 2 * SIZE, 4 * SIZE, 1 << 20])
@pytest.mark.parametrize("memory_bytes", [None, 0])
async def test_a_reader_gets_exactly_the_batches_before_both(old, new, max_bytes, memory_bytes):
    log, served = await _log_with(old, new), []

    async def consume():
        offset = 0
        while offset < log.log_end_offset:
            found = log.read(offset, max_bytes, limit_offset=200, memory_bytes=memory_bytes)
            found = found if isinstance(found, ReadResult) else await found
            served.extend(found.records)
            offset = found.next_offset

    with pytest.raises(CorruptLogError):
        await consume()
    assert b"".join(served) == b"".join(map(_batch, (0, 10, 20)))


async def test_an_offset_that_is_raised_beyond_the_limit_is_no_gap():
    with pytest.raises(CorruptLogError):
        await read(await _log_with(30, 158), 22, limit_offset=100)
    assert (await read(await _log_with(30, 30), 22, limit_offset=25)).next_offset == 25


async def test_a_lookup_by_time_does_not_return_the_raised_offset():
    log = await _log_with(30, 158)
    assert (await log.offset_for_timestamp(NOW + 20)).offset == 20
    with pytest.raises(CorruptLogError, match=f"at byte {3 * SIZE}:"):
        await log.offset_for_timestamp(NOW + 30)


async def test_a_check_names_the_offsets_of_both():
    log = await _log_with(30, 158)
    assert not await LogCheck(log, lambda *_: drain(0)).run()
    assert f"at byte {3 * SIZE}:" in log.finding
    assert f"offsets 22 to {log.log_end_offset - 1})" in log.finding


def test_a_check_in_small_pieces_names_the_same_offsets():
    data = b"".join(map(_batch, (0, 10, 158, 30)))
    epochs = LeaderEpochs([(0, 0)])
    check = BatchCheck("file", range(len(data)), range(200), epochs, gaps=True, log_start_offset=0)
    for at in range(0, 3 * SIZE, SIZE):
        check.feed(data[at : at + SIZE])
    with pytest.raises(CorruptLogError) as caught:
        check.feed(data[3 * SIZE :])
    assert caught.value.offsets == (12, 199)


def _assert_recovers(batches, kept):
    data, runs = b"".join(batches), []
    end = scan_batches(lambda at, n: data[at : at + n], len(data), 0, 0, runs.append, gaps=True)
    assert (end.position, end.next_offset) == (kept * SIZE, kept * 2)
    assert sum(run.end - run.start for run in runs) == kept * SIZE
    assert end.problem


def test_recovery_doubts_only_a_batch_after_a_gap():
    """A torn write may have zeros for its offset, which says nothing against the batch before."""
    for count in 1, 2, 3:
        intact = [_batch(2 * number) for number in range(count)]
        _assert_recovers([*intact[:-1], _batch(132), _batch(2 * count)], kept=count - 1)
        _assert_recovers([*intact, _batch(0)], kept=count)


def test_a_last_batch_without_records_also_shows_a_raised_offset():
    last = _batch(4)
    emptied = retain_records(last, 0, read_header(last), lambda *_: False, keep_empty=True)
    _assert_recovers([_batch(0), _batch(132), emptied], kept=1)
