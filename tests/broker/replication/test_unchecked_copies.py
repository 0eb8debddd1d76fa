"""A leader sends its files to a follower as they are, and the follower finds any damage in them."""

from __future__ import annotations

import asyncio
import os
import socket
from concurrent.futures import ThreadPoolExecutor
from random import Random
from unittest.mock import Mock

import pytest
import uvloop

from dev.support.memory_disk import MemoryFile
from dev.support.replicas import TOPIC, Replicas
from dev.support.waiting import until
from pegel.protocol.record_batch.batch import iter_batches
from pegel.runtime.disks.disk import RealDisk
from pegel.runtime.networks.network import duplicate_socket
from pegel.runtime.tls.encryption import EncryptedTransport
from pegel_broker.log.directory import log_directory
from pegel_broker.log.errors import LogError
from pegel_broker.log.read.file_slice import FileSlice
from pegel_broker.network import large_response
from pegel_broker.replication.follower import copying

pytestmark = pytest.mark.real_time  # full sockets depend on the timers of TCP

SEGMENT = f"/data/{TOPIC}-0/{0:020d}.log"
BATCHES = 12
# The position of a field's last byte in a batch, and what damage adds to that byte.
DAMAGE = {
    "higher base offset": (7, 1),
    "lower base offset": (7, -1),
    "longer": (11, 1),
    "much longer": (8, 1),
    "shorter": (11, -1),
    "later leader epoch": (15, 1),
    "earlier leader epoch": (15, -1),
    "magic": (16, 1),
    "checksum": (20, 1),
    "record": (500, 1),
}


@pytest.fixture(autouse=True)
def _all_in_files(monkeypatch):
    monkeypatch.setattr(log_directory, "TAIL_CACHE_BYTES", 0)
    monkeypatch.setattr(large_response, "_DIRECT_BYTES_MIN", 1)


@pytest.fixture
def unchecked(monkeypatch):
    """The sizes of the slices that leaders have left unchecked."""
    sizes, leave = [], FileSlice.leave_unchecked

    def noted(stored):
        sizes.append(len(stored))
        leave(stored)

    monkeypatch.setattr(FileSlice, "leave_unchecked", noted)
    return sizes


async def _write(replicas, batches=BATCHES, size=30_000):
    rng = Random(1)
    for _ in range(batches):
        assert not (await replicas.produce(1, rng.randbytes(size), acks=1)).error


async def _return(replicas):
    await replicas.restart(2)
    replicas.tell()


async def _with_backlog(replicas, **sizes):
    """Broker 2 is down, and lacks batches of the same leader epoch as its last one."""
    replicas.create(1, 2, min_insync_replicas=1)
    replicas.elect(1)
    replicas.tell()
    await replicas.produce(1, b"first")
    await replicas.kill(2)
    await _write(replicas, **sizes)
    return replicas.members[1].disk.files[SEGMENT].data


@pytest.mark.parametrize("case", [f"{what} in {n}" for what in DAMAGE for n in (1, 6, BATCHES)])
async def test_damage_is_not_copied_and_the_leader_learns_of_it(case, monkeypatch):
    monkeypatch.setattr(log_directory, "TAIL_CACHE_BYTES", 0)  # The safeguards use no fixtures.
    damage, _, batch = case.partition(" in ")
    number = int(batch)
    async with Replicas(2) as replicas:
        one, two = replicas.members.values()
        data = await _with_backlog(replicas)
        intact, (position, _) = bytes(data), list(iter_batches(bytes(data)))[number]
        at, change = DAMAGE[damage]
        data[position + at] = (data[position + at] + change) % 256
        await _return(replicas)
        await until(lambda: one.log.damage is not None)
        assert intact.startswith(await two.content())
        assert two.log.log_end_offset <= number
        assert not two.log.state.gaps
        assert not two.log.state.is_cut_since(0)


async def test_a_raised_offset_does_not_pass_for_a_gap():
    """No later batch shows the damage if this one ends the follower's turn."""
    async with Replicas(2) as replicas:
        data = await _with_backlog(replicas, batches=1)
        await replicas.restart(2)
        replicas.elect(-1, ())
        replicas.tell(2)
        log, (_, (position, _)) = replicas.members[2].log, iter_batches(bytes(data))
        data[position + 7] += 1
        with pytest.raises(LogError, match="do not continue offset 1"):
            log.append_as_follower(bytes(data[position:]), is_unchecked=True)


