"""Base of requests for changes, which brokers can safely repeat."""

from __future__ import annotations

from dataclasses import replace
from typing import Self

from pegel_controller.metadata.wire import Wire


class Change(Wire):
    """Base of every request for a change.

    Each subclass declares ``request_id: bytes = b""``. A request that is sent again with the same
    id, even to another controller, is not carried out twice, and gets the same response. Without an
    id, every request counts as new.
    """

    __slots__ = ()
    request_id: bytes

    def under(self, request_id: bytes) -> Self:
        return replace(self, request_id=request_id)  # type: ignore[type-var]
