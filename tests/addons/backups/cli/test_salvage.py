"""Folders of replicas become a backup, from which their records are restored."""

from __future__ import annotations

import asyncio
import json
from contextlib import closing
from pathlib import Path
from random import Random

import pytest
from click.testing import CliRunner, Result

from pegel.protocol.record_batch.batch import read_header, write_header
from pegel.protocol.record_batch.control import EndMarker, encode_marker
from pegel.protocol.record_batch.encode import encode_batch
from pegel_addons.backups.cli.command import backup
from pegel_addons.backups.cli.contents import moments
from pegel_addons.backups.cli.format import BackupError, Extent, Moment, TopicBackup
from pegel_addons.backups.cli.log_folders import examine, find_folders
from pegel_addons.backups.cli.restore import restore
from pegel_addons.backups.cli.salvage import salvage
from pegel_addons.backups.cli.stores import open_store
from pegel_tools.copying.pace import Progress
from tests.addons.backups.cli.cluster import new_cluster, records_of

STRAY = f".{1:032x}-stray"
LONG_AGO_MS = 1_000_000_000_000


def _batch(offset: int, *values: bytes, epoch: int = 0, producer: int = -1) -> bytes:
    return bytes(
        encode_batch(
            values,
            timestamps=LONG_AGO_MS,
            base_offset=offset,
            leader_epoch=epoch,
            producer_id=producer,
            producer_epoch=min(producer, 0),
            base_sequence=min(producer, 0),
            transactional=producer >= 0,
        )
    )


def _marker(offset: int, producer: int, *, committed: bool) -> bytes:
    batch = encode_marker(EndMarker(producer, 0, committed, 0), LONG_AGO_MS)
    write_header(batch, 0, read_header(batch)._replace(base_offset=offset))
    return bytes(batch)


def _folder(path: Path, *segments: bytes, topic_id: str = "one") -> Path:
    path.mkdir(parents=True)
    (path / "partition.metadata").write_text(f"version: 0\ntopic_id: {topic_id}")
    for data in segments:
        (path / f"{read_header(data).base_offset:020d}.log").write_bytes(data)
    return path


def _salvage(tmp_path: Path, *arguments: object) -> Result:
    return CliRunner().invoke(backup, ["salvage", str(tmp_path / "backup"), *map(str, arguments)])


def _restored(tmp_path: Path) -> dict[str, dict[int, bytes]]:
    """The values by offset of each partition, in a new cluster."""

    async def main() -> dict[str, dict[int, bytes]]:
        store = open_store(str(tmp_path / "backup"))
        async with new_cluster() as client:
            await restore(client, store, timeout=60.0)
            found = await records_of(client)
        store.close()
        return {tp: {r.offset: r.value for r in rest[2:]} for tp, rest in found.items()}

    return asyncio.run(main())


def test_committed_records_come_back_at_their_offsets(tmp_path: Path) -> None:
    log = tmp_path / "node" / "log"
    _folder(
        log / f"orders-1{STRAY}",
        _batch(5, b"a", b"b") + _batch(7, b"aborted", producer=1) + _batch(8, b"c", producer=2),
        _marker(9, 1, committed=False)
        + _marker(10, 2, committed=True)
        + _batch(20, b"d")  # after a gap from compaction
        + _batch(21, b"open", producer=1),
    )
    _folder(log / "orders-0", _batch(0, b"in use"), topic_id="a later topic")
    _folder(log / f"__consumer_offsets-0{STRAY}", _batch(0, b"internal"))
    result = _salvage(tmp_path, log.parent)
    assert result.exit_code == 0, result.output
    assert "orders-0: no folder was found" in result.output
    assert "orders-1: left out 1 record of open transactions" in result.output
    assert _restored(tmp_path) == {
        "orders-0": {},
        "orders-1": {5: b"a", 6: b"b", 8: b"c", 20: b"d"},
    }
    assert "this location already has a backup" in _salvage(tmp_path, log.parent).output


