"""Work on a run of batches has the same result as work on one batch after the other."""

from __future__ import annotations

from random import Random

import pytest

from dev.support.logs import NOW, PATH, TOPIC_ID, Harness, batch, config, reopen, settle
from dev.support.tiers import quick_first
from pegel.protocol.record_batch.batch import (
    TRANSACTIONAL,
    read_header,
    write_header,
)
from pegel.protocol.record_batch.compression import Codec
from pegel.protocol.record_batch.control import EndMarker, encode_marker
from pegel.protocol.record_batch.encode import encode_batch
from pegel_broker.log.compaction import decisions
from pegel_broker.log.compaction.decisions import KeyMap, Rules, compact
from pegel_broker.log.segments.recovery import scan_batches

SEEDS = quick_first(range(300), quick=12, ci=48)


def _history(r: Random) -> list[bytes]:
    """Batches of several producers, with transactions, new epochs, gaps and odd timestamps."""
    rare = r.choice((0, 0.02, 0.2))
    epochs, sequences, is_open = [0] * 3, [0] * 3, [False] * 3
    batches, offset, now, leader_epoch = [], 0, NOW, 0
    for _ in range(r.randint(1, 200)):
        producer, count = r.choice((-1, 0, 0, 0, 1, 2)), r.choice((1, 1, 1, 3))
        now += r.choice((0, 1, 50))
        time = r.choice((-1, now - 999)) if r.random() < rare else now
        fields = {"producer_id": producer, "producer_epoch": -1, "base_sequence": -1}
        if producer >= 0 and is_open[producer] and r.random() < 0.1:
            marker = EndMarker(producer, epochs[producer], r.random() < 0.5, 0)
            one, is_open[producer] = bytearray(encode_marker(marker, now)), False
        else:
            if producer >= 0:
                if not is_open[producer] and r.random() < rare:
                    epochs[producer], sequences[producer] = epochs[producer] + 1, 0
                is_open[producer] |= r.random() < rare
                fields |= {"producer_epoch": epochs[producer], "base_sequence": sequences[producer]}
                sequences[producer] += count
            keys = [None if r.random() < rare else b"%d" % r.randrange(40) for _ in range(count)]
            values = [None if r.random() < rare else b"v" * r.randrange(99) for _ in keys]
            codec = Codec.GZIP if r.random() < rare else Codec.NONE
            one = encode_batch(values, keys=keys, timestamps=time, codec=codec, **fields)
        header = read_header(one)
        attributes = header.attributes | TRANSACTIONAL * (producer >= 0 and is_open[producer])
        leader_epoch += r.random() < rare / 2
        header = header._replace(
            base_offset=offset, partition_leader_epoch=leader_epoch, attributes=attributes
        )
        write_header(one, 0, header)
        batches.append(bytes(one))
        offset = header.next_offset + 3 * (r.random() < rare)
    return batches


def _state(log):
    producers = log.producers
    return (
        [(s.base_offset, s.size, s.max_timestamp) for s in log.segments],
        log.state.epochs.entries(),
        producers.describe(),
        sorted(producers.store.freeze().summaries()),
        producers.unstable.without_marker(),
        bytes(log.state.aborted),
    )


@pytest.mark.parametrize("seed", SEEDS)
async def test_appending_and_recovering_runs_gives_the_state_of_single_batches(seed):
    r = Random(seed)
    batches = _history(r)
    settings = config(
        segment_bytes=r.choice((2_000, 1 << 20, 1 << 20)),
        segment_ms=r.choice((900, 10**9, 10**9)),
        segment_index_bytes=r.choice((36, 10**6, 10**6)),
        index_interval_bytes=r.choice((0, 300, 4_096)),
    )
    harnesses = Harness(), Harness()
    managers = [await harness.manager(settings) for harness in harnesses]
    single, together = (manager.create("t", 0, TOPIC_ID) for manager in managers)
    for one in batches:
        single.append_as_follower(one)
    rest = b"".join(batches)
    while rest:
        rest = rest[together.append_as_follower(rest, r.choice((9, 999))).size :]
    expected = _state(single)
    assert _state(together) == expected
    for a, b in zip(single.segments, together.segments, strict=True):
        assert (a.index.offsets, a.index.times) == (b.index.offsets, b.index.times)

    await settle(together)
    await managers[0].close()
    harnesses[1].kill()
    disk = harnesses[1].disk
    snapshots = [n for n in sorted(disk.list_directory(f"{PATH}/t-0")) if n.endswith(".snapshot")]
    for name in snapshots[r.randint(0, len(snapshots)) :]:
        disk.remove(f"{PATH}/t-0/{name}")
    manager, recovered = await reopen(disk)
    assert _state(recovered) == expected
    await manager.close()


@pytest.mark.interpreted
@pytest.mark.parametrize("seed", SEEDS)
def test_compacting_runs_keeps_what_compacting_single_batches_keeps(seed, monkeypatch):
    r = Random(seed)
    batches = _history(r)
    chunk, headers = b"".join(batches), list(map(read_header, batches))
    ends = {h.producer_id: h.last_offset for h in headers if h.producer_id >= 0}
    rules = Rules(NOW, 1_000, ends, {r.choice(headers).base_offset for _ in range(3)})
    start, read = r.choice((0, r.choice(headers).base_offset)), r.randint(1, len(batches))
    ends_segment = r.random() < 0.5

    def compacted():
        keys = KeyMap(start, 1 << 16)
        assert keys.add(b"".join(batches[:read]))
        left = compact(chunk, keys, rules, ends_segment=ends_segment)
        return keys.end_offset, len(keys), b"".join(left.batches), left.changed

    monkeypatch.setattr(decisions, "_LISTED_MAX", r.choice((2, 10, 1_000)))
    in_runs = compacted()
    monkeypatch.setattr(decisions, "_LISTED_MAX", 0)
    assert in_runs == compacted()


@pytest.mark.parametrize(("gap", "is_possible"), [(2**31 - 9, True), (2**40, False)])
def test_recovery_refuses_a_gap_that_no_segment_can_have(gap, is_possible):
    """No checksum covers a base offset, and an index cannot hold such an offset."""
    data = b"".join(batch(base_offset=offset) for offset in (0, 1, 2 + gap))
    end = scan_batches(
        lambda at, size: data[at : at + size], len(data), 0, 0, lambda _run: None, gaps=True
    )
    assert (end.problem is None, end.next_offset) == (is_possible, 3 + gap if is_possible else 2)
