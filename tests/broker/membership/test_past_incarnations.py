"""Which processes have registered with a log directory."""

from uuid import UUID

from dev.support.memory_disk import MemoryDisk
from pegel_broker.membership.past_incarnations import (
    FILE,
    KEPT_MAX,
    is_lost,
    on_registered,
    on_start,
)

ONE, OTHER, THIRD = (UUID(int=i) for i in (1, 2, 3))


def _directory() -> MemoryDisk:
    disk = MemoryDisk()
    disk.make_directories("/logs")
    return disk


def test_each_start_is_known_once_one_has_registered() -> None:
    disk = _directory()
    assert on_start(disk, "/logs", ONE) == (), "an earlier release may have run here"
    assert on_start(disk, "/logs", ONE) == ()
    on_registered(disk, "/logs", ONE)
    assert on_start(disk, "/logs", OTHER) == (ONE, OTHER)
    on_registered(disk, "/logs", OTHER)
    assert on_start(disk, "/logs", THIRD) == (ONE, OTHER, THIRD)


def test_the_file_does_not_grow_forever() -> None:
    disk = _directory()
    on_registered(disk, "/logs", ONE)
    for number in range(2 * KEPT_MAX):
        found = on_start(disk, "/logs", UUID(int=number))
    assert [i.int for i in found] == [*range(KEPT_MAX, 2 * KEPT_MAX)]


def test_a_full_disk_does_not_keep_an_outdated_file() -> None:
    disk = _directory()
    on_registered(disk, "/logs", ONE)
    disk.capacity = 0
    assert on_start(disk, "/logs", OTHER) == (ONE, OTHER)
    assert on_start(disk, "/logs", THIRD) == ()


def test_a_damaged_file_counts_as_damaged_until_a_process_has_registered() -> None:
    disk = _directory()
    assert not is_lost(disk, "/logs", is_expected=False), "an earlier release may have run here"
    assert is_lost(disk, "/logs", is_expected=True)
    disk.write_file(f"/logs/{FILE}", b'["no uuid"]')
    assert on_start(disk, "/logs", ONE) == ()
    assert is_lost(disk, "/logs", is_expected=False)
    on_registered(disk, "/logs", ONE)
    assert not is_lost(disk, "/logs", is_expected=False)


def test_no_wrong_bit_makes_the_directory_look_like_an_old_copy() -> None:
    disk = _directory()
    on_registered(disk, "/logs", ONE)
    whole = disk.read_file(f"/logs/{FILE}")
    for bit in range(8 * len(whole)):
        damaged = bytearray(whole)
        damaged[bit // 8] ^= 1 << bit % 8
        disk.write_file(f"/logs/{FILE}", bytes(damaged))
        known = on_start(disk, "/logs", OTHER)
        assert not known or ONE in known