def test_the_replica_that_would_be_elected_is_taken(tmp_path: Path) -> None:
    longest = _folder(tmp_path / "1" / "t-0", _batch(0, b"a") + _batch(1, b"x", b"y", b"z"))
    newest = _folder(tmp_path / "2" / "t-0", _batch(0, b"a") + _batch(1, b"b", epoch=1))
    assert "--all takes the others" in _salvage(tmp_path, longest.parent).output
    result = _salvage(tmp_path, newest, longest.parent, "--all", "--json")
    assert [one["folder"] for one in json.loads(result.output)["partitions"]] == [str(newest)]


def test_different_topics_with_one_name_are_not_mixed(tmp_path: Path) -> None:
    _folder(tmp_path / "log" / f"t-0{STRAY}", _batch(0, b"a"))
    _folder(tmp_path / "log" / f"t-1{STRAY}", _batch(0, b"b"), topic_id="two")
    result = _salvage(tmp_path, tmp_path / "log")
    assert (result.exit_code, "different topics with the same name" in result.output) == (1, True)


@pytest.mark.parametrize("spoil", [lambda data: data[:-1], lambda data: data[:-1] + b"!"])
def test_damage_is_reported_and_costs_only_the_rest_of_its_segment(tmp_path: Path, spoil) -> None:
    first = _batch(0, b"a") + spoil(_batch(1, b"lost"))
    folder = _folder(tmp_path / f"t-0{STRAY}", first, _batch(2, b"c"))
    result = _salvage(tmp_path, folder)
    assert (result.exit_code, f"{0:020d}.log" in result.output) == (1, True)
    assert _restored(tmp_path) == {"t-0": {0: b"a", 2: b"c"}}


def test_no_damaged_byte_makes_records_disappear_without_notice(tmp_path: Path) -> None:
    random, whole = Random(1), b"".join(_batch(n, b"%d" % n) for n in range(5))
    segment = next(_folder(tmp_path / "t-0", whole).glob("*.log"))
    (folder,) = find_folders([tmp_path])
    for position in range(len(whole)):
        data, sizes = bytearray(whole), list[int]()
        data[position] ^= 1 << random.randrange(8)
        segment.write_bytes(data)
        assert examine(folder, sizes.append).damage or sum(sizes) == len(whole), position


def test_a_directory_that_does_not_exist_is_named(tmp_path: Path) -> None:
    result = _salvage(tmp_path, tmp_path / "typo")
    assert (result.exit_code, "typo cannot be read: No such file" in result.output) == (1, True)


async def test_the_backup_describes_what_was_found_and_replaces_no_other(
    tmp_path: Path, monkeypatch
) -> None:
    monkeypatch.setattr("pegel_addons.backups.cli.salvage._PORTION_BATCHES", 1)
    data, seen = _batch(5, b"a", b"b") + _batch(7, b"c"), []
    places = [_folder(tmp_path / f"{name}-1{STRAY}", data) for name in "tu"]
    with closing(open_store(str(tmp_path / "backup"), create=True)) as store:
        done = await salvage(places, store, 9, on_progress=seen.append)
        with pytest.raises(BackupError):
            await salvage(places, store, 10)
        (moment,) = moments(store)
    assert (done.records, done.missing) == ({("t", 1): 3, ("u", 1): 3}, [("t", 0), ("u", 0)])
    assert seen[-1] == Progress(4 * len(data), 4 * len(data), 2 * len(data))
    keep = {"cleanup.policy": "delete", "retention.bytes": "-1", "retention.ms": "-1"}
    topics = tuple(TopicBackup(name, "", 9, 3, keep, (Extent(0, 0), Extent(5, 8))) for name in "tu")
    assert moment == Moment("salvaged", 9, 9, 1, topics, {}, (), (), ())


@pytest.mark.parametrize("rest", [_batch(2, b"lost"), b""], ids=["within", "last"])
def test_a_raised_offset_is_left_out_and_hides_no_later_segment(tmp_path: Path, rest) -> None:
    first = _batch(0, b"a") + _batch(513, b"raised") + rest
    folder = _folder(tmp_path / f"t-0{STRAY}", first, _batch(3, b"b") + _batch(9, b"c"))
    assert _salvage(tmp_path, folder).exit_code == 1
    assert _restored(tmp_path) == {"t-0": {0: b"a", 3: b"b", 9: b"c"}}
