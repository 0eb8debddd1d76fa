"""Finds out what a group still has to do. Whatever is not known yet counts as not done."""

from __future__ import annotations

import math
from collections.abc import Collection
from contextlib import suppress
from importlib import import_module

from pegel.client import AsyncClient
from pegel.cluster.list_offsets import EARLIEST, LATEST
from pegel.errors import PegelError, UnsupportedVersionError
from pegel.testing.suite.messages.events import Assign, Commit, Write
from pegel.testing.suite.messages.names import Names
from pegel.testing.suite.proxy.proxy import Proxy
from pegel.testing.suite.state.contents import (
    acknowledged_ends,
    committed_contents,
    contents,
    replicated,
)
from pegel.testing.suite.state.leaders import newest_epochs
from pegel.testing.suite.state.queues import jobs_left
from pegel.testing.suite.verdicts.history import History
from pegel.types import TopicPartition

NO_RECORDS = "the test has no records in the topics that it reads"
_NOT_BEGUN = "it has read nothing yet"


async def left_to(
    client: AsyncClient, proxy: Proxy, history: History, group: str, *, look_inside: bool = False
) -> str:
    """Describe what a group has not committed yet; return "" if it is done.

    Args:
        look_inside: read the logs. A partition may end with something that consumers never see
            and so need not commit: a transaction marker, or an aborted transaction.
    """
    members = [one for one in proxy.clients.members if one.group == group]
    if not members and group not in history.groups:
        others = ", ".join(map(repr, sorted(history.groups)))
        return f"no client has this group; the groups of this test: {others or 'none yet'}"
    is_kept = bool(members) and all(member.is_kept for member in members)
    has_begun = any(isinstance(e, Assign | Commit) and e.group == group for e in history.events)
    if not (is_kept or has_begun):
        return _NOT_BEGUN
    try:
        places = await _partitions(client, proxy, history, group)
        if not places:
            return NO_RECORDS if is_kept else f"{_NOT_BEGUN}, and none of its topics exists"
        await replicated(client, places, acknowledged_ends(proxy.names, history))
        if is_kept:  # Being idle since an earlier test says nothing about this one.
            ends = await client.admin.list_offsets(dict.fromkeys(places, LATEST))
            if all(ends[place].offset <= proxy.origin(place) for place in places):
                return NO_RECORDS
        if group in history.queues:
            left = await jobs_left(client, proxy.names, group, places)
        else:
            left = await _uncommitted(
                client, proxy, history, group, places, look_inside=look_inside
            )
        if not left and places != await _partitions(client, proxy, history, group):
            return "it has new partitions"
    except PegelError as error:  # while a fault is active
        return str(error).replace(proxy.names.prefix, "") or type(error).__name__
    return left


async def _partitions(
    client: AsyncClient, proxy: Proxy, history: History, group: str
) -> list[TopicPartition]:
    """Return the existing partitions that the group reads, or will read once they are assigned."""
    names, members = proxy.names, [one for one in proxy.clients.members if one.group == group]
    topics = {topic for member in members for topic in member.topics}
    topics |= proxy.clients.awaited_by(group)
    single = set() if members else proxy.clients.read_for(group)
    for event in history.events:
        if isinstance(event, Assign) and event.group == group:
            topics |= {history.name_of(topic) for topic, _ in event.places}
        elif isinstance(event, Commit) and event.group == group:
            single.add(event.place)
    for pattern in {member.pattern for member in members} - {""}:
        listed = [one.name for one in await client.admin.list_topics() if names.is_own(one.name)]
        re2 = import_module("re2")  # Brokers use this syntax.
        with suppress(re2.error):  # The member is refused then.
            topics.update(filter(re2.compile(pattern).fullmatch, map(names.stripped, listed)))
    wanted = {names.prefix + topic for topic in topics | {topic for topic, _ in single}}
    return sorted(
        place
        for place in await newest_epochs(client, wanted)
        if (topic := names.stripped(place.topic)) in topics or (topic, place.partition) in single
    )


async def _uncommitted(
    client: AsyncClient,
    proxy: Proxy,
    history: History,
    group: str,
    places: Collection[TopicPartition],
    *,
    look_inside: bool,
) -> str:
    # The commits are read before the ends, because a handler may write to its group's own topics.
    offsets = await client.admin.group_offsets(proxy.names.prefix + group)
    starts = await client.admin.list_offsets(dict.fromkeys(places, EARLIEST))
    ends = await client.admin.list_offsets(dict.fromkeys(places, LATEST))
    visible = await _visible_ends(client, history, places) if look_inside else {}
    for place in places:
        origin, end = proxy.origin(place), ends[place].offset
        done = max(origin, (offsets.get(place) or starts[place]).offset)
        if done < min(end, visible.get(place, end)):
            where = f"{proxy.names.stripped(place.topic)}-{place.partition}"
            if (topic := proxy.names.stripped(place.topic)) in proxy.clients.awaited_by(group):
                return (
                    f"its consumer has not noticed yet that {topic} exists; create that topic "
                    "before the consumer starts"
                )
            return (
                f"it has committed offset {done - origin} of {where}, which ends at {end - origin}"
            )
    return ""


async def _visible_ends(
    client: AsyncClient, history: History, places: Collection[TopicPartition]
) -> dict[TopicPartition, int]:
    """Return where the records end that are committed, or that wait behind an open transaction."""
    names, topics, producers = Names(history.prefix), {place.topic for place in places}, {}
    with suppress(UnsupportedVersionError):  # Kafka before 2.8
        producers = await client.admin.describe_producers(places)
    found = await committed_contents(client, names, topics)
    ends = {place: part[-1].offset + 1 if part else 0 for place, (_, part) in found.items()}
    for place, known in producers.items():
        if began := {p.producer_id: at for p in known if (at := p.open_since_offset) is not None}:
            _, records = (await contents(client, [place.topic], "read_uncommitted"))[place]
            behind = {record.offset for record in records if record.offset > min(began.values())}
            where = names.stripped(place.topic), place.partition
            for write in (e for e in history.events if isinstance(e, Write) and e.place == where):
                header, first = write.header, write.offset or 0
                if header is not None and first >= began.get(header.producer_id, math.inf):
                    behind -= set(range(first, first + header.record_count))
            ends[place] = max(ends[place], max(behind, default=-1) + 1)
    return ends
