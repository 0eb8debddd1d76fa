"""The requests behind health checks and explanations. Most note a failure in ``gaps``."""

from __future__ import annotations

import asyncio
from collections.abc import Collection, Iterable, Mapping, Sequence
from contextlib import suppress

from pegel.admin.events import ClusterEvent
from pegel.admin.levels import PartitionLevel
from pegel.admin.types import (
    ClusterDescription,
    ConfigResourceType,
    GroupDescription,
    HeldBack,
    NodeDescription,
    PartitionLag,
    QuorumDescription,
    Reassignment,
    TopicDescription,
)
from pegel.client import AsyncClient
from pegel.errors import (
    AuthorizationError,
    ConnectionFailedError,
    NoControllerError,
    PegelError,
    RequestTimeoutError,
    TopicNotFoundError,
    UnsupportedFeatureError,
)
from pegel.protocol.errors import ErrorCode
from pegel.types import TopicPartition
from pegel_tools.health.collecting.extensions import topic_checks
from pegel_tools.health.collecting.gaps import Gaps
from pegel_tools.health.collecting.listings import listed_groups
from pegel_tools.health.collecting.optional_apis import if_supported, is_unsupported
from pegel_tools.health.judging.causes import NoActiveController, Remedy, Restart, restart
from pegel_tools.health.judging.checks.capacity import full_brokers
from pegel_tools.health.judging.checks.config_mismatch import Settings
from pegel_tools.health.judging.checks.groups import GroupState
from pegel_tools.health.judging.problem import Health, Problem
from pegel_tools.health.judging.rebuilds import Rebuild, find_rebuilds
from pegel_tools.health.judging.unchecked import Cause
from pegel_tools.health.judging.view import newest_levels
from pegel_tools.health.local_nodes import local_nodes
from pegel_tools.health.wording.partitions import (
    failed_replicas,
)

# Groups whose lag is checked; each takes a few requests.
GROUPS_MAX = 50
# A broker responds with these to a request that was based on outdated metadata.
_OUTDATED = {
    ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
    ErrorCode.UNKNOWN_TOPIC_ID,
    ErrorCode.NOT_LEADER_OR_FOLLOWER,
    ErrorCode.FENCED_LEADER_EPOCH,
    ErrorCode.UNKNOWN_LEADER_EPOCH,
}
NO_CONTROLLER = (
    "no controller leads, so a broker that fails is not replaced, and topics, settings and locks "
    "cannot change"
)


async def read_history(
    client: AsyncClient, topic: str, partition: int, timeout: float
) -> list[ClusterEvent]:
    """All events of a partition (-1: of the topic; topic "": of the cluster), page by page."""
    found: list[ClusterEvent] = []
    after = 0
    while True:
        page = await client.admin.events(
            after=after, topic=topic, partition=partition, timeout=timeout
        )
        found += page.events
        if page.last == after or not page.events:
            return found
        after = page.last


async def read_damage(
    client: AsyncClient, topics: Iterable[TopicDescription], timeout: float
) -> dict[tuple[str, int], dict[int, str]]:
    """The cluster's ``failed_replicas``; reads the history only if a replica is offline."""

    if not any(p.offline_replicas for topic in topics for p in topic.partitions):
        return {}
    try:
        return failed_replicas(await read_history(client, "", -1, timeout))
    except PegelError:  # not Pegel, or no controller responds, which is the more important problem
        return {}


async def nobody_decides(
    client: AsyncClient, timeout: float, gaps: Gaps | None = None
) -> Problem | None:
    """A problem if there is no active controller."""
    remedy: Remedy = "start the controllers that are down"
    try:
        await client.admin.describe_quorum(timeout=timeout)
        return None
    except NoControllerError as error:
        reason = error.reason
        remedy = await _restart(client, error.silent, timeout) or remedy
        if not error.silent:  # an election takes less time than the brokers have waited for it
            remedy = (
                "read the controllers' logs, and check the network between them. Only if most of "
                "them have lost their disks: pegel cluster quorum recover --help"
            )
    except PegelError as first:  # for example, an older release: the history also tells
        if gaps is not None and not is_unsupported(first):
            gaps.add_error("quorum", first)
        try:
            await client.admin.events(limit=1, timeout=timeout)
            return None
        except (UnsupportedFeatureError, AuthorizationError):  # not Pegel, or access denied
            return None
        except PegelError as error:
            reason = str(error)
    text = f"{NO_CONTROLLER}: {reason}"
    about = {"why": reason}
    return Problem(Health.UNAVAILABLE, text, remedy, "undecided", about, cause=NoActiveController())


