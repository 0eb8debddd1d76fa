"""How an add-on can refuse a client's batch before a leader appends it."""

from __future__ import annotations

from typing import Protocol, TypeVar

from pegel_broker.log.config import LogConfig
from pegel_broker.log.results import Buffer

Found = TypeVar("Found")


class AppendCheck(Protocol[Found]):
    """An add-on's rule about the records of some topics. The rule is checked in two steps.

    ``read`` runs on another thread, because reading a large batch takes time. ``decide`` runs on
    the event loop, so that nothing can change between the decision and the append.
    """

    def covers(self, config: LogConfig) -> bool:
        """Whether the rule applies to a topic with this configuration."""
        ...

    def read(self, batch: Buffer) -> Found:
        """Return what ``decide`` needs to know about the batch.

        This method must depend only on ``batch``. It may raise LogError.
        """
        ...

    def decide(self, found: Found, config: LogConfig) -> None:
        """Accept the batch by returning, or refuse it by raising LogError.

        This is not called when a producer retries a batch that is already stored.
        """
        ...
