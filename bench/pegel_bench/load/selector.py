"""A selector for thousands of connections whose timeouts are exact to a microsecond."""

from __future__ import annotations

import select
import selectors


def exact_selector() -> selectors.BaseSelector:
    """For any number of connections; create it before them.

    epoll rounds timeouts up to whole milliseconds, and select() only supports low descriptors: so
    select() waits for the descriptor of epoll alone. kqueue needs no such workaround.
    """
    return _Exact() if hasattr(selectors, "EpollSelector") else selectors.DefaultSelector()


if hasattr(selectors, "EpollSelector"):

    class _Exact(selectors.EpollSelector):
        def select(self, timeout: float | None = None) -> list[tuple[selectors.SelectorKey, int]]:
            if timeout is None or timeout > 0:
                select.select([self], [], [], timeout)
            return super().select(0)
