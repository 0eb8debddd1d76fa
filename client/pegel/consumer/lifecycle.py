"""Whether a consumer has been stopped or closed."""

from __future__ import annotations

from dataclasses import dataclass

from pegel.arguments.checks import as_timeout
from pegel.errors import ClosedError


@dataclass(slots=True)
class Lifecycle:
    """The parts of a consumer share this, and look here after each wait.

    Attributes:
        request_timeout: the default for the program's calls, in seconds. Closing shortens it, so
            that the calls of ``on_revoked`` end in time.
        is_stopped: may be set by any thread or a signal handler.
    """

    request_timeout: float
    is_stopped: bool = False
    is_closed: bool = False

    def check_open(self) -> None:
        """Raise ClosedError if the consumer is closed."""
        if self.is_closed:
            raise ClosedError("the consumer is closed")

    def timeout(self, given: float | None) -> float:
        """Return the timeout that the program has given, or else the default."""
        return self.request_timeout if given is None else as_timeout(given)
