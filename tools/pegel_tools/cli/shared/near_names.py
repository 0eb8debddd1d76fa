"""Finds the topic or group that a mistyped name stands for."""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import TYPE_CHECKING

from pegel_tools.cli.shared.output import echo

if TYPE_CHECKING:
    from pegel.client import AsyncClient

# How the client and the commands say that a name does not exist.
MISSING = re.compile(r"there is no (topic|group) '([^']+)'[^;]*")
# A suggestion is not worth a longer wait, in seconds.
_TIMEOUT = 1.0


def near_name(name: str, names: Iterable[str]) -> str | None:
    """Return the name that is nearly ``name``; None if there is none, or ``name`` itself exists."""
    from difflib import get_close_matches

    existing = list(names)
    if name in existing:
        return None
    by_lower_case = {other.lower(): other for other in existing}
    near = get_close_matches(name.lower(), by_lower_case, 1, 0.8)
    return by_lower_case[near[0]] if near else None


async def _find_near_name(client: AsyncClient, kind: str, name: str) -> str | None:
    """Like ``near_name`` for a "topic" or "group" of the cluster; None if it cannot list them."""
    from pegel.errors import PegelError

    try:
        if kind == "topic":
            names = [t.name for t in await client.admin.list_topics(timeout=_TIMEOUT)]
        else:
            names = [g.group for g in await client.admin.list_groups(timeout=_TIMEOUT)]
    except PegelError:
        return None
    return near_name(name, names)


async def note_near_name(client: AsyncClient, kind: str, name: str) -> None:
    """For commands that go on with a name that does not exist yet."""
    if near := await _find_near_name(client, kind, name):
        echo(f"pegel: {kind} {name!r} does not exist yet; did you mean {near!r}?", err=True)


async def with_near_name(client: AsyncClient, message: str) -> str:
    """Add a suggestion to a message which says that a topic or group does not exist."""
    missing = MISSING.search(message)
    if missing is None or not (near := await _find_near_name(client, missing[1], missing[2])):
        return message
    return f"{message[: missing.end()]} (did you mean {near!r}?){message[missing.end() :]}"
