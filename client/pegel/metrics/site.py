"""Interfaces for pages that need more than one response to one GET.

A ``Site`` runs on the event loop. It may wait, accept a request body, and respond with a stream.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple, Protocol

from pegel.metrics.http_types import HttpRequest, Page


class SiteRequest(NamedTuple):
    """One request; header names are in lower case. ``peer`` is the client's host:port."""

    method: str
    request: HttpRequest
    headers: Mapping[str, str]
    body: bytes
    peer: str = ""


class Reader(Protocol):
    """The client that reads a stream."""

    @property
    def is_behind(self) -> bool:
        """Whether the client has not received everything yet."""
        ...

    def send(self, data: bytes) -> None:
        """Has no effect after the client has disconnected."""
        ...

    def end(self) -> None:
        """Close the stream."""
        ...


class Stream(Protocol):
    """An endless response. Both methods are called once; ``on_gone`` may follow at any time."""

    @property
    def head(self) -> Page:
        """Status, type and headers; its body is sent first."""
        ...

    def on_reader(self, reader: Reader) -> None: ...

    def on_gone(self) -> None: ...


class Site(Protocol):
    """Dynamic pages beside a server's routes.

    As the ``api`` of a server, it is for programs, and its responses may take any length of time:
    ``answer`` is cancelled if the client disconnects.
    """

    body_max: int

    def serves(self, request: HttpRequest) -> bool: ...

    async def answer(self, asked: SiteRequest) -> Page | Stream: ...
