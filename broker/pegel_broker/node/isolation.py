"""Lets ``pegel up`` cut a node off from the network, like a broken cable.

On Linux a socket filter drops everything that arrives: the other end keeps retransmitting and gets
no error. New connections wait. Without a cut this costs nothing. Other systems do not support it,
and newer kernels allow such a filter only with CAP_NET_ADMIN (``IS_POSSIBLE``).
"""

from __future__ import annotations

import asyncio
import ctypes
import os
import signal
import socket
import struct
import sys
from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace

from pegel.runtime import World
from pegel.runtime.networks.network import Listener, Network, P

CUT, JOIN = signal.SIGUSR1, signal.SIGUSR2

_SO_ATTACH_FILTER, _SO_DETACH_FILTER = 26, 27
# A packet filter with one instruction: accept 0 bytes of every packet.
_DROP = ctypes.create_string_buffer(struct.pack("HBBI", 0x06, 0, 0, 0))
_PROGRAM = struct.pack("HL", 1, ctypes.addressof(_DROP))


def _attach(found: socket.socket) -> None:
    found.setsockopt(socket.SOL_SOCKET, _SO_ATTACH_FILTER, _PROGRAM)


def _may_attach() -> bool:
    try:
        with socket.socket() as probe:
            _attach(probe)
    except OSError:
        return False
    return True


IS_POSSIBLE = sys.platform == "linux" and _may_attach()


class SeverableNetwork:
    """Wraps ``below``. All of its connections can be cut at once."""

    def __init__(self, below: Network) -> None:
        self._below = below
        self._joined = asyncio.Event()
        self._joined.set()

    async def listen(
        self, factory: Callable[[], asyncio.BaseProtocol], host: str, port: int
    ) -> Listener:
        return await self._below.listen(factory, host, port)

    async def connect(
        self, factory: Callable[[], P], host: str, port: int
    ) -> tuple[asyncio.Transport, P]:
        await self._joined.wait()
        return await self._below.connect(factory, host, port)

    def cut(self) -> None:
        self._joined.clear()
        _each_socket(_attach)

    def join(self) -> None:
        _each_socket(_detach)
        self._joined.set()


def severable(world: World) -> World:
    """``world`` for a node that reacts to the signals ``CUT`` and ``JOIN``.

    Needs a running event loop.
    """
    if not IS_POSSIBLE:
        return world
    network = SeverableNetwork(world.network)
    loop = asyncio.get_running_loop()
    loop.add_signal_handler(CUT, network.cut)
    loop.add_signal_handler(JOIN, network.join)
    return replace(world, network=network)


def _detach(found: socket.socket) -> None:
    with suppress(OSError):  # opened after the cut
        found.setsockopt(socket.SOL_SOCKET, _SO_DETACH_FILTER, 0)


def _each_socket(act: Callable[[socket.socket], None]) -> None:
    """Call ``act`` for every TCP socket of this process, including listening ones."""
    for name in os.listdir("/proc/self/fd"):
        try:
            found = socket.socket(fileno=os.dup(int(name)))
        except OSError:
            continue  # not a socket, or closed meanwhile
        with found:
            if found.family in {socket.AF_INET, socket.AF_INET6}:
                act(found)
