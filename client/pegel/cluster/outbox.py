"""The output that a client has accepted and not delivered yet, over all of its producers.

That output may be the result of records and jobs, so their automatic commits wait for it.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Protocol


class Output(Protocol):
    """A producer, or anything else that delivers results later than it accepts them."""

    @property
    def is_idle(self) -> bool:
        """Whether nothing waits to be delivered."""

    @property
    def delivered(self) -> int:
        """A count that grows with each delivery."""

    @property
    def unraised_failure(self) -> Exception | None:
        """A failure that the program has not received yet."""

    def hurry(self, change: int) -> None:
        """Count the callers that cannot wait for ``linger_ms``; ``change`` is 1 or -1."""

    async def settle(self, *, with_awaited: bool) -> None:
        """Wait until all that was accepted so far has been delivered, or has failed.

        Args:
            with_awaited: also wait for records whose own ``send`` is waiting for them.
        """


class Outbox:
    """The open outputs of one client.

    Attributes:
        failures: how often output has failed after the call that accepted it had returned.
        unnoticed: the latest of those failures that nobody was waiting for, with its number.
    """

    def __init__(self) -> None:
        self._outputs: dict[Output, None] = {}
        self.failures = 0
        self.unnoticed: tuple[int, Exception] | None = None

    def add(self, output: Output) -> None:
        self._outputs[output] = None

    def remove(self, output: Output) -> None:
        self._outputs.pop(output, None)

    def on_failure(self, error: Exception, *, is_noticed: bool) -> None:
        self.failures += 1
        if not is_noticed:
            self.unnoticed = self.failures, error

    def unnoticed_since(self, failures: int) -> Exception | None:
        """Return the latest failure that nobody awaited, if there were more than ``failures``."""
        if self.unnoticed is not None and self.unnoticed[0] > failures:
            return self.unnoticed[1]
        return None

    @property
    def is_idle(self) -> bool:
        return all(output.is_idle for output in self._outputs)

    @property
    def delivered(self) -> int:
        return sum(output.delivered for output in self._outputs)

    @property
    def unraised_failure(self) -> Exception | None:
        return next(filter(None, (output.unraised_failure for output in self._outputs)), None)

    @contextmanager
    def hurried(self) -> Iterator[None]:
        """Within the block, producers send at once."""
        outputs = list(self._outputs)
        for output in outputs:
            output.hurry(1)
        try:
            yield
        finally:
            for output in outputs:
                output.hurry(-1)

    async def settle(self, *, with_awaited: bool = True) -> None:
        """See ``Output.settle``."""
        for output in list(self._outputs):
            if not output.is_idle:
                await output.settle(with_awaited=with_awaited)