@pytest.mark.parametrize("run_loop", [asyncio.run, uvloop.run])
@pytest.mark.parametrize("sends", ["all", "some", "nothing"])
def test_an_intact_backlog_is_sent_as_it_is(run_loop, sends, unchecked, monkeypatch):
    """The socket may take only a part at a time, and sendfile may not work at all."""
    most, send, sent = {"all": 1 << 30, "some": 70_000, "nothing": 0}[sends], MemoryFile.send, []

    def limited(file, socket_fd, offset, size):
        sent.append(send(file, socket_fd, offset, min(size, most)))
        return sent[-1]

    async def main():
        async with Replicas(2) as replicas:
            one = replicas.members[1]
            await _with_backlog(replicas, batches=10, size=600_000)
            await _return(replicas)
            copied = await replicas.until_identical()
            assert sum(unchecked) > len(copied) // 2
            await until(lambda: not one.log.checkpoints.directory.handles._sending)
            assert one.manager.sending.bytes == 0

    monkeypatch.setattr(MemoryFile, "send", limited)
    run_loop(main())
    assert sent
    assert (sum(sent) > 0) == (sends != "nothing")


async def test_what_the_page_cache_lacks_is_read_in_the_read_queue(unchecked, monkeypatch):
    monkeypatch.setattr(MemoryFile, "send", send := Mock())
    async with Replicas(2) as replicas:
        await _with_backlog(replicas)
        replicas.members[1].disk.cached = False
        await _return(replicas)
        await replicas.until_identical()
    assert unchecked
    assert not send.called


@pytest.mark.parametrize("cause", ["new epoch", "compaction"])
async def test_the_leader_checks_what_a_follower_cannot_predict(cause, unchecked, caplog):
    async with Replicas(2) as replicas:
        await _with_backlog(replicas)
        if cause == "new epoch":
            replicas.elect(1, (1,))
            replicas.tell(1)
            await _write(replicas)
        else:
            replicas.members[1].log.state.gaps = True
        await _return(replicas)
        await replicas.until_identical()
    assert not unchecked
    assert "following" not in caplog.text


@pytest.mark.interpreted
async def test_bytes_that_change_on_their_way_are_fetched_again(unchecked, monkeypatch):
    """That does not damage the leader, which soon leaves the checks to the follower again."""
    take, garbled = copying.RecordCopier.take, []

    def garble(copier, response):
        for data in (data for topic in response.responses for data in topic.partitions):
            if data.is_unchecked and not garbled:
                data.records[100] ^= 1
                garbled.append(data)
        take(copier, response)

    monkeypatch.setattr(copying.RecordCopier, "take", garble)
    monkeypatch.setattr(copying, "BACKLOG_BYTES_MAX", 1 << 30)
    async with Replicas(2, fetch_max_bytes=100_000) as replicas:
        await _with_backlog(replicas)
        await _return(replicas)
        await replicas.until_identical()
        assert replicas.members[1].log.damage is None
    assert garbled
    assert len(unchecked) > 1


@pytest.mark.parametrize("new_loop", [asyncio.SelectorEventLoop, uvloop.new_event_loop])
def test_only_the_loop_s_own_transport_has_a_socket_to_write_to(new_loop):
    async def connect(address):
        plain, _ = await asyncio.get_running_loop().create_connection(asyncio.Protocol, *address)
        duplicate_socket(plain).close()
        layered = Mock(EncryptedTransport, get_extra_info=plain.get_extra_info)
        assert duplicate_socket(layered) is None
        plain.close()

    with (
        socket.create_server(("127.0.0.1", 0)) as server,
        ThreadPoolExecutor() as thread,  # The test's own thread may have an event loop.
    ):
        thread.submit(_run, new_loop, connect(server.getsockname())).result()


def _run(new_loop, main):
    with asyncio.Runner(loop_factory=new_loop) as runner:
        runner.run(main)


def test_a_real_file_sends_what_the_socket_takes(tmp_path):
    content = Random(1).randbytes(4 << 20)
    (tmp_path / "file").write_bytes(content)
    file = RealDisk().open(os.fspath(tmp_path / "file"))
    sender, receiver = socket.socketpair()
    with sender, receiver:
        sender.setblocking(False)
        size = file.send(sender.fileno(), 5, len(content) - 5)
        assert 0 < size < len(content) - 5
        assert receiver.recv(size, socket.MSG_WAITALL) == content[5 : 5 + size]
        receiver.close()
        assert file.send(sender.fileno(), 0, 10) == 0
    file.close()
