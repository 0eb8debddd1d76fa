"""A future for responses, which are sent in the turn of the event loop that completes them."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from functools import partial
from typing import Any, TypeVar

T = TypeVar("T")


class PromptFuture(asyncio.Future[Any]):
    """A future that calls its one listener immediately, not in the next turn of the event loop.

    The listener runs in the middle of the code that sets the result, and must not raise.
    ``on_cancel`` is called if the future is cancelled, so that the code that would set the result
    can stop.
    """

    listener: Callable[[asyncio.Future[Any]], None] | None = None
    on_cancel: Callable[[PromptFuture], object] | None = None

    def set_result(self, result: object) -> None:
        super().set_result(result)
        if self.listener is not None:
            self.listener(self)

    def set_exception(self, exception: type | BaseException) -> None:
        super().set_exception(exception)
        if self.listener is not None:
            self.listener(self)

    def cancel(self, msg: object = None) -> bool:
        if self.on_cancel is not None and not self.done():
            self.on_cancel(self)
        return super().cancel(msg)

    def set_from(self, build: Callable[[T], object], found: T | asyncio.Future[T]) -> None:
        """Complete this future with ``build(found)``, waiting first if ``found`` is a future.

        An error in ``build`` is set on this future instead of being raised to the caller.
        """
        if isinstance(found, asyncio.Future) and not found.done():
            found.add_done_callback(partial(self.set_from, build))
        elif not self.done():
            try:
                response = build(found.result() if isinstance(found, asyncio.Future) else found)
            except asyncio.CancelledError:
                self.cancel()
            except Exception as error:
                self.set_exception(error)
            else:
                self.set_result(response)
