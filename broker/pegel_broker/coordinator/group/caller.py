"""Who sends a request to the group coordinator."""

from __future__ import annotations

from typing import NamedTuple


class Caller(NamedTuple):
    """The client that sent a request, and the request's version, which the response must use."""

    client_id: str
    host: str
    version: int