async def fresh_cluster(
    client: AsyncClient, timeout: float, gaps: Gaps | None = None
) -> tuple[ClusterDescription, Problem | None]:
    """The cluster, and the problem that there is no active controller, if so.

    Call this before other requests: they then go to a broker that is in contact with the active
    controller, if there is one.

    Raises:
        PegelError: the cluster does not respond.
    """
    cluster = await client.admin.describe_cluster(timeout=timeout)
    undecided = await nobody_decides(client, timeout / 3, gaps)
    if undecided is None:  # the first answer may have come from a broker that is cut off
        cluster = await client.admin.describe_cluster(timeout=timeout)
    return cluster, undecided


async def _restart(client: AsyncClient, nodes: Iterable[int], timeout: float) -> Restart | None:
    """Commands that resume or start these nodes, as far as they are known here."""
    try:
        cluster = await client.admin.describe_cluster(timeout=timeout)
    except PegelError:
        return None
    return restart(sorted(nodes), local_nodes(cluster.cluster_id).resume_or_start)


async def open_transactions(
    client: AsyncClient, partitions: Sequence[tuple[str, int]], timeout: float, gaps: Gaps
) -> Mapping[TopicPartition, HeldBack]:
    admin = client.admin

    async def where_allowed(wanted: Sequence[tuple[str, int]]) -> Mapping[TopicPartition, HeldBack]:
        """A topic that this user may not read must not hide the transactions of the others."""
        while True:
            try:
                return await admin.held_back(wanted, timeout=timeout)
            except AuthorizationError as error:
                others = [p for p in wanted if p[0] != error.resource]
                if len(others) in {0, len(wanted)}:
                    raise
                gaps.add_error("transactions", error)
                wanted = others

    async def ask() -> Mapping[TopicPartition, HeldBack]:
        try:
            return await where_allowed(partitions)
        except TopicNotFoundError:  # a topic has been deleted since it was listed
            names = {t.name for t in await admin.list_topics(internal=True, timeout=timeout)}
            return await where_allowed([p for p in partitions if p[0] in names])

    held = await gaps.read("transactions", ask(), {}) if partitions else {}
    gaps.add_unjudged(held.values())
    return held


async def read_quorum(client: AsyncClient, timeout: float, gaps: Gaps) -> QuorumDescription | None:
    """Older systems have no quorum."""
    asking = if_supported(client.admin.describe_quorum(timeout=timeout), None)
    return await gaps.read("quorum", asking, None)


async def read_nodes(client: AsyncClient, timeout: float, gaps: Gaps) -> list[NodeDescription]:
    """The nodes' reports about each other; only Pegel's brokers have them."""
    asking = if_supported(client.admin.describe_nodes(timeout=timeout), [])
    return await gaps.read("nodes", asking, [])


async def read_countdowns(
    client: AsyncClient, cluster: ClusterDescription, timeout: float, gaps: Gaps
) -> dict[int, float]:
    """By fenced broker, the seconds until its replicas are rebuilt; only Pegel reports them."""
    if not any(broker.fenced for broker in cluster.brokers):
        return {}
    asking = if_supported(client.admin.rebuild_countdowns(timeout=timeout), {})
    return await gaps.read("nodes", asking, {})


async def read_rebuilds(
    client: AsyncClient, cluster: ClusterDescription, timeout: float, gaps: Gaps
) -> dict[int, Rebuild]:
    """What becomes of the replicas of fenced brokers; empty if that cannot be found out."""
    if not any(broker.fenced for broker in cluster.brokers):
        return {}
    admin = client.admin

    async def read() -> dict[int, Rebuild]:
        topics = await admin.list_topics(internal=True, timeout=timeout)
        moves = await if_supported(admin.list_reassignments(timeout=timeout), [])
        asking = if_supported(admin.describe_log_dirs(timeout=timeout), [])
        log_dirs = await gaps.read("disks", asking, [])
        countdowns = await read_countdowns(client, cluster, timeout, gaps)
        full = full_brokers(await read_nodes(client, timeout, gaps), topics)
        return find_rebuilds(cluster, topics, moves, log_dirs, countdowns, full)

    return await gaps.read("reassignments", read(), {})


async def read_minimum(
    client: AsyncClient, topics: Sequence[TopicDescription], timeout: float, gaps: Gaps
) -> dict[str, int] | None:
    """min.insync.replicas by topic; None if that cannot be found out.

    Raises:
        AuthorizationError: access denied, although a replica is missing, so that it matters.
    """
    try:
        found = await client.admin.topic_settings(
            "min.insync.replicas", [topic.name for topic in topics], timeout=timeout
        )
    except PegelError as error:
        gaps.add_error("topic settings", error)
        matters = any(len(p.isr) < len(p.replicas) for topic in topics for p in topic.partitions)
        if isinstance(error, AuthorizationError) and matters:
            raise
        return None
    return {name: int(value) for name, value in found.items()}


async def find_addon_problems(
    client: AsyncClient, topics: Sequence[TopicDescription], timeout: float, gaps: Gaps
) -> list[Problem]:
    return [one for check in topic_checks() for one in await check(client, topics, timeout, gaps)]


