"""The requests that browsers can make, by name; each is forwarded to the cluster."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Collection, Mapping, Sequence
from dataclasses import asdict
from datetime import UTC, datetime
from functools import partial
from typing import NamedTuple

from pegel.admin.types import ConfigResourceType, ConfigSource
from pegel.client import AsyncClient
from pegel.errors import GroupNotFoundError, PegelError
from pegel.metrics.access import Access
from pegel.metrics.http_types import Page
from pegel.monitoring.lag import total_lag
from pegel.protocol.shared_state import ELECTIONS
from pegel.runtime.scheduling.steps import Steps
from pegel.runtime.scheduling.turns import completed
from pegel.schemas.reader import Schemas
from pegel.types import CommittedOffset, TopicPartition
from pegel_addons.locks.cli.waiting import Place, lock_queues
from pegel_addons.page.site import browse, changes, subjects
from pegel_addons.page.site.arguments import INT_MAX, ArgumentError, Arguments
from pegel_addons.page.site.event_summaries import tell
from pegel_addons.page.site.group_topics import all_partitions
from pegel_addons.queues.cli.job_counts import progress_document
from pegel_tools.dry_run.reset_offsets import plan_reset
from pegel_tools.health.collecting.examination import (
    explain_partitions,
    find_all_problems,
    find_obstacles,
)
from pegel_tools.health.collecting.gaps import Gaps
from pegel_tools.health.collecting.group_survey import GroupSurvey, SurveyedGroup
from pegel_tools.health.collecting.optional_apis import if_supported
from pegel_tools.health.judging.losses import silent_voters
from pegel_tools.health.judging.problem import document as problem_document
from pegel_tools.health.judging.problem import worst
from pegel_tools.health.wording.partitions import document as explanation

TIMEOUT = 10.0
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
    return {
        **explanation(found, obstacles.get(partition)),
        "events": [item for event in found.events for item in tell([event])],  # for translations
        "unchecked": gaps.document(),
    }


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
                # A topic's settings are called read-only only so that MirrorMaker skips them.
                "read_only": e.read_only and kind is not ConfigResourceType.TOPIC,
                "about": e.documentation or "",
            }
            for e in sorted(entries, key=lambda e: (e.source not in own, e.name))
        ]
    }


# -- records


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


async def _groups(client: AsyncClient, given: Arguments) -> Told:
    """With ``topic``, only the groups that read it, and only their lag in that topic."""
    topic, gaps = given.text("topic", ""), Gaps()
    survey = GroupSurvey(client._cluster, client.admin._group_kinds, TIMEOUT, gaps)
    groups = await survey.groups(())
    return {
        "groups": await completed(_group_summaries(groups, topic)),
        "unchecked": gaps.document(),
    }


def _group_summaries(groups: Sequence[SurveyedGroup], topic: str) -> Steps[list[Told]]:
    found = []
    for group in groups:
        summary = _group_summary(group, topic)
        if summary["topics"] or not topic:
            found.append(summary)
        yield 1 + len(group.lags)
    return found


def _group_summary(group: SurveyedGroup, topic: str) -> Told:
    lags = {tp: lag for tp, lag in group.lags.items() if topic in {"", tp.topic}}
    return {
        "group": group.listing.group,
        "state": group.listing.state,
        "type": group.listing.type,
        "lag": total_lag(lags.values()),
        "lag_is_partial": None in lags.values(),
        "topics": sorted({tp.topic for tp in lags}),
        "members": None if group.description is None else len(group.description.members),
    }


async def _group(client: AsyncClient, given: Arguments) -> Told:
    name = given.text("group")
    found, lags = await asyncio.gather(
        client.admin.describe_group(name, timeout=TIMEOUT),
        client.admin.group_lag(name, seconds=True, missing_ok=True, timeout=TIMEOUT),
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

    That includes the partitions of the group's topics in which it has no offset yet. The browser
    confirms a preview by sending its ``offsets``, so a shift that is sent twice moves only once.
    """
    name, to = given.text("group"), given.text("to")
    before = await client.admin.group_offsets(name, missing_ok=True, timeout=TIMEOUT)
    topic = given.text("topic", "")
    topics = sorted({tp.topic for tp in before if topic in {"", tp.topic}})
    chosen = await all_partitions(client, topics, timeout=TIMEOUT)
    if to == "shift":  # from where?
        chosen = [tp for tp in chosen if tp in before]
    if not chosen:
        raise GroupNotFoundError(f"group {name!r} has no offsets there")
    after = await _plan(client, chosen, before, given)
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


async def _plan(
    client: AsyncClient,
    chosen: Sequence[TopicPartition],
    before: Mapping[TopicPartition, CommittedOffset],
    given: Arguments,
) -> dict[TopicPartition, int]:
    plan = partial(plan_reset, client, chosen, before)
    if previewed := dict(given.pairs("offsets")):
        if previewed.keys() != set(map(str, chosen)):
            raise ArgumentError("the group's partitions have changed: preview the reset again")
        return await plan(saved={tp: int(previewed[str(tp)]) for tp in chosen})
    match to := given.text("to"):
        case "earliest":
            return await plan(earliest=True)
        case "latest":
            return await plan()
        case "time":
            return await plan(time=given.time("value", datetime.now(UTC), past=True))
        case "offset":
            return await plan(offset=given.number("value"))
        case "shift":
            return await plan(shift=given.number("value"))
    raise ArgumentError(f"to must be earliest, latest, time, offset or shift, not {to!r:.40}")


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
        ],
        "count": len(queues),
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
        "records": Answer("GET", Access.READ, partial(browse.records, schemas)),
        "content": Answer("GET", Access.READ, browse.content),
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
