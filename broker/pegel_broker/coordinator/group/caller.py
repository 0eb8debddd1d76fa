"""Who sends a request to the group coordinator."""

from __future__ import annotations

from typing import NamedTuple


class Caller(NamedTuple):
    """The client that sent a request, and the request's version.

    Both are needed to build the response.
    """

    client_id: str
    host: str
    version: int
