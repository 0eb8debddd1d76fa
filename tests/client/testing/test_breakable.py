"""Disks and links that a test breaks, without a node around them."""

from __future__ import annotations

import asyncio
import errno
import threading
from pathlib import Path

import pytest

from pegel.runtime.disks.disk import RealDisk
from pegel.runtime.disks.reserved_space import reserve_of
from pegel.runtime.networks.network import RealNetwork
from pegel.testing.broken_disk import BreakableDisk
from pegel.testing.broken_links import BreakableNetwork
from pegel.testing.switches import DELAY_MAX, DiskState, Switches


def test_a_full_disk_has_room_for_what_is_owed_to_others_until_that_is_gone(tmp_path: Path) -> None:
    switches, path = Switches(tmp_path), str(tmp_path / "held")
    disk = BreakableDisk(RealDisk(), switches, str(tmp_path))
    file = disk.open(str(tmp_path / "log"), create=True)
    assert file.append_at_once([b"1"])
    Switches(tmp_path).disk = DiskState.IS_FULL  # as another process does it
    assert not file.append_at_once([b"2"])
    total, free = disk.usage(str(tmp_path))
    assert free < reserve_of(total)
    disk.take(free)
    with pytest.raises(OSError, match="No space left") as caught:
        file.append([b"2"])
    assert caught.value.errno == errno.ENOSPC
    Path(path).write_bytes(b"22")
    disk.remove(path)  # which makes room
    file.append([b"2"])
    switches.disk = DiskState.WORKS
    assert file.append_at_once([b"3"])
    assert file.read(0, 9) == b"123"


def test_a_disk_that_hangs_goes_on_where_it_was(tmp_path: Path) -> None:
    switches = Switches(tmp_path)
    file = BreakableDisk(RealDisk(), switches, str(tmp_path)).open(
        str(tmp_path / "log"), create=True
    )
    switches.disk = DiskState.HANGS
    writer = threading.Thread(target=file.append, args=([b"1"],))
    writer.start()
    writer.join(0.05)
    assert writer.is_alive()
    assert file.size() == 0
    switches.disk = DiskState.WORKS
    writer.join()
    assert file.size() == 1


class Echo(asyncio.Protocol):
    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self.transport = transport

    def data_received(self, data: bytes) -> None:
        self.transport.write(data)


class Heard(asyncio.Protocol):
    def __init__(self) -> None:
        self.data = b""
        self.news = asyncio.Event()
        self.lost = False

    def data_received(self, data: bytes) -> None:
        self.data += data
        self.news.set()

    def connection_lost(self, exc: Exception | None) -> None:
        self.lost = True
        self.news.set()


async def test_what_is_under_way_when_a_link_is_cut_arrives_later(tmp_path: Path) -> None:
    switches = Switches(tmp_path)
    network = BreakableNetwork(RealNetwork(), switches)
    listener = await network.listen(Echo, "127.0.0.1", 0)
    port = listener.address[1]
    transport, heard = await network.connect(Heard, "127.0.0.1", port)
    transport.write(b"1")
    await heard.news.wait()
    switches.set_delay_to(port, None)
    heard.news.clear()
    transport.writelines([b"2", b"3"])
    connecting = asyncio.ensure_future(network.connect(Heard, "127.0.0.1", port))
    await asyncio.sleep(0.05)
    assert heard.data == b"1"
    assert not connecting.done()
    switches.set_delay_to(port, 0.01)
    while heard.data != b"123":
        await heard.news.wait()
        heard.news.clear()
    other, its = await connecting
    switches.set_delay_to(port, None)
    other.abort()
    await its.news.wait()
    assert its.lost, "who gives up is told at once"
    transport.close()
    listener.close()


def test_a_link_has_a_limit(tmp_path: Path) -> None:
    with pytest.raises(ValueError, match="at most 66 s"):
        Switches(tmp_path).set_delay_to(9092, DELAY_MAX + 1)
