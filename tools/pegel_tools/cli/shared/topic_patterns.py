"""Finds the topics that the patterns on a command line stand for."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from pegel_tools.cli.shared.login import as_seen
from pegel_tools.cli.shared.output import echo
from pegel_tools.cli.shared.vocabulary import is_pattern, matching

if TYPE_CHECKING:
    from pegel import AsyncClient


async def expand_patterns(
    client: AsyncClient, names: Sequence[str], timeout: float, *, must_match: bool = True
) -> list[str]:
    """Replace each pattern with its topics, which are never internal ones.

    Raises:
        TopicNotFoundError: a pattern that ``must_match`` matches nothing.
    """
    from pegel.errors import TopicNotFoundError

    if not any(map(is_pattern, names)):
        return list(names)
    existing = [topic.name for topic in await client.admin.list_topics(timeout=timeout)]
    found: list[str] = []
    for name in names:
        selected = matching([name], existing) if is_pattern(name) else [name]
        if not selected:
            problem = f"no topic{as_seen()} matches {name!r}"
            if must_match:
                raise TopicNotFoundError(problem)
            echo(f"pegel: {problem}", err=True)
        found += selected
    return list(dict.fromkeys(found))
