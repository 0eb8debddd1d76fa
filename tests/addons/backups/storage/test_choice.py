"""Which copy a backup continues, and which files a snapshot needs."""

from __future__ import annotations

import random
from collections.abc import Iterator
from dataclasses import replace

import pytest

from dev.support.tiers import quick_first
from pegel_addons.backups.creating.copies import Copy, Present, copies, why_again
from pegel_addons.backups.storage.choice import ChosenPartition, Coverage, Pieces, choose
from pegel_addons.backups.storage.format import (
    BackupError,
    CredentialBackup,
    DataFile,
    Extent,
    GroupOffset,
    Moment,
    Piece,
    QuotaBackup,
    RuleBackup,
    TopicBackup,
    decode_data_file,
    decode_moment,
    encode,
)
from pegel_addons.backups.upkeep.prune import _Needs

HOUR = 3_600_000


def topic(name: str, *ends: int, copy: int = 1, start: int = 0, **settings: str) -> TopicBackup:
    extents = tuple(Extent(start, end) for end in ends)
    return TopicBackup(name, f"id-{copy}", copy, 3, settings, extents)


def moment(at: int, *topics: TopicBackup, last_file: int = 0) -> Moment:
    return Moment("c", at - 1, at, last_file, topics, {}, (), (), ())


def file(number: int, *pieces: tuple[str, int, int, int, int]) -> DataFile:
    """Parts: topic, copy, partition, start and end."""
    found = tuple(Piece(t, f"id-{c}", c, p, start, end, 0, 1) for t, c, p, start, end in pieces)
    return DataFile(number, 1, "", found)


def test_backup_files_can_be_read_back() -> None:
    whole = Moment(
        "c",
        1,
        2,
        3,
        (topic("ä", 4, **{"retention.ms": "5"}),),
        {"g": (GroupOffset("ä", 0, 4, "text"),)},
        (QuotaBackup({"x": 1.5}, "u", None, ""),),
        (RuleBackup("User:u", "*", "ALLOW", "READ", "TOPIC", "LITERAL", "ä"),),
        (CredentialBackup("u", "SCRAM-SHA-256", 4096, "00", "01", "02"),),
        {"workers": (GroupOffset("ä", 0, 2, ""),)},
        group_settings={"workers": {"share.auto.offset.reset": "earliest"}},
    )
    assert decode_moment(encode(whole), "m") == whole
    data = file(7, ("a", 1, 0, 0, 9))
    assert decode_data_file(encode(data), "d") == data


@pytest.mark.parametrize(
    ("old", "new", "why"),
    [
        (b'"format": 2', b'"format": 3', "has format 3, and this release reads up to 2"),
        (b'"taken_ms": 7', b'"taken_ms": 8', "does not match its checksum"),
        (b"{", b"", "damaged"),
        (b'"content"', b'"contents"', "damaged"),
    ],
)
def test_corruption_is_detected(old: bytes, new: bytes, why: str) -> None:
    with pytest.raises(BackupError, match=why):
        decode_moment(encode(moment(7)).replace(old, new, 1), "m.json")


def test_an_interrupted_backup_is_continued() -> None:
    last = moment(100, topic("a", 10, 20), topic("b", 5))
    found = copies(
        last, [file(2, ("a", 1, 0, 10, 15), ("b", 7, 0, 0, 3)), file(3, ("c", 8, 1, 4, 6))]
    )
    assert found["a"] == Copy("id-1", 1, 99, ends={0: 15, 1: 20})
    assert found["b"] == Copy("id-7", 7, 7, ends={0: 3})  # it had started a new copy
    assert found["c"] == Copy("id-8", 8, 8, ends={1: 6})


@pytest.mark.parametrize(
    ("now", "at", "why"),
    [
        (Present("id", {0: Extent(5, 10)}, None), 99 * HOUR, ""),
        (Present("id", {0: Extent(50, 90), 1: Extent(0, 1)}, None), 99 * HOUR, ""),
        (Present("other", {0: Extent(0, 90)}, None), 1, "deleted and created again"),
        (Present("id", {0: Extent(0, 9)}, None), 1, "lost records"),
        (Present("id", {0: Extent(0, 90)}, 24 * HOUR), 12 * HOUR, ""),
        (Present("id", {0: Extent(0, 90)}, 24 * HOUR), 12 * HOUR + 1, "compacted"),
    ],
)
def test_when_a_topic_is_copied_again(now: Present, at: int, why: str) -> None:
    found = why_again(Copy("id", 0, 0, ends={0: 10}), now, at)
    assert why in found
    assert bool(why) == bool(found)


