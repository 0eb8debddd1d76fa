"""Names, positions, packing, the offset map, settings and lag, without a cluster."""

from __future__ import annotations

import random
from dataclasses import replace
from uuid import UUID

import pytest

from dev.support.tiers import quick_first
from pegel.batches import Batch, Cursor, Fetched
from pegel.protocol.record_batch import Codec, decode_batch, encode_batch, read_header
from pegel.protocol.record_batch.batch import write_header
from pegel_addons.mirror.copying.packing import Packed, pack
from pegel_addons.mirror.progress.lag import Lag, lag_of
from pegel_addons.mirror.progress.offset_map import Entry, Pair, Run, Side, entries, standstill
from pegel_addons.mirror.progress.positions import Position, advance, cut_back, resume
from pegel_addons.mirror.routing import settings
from pegel_addons.mirror.routing.routes import Route
from pegel_tools.copying.proof import Mark
from pegel_tools.copying.settings import TopicSettings

HOUR_MS = 3_600_000
AT_10 = Position(source_id="s", copy_id="c", generation=1, offset=10, epoch=2, end=Pair(9, 5))


def batch(base_offset: int, values: list[bytes], codec: Codec = Codec.NONE) -> Batch:
    data = encode_batch(values, timestamps=1000, base_offset=base_offset, codec=codec)
    return Batch(read_header(data), memoryview(data))


def test_copies_and_topics_of_services_are_not_copied() -> None:
    names = ["t", "x.t", "b.t", "c.t", "__mirror.c.positions", "_schemas", "__consumer_offsets"]
    assert Route("a", "b").chosen_topics(names) == ["t", "x.t"]
    assert Route("a", "b", ("_*", "c.*")).chosen_topics(names) == ["_schemas"]
    assert Route("a", "b", same_names=True).chosen_topics(names) == ["b.t", "c.t", "t", "x.t"]


def test_a_truncated_source_begins_a_new_generation_after_the_old_records() -> None:
    position = cut_back(AT_10, Mark.of(batch(6, [b"a"]).header), 0, 50)
    assert (position.cursor, position.end, position.generation) == (Cursor(7), Pair(7, 5), 50)
    assert "with the source's offset 7" in position.incident
    assert Position.decode(position.encode()) == position


@pytest.mark.parametrize(("now_ms", "is_reported"), [(HOUR_MS, False), (3 * HOUR_MS, True)])
def test_compaction_is_a_loss_once_tombstones_may_be_gone(now_ms: int, is_reported: bool) -> None:
    fetched = Fetched(UUID(int=1), AT_10.cursor, Cursor(20), is_compacted=True)
    assert bool(advance(AT_10, fetched, now_ms, 2 * HOUR_MS).incident) == is_reported


def test_the_way_back_is_used_only_if_it_belongs_to_the_same_topics() -> None:
    new = Position(source_id="s", copy_id="c", generation=99)
    back = Position(source_id="c", copy_id="s", generation=7, end=Pair(30, 40))
    assert resume(AT_10, new, back).end == resume(None, new, back).end == Pair(40, 30)
    assert resume(AT_10, new, replace(back, copy_id="earlier")) == AT_10
    assert resume(AT_10, new, replace(back, end=Pair(5, 9))) == AT_10


def test_large_batches_are_forwarded_and_small_ones_merged() -> None:
    large = batch(2, [random.Random(1).randbytes(9000)], Codec.GZIP)
    batches = [batch(0, [b"a"]), batch(1, [b"b"]), large, batch(5, [b"c"])]
    first, second, third = pack(batches, 0, 10_000)
    assert (decode_batch(first.data).values, first.offsets) == ([b"a", b"b"], [0, 1])
    assert second.data is large.data
    assert list(third.offsets) == [5]


def test_merged_records_keep_the_headers_and_keys_that_only_some_have() -> None:
    data = encode_batch([b"b"], keys=[b"k"], headers=[[("h", b"1")]], timestamps=7, base_offset=1)
    batches = [batch(0, [b"a"]), Batch(read_header(data), memoryview(data))]
    (merged,) = pack(batches, 0, 10_000)
    records = decode_batch(merged.data)
    assert [list(headers) for headers in records.headers] == [[], [("h", b"1")]]
    assert (list(records.keys), list(records.timestamps)) == ([None, b"k"], [1000, 7])


def test_a_batch_is_made_whole_again_after_compaction_and_split_if_too_large() -> None:
    data = encode_batch([b"x" * 100] * 4, timestamps=1)
    write_header(data, 0, read_header(data)._replace(last_offset_delta=9))
    packed = list(pack([Batch(read_header(data), memoryview(data))], 1, 300))
    assert [list(one.offsets) for one in packed] == [[1], [2, 3]]
    assert [read_header(one.data).last_offset_delta for one in packed] == [0, 1]


