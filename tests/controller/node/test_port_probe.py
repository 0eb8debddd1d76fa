"""What a connection to a broker's port proves."""

from __future__ import annotations

from itertools import chain, repeat
from typing import Any

from pegel_controller.node.port_probe import process_is_gone


class _Network:
    def __init__(self, *errors: Exception) -> None:
        self._errors = chain(errors, repeat(errors[-1]))

    async def connect(self, *_: object) -> Any:
        raise next(self._errors)


async def test_only_a_refused_connection_proves_that_a_process_is_dead() -> None:
    for error in (ConnectionRefusedError(), ConnectionResetError(), TimeoutError(), OSError()):
        gone = await process_is_gone(_Network(error), "h", 1)  # type: ignore[arg-type]
        assert gone is isinstance(error, ConnectionRefusedError), error


async def test_a_listener_that_closes_during_the_attempt_is_tried_again() -> None:
    """Otherwise, its partitions would have no leader until its session expires."""
    network = _Network(ConnectionResetError(), ConnectionRefusedError())
    assert await process_is_gone(network, "h", 1)  # type: ignore[arg-type]
