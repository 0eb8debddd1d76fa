"""Folders of replicas become a backup, from which their records are restored."""

from __future__ import annotations

import asyncio
import json
from contextlib import closing
from pathlib import Path
from random import Random
from uuid import UUID

import pytest
from click.testing import CliRunner, Result

from pegel.protocol.record_batch.batch import read_header, write_header
from pegel.protocol.record_batch.control import EndMarker, encode_marker
from pegel.protocol.record_batch.encode import encode_batch
from pegel.runtime.disks.disk import RealDisk
from pegel_addons.backups.cli.command import backup
from pegel_addons.backups.restoring.restore import restore
from pegel_addons.backups.salvaging.log_folders import batches_in, examine, find_folders
from pegel_addons.backups.salvaging.salvage import salvage
from pegel_addons.backups.storage.contents import moments
from pegel_addons.backups.storage.format import BackupError, Extent, Moment, TopicBackup
from pegel_addons.backups.storage.stores import open_store
from pegel_broker.log.checkpoint_files import JOURNAL_MARK, encode_offsets, encode_uuid
from pegel_broker.log.journal import format as journal_format
from pegel_broker.log.journal.format import BLOCK
from pegel_broker.log.manager.waiting_logs import end_replay
from pegel_tools.copying.pace import Progress
from tests.addons.backups.cluster import new_cluster, records_of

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
    (folder,) = find_folders([tmp_path]).folders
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
    monkeypatch.setattr("pegel_addons.backups.salvaging.salvage._PORTION_BATCHES", 1)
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


ID = UUID(int=7)
KEY = journal_format.key_of(ID, 0)
BATCHES = [_batch(n, b"value %d" % n) for n in range(5)]


def _journal(folder: Path, *rounds: list[bytes | None], name: str = "journal.a") -> Path:
    """Each round has an entry for each batch, and a cancellation for None."""
    lap = journal_format.Lap(1, 99)
    data = journal_format.encode_head(lap)
    for batches in rounds:
        parts = []
        for one in batches:
            if one is None:
                parts.append(journal_format.void_entry(KEY))
            else:
                offsets = read_header(one).base_offset, read_header(one).next_offset
                parts += [journal_format.entry_header(KEY, *offsets, len(one)), one]
        data += journal_format.encode_round(lap, len(data), parts)
    folder.mkdir(parents=True, exist_ok=True)
    (folder / name).write_bytes(data + bytes(BLOCK))
    return folder / name


def _crashed(log: Path, segment: bytes, *rounds: list[bytes | None]) -> Path:
    """Returns the journal's file with the rounds."""
    (_folder(log / "t-0", topic_id=encode_uuid(ID)) / f"{0:020d}.log").write_bytes(segment)
    (log / "meta.properties").write_bytes(b"version=1\n" + JOURNAL_MARK)
    _journal(log, name="journal.b")
    return _journal(log, *rounds)


def _values(*offsets: int) -> dict[str, dict[int, bytes]]:
    return {"t-0": {n: b"value %d" % n for n in offsets}}


@pytest.mark.parametrize(
    ("segment", "place"),
    [(b"", "log"), (BATCHES[0], "log/t-0"), (BATCHES[0] + BATCHES[1][:70], "")],
    ids=["empty", "one folder", "torn"],
)
def test_the_journal_continues_the_segments(tmp_path: Path, segment, place) -> None:
    _crashed(tmp_path / "node/log", segment, [_batch(4, b"truncated"), None], BATCHES[:4])
    result = _salvage(tmp_path, tmp_path / "node" / place, "--all")
    assert result.exit_code == 0, result.output
    assert _restored(tmp_path) == _values(0, 1, 2, 3)


@pytest.mark.parametrize(("waiting", "offsets"), [("t-0", range(5)), ("other", [0])])
def test_a_held_journal_continues_only_the_logs_that_wait(tmp_path: Path, waiting, offsets) -> None:
    _crashed(tmp_path / "log", BATCHES[0], BATCHES)
    _hold(tmp_path / "log", waiting, has_left_overs=True)
    assert _salvage(tmp_path, tmp_path / "log", "--all").exit_code == 0
    assert _restored(tmp_path) == _values(*offsets)


