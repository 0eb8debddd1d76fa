"""Carries the groups of kept members over to the next fixture, and deletes the others.

A member that a test has forgotten would hold up its group's next rebalance for minutes. So when a
new member joins, kept members that have committed nothing in this fixture lose their sessions.
They may join again, but not while the new member reads all of their topics.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Collection
from contextlib import asynccontextmanager, suppress
from typing import Any

from pegel.admin.types import ConfigSource
from pegel.client import AsyncClient
from pegel.errors import GroupNotEmptyError, GroupNotFoundError
from pegel.protocol.api_keys import ApiKey
from pegel.runtime.scheduling.timeouts import time_limit
from pegel.testing.suite.messages.clients import Clients, Member
from pegel.testing.suite.messages.names import Names
from pegel.testing.suite.messages.origins import Origins
from pegel.testing.suite.state.members import expel

# Members hear of their removal with the next heartbeat, by default within 5 s.
_REJOIN_SECONDS, _INTERVAL = 6.0, 0.02


class Groups:
    """The groups under one prefix, by the names that tests use. Methods raise PegelError.

    Attributes:
        configured: the groups that may have settings, which outlast a group.
    """

    def __init__(
        self, client: AsyncClient, prefix: str, clients: Clients, origins: Origins
    ) -> None:
        self.configured: set[str] = set()
        self._client = client
        self._names = Names(prefix)
        self._clients = clients
        self._origins = origins
        self._working: set[Member] = set()
        self._welcomed: set[Member] = set()
        self._successors: dict[Member, Member] = {}
        self._closed: Collection[str] = ()

    async def admit(self, member: Member) -> bool:
        """Prepare the group for a member that wants to join; return whether it may do so now."""
        if member.joins_with == ApiKey.SHARE_GROUP_HEARTBEAT:
            self.configured.add(member.group)
        if not member.is_kept and member not in self._welcomed:
            self._welcomed.add(member)
            kept = [m for m in self._clients.members if m.is_kept and m.group == member.group]
            if self._working.isdisjoint(kept):
                self._successors |= {one: member for one in kept if one.topics <= member.topics}
                await self._expel(kept)
        successor = self._successors.get(member)
        is_replaced = successor is not None and not successor.has_left
        return not is_replaced and member.group not in self._closed

    def on_commit(self, member: Member, request: Any) -> None:
        if any(
            part.committed_offset
            > self._origins.get((self._names.stripped(topic.name), part.partition_index), 0)
            for topic in request.topics
            for part in topic.partitions
        ):
            self._working.add(member)

    def start_at_origins(self, request: Any, response: Any, *, is_in_test: bool) -> None:
        """Give a group that is older than the test an offset wherever it has none.

        With auto.offset.reset=latest, its members would otherwise race with the first records.
        """
        for group in response.groups or [response]:
            name = group.group_id if response.groups else self._names.stripped(request.group_id)
            members = [one for one in self._clients.members if one.group == name]
            if members and all(one.is_kept or not is_in_test for one in members):
                for topic in group.topics:
                    for part in topic.partitions:
                        if part.committed_offset < 0 and not part.error_code:
                            place = topic.name, part.partition_index
                            part.committed_offset = self._origins.get(place, 0)

    async def clear(self, *, after_test: bool) -> None:
        """Remove all members and groups but the kept ones. Call it after ``carry_over``."""
        admin, members = self._client.admin, self._clients.members
        if after_test:  # The members that have replaced others may be forgotten too.
            await self._expel(self._welcomed.intersection(members, self._successors.values()))
        self._successors = {
            old: new
            for old, new in self._successors.items()
            if new in members and not new.is_expelled
        }
        self._working, self._welcomed = set(), set()
        kept = {group for peer in self._clients.peers for group in peer.groups}
        for name in [one.group for one in await admin.list_groups()]:
            if not self._names.is_own(name):
                continue
            ids = [one.member_id for one in members if self._names.prefix + one.group == name]
            if all(ids):  # Otherwise a kept member is just being given its id.
                await expel(self._client, name, sparing=ids)
            if self._names.stripped(name) not in kept:
                with suppress(GroupNotFoundError, GroupNotEmptyError):
                    await admin.delete_group(name)
        for group in self.configured - kept:
            entries = await admin.describe_config("group", self._names.prefix + group)
            if own := [entry.name for entry in entries if entry.source is ConfigSource.GROUP]:
                await admin.alter_config("group", self._names.prefix + group, dict.fromkeys(own))
        self.configured &= kept

    @asynccontextmanager
    async def closed(self, groups: Collection[str]) -> AsyncIterator[None]:
        """Keep all members out of these groups, so that their offsets can be set."""
        self._closed = groups
        try:
            members = [one for one in self._clients.members if one.group in groups]
            await self._expel(members)
            with suppress(TimeoutError):  # A consumer joins only while it is being polled.
                async with time_limit(_REJOIN_SECONDS):
                    while any(one.is_expelled for one in members):  # noqa: ASYNC110
                        await asyncio.sleep(_INTERVAL)
            yield
        finally:
            self._closed = ()

    async def _expel(self, members: Collection[Member]) -> None:
        for member in members:
            member.is_expelled = True
        others = {one.member_id for one in self._clients.members if one not in members}
        for group in {member.group for member in members}:
            await expel(self._client, self._names.prefix + group, sparing=others)
