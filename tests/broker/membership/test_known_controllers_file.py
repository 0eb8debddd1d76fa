"""A damaged list of controllers is ignored, and the lists of earlier releases are read."""

from dev.support.memory_disk import MemoryDisk
from pegel_broker.membership.known_controllers import FILE, read_controllers, write_controllers

CONTROLLERS = {4: ("10.0.0.4", 9093), 2: None}


def test_no_wrong_bit_changes_an_address_or_an_id():
    disk = MemoryDisk()
    disk.make_directories("/data")
    write_controllers(disk, "/data", CONTROLLERS)
    assert read_controllers(disk, "/data") == CONTROLLERS
    whole = disk.read_file(f"/data/{FILE}")
    for bit in range(8 * len(whole)):
        damaged = bytearray(whole)
        damaged[bit // 8] ^= 1 << bit % 8
        disk.write_file(f"/data/{FILE}", bytes(damaged))
        assert read_controllers(disk, "/data") in ({}, CONTROLLERS)


def test_a_list_without_a_checksum_is_read():
    disk = MemoryDisk()
    disk.make_directories("/data")
    disk.write_file(f"/data/{FILE}", b'{"4": ["10.0.0.4", 9093], "2": null}')
    assert read_controllers(disk, "/data") == CONTROLLERS