@pytest.mark.parametrize("has_left_overs", [False, True])
def test_a_held_journal_revives_no_deleted_log(tmp_path: Path, has_left_overs: bool) -> None:
    _journal(tmp_path / "log", BATCHES)
    _hold(tmp_path / "log", "other", has_left_overs=has_left_overs)
    assert bool(find_folders([tmp_path / "log"]).folders) == has_left_overs


def _hold(log: Path, waiting: str, *, has_left_overs: bool) -> None:
    (log / waiting).mkdir(exist_ok=True)
    folders = [str(log / waiting)]
    end_replay(
        RealDisk(), str(log), waiting=folders, has_left_overs=has_left_overs, log_ends={}, unique=ID
    )


def test_a_stray_folder_gets_the_batches_that_it_keeps_and_not_its_successors(tmp_path) -> None:
    _crashed(tmp_path / "log", b"", BATCHES)
    stray = _folder(tmp_path / "log" / f"t-0{STRAY}", BATCHES[0], topic_id=encode_uuid(ID))
    _journal(stray, BATCHES[:2], name="unreplayed-journal")
    assert _salvage(tmp_path, tmp_path / "log").exit_code == 0
    assert _restored(tmp_path) == _values(0, 1)


def test_a_journal_without_its_meta_properties_or_its_folder_is_read(tmp_path: Path) -> None:
    _journal(tmp_path / "log", BATCHES)
    assert _salvage(tmp_path, tmp_path / "log", "--all").exit_code == 0
    assert _restored(tmp_path) == {f"topic-with-id-{encode_uuid(ID)}-0": _values(*range(5))["t-0"]}


def test_a_flipped_bit_in_the_journal_is_reported_and_spares_the_other_rounds(tmp_path) -> None:
    file = _crashed(tmp_path / "log", b"", BATCHES[:1], BATCHES[1:4], BATCHES[4:])
    whole, random, counts = file.read_bytes(), Random(1), set()
    for position in [*range(28), *range(2 * BLOCK + 1, whole.index(b"value 3") + 7)]:
        data = bytearray(whole)
        data[position] ^= 1 << random.randrange(8)
        file.write_bytes(data)
        found = find_folders([tmp_path / "log"])
        batches = batches_in(found.folders[0], found.damage.append)
        values = [bytes(batch.data)[17:] for batch in batches]
        assert found.damage, position
        assert {BATCHES[0][17:], BATCHES[4][17:]} <= set(values) <= {b[17:] for b in BATCHES}
        counts.add(len(values))
    assert {4, 5} <= counts


@pytest.mark.parametrize(
    ("later", "arguments", "offsets"),
    [
        (b"", [], (2, 3, 4)),
        (b"", ["--all"], (0, 2, 3, 4)),
        (BATCHES[1] + BATCHES[2], ["--all"], range(5)),
    ],
    ids=["alone", "with the log", "with a log that has caught up"],
)
def test_a_journal_that_was_set_aside_gives_what_was_not_replayed(
    tmp_path: Path, later, arguments, offsets
) -> None:
    _set_aside(tmp_path / "log", later)
    result = _salvage(tmp_path, tmp_path / "log", *arguments)
    assert (result.exit_code, "journal.a is damaged at byte 8,192" in result.output) == (1, True)
    assert _restored(tmp_path) == _values(*offsets)


def test_records_of_a_journal_whose_offsets_are_taken_are_named(tmp_path: Path) -> None:
    _set_aside(tmp_path / "log", _batch(1, b"new", b"records"))
    result = _salvage(tmp_path, tmp_path / "log", "--all")
    assert (result.exit_code, "t-0: left out 3 records of the journal" in result.output) == (
        1,
        True,
    )


def _set_aside(log: Path, later: bytes) -> None:
    _folder(log / "t-0", BATCHES[0] + later, topic_id=encode_uuid(ID))
    file = _journal(log / f"journal{STRAY}", BATCHES[:1], BATCHES[1:3], BATCHES[3:])
    file.write_bytes(file.read_bytes().replace(b"value 1", b"Value 1"))
    (file.parent / "replayed-offsets").write_bytes(encode_offsets([(f"t/{encode_uuid(ID)}", 0, 1)]))
