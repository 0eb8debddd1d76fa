"""Requests and responses of the small HTTP server."""

from __future__ import annotations

import json
from collections.abc import Callable
from typing import NamedTuple


class Page(NamedTuple):
    """An HTTP response."""

    status: int
    content_type: str
    body: bytes
    headers: tuple[tuple[str, str], ...] = ()  # additional ones


class HttpRequest(NamedTuple):
    """A GET request. ``user`` has authenticated for it; ``None`` if the page is public."""

    path: str
    query: tuple[tuple[str, str], ...]
    accept: str
    user: str | None = None

    def parameter(self, name: str, default: str = "") -> str:
        return dict(self.query).get(name, default)


Route = Callable[[HttpRequest], Page]


def json_page(value: object, status: int = 200) -> Page:
    return Page(status, "application/json", json.dumps(value).encode() + b"\n")


def text_page(text: str, status: int = 200) -> Page:
    return Page(status, "text/plain; charset=utf-8", text.encode())
