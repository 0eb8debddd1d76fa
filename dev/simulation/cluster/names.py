"""Host names in the simulated network. Each host has a DNS cache of its own, which may be wrong.

A host's name is also its key in the network. Its IP address always leads to it, while its name may
resolve late, to nothing, or to another host.
"""

from __future__ import annotations

import asyncio
import socket
from collections.abc import Iterable
from ipaddress import IPv4Address
from typing import NamedTuple

from dev.simulation.cluster.kernel import Scheduler

# Places to which a stale name may lead, besides the hosts of the simulation.
UNUSED_ADDRESS = "unused-address"  # packets get no response, as after a pod was deleted
OTHER_PROGRAM = "other-program"  # a host that refuses connections to all ports of a node

_FIRST_ADDRESS = IPv4Address("10.0.0.1")


class Answer(NamedTuple):
    """The host that a name resolves to (None if it is unknown), and how many seconds that takes."""

    host: str | None
    delay: float = 0.0


class Names:
    """What the names of hosts resolve to, for each host that asks."""

    def __init__(self) -> None:
        self._wrong: dict[tuple[str, str], Answer] = {}  # by the host that asks, and the name
        self._addresses: dict[str, str] = {}
        self._hosts: dict[str, str] = {}  # by IP address

    def address_of(self, host: str) -> str:
        if host not in self._addresses:
            address = str(_FIRST_ADDRESS + len(self._addresses))
            self._addresses[host], self._hosts[address] = address, host
        return self._addresses[host]

    def answer(self, client: str, name: str) -> Answer:
        """``name`` may also be an IP address."""
        return self._wrong.get((client, name)) or Answer(self._hosts.get(name, name))

    def mislead(self, clients: Iterable[str], name: str, answer: Answer) -> None:
        """Give these hosts this answer. A host always knows its own name, as a pod does."""
        self._wrong |= {(client, name): answer for client in clients if client != name}

    def correct(self, name: str) -> None:
        self._wrong = {key: answer for key, answer in self._wrong.items() if key[1] != name}

    def correct_all(self) -> None:
        self._wrong.clear()


class Resolver:
    """The look-ups of one process. As in ``look_up``, callers join a look-up that is running."""

    def __init__(self, names: Names, scheduler: Scheduler, host: str) -> None:
        self._names = names
        self._scheduler = scheduler
        self._host = host
        self._running: dict[str, tuple[float, str | None]] = {}  # by name: its end, and its result

    async def host_at(self, name: str) -> str:
        """Raises ``socket.gaierror`` if the name is unknown."""
        now = self._scheduler.now
        if name not in self._running or self._running[name][0] <= now:
            answer = self._names.answer(self._host, name)
            self._running[name] = now + answer.delay, answer.host
        ends, host = self._running[name]
        if ends > now:
            await asyncio.sleep(ends - now)
        if host is None:
            raise socket.gaierror(socket.EAI_NONAME, "Name or service not known")
        return host
