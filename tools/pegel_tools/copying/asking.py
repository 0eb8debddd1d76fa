"""Asks a cluster about many topics or groups, a few at a time."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Iterable
from itertools import compress
from typing import TypeVar

from pegel.admin.types import ConfigResourceType
from pegel.client import AsyncClient
from pegel.cluster.request_splitting import in_portions
from pegel.errors import AuthorizationError, TopicNotFoundError
from pegel_tools.copying.settings import TopicSettings

T = TypeVar("T")
R = TypeVar("R")

_AT_ONCE = 50
_INTERNAL_TOPICS = {"__consumer_offsets", "__share_group_state", "__transaction_state"}


async def each(items: Iterable[T], ask: Callable[[T], Awaitable[R]]) -> list[R]:
    """The answers for all items, in their order; asks for a few at a time."""
    found: list[R] = []
    for portion in in_portions(items, _AT_ONCE):
        found += await asyncio.gather(*map(ask, portion))
    return found


async def topic_ids(client: AsyncClient) -> dict[str, str]:
    """By name, the ids of all topics that the user may see."""
    return {topic.name: str(topic.topic_id) for topic in await client.admin.list_topics()}


async def hidden_topics(client: AsyncClient, unlisted: Iterable[str]) -> frozenset[str]:
    """Those that the cluster does not list because this user may not see them, or whether they are.

    The others were deleted.
    """

    async def is_hidden(name: str) -> bool:
        try:
            await client.admin.describe_topic(name)
        except (AuthorizationError, TopicNotFoundError) as error:
            return isinstance(error, AuthorizationError)
        return False

    names = sorted(unlisted)
    return frozenset(compress(names, await each(names, is_hidden)))


async def all_hidden_topics(client: AsyncClient, timeout: float | None = None) -> frozenset[str]:
    """The topics that the user may not see. Brokers name them in the lists of their replicas.

    Raises:
        AuthorizationError: the user may not describe the cluster.
    """
    stored = {
        replica.topic
        for directory in await client.admin.describe_log_dirs(timeout=timeout)
        for replica in directory.replicas
    }
    listed = {topic.name for topic in await client.admin.list_topics(timeout=timeout)}
    return await hidden_topics(client, stored - listed - _INTERNAL_TOPICS)


async def settings_of(
    client: AsyncClient, topics: Iterable[str], timeout: float | None = None
) -> dict[str, TopicSettings]:
    """By topic; one that is deleted meanwhile is left out."""

    async def ask(name: str) -> TopicSettings | None:
        try:
            entries = await client.admin.describe_config(
                ConfigResourceType.TOPIC, name, timeout=timeout
            )
        except TopicNotFoundError:
            return None
        return TopicSettings.of(entries)

    names = list(topics)
    found = zip(names, await each(names, ask), strict=True)
    return {name: settings for name, settings in found if settings is not None}