async def held_back(
    client: AsyncClient, topics: Sequence[TopicDescription], timeout: float, gaps: Gaps
) -> list[HeldBack]:
    led = [(t.name, p.partition) for t in topics for p in t.partitions if p.leader >= 0]
    return list((await open_transactions(client, led, timeout, gaps)).values())


async def read_groups(
    client: AsyncClient, topics: Sequence[TopicDescription], timeout: float, gaps: Gaps
) -> list[GroupState]:
    """Up to ``GROUPS_MAX`` consumer and share groups that this user may see, running ones first."""
    admin = client.admin

    async def describe() -> dict[str, GroupDescription]:
        listed, why_incomplete = await listed_groups(admin, timeout, topics=topics)
        gaps.add("groups", why_incomplete)
        listed.sort(key=lambda group: group.state == "Empty")
        names = [g.group for g in listed if g.protocol_type in {"consumer", "share", ""}]
        if len(names) > GROUPS_MAX:
            gaps.add("groups", f"only {GROUPS_MAX} of {len(names):,} are checked", Cause.LIMIT)
        return await admin.describe_groups(names[:GROUPS_MAX], timeout=timeout)

    async def state(group: GroupDescription) -> GroupState:
        lags = await gaps.read("groups", _group_lag(client, group.group, timeout), [])
        note_unreadable(lags, gaps)
        return GroupState(group.group, len(group.members), lags, group.state)

    return await asyncio.gather(*map(state, (await gaps.read("groups", describe(), {})).values()))


async def _group_lag(client: AsyncClient, group: str, timeout: float) -> list[PartitionLag]:
    """Ask a second time if a topic was deleted, or a leader has moved, between the requests."""
    with suppress(TopicNotFoundError):
        lags = await client.admin.group_lag(group, seconds=True, missing_ok=True, timeout=timeout)
        if not any(lag.error is not None and lag.error.code in _OUTDATED for lag in lags):
            return lags
    return await client.admin.group_lag(group, seconds=True, missing_ok=True, timeout=timeout)


def note_unreadable(lags: Iterable[PartitionLag], gaps: Gaps) -> None:
    """Note the unread records of which nobody could tell how long they have waited."""
    for lag in lags:
        if lag.error is not None and lag.records:
            gaps.add_error("groups", lag.error)


async def read_moves(client: AsyncClient, timeout: float, gaps: Gaps) -> list[Reassignment]:
    """Raises AuthorizationError: without the moves, their new replicas would count as missing."""
    try:
        return await if_supported(client.admin.list_reassignments(timeout=timeout), [])
    except PegelError as error:
        gaps.add_error("reassignments", error)
        if isinstance(error, AuthorizationError):
            raise
        return []


async def read_settings(
    client: AsyncClient, brokers: Collection[int], timeout: float, gaps: Gaps
) -> dict[int, Settings]:
    """The settings of those brokers that respond, and let this user see them."""

    async def read(broker: int) -> tuple[int, Settings]:
        asking = client.admin.describe_config(
            ConfigResourceType.BROKER, str(broker), timeout=timeout
        )
        entries = await gaps.read("broker settings", asking, [])
        return broker, {entry.name: entry.value for entry in entries}

    found = await asyncio.gather(*map(read, sorted(brokers)))
    return {broker: settings for broker, settings in found if settings}


def reserved_bytes(settings: Mapping[int, Settings]) -> dict[int, int]:
    found = {broker: own.get("log.dir.reserved.bytes") for broker, own in settings.items()}
    return {broker: int(value) for broker, value in found.items() if value is not None}


async def read_levels(
    client: AsyncClient, brokers: Collection[int], timeout: float, gaps: Gaps
) -> tuple[dict[TopicPartition, PartitionLevel], set[int]]:
    """The partitions that these brokers lead, and the brokers that do not respond."""
    levels: list[PartitionLevel] = []
    silent: set[int] = set()

    async def read(broker: int) -> None:
        try:
            levels.extend(await if_supported(client.admin.levels(broker, timeout=timeout), []))
        except (ConnectionFailedError, RequestTimeoutError):
            silent.add(broker)
        except PegelError as error:
            gaps.add_error("replication", error)

    await asyncio.gather(*map(read, sorted(brokers)))
    return newest_levels(levels), silent


async def read_writable(
    client: AsyncClient, brokers: Collection[int], timeout: float, gaps: Gaps
) -> set[tuple[str, int]]:
    """The partitions for which these brokers say that they accept writes."""

    async def read(broker: int) -> Collection[tuple[str, int]]:
        asking = if_supported(client.admin.writable_partitions(broker, timeout=timeout), set())
        return await gaps.read("writes", asking, set())

    return {key for found in await asyncio.gather(*map(read, sorted(brokers))) for key in found}
