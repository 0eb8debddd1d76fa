"""The TLS sockets of the raw driver: no data stays in a buffer that a selector does not report."""

from __future__ import annotations

import asyncio
import select
import socket
import ssl
from pathlib import Path

import pytest

from dev.support.certificates import AUTHORITY, NODE
from pegel.protocol.framing import FrameProtocol
from pegel.runtime.networks.network import RealNetwork
from pegel.runtime.tls.certificates import present
from pegel.runtime.tls.encryption import EncryptedNetwork
from pegel_bench.load import encryption
from pegel_bench.load.wire import Receiver, connect


class _Echo(FrameProtocol):
    def on_frame(self, frame: memoryview) -> None:
        self.write([len(frame).to_bytes(4, "big"), frame])


def _context() -> ssl.SSLContext:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    text = Path(NODE).read_text()
    present(context, text, text)
    return context


def _play(address: tuple[str, int]) -> None:
    link, receiver = connect(address), Receiver()
    assert not isinstance(link, socket.socket)
    sizes = [1, 3, 16_000, 70_000, 240_000, 250_000, 600_000, 0, 17]
    for size in sizes:
        link.sendmsg([size.to_bytes(4, "big"), bytes(size)])
    found: list[int] = []
    while len(found) < len(sizes):
        assert select.select([link], [], [], 300)[0], "it waits for what is there already"
        frames = receiver.receive(link)
        assert frames is not None
        found += map(len, frames)
    assert found == sizes
    link.close()


async def test_frames_of_any_size_are_received_when_they_arrive(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setenv(encryption._VARIABLE, "")  # restores the environment afterwards
    encryption.encrypt_all(AUTHORITY)
    network = EncryptedNetwork(RealNetwork(), to_accept=_context)
    listener = await network.listen(_Echo, "127.0.0.1", 0)
    await asyncio.to_thread(_play, listener.address)
    listener.close()