def test_a_compacted_topic_is_copied_again_too() -> None:
    copy = Copy("id", 0, 0, delete_retention_ms=24 * HOUR)
    assert not why_again(copy, Present("id", {}, None), 12 * HOUR)
    assert "compacted" in why_again(copy, Present("id", {}, None), 13 * HOUR)
    assert "compacted" in why_again(copy, Present("id", {}, 100 * HOUR), 13 * HOUR)


FIRST = moment(100, topic("a", 10), topic("dropped", 5), topic("again", 5))
SECOND = moment(200, topic("a", 30, 7), topic("new", 3, copy=2), topic("again", 9, copy=2))


def test_timestamps_decide_between_two_snapshots() -> None:
    found = choose([SECOND, FIRST], 150)
    assert found.moment is FIRST
    assert {t.topic.name: (t.partitions, t.is_new) for t in found.topics} == {
        "a": ((ChosenPartition(0, 10, 30), ChosenPartition(0, 0, 7)), False),
        "again": ((ChosenPartition(0, 5, 5),), False),
        "dropped": ((ChosenPartition(0, 5, 5),), False),
        "new": ((ChosenPartition(0, 0, 3),), True),
    }


def test_a_snapshot_is_restored_exactly() -> None:
    for until in (None, 200, 5000):
        found = choose([SECOND, FIRST], until)
        assert found.moment is SECOND
        assert all(p.sure_until == p.end for t in found.topics for p in t.partitions)
    early = choose([SECOND, FIRST], 50)
    assert early.moment is FIRST
    assert early.topics[0].partitions == (ChosenPartition(0, 0, 10),)
    with pytest.raises(BackupError, match="never finished"):
        choose([], None)


def test_a_time_during_the_last_backup() -> None:
    """That backup has nearly everything from that time, so the previous one would be too old."""
    last = replace(SECOND, began_ms=180)
    found = choose([last, FIRST], 190)
    assert found.moment is FIRST
    assert found.topics[0].partitions[0] == ChosenPartition(0, 10, 30)
    assert choose([last], 190).topics[0].partitions[0] == ChosenPartition(0, 0, 30)


def test_only_necessary_files_are_read() -> None:
    def newest_first() -> Iterator[Moment]:
        yield from (SECOND, FIRST)
        raise AssertionError("an old moment was read")

    assert choose(newest_first(), None).moment is SECOND
    assert choose(newest_first(), 150).moment is FIRST


def test_a_missing_data_file_is_detected() -> None:
    files = [file(n, ("a", 1, 0, 10 * n, 10 * n + 10)) for n in range(4)]
    a = topic("a", 40)
    assert [part.file for part in Pieces(files).between(a, 0, 12, 30)] == [1, 2]
    with pytest.raises(BackupError, match="a-0 from offset 20"):
        Pieces([f for f in files if f.number != 2]).between(a, 0, 0, 40)
    with pytest.raises(BackupError, match="a-0 from offset 30"):
        Pieces(files[:3]).between(a, 0, 0, 40)


@pytest.mark.parametrize("seed", quick_first(range(20), quick=1))
def test_coverage_agrees_with_the_pieces(seed: int) -> None:
    """Also if files are missing, and if an interrupted backup has written some offsets twice."""
    rng = random.Random(seed)
    starts = sorted(rng.choices(range(0, 50, 5), k=8))
    files = [file(n, ("a", 1, 0, at, at + rng.choice([5, 10]))) for n, at in enumerate(starts)]
    a = topic("a", 60)
    for start in range(0, 60, 5):
        for end in range(start, 65, 5):
            said = []
            for look in (Pieces(files).between, Coverage(files).require):
                try:
                    look(a, 0, start, end)
                    said.append("")
                except BackupError as error:
                    said.append(str(error))
            assert said[0] == said[1]


def test_only_unneeded_files_are_deleted() -> None:
    files = [
        file(1, ("a", 1, 0, 0, 10)),
        file(2, ("a", 1, 0, 10, 20), ("b", 1, 0, 0, 9)),
        file(3, ("b", 5, 0, 0, 9)),
        file(4, ("a", 1, 0, 20, 30)),  # of a backup that was interrupted
    ]
    kept = [moment(100, topic("a", 20, start=15), topic("b", 9, copy=5), last_file=3)]
    assert [f.number for f in files if not _Needs(kept).pieces_of(f)] == [1]
    kept = [moment(100, topic("a", 20, start=20), topic("b", 9, copy=5), last_file=3)]
    assert [f.number for f in files if not _Needs(kept).pieces_of(f)] == [1, 2]
