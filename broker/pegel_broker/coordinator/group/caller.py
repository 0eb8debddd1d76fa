"""Who sends a request to the group coordinator."""

from __future__ import annotations

from typing import NamedTuple


class Caller(NamedTuple):
    """The client that sent a request, and the request's version. The response needs both."""

    client_id: str
    host: str
    version: int
