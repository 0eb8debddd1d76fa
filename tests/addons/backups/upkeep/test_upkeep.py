"""What pruning removes and what verifying vouches for, in stores written without a cluster."""

from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from unittest.mock import Mock

import pytest

from pegel.protocol.record_batch import encode_batch
from pegel_addons.backups.storage.choice import Part
from pegel_addons.backups.storage.contents import each_data_file
from pegel_addons.backups.storage.format import (
    DATA,
    MOMENTS,
    BackupError,
    DamagedFileError,
    Extent,
    Moment,
    Piece,
    TopicBackup,
    batches_path,
    damage_path,
    encode,
    index_path,
)
from pegel_addons.backups.storage.stored import batches_of, description_of
from pegel_addons.backups.storage.stores import DirectoryStore, Store
from pegel_addons.backups.storage.writing import write_data_file
from pegel_addons.backups.upkeep.prune import prune
from pegel_addons.backups.upkeep.verify import verify, with_known_damage

MUCH_LATER = 1_000


@pytest.fixture
def store(tmp_path: Path) -> Iterator[Store]:
    with closing(DirectoryStore(str(tmp_path), create=True)) as made:
        yield made


def add_file(store: Store, number: int, *topics: str) -> None:
    """Writes a data file with one record of each topic."""
    batch = encode_batch([b"value"], timestamps=1)
    pieces = [Piece(name, "id", 1, 0, start=0, end=1, position=0, size=0) for name in topics]
    write_data_file(store, number, [(piece, [batch]) for piece in pieces])


def add_moment(store: Store, number: int, topic: str) -> str:
    """Writes a moment whose time and last data file are ``number``, and returns its path."""
    topics = (TopicBackup(topic, "id", 1, 1, {}, (Extent(0, 1),)),)
    moment = Moment("cluster", number, number, number, topics, {}, (), (), ())
    store.create(moment.path, [encode(moment)])
    return moment.path


def add_backup(store: Store, number: int) -> set[str]:
    """Writes a moment that needs only its own data file, and returns all their paths."""
    topic = f"topic-{number}"
    add_file(store, number, topic)
    return {add_moment(store, number, topic), batches_path(number), index_path(number)}


def paths_in(store: Store) -> set[str]:
    return {*store.names(DATA), *store.names(MOMENTS)}


def flip_a_bit(file: Path) -> None:
    data = bytearray(file.read_bytes())
    data[-2] ^= 1
    file.write_bytes(data)


def test_only_backups_from_before_the_time_are_removed(store):
    old, at_the_time, new = (add_backup(store, number) for number in (1, 2, 3))
    size = store.sizes(DATA)[batches_path(1)]
    assert prune(store, 2, execute=False) == (1, size)
    assert paths_in(store) == old | at_the_time | new
    assert prune(store, 2, execute=True) == (1, size)
    assert paths_in(store) == at_the_time | new


def test_the_last_backup_stays_and_so_do_the_files_of_one_that_is_running(store):
    add_backup(store, 1)
    add_file(store, 2, "new")
    store.create(batches_path(3), [b"not described yet"])
    before = paths_in(store)
    assert prune(store, MUCH_LATER, execute=True) == (0, 0)
    assert paths_in(store) == before


def test_an_old_backup_stays_if_all_later_ones_are_damaged(store):
    _, sound, damaged = (add_backup(store, number) for number in (1, 2, 3))
    store.create(damage_path(3), [])
    prune(store, MUCH_LATER, execute=True)
    assert paths_in(store) == sound | damaged | {damage_path(3)}


def test_a_rewritten_file_keeps_the_needed_records(store):
    add_file(store, 1, "expired", "needed")
    add_moment(store, 1, "needed")
    prune(store, MUCH_LATER, execute=True)
    assert [piece.topic for file in each_data_file(store) for piece in file.pieces] == ["needed"]
    assert verify(store).is_last_sound


@pytest.mark.parametrize(("damaged", "sound"), [(1, 2), (2, 1)])
def test_of_two_copies_the_sound_one_stays(store, tmp_path, damaged, sound):
    add_file(store, 1, "orders")
    add_file(store, 2, "orders")
    add_moment(store, 2, "orders")
    flip_a_bit(tmp_path / batches_path(damaged))
    prune(store, MUCH_LATER, execute=True)
    assert store.names(DATA) == [batches_path(sound), index_path(sound)]


