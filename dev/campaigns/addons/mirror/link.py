"""A slow and lossy link between two hosts of a ``Lan``, which can also be down.

Not every kernel has netem, so the packets pass through a thread, from one TUN device to another.
"""

from __future__ import annotations

import fcntl
import heapq
import math
import os
import random
import select
import struct
import subprocess
import threading
import time

from pegel_bench.chaos.lan import Lan

_TUNSETIFF, _IFF_TUN, _IFF_NO_PI = 0x400454CA, 0x0001, 0x1000  # linux/if_tun.h
_DEVICE = "wan"
# A packet that would wait longer for its turn is dropped, as by a router with a full queue.
_QUEUE_SECONDS = 1.0


class Link:
    """Carries all packets between the two hosts.

    ``delay`` in seconds and ``rate`` in bytes per second are for each direction.
    """

    def __init__(
        self,
        lan: Lan,
        one: int,
        other: int,
        delay: float,
        loss: float,
        seed: int,
        rate: float = math.inf,
    ) -> None:
        self.is_up = True
        self._delay, self._loss, self._rng = delay, loss, random.Random(seed)
        self._rate, self.carried = rate, 0
        first, second = _device(lan, one, other), _device(lan, other, one)
        self._peers = {first: second, second: first}
        threading.Thread(target=self._carry, daemon=True).start()

    def _carry(self) -> None:
        travelling: list[tuple[float, int, bytes]] = []
        free_at = dict.fromkeys(self._peers, 0.0)
        while True:
            wait = max(0.0, travelling[0][0] - time.monotonic()) if travelling else None
            for device in select.select(list(self._peers), [], [], wait)[0]:
                packet, now = os.read(device, 2048), time.monotonic()
                if not self.is_up or free_at[device] > now + _QUEUE_SECONDS:
                    continue
                free_at[device] = max(free_at[device], now) + len(packet) / self._rate
                self.carried += len(packet)
                if self._rng.random() >= self._loss:
                    arrival = free_at[device] + self._delay
                    heapq.heappush(travelling, (arrival, self._peers[device], packet))
            while travelling and travelling[0][0] <= time.monotonic():
                _, device, packet = heapq.heappop(travelling)
                os.write(device, packet)


def _device(lan: Lan, host: int, peer: int) -> int:
    def create() -> int:
        device = os.open("/dev/net/tun", os.O_RDWR)
        request = struct.pack("16sH", _DEVICE.encode(), _IFF_TUN | _IFF_NO_PI)
        fcntl.ioctl(device, _TUNSETIFF, request)
        return device

    device = lan.inside(host, create)
    route = ["route", "add", lan.address(peer), "dev", _DEVICE, "src", lan.address(host)]
    for words in (["link", "set", _DEVICE, "up"], route):
        subprocess.run(lan.command(host, ["ip", *words]), check=True)
    return device
