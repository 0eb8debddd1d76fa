"""What the registry needs from its storage, and a store that needs no cluster."""

from __future__ import annotations

from collections.abc import Callable
from typing import Protocol, TypeVar

from pegel_addons.registry.server.core.decisions import Decision
from pegel_addons.registry.server.core.state import State

T = TypeVar("T")


class Store(Protocol):
    @property
    def state(self) -> State:
        """What has been read so far. After an ``await``, it may be another object."""

    @property
    def is_current(self) -> bool:
        """Whether the last attempt to catch up succeeded."""

    async def catch_up(self) -> bool:
        """Read all that any copy had acknowledged before this call; False if that is impossible."""

    async def write(self, decide: Callable[[State], Decision[T]]) -> T:
        """Store a decision's changes directly after the state that it was made on.

        ``decide`` may be called several times, and what it raises is passed on. When this returns,
        the changes are in ``state``.

        Raises:
            RegistryError: the changes may or may not be stored.
        """


class MemoryStore:
    """For one copy, whose schemas end with it."""

    def __init__(self, state: State | None = None) -> None:
        self.state = state or State()
        self.is_current = True

    async def catch_up(self) -> bool:
        return True

    async def write(self, decide: Callable[[State], Decision[T]]) -> T:
        decision = decide(self.state)
        for change in decision.changes:
            self.state.apply(change)
        return decision.result
