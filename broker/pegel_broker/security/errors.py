"""Errors that close a client's connection."""

from __future__ import annotations


class CloseConnectionError(Exception):
    """Close the connection, because the protocol has no way to report the error.

    ``refused`` has the API key of the request and the error code that a response would have had.
    """

    def __init__(self, reason: str, refused: tuple[int, int] | None = None) -> None:
        super().__init__(reason)
        self.refused = refused
