"""How an add-on takes part in the decisions of the pure controller."""

from __future__ import annotations

from collections.abc import Callable
from random import Random
from typing import Protocol

from pegel_controller.control.brokers import BrokerControl
from pegel_controller.control.proposed_state import ProposedState
from pegel_controller.metadata.image import MetadataImage
from pegel_controller.metadata.records import Record
from pegel_controller.metadata.wire import Wire


class ControlExtension(Protocol):
    """Handles an add-on's requests and deadlines. Like ``Controller``, this does no I/O.

    ``now`` is in monotonic seconds, ``now_ms`` is the wall clock, and ``index`` is the index of the
    newest committed entry. Records that a method returns are already applied to ``proposed``.
    """

    def take_over(self, now: float, image: MetadataImage) -> None:
        """Initialize from ``image``, because this controller has become the active one."""
        ...

    def decide(
        self, now: float, now_ms: int, proposed: ProposedState, index: int, request: Wire
    ) -> tuple[list[Record], Wire]:
        """Decide on the request, and return the resulting records and the response."""
        ...

    def next_deadline(self) -> float | None:
        """Return the next time at which ``expire`` has something to do."""
        ...

    def expire(self, now: float, proposed: ProposedState, index: int) -> list[Record]:
        """Return the records for the deadlines that have passed."""
        ...

    def on_failure(self, image: MetadataImage) -> None:
        """Reset the state to ``image``, because a decision has raised an exception."""
        ...


NewControlExtension = Callable[[Random, BrokerControl], ControlExtension]