@pytest.mark.parametrize("seed", quick_first(range(5), quick=1))
def test_entries_translate_every_offset_to_the_next_record(seed: int) -> None:
    rng = random.Random(seed)
    offsets = sorted(rng.sample(range(6000), 3000))
    pairs, runs, base = [], [], 0
    for at in range(0, len(offsets), 50):
        base += rng.choice((0, 0, 1, 7))
        pairs += [Pair(offset, base + n) for n, offset in enumerate(offsets[at : at + 50])]
        runs += Packed(b"", offsets[at : at + 50]).runs(base)
        base += 50
    stored = [Entry.decode(entry.encode()) for entry in entries(Pair(0, 0), runs)]
    assert len(stored) > 1
    for side in Side:
        for offset in rng.sample(range(pairs[-1][side] + 1), 30):
            found = [to for entry in stored if (to := entry.translate(offset, side)) is not None]
            assert found == [next(pair[side.other] for pair in pairs if pair[side] >= offset)]


def test_a_copy_follows_the_settings_of_its_original() -> None:
    original = TopicSettings(
        {"segment.ms": "5", "min.insync.replicas": "3"}, {"retention.ms": "9", "flush.ms": "1"}
    )
    wanted = settings.to_copy(original)
    assert wanted == {"segment.ms": "5", "retention.ms": "9"}
    before = {"segment.ms": "4", "retention.ms": "9", "flush.ms": "2"}
    copy = TopicSettings(before, {})
    assert settings.update(None, wanted, copy) == ({}, wanted)
    defaults = TopicSettings({}, {"segment.ms": "5", "retention.ms": "7"})
    assert settings.update(None, wanted, defaults) == ({"retention.ms": "9"}, wanted)
    assert settings.update(before, wanted, copy) == ({"segment.ms": "5", "flush.ms": None}, wanted)


def test_a_copy_keeps_its_own_retention_whatever_the_original_has_meanwhile() -> None:
    copy, followed = TopicSettings({"retention.ms": "-1"}, {}), {"retention.ms": "9"}
    for value in ("9", "-1", "9", "5"):
        changes, followed = settings.update(followed, {"retention.ms": value}, copy)
        assert not changes


@pytest.mark.parametrize(
    ("config", "hours_left"),
    [
        ({"retention.ms": str(3 * HOUR_MS)}, 2),
        ({"retention.ms": "-1", "retention.bytes": "40000"}, 3),
        ({"cleanup.policy": "compact", "retention.ms": "1", "delete.retention.ms": "0"}, 0),
        ({"retention.ms": "-1", "retention.bytes": "-1"}, float("inf")),
    ],
)
def test_time_left_is_that_of_the_tightest_limit(config: dict[str, str], hours_left: float) -> None:
    oldest = batch(0, [b""]).header._replace(batch_length=88)  # of 100 bytes
    assert lag_of(100, oldest, config, 1000 + HOUR_MS) == Lag(100, 3600, hours_left * 3600)


def test_time_is_short_only_if_the_mirror_is_behind() -> None:
    assert not Lag(5, 10, 3590).is_urgent
    assert Lag(5, 900, 2700).is_urgent
    assert not Lag(5, 3 * 86_400, 4 * 86_400).is_urgent


def test_only_runs_that_touch_on_both_sides_become_one() -> None:
    (entry,) = entries(Pair(0, 0), [Run(0, 0, 1), Run(5, 1, 2), Run(7, 3, 3), Run(10, 7, 1)])
    assert entry.runs == [Run(0, 0, 1), Run(5, 1, 5), Run(10, 7, 1)]
    assert entry.translate(11, Side.SOURCE) is None
    assert standstill(entry.end).start == standstill(entry.end).end == Pair(11, 8)


def test_a_single_gap_divides_a_run() -> None:
    assert list(Packed(b"", [3, 5, 6]).runs(10)) == [Run(3, 10, 1), Run(5, 11, 2)]


def test_a_batch_that_just_fits_is_forwarded_and_one_that_does_not_keeps_its_codec() -> None:
    whole = batch(4, [b"a", b"b", b"c"], Codec.GZIP)
    (forwarded,) = pack([whole], 4, len(whole.data))
    assert (forwarded.data is whole.data, list(forwarded.offsets)) == (True, [4, 5, 6])
    parts = [(list(one.offsets), read_header(one.data).codec) for one in pack([whole], 4, 1)]
    assert parts == [([offset], Codec.GZIP) for offset in (4, 5, 6)]


def test_merged_batches_have_a_limited_size(monkeypatch: pytest.MonkeyPatch) -> None:
    batches = [batch(offset, [b"a"]) for offset in range(5)]
    monkeypatch.setattr(
        "pegel_addons.mirror.copying.packing._MERGED_BYTES", 2 * len(batches[0].data)
    )
    assert [list(one.offsets) for one in pack(batches, 0, 10_000)] == [[0, 1], [2, 3], [4]]


@pytest.mark.parametrize("start", [5, 6, 7])
def test_a_position_within_a_batch_repeats_none_of_its_earlier_records(start: int) -> None:
    packed = pack([batch(4, [b"4", b"5", b"6"])], start, 10_000)
    copied = [int(value) for one in packed for value in decode_batch(one.data).values]
    assert copied == list(range(start, 7))
