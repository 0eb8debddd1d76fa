"""The requests that browsers can make, by name; each is forwarded to the cluster."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Collection, Mapping, Sequence
from dataclasses import asdict
from datetime import UTC, datetime
from functools import partial
from itertools import chain
from typing import NamedTuple

from pegel.addons.schemas.reader import Schemas
from pegel.admin.types import ConfigResourceType, ConfigSource
from pegel.client import AsyncClient
from pegel.cluster.list_offsets import EARLIEST, find_stable_ends
from pegel.errors import GroupNotFoundError, PegelError
from pegel.metrics.access import Access
from pegel.metrics.http_types import Page
from pegel.monitoring.lag import total_lag
from pegel.protocol.shared_state import ELECTIONS
from pegel.types import TopicPartition
from pegel_tools.addons.locks.waiting import Place, lock_queues
from pegel_tools.addons.page import changes, subjects
from pegel_tools.addons.page.arguments import INT_MAX, ArgumentError, Arguments
from pegel_tools.addons.page.browse import ask_to_read, newest_first, onwards, read_window
from pegel_tools.addons.page.contents import DecodedRecord, document, parts_of
from pegel_tools.addons.page.group_topics import all_partitions
from pegel_tools.addons.page.search import search
from pegel_tools.addons.page.search_filter import SearchFilter
from pegel_tools.addons.queues.job_counts import progress_document
from pegel_tools.dry_run.reset_offsets import plan_reset
from pegel_tools.health.diagnosis import explain_partitions, find_all_problems, find_obstacles
from pegel_tools.health.explain import document as explanation
from pegel_tools.health.listings import listed_groups
from pegel_tools.health.losses import silent_voters
from pegel_tools.health.optional_apis import if_supported
from pegel_tools.health.problem import document as problem_document
from pegel_tools.health.problem import worst
from pegel_tools.health.unchecked import Cause, Gaps, Unchecked

TIMEOUT = 10.0
RECORDS_MAX = 200
# Maximum number of groups whose lag is included in the list of groups.
LAGS_MAX = 50
# Locks and elections that are shown, and places in the queue of each.
LOCKS_MAX, WAITING_MAX = 200, 10

Told = Mapping[str, object]


class Answer(NamedTuple):
    """``answer`` returns a page, or what is sent as JSON; it raises ArgumentError or PegelError.

    ``as_viewer``: the viewer's own rights apply, as they always do above ``Access.LOOK``.
    """

    method: str
    access: Access
    answer: Callable[[AsyncClient, Arguments], Awaitable[Told | Page]]
    as_viewer: bool = False


async def _explain(client: AsyncClient, given: Arguments) -> Told:
    topic, partition = given.text("topic"), given.partition()
    gaps = Gaps()
    (found,) = await explain_partitions(
        client, topic, partition, TIMEOUT, with_values=False, gaps=gaps
    )
    obstacles = await find_obstacles(client, [found], TIMEOUT, gaps)
    return {**explanation(found, obstacles.get(partition)), "unchecked": gaps.document()}


async def _topic_settings(client: AsyncClient, given: Arguments) -> Told:
    own = {ConfigSource.TOPIC, ConfigSource.DYNAMIC_BROKER, ConfigSource.DYNAMIC_DEFAULT_BROKER}
    return await _settings(client, ConfigResourceType.TOPIC, given.text("topic"), own)


async def _broker_settings(client: AsyncClient, given: Arguments) -> Told:
    own = set(ConfigSource) - {ConfigSource.DEFAULT}
    broker = given.number("broker", least=0, most=INT_MAX)
    return await _settings(client, ConfigResourceType.BROKER, str(broker), own)


async def _settings(
    client: AsyncClient, kind: ConfigResourceType, whose: str, own: Collection[ConfigSource]
) -> Told:
    """Configs; those that have been set, by one of ``own``, come first."""
    entries = await client.admin.describe_config(kind, whose, documentation=True, timeout=TIMEOUT)
    return {
        "settings": [
            {
                "name": e.name,
                "value": e.value,
                "own": e.source in own,
                "secret": e.sensitive,
                "read_only": e.read_only,
                "about": e.documentation or "",
            }
            for e in sorted(entries, key=lambda e: (e.source not in own, e.name))
        ]
    }


# -- records


async def _records(schemas: Schemas | None, client: AsyncClient, given: Arguments) -> Told:
    """``cursor`` continues after the previous page; otherwise, ``at`` says where to start."""
    topic, limit = given.text("topic"), min(given.number("limit", 50, least=1), RECORDS_MAX)
    known = await client.admin.describe_topic(topic, timeout=TIMEOUT)
    chosen = [p.partition for p in known.partitions if p.leader >= 0]
    if given.has("partition"):
        chosen = [p for p in chosen if p == given.partition()]
    if not chosen:
        raise ArgumentError("the partition has no leader, so nothing can be read")
    partitions = [TopicPartition(topic, p) for p in chosen]
    starts, (stable, held) = await asyncio.gather(
        _offsets(client, partitions, EARLIEST),
        find_stable_ends(client._cluster, partitions, TIMEOUT),
    )
    ends = {tp.partition: end for tp, end in stable.items()}
    if starts == ends:
        await ask_to_read(client, partitions[0])
    at = given.text("at", "newest")
    cursor = (
        given.offsets("cursor")
        if given.has("cursor")
        else await _begin(client, partitions, at, given, starts, ends)
    )
    cursor = {p: min(max(cursor.get(p, ends[p]), starts[p]), ends[p]) for p in chosen}
    decoding = None if known.is_internal else schemas
    wanted = SearchFilter(
        given.text("key", "").encode(),
        given.text("text", "").encode().lower(),
        given.text("field", ""),
        decodes=decoding is not None,
    )
    if wanted:
        bounds, backwards = (starts, True) if at == "newest" else (ends, False)
        found = await search(
            client,
            topic,
            {p: bounds[p] for p in chosen},
            cursor=cursor,
            limit=limit,
            wanted=wanted,
            schemas=decoding,
            backwards=backwards,
        )
    elif at == "newest":
        found = await newest_first(client, topic, starts, cursor, limit)
    else:
        found = await onwards(client, topic, ends, cursor, limit)
    # Brokers' internal records only look as if they had been written with a schema registry.
    written = [
        DecodedRecord() if known.is_internal else parts_of(record) for record in found.records
    ]
    readings = {} if schemas is None else await schemas.read(chain(*written))
    return {
        "records": [document(*each, readings) for each in zip(found.records, written, strict=True)],
        "cursor": found.cursor,
        "scanned": found.scanned,
        "at_end": found.at_end,
        "left": found.left,
        "held_back": [tp.partition for tp in held],
    }


async def _offsets(
    client: AsyncClient, partitions: Sequence[TopicPartition], time: int
) -> dict[int, int]:
    found = await client.admin.list_offsets(dict.fromkeys(partitions, time), timeout=TIMEOUT)
    return {tp.partition: place.offset for tp, place in found.items()}


async def _begin(
    client: AsyncClient,
    partitions: Sequence[TopicPartition],
    at: str,
    given: Arguments,
    starts: Mapping[int, int],
    ends: Mapping[int, int],
) -> Mapping[int, int]:
    match at:
        case "newest" | "now":
            return ends
        case "oldest":
            return starts
        case "offset":
            return dict.fromkeys(starts, max(0, given.number("value")))
        case "time":
            found = await _offsets(client, partitions, given.time("value", datetime.now(UTC)))
            return {p: ends[p] if offset < 0 else offset for p, offset in found.items()}
    raise ArgumentError(f"at must be newest, now, oldest, offset or time, not {at!r:.40}")


async def _content(client: AsyncClient, given: Arguments) -> Page:
    """A whole key, value or header of one record, to be saved as a file."""
    topic, partition, offset = given.text("topic"), given.partition(), given.number("offset")
    part = given.text("part", "value")
    tp = TopicPartition(topic, partition)
    read = await read_window(client, {tp: (offset, offset + 1)})
    record = next((r for r in read if r.offset == offset), None)
    if record is None:
        raise ArgumentError(f"there is no record {offset} in {tp} any more")
    found = {"key": record.key, "value": record.value}
    if part not in found:
        raise ArgumentError(f"part must be key or value, not {part!r:.40}")
    saved = f'attachment; filename="{topic}-{partition}-{offset}.{part}"'
    headers = (("content-disposition", saved),)
    return Page(200, "application/octet-stream", found[part] or b"", headers)


async def _produce(client: AsyncClient, given: Arguments) -> Told:
    """A null ``value`` writes a tombstone."""
    value = None if given.is_null("value") else given.text("value").encode()
    key = given.text("key").encode() if given.has("key") else None
    written = await client.send(
        given.text("topic"),
        value,
        key=key,
        partition=given.partition() if given.has("partition") else None,
        headers=[(name, text.encode()) for name, text in given.pairs("headers")],
        timeout=TIMEOUT,
    )
    return written._asdict()


# -- groups


async def _groups(client: AsyncClient, _given: Arguments) -> Told:
    listed, why_incomplete = await listed_groups(client.admin, TIMEOUT)
    gaps = Gaps([Unchecked("groups", why_incomplete)])
    if len(listed) > LAGS_MAX:
        gaps.add("lag", f"only {LAGS_MAX} of {len(listed):,} groups are checked", Cause.LIMIT)
    described = await client.admin.describe_groups(
        [g.group for g in listed if g.protocol_type in {"consumer", "share", ""}], timeout=TIMEOUT
    )

    async def lag(group: str) -> tuple[int | None, list[str]]:
        lags = await gaps.read("lag", client.admin.group_lag(group, timeout=TIMEOUT), [])
        return total_lag([one.records for one in lags]), sorted({one.topic for one in lags})

    names = [g.group for g in listed]
    lags = dict(zip(names, await asyncio.gather(*map(lag, names[:LAGS_MAX])), strict=False))
    return {
        "groups": [
            {
                "group": g.group,
                "state": g.state,
                "type": g.type,
                "lag": (lags.get(g.group) or (None,))[0],
                "topics": (lags.get(g.group) or (None, []))[1],
                "members": len(described[g.group].members) if g.group in described else None,
            }
            for g in listed
        ],
        "unchecked": gaps.document(),
    }


async def _group(client: AsyncClient, given: Arguments) -> Told:
    name = given.text("group")
    found, lags = await asyncio.gather(
        client.admin.describe_group(name, timeout=TIMEOUT),
        client.admin.group_lag(name, seconds=True, timeout=TIMEOUT),
    )
    names = found.member_names()
    owner = {tp: names[m.member_id] for m in found.members for tp in m.partitions}
    return {
        "group": name,
        "state": found.state,
        "type": found.type,
        "epoch": found.epoch,
        "assignor": found.assignor,
        "coordinator": found.coordinator,
        "members": [
            {
                "id": m.member_id,
                "client": m.instance_id or m.client_id,
                "host": m.host,
                "type": m.type,
                "epoch": m.epoch,
                "partitions": [str(tp) for tp in m.partitions],
            }
            for m in found.members
        ],
        "partitions": [
            {
                "topic": lag.topic,
                "partition": lag.partition,
                "committed": None if lag.committed is None else lag.committed.offset,
                "start": lag.start_offset,
                "end": lag.end_offset,
                "lag": lag.records,
                "seconds": lag.seconds,
                "member": owner.get(TopicPartition(lag.topic, lag.partition), ""),
                **progress_document(lag),
            }
            for lag in lags
        ],
    }


async def _reset(client: AsyncClient, given: Arguments) -> Told:
    """Without ``execute``, only returns what would be changed.

    That includes the partitions of the group's topics in which it has no offset yet.
    """
    name, to = given.text("group"), given.text("to")
    before = await client.admin.group_offsets(name, timeout=TIMEOUT)
    topic = given.text("topic", "")
    topics = sorted({tp.topic for tp in before if topic in {"", tp.topic}})
    chosen = await all_partitions(client, topics, timeout=TIMEOUT)
    if to == "shift":  # from where?
        chosen = [tp for tp in chosen if tp in before]
    if not chosen:
        raise GroupNotFoundError(f"group {name!r} has no offsets there")
    value = given.number("value") if to in {"offset", "shift"} else 0
    match to:
        case "earliest":
            after = await plan_reset(client, chosen, before, earliest=True)
        case "latest":
            after = await plan_reset(client, chosen, before)
        case "time":
            time = given.time("value", datetime.now(UTC), past=True)
            after = await plan_reset(client, chosen, before, time=time)
        case "offset":
            after = await plan_reset(client, chosen, before, offset=value)
        case "shift":
            after = await plan_reset(client, chosen, before, shift=value)
        case _:
            raise ArgumentError(
                f"to must be earliest, latest, time, offset or shift, not {to!r:.40}"
            )
    execute = given.has("execute")
    if execute:
        await client.admin.alter_group_offsets(name, after, timeout=TIMEOUT)
    return {
        "executed": execute,
        "offsets": [
            {
                "topic": tp.topic,
                "partition": tp.partition,
                "after": offset,
                "before": before[tp].offset if tp in before else None,
            }
            for tp, offset in after.items()
        ],
    }


# -- the cluster


async def _health(client: AsyncClient, _given: Arguments) -> Told:
    problems = await find_all_problems(client, TIMEOUT)
    return {
        "health": worst(problems).name.lower(),
        "problems": list(map(problem_document, problems)),
    }


async def _cluster(client: AsyncClient, _given: Arguments) -> Told:
    """The quorum, reassignments and disk usage; null if this cluster cannot report something."""
    admin = client.admin

    async def told(answer: Awaitable[object]) -> object:
        try:
            return await if_supported(answer, None)
        except PegelError as error:
            return {"error": str(error)}

    quorum, moves, disks = await asyncio.gather(
        told(_quorum(client)),
        told(admin.list_reassignments(timeout=TIMEOUT)),
        told(admin.describe_log_dirs(timeout=TIMEOUT)),
    )
    return {
        "quorum": quorum,
        "moves": [
            {"partition": str(m.partition), "adding": m.adding, "removing": m.removing}
            for m in moves
        ]
        if isinstance(moves, list)
        else moves,
        "disks": [
            {
                "broker": d.node_id,
                "path": d.path,
                "error": d.error,
                "total": d.total_bytes,
                "free": d.usable_bytes,
                "held": sum(r.size_bytes for r in d.replicas),
            }
            for d in disks
        ]
        if isinstance(disks, list)
        else disks,
    }


async def _quorum(client: AsyncClient) -> Told:
    found = await client.admin.describe_quorum(timeout=TIMEOUT)
    told = asdict(found)
    for replica in (*told["voters"], *told["observers"]):
        del replica["directory_id"]  # not needed there
    return {**told, "silent": [v.node_id for v in silent_voters(found)]}


async def _locks(client: AsyncClient, _given: Arguments) -> Told:
    """Locks and elections: the owner of each, and the first who wait."""

    def told(place: Place) -> Told:
        return {
            "session": f"{place.session_id:x}",
            "name": place.me or place.name or place.principal,
            "since_ms": place.since_ms,
            "token": str(place.token),
        }

    queues = await if_supported(lock_queues(client, TIMEOUT), [])
    return {
        "locks": [
            {
                "name": queue.name,
                "election": queue.kind == ELECTIONS,
                "owner": told(queue.places[0]),
                "waiting": [*map(told, queue.places[1:WAITING_MAX])],
                "more": max(0, len(queue.places) - WAITING_MAX),
            }
            for queue in queues[:LOCKS_MAX]
        ]
    }


async def _users(client: AsyncClient, _given: Arguments) -> Told:
    found = await if_supported(client.admin.describe_users(timeout=TIMEOUT), [])
    return {
        "users": [{"name": u.name, "ways": [c.mechanism for c in u.credentials]} for u in found]
    }


async def _quotas(client: AsyncClient, _given: Arguments) -> Told:
    """A name is null if the quota is not about it, and empty for the default."""
    return {
        "quotas": [asdict(quota) for quota in await client.admin.describe_quotas(timeout=TIMEOUT)]
    }


def answers(schemas: Schemas | None = None) -> Mapping[str, Answer]:
    """``schemas`` decode data written with a schema registry; else it is shown as it is."""
    of_registry = {}
    if schemas is not None:
        of_registry["subjects"] = Answer("GET", Access.READ, partial(subjects.subjects, schemas))
        of_registry["subject"] = Answer("GET", Access.READ, partial(subjects.subject, schemas))
    return {
        **of_registry,
        "explain": Answer("GET", Access.LOOK, _explain),
        "settings": Answer("GET", Access.LOOK, _topic_settings, as_viewer=True),
        "health": Answer("GET", Access.LOOK, _health),
        "cluster": Answer("GET", Access.LOOK, _cluster),
        "records": Answer("GET", Access.READ, partial(_records, schemas)),
        "content": Answer("GET", Access.READ, _content),
        "groups": Answer("GET", Access.READ, _groups),
        "group": Answer("GET", Access.READ, _group),
        "broker_settings": Answer("GET", Access.READ, _broker_settings),
        "quotas": Answer("GET", Access.READ, _quotas),
        "users": Answer("GET", Access.READ, _users),
        "locks": Answer("GET", Access.READ, _locks),
        "rights": Answer("GET", Access.READ, changes.rights),
        "create_topic": Answer("POST", Access.CHANGE, changes.create_topic),
        "alter_topic": Answer("POST", Access.CHANGE, changes.alter_topic),
        "alter_broker": Answer("POST", Access.CHANGE, changes.alter_broker),
        "grow_topic": Answer("POST", Access.CHANGE, changes.grow_topic),
        "empty_topic": Answer("POST", Access.CHANGE, changes.empty_topic),
        "delete_topic": Answer("POST", Access.CHANGE, changes.delete_topic),
        "delete_group": Answer("POST", Access.CHANGE, changes.delete_group),
        "forget_topic": Answer("POST", Access.CHANGE, changes.forget_topic),
        "produce": Answer("POST", Access.CHANGE, _produce),
        "reset": Answer("POST", Access.CHANGE, _reset),
    }
