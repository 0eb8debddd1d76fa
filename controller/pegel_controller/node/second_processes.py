"""Notices processes that want the id of a running broker, such as a cloned machine. Pure.

A restarted broker is refused too, until its predecessor's session has expired. The difference is
that a dead predecessor sends no more heartbeats. See ``membership/address_check.py`` in the broker
for how the two processes settle which one stays.
"""

from __future__ import annotations

from dataclasses import dataclass
from uuid import UUID

from pegel_controller.rpc.messages import RegisterBrokerRequest
from pegel_controller.rpc.node_messages import AddressCheck

# Seconds by which the last heartbeat of a dead process may arrive late.
LATE_MAX = 2.0
# A process that waits tries to register ten times a second; after this many seconds, it has ended.
FORGOTTEN_AFTER = 2.0


@dataclass(slots=True)
class _Waiting:
    request: RegisterBrokerRequest
    host: str
    since: float
    heard_at: float
    is_second: bool = False


class SecondProcesses:
    """The processes whose registration was refused because their id is in use."""

    def __init__(self) -> None:
        self._waiting: dict[UUID, _Waiting] = {}  # by incarnation

    def on_refused(self, now: float, request: RegisterBrokerRequest, host: str) -> bool:
        """Returns whether the process is known to be a second one. ``host``: where it runs."""
        self._forget(now)
        waiting = self._waiting.setdefault(request.incarnation, _Waiting(request, host, now, now))
        waiting.request, waiting.heard_at = request, now
        waiting.is_second |= request.address_check != AddressCheck.NOT_NEEDED
        return waiting.is_second

    def on_registered(self, incarnation: UUID) -> None:
        self._waiting.pop(incarnation, None)

    def on_heartbeat(self, now: float, broker_id: int, address: tuple[str, int]) -> bool:
        """The registered process is alive. Returns whether another one claims its ``address``."""
        if not self._waiting:
            return False
        self._forget(now)
        is_claimed = False
        for waiting in self._waiting.values():
            request = waiting.request
            if request.broker_id == broker_id:
                waiting.is_second |= waiting.heard_at > waiting.since + LATE_MAX
                has_passed = request.address_check == AddressCheck.PASSED
                is_claimed |= has_passed and (request.host, request.port) == address
        return is_claimed

    def hosts(self, now: float) -> dict[int, str]:
        """By broker id, where a second process runs; may be called on another thread."""
        return {
            waiting.request.broker_id: waiting.host
            for waiting in self._waiting.copy().values()
            if waiting.is_second and now - waiting.heard_at < FORGOTTEN_AFTER
        }

    def _forget(self, now: float) -> None:
        self._waiting = {
            incarnation: waiting
            for incarnation, waiting in self._waiting.items()
            if now - waiting.heard_at < FORGOTTEN_AFTER
        }