def test_needed_records_stay_although_their_description_is_lost(store):
    add_backup(store, 1)
    store.remove(index_path(1))
    prune(store, MUCH_LATER, execute=True)
    assert store.names(DATA) == [batches_path(1)]
    found = verify(store)
    assert (len(found.problems), found.is_last_sound) == (1, False)


@pytest.mark.parametrize("damaged", [1, 2])
def test_only_the_damaged_backup_is_blamed_until_it_is_repaired(store, tmp_path, damaged):
    before = add_backup(store, 1) | add_backup(store, 2)
    flip_a_bit(tmp_path / batches_path(damaged))
    found = verify(store)
    assert (len(found.problems), found.is_last_sound) == (1, damaged == 1)
    assert paths_in(store) == before | {damage_path(damaged)}
    blamed = [moment.last_file for moment, is_damaged in with_known_damage(store) if is_damaged]
    assert blamed == [damaged]

    flip_a_bit(tmp_path / batches_path(damaged))
    found = verify(store)
    assert (found.moments, found.problems, found.is_last_sound) == (2, [], True)
    assert paths_in(store) == before


def test_rewritten_files_are_joined_up_to_the_limit_unless_they_are_damaged(
    store, tmp_path, monkeypatch
):
    for number in range(1, 7):
        add_file(store, number, f"expired-{number}", f"needed-{number}")
        add_moment(store, number, f"needed-{number}")
    size = store.sizes(DATA)[batches_path(1)]
    monkeypatch.setattr("pegel_addons.backups.upkeep.prune.FILE_BYTES", size)
    flip_a_bit(tmp_path / batches_path(3))
    assert prune(store, 0, execute=True) == (0, 5 * size // 2)
    assert {
        file.number: [piece.topic for piece in file.pieces] for file in each_data_file(store)
    } == {
        3: ["expired-3", "needed-3"],
        7: ["needed-1", "needed-2"],
        8: ["needed-4"],
        9: ["needed-5", "needed-6"],
    }
    assert damage_path(3) in paths_in(store)


def test_remains_of_unneeded_files_are_removed(store):
    store.create(batches_path(1), [b"never described"])
    add_file(store, 2, "expired")
    store.remove(batches_path(2))
    needed = add_backup(store, 3)
    assert prune(store, MUCH_LATER, execute=True) == (0, len(b"never described"))
    assert paths_in(store) == needed


def test_verify_reads_all_files_even_in_a_store_that_it_cannot_write(store, tmp_path):
    add_backup(store, 1)
    add_backup(store, 2)
    size, seen = store.sizes(DATA)[batches_path(1)], []
    flip_a_bit(tmp_path / batches_path(1))
    store.create(damage_path(2), [])
    store.create = store.remove = Mock(side_effect=BackupError("read-only"))
    found = verify(store, lambda *progress: seen.append(progress))
    assert seen == [(size, 2 * size), (2 * size, 2 * size)]
    assert (found.data_files, found.size, found.not_noted) == (2, 2 * size, "read-only")
    assert (found.is_last_sound, found.is_last_incomplete) == (True, False)


def test_a_piece_is_read_in_slices_and_has_to_be_whole(store, tmp_path, monkeypatch):
    monkeypatch.setattr("pegel_addons.backups.storage.stored._SLICE_BYTES", 100)
    batches = [
        encode_batch([bytes(size)], timestamps=1, base_offset=n)
        for n, size in enumerate([1, 300, 1])
    ]
    pieces = [Piece(name, "id", 1, 0, start=0, end=3, position=0, size=0) for name in "ab"]
    write_data_file(store, 1, [(piece, batches) for piece in pieces])
    first, second = (Part(1, piece) for piece in description_of(store, 1).pieces)
    assert verify(store).problems == []
    assert [batch.data for batch in batches_of(store, [second, second])] == batches
    (tmp_path / batches_path(1)).write_bytes(store.read(batches_path(1))[:-1])
    assert [batch.data for batch in batches_of(store, [first])] == batches
    with pytest.raises(DamagedFileError) as damage:
        list(batches_of(store, [second]))
    assert damage.value.path == batches_path(1)


def test_a_new_file_counts_as_checked_and_claims_no_time_of_completeness(store):
    add_file(store, 1, "a")
    file = description_of(store, 1)
    assert (file.is_checked, file.complete_ms) == (True, 0)
