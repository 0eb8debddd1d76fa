"""Decides which of two processes with one broker id stays: the one that its address leads to.

A cloned machine has the same id, files and advertised address as the original, so the controller
cannot tell them apart. If the clone took over, nobody could reach the partitions that it leads. So
once the controller reports a rival, a process connects to its own advertised address, and watches
whether the connections arrive at its own listener.

Without a rival nothing is checked: behind NAT, a broker may be unable to reach itself.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from contextlib import suppress

from pegel.runtime import Network
from pegel.runtime.scheduling.timeouts import time_limit
from pegel.text.parsing.addresses import write_address
from pegel_controller.rpc.node_messages import AddressCheck

ATTEMPTS = 3
# Connections in one attempt. A single arrival could be anybody's, such as a load balancer's probe.
CONNECTIONS = 6
CONNECT_TIMEOUT = 2.0
# Seconds for which the listener may take to accept a connection, and between two checks.
ARRIVAL_WAIT = 0.2
CHECK_INTERVAL = 1.0


class AdvertisedAddress:
    """Checks the address for as long as there is a rival.

    Args:
        arrivals: counts the connections that have reached this process's client listeners.
        is_registered: whether this process is the broker now.
        on_result: called after each check, with what is wrong and what to do; empty if it passed.
    """

    def __init__(
        self,
        network: Network,
        address: Callable[[], tuple[str, int]],
        *,
        arrivals: Callable[[], int],
        is_registered: Callable[[], bool],
        on_result: Callable[[str], None],
    ) -> None:
        self._network = network
        self._address = address
        self._arrivals = arrivals
        self._is_registered = is_registered
        self._on_result = on_result
        self._has_rival = asyncio.Event()
        self.check = AddressCheck.NOT_NEEDED

    def on_rival(self) -> None:
        """Until the check has passed, this process must not take the id."""
        if self.check == AddressCheck.NOT_NEEDED and not self._is_registered():
            self.check = AddressCheck.NOT_PASSED
        self._has_rival.set()

    async def run(self) -> None:
        while True:
            await self._has_rival.wait()
            self._has_rival.clear()
            has_passed = await self._leads_here()
            self.check = AddressCheck.PASSED if has_passed else AddressCheck.NOT_PASSED
            self._on_result("" if has_passed else self._problem())
            await asyncio.sleep(CHECK_INTERVAL)
            if not has_passed:  # the address may lead here later, as when DNS catches up
                self._has_rival.set()

    async def _leads_here(self) -> bool:
        for _ in range(ATTEMPTS):
            before, transports = self._arrivals(), list[asyncio.Transport]()
            try:
                await asyncio.gather(*(self._connect(transports) for _ in range(CONNECTIONS)))
                await asyncio.sleep(ARRIVAL_WAIT)
            finally:
                for transport in transports:
                    transport.abort()
            if len(transports) == CONNECTIONS and self._arrivals() >= before + CONNECTIONS:
                return True
        return False

    async def _connect(self, transports: list[asyncio.Transport]) -> None:
        """Add a connection to ``transports``, if the address accepts one."""
        with suppress(OSError, TimeoutError):
            async with time_limit(CONNECT_TIMEOUT):
                transport, _ = await self._network.connect(asyncio.Protocol, *self._address())
                transports.append(transport)

    def _problem(self) -> str:
        return (
            "another process has run with this node's id at the same time, and the advertised "
            f"address {write_address(*self._address())} does not lead to this one. If this machine "
            "is a clone, stop this node, or give it its own node.id, addresses and an empty data "
            "directory. Otherwise, stop the other process, and restart this one"
        )
