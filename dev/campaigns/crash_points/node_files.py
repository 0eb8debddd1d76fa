"""Crash points of the files that a node stores next to its logs: the boot id of its host, the
controllers that joined since it was configured, and the layout of a local cluster.

Any boot or mount except the current one counts as a lost page cache.
"""

from __future__ import annotations

import tempfile
from collections.abc import Iterator
from pathlib import Path

import click

from dev.campaigns.crash_points.tally import POINTS, Tally, require
from dev.support.memory_disk import MemoryDisk
from pegel.runtime.networks.free_ports import Ports
from pegel_broker.membership.known_controllers import FILE as CONTROLLERS
from pegel_broker.membership.known_controllers import read_controllers, write_controllers
from pegel_broker.node.last_run import BOOT_ID_FILE, Run, read_last_run
from pegel_deploy.local_cluster.layout import FILE as LAYOUT
from pegel_deploy.local_cluster.layout import load, plan

DIRECTORY = "/node"
_RUN = Run("0b7f6f3e-5a1c-4c6e-9d64-3a1f0c2b8e11", "2147483712", "5f")


def _damaged(name: str, whole: bytes) -> Iterator[tuple[int, bytes]]:
    """``whole`` truncated at each byte, then with each bit flipped."""
    for point in range(9 * len(whole)):
        if not POINTS.wanted(f"{name} at {point}"):
            continue
        data = bytearray(whole)
        if point < len(whole):
            del data[point:]
        else:
            bit = point - len(whole)
            data[bit // 8] ^= 1 << bit % 8
        yield point, bytes(data)


def boot_id_damaged() -> Tally:
    """A damaged note does not pass for that of the present boot, mount and copy."""
    tally = Tally("boot-id, each byte cut and each bit turned")
    path = f"{DIRECTORY}/{BOOT_ID_FILE}"
    for point, data in _damaged(BOOT_ID_FILE, _RUN.encode()):
        disk = MemoryDisk()
        disk.make_directories(DIRECTORY)
        disk.write_file(path, data)
        found = read_last_run(disk, path)
        require(found != _RUN, f"{BOOT_ID_FILE} at {point}: {found}")
        tally.take("page cache not trusted")
    return tally


def controllers_damaged() -> Tally:
    """An invalid file is ignored; the configuration names controllers too."""
    tally = Tally(f"{CONTROLLERS}, each byte cut and each bit turned")
    disk = MemoryDisk()
    disk.make_directories(DIRECTORY)
    write_controllers(disk, DIRECTORY, {4: ("127.0.0.1", 9093), 2: None})
    path = f"{DIRECTORY}/{CONTROLLERS}"
    whole = bytes(disk.files[path].data)
    for point, data in _damaged(CONTROLLERS, whole):
        disk.write_file(path, data)
        found = read_controllers(disk, DIRECTORY)
        cut = len(data) < len(whole)
        require(not (cut and found), f"{CONTROLLERS} cut at {point}: {found}")
        tally.take("says something else" if found else "says nothing")
    return tally


def layout_damaged() -> Tally:
    """An unreadable layout is rejected with its file name, and not changed."""
    tally = Tally(f"{LAYOUT}, each byte cut and each bit turned")
    with tempfile.TemporaryDirectory(prefix="pegel-crash-points-") as directory, Ports() as ports:
        whole_layout = plan(Path(directory), 2, None, None, None, ports)
        file = Path(directory, LAYOUT)
        whole = file.read_bytes()
        for point, data in _damaged(LAYOUT, whole):
            file.write_bytes(data)
            try:
                found = load(Path(directory))
            except click.ClickException as error:
                require(str(file) in error.message, f"{LAYOUT} at {point}: {error.message}")
                tally.take("refused")
            else:
                cut = len(data) < len(whole)
                require(not cut or found == whole_layout, f"{LAYOUT} cut at {point}: {found}")
                tally.take("another layout" if found != whole_layout else "whole")
            require(file.read_bytes() == data, f"{LAYOUT} at {point}: it is written to")
    return tally
