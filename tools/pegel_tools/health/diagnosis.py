"""Diagnoses a cluster with several requests: why is a partition in its state, and what is wrong?

``explain`` and ``health`` evaluate the data; this module collects it, for commands and the live
page.
"""

from __future__ import annotations

import asyncio
from collections.abc import Collection, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace

from pegel.admin.events import ClusterEvent
from pegel.admin.types import (
    ClusterDescription,
    ConfigResourceType,
    GroupActivity,
    GroupDescription,
    HeldBack,
    NodeDescription,
    QuorumDescription,
    Reassignment,
    TopicDescription,
)
from pegel.client import AsyncClient
from pegel.errors import (
    AuthorizationError,
    GroupNotFoundError,
    NoControllerError,
    PegelError,
    UnsupportedFeatureError,
)
from pegel.protocol.partitioning import partition_for
from pegel.runtime.plurals import no_partition
from pegel.types import TopicPartition
from pegel_tools.health.addon_checks import GROUP_DIAGNOSES, TOPIC_CHECKS
from pegel_tools.health.config_mismatch import Settings
from pegel_tools.health.explain import (
    Explanation,
    Obstacle,
    explain_held_back,
    explain_partition,
    failed_replicas,
    fence_reasons,
)
from pegel_tools.health.explain_group import Finding, explain_group
from pegel_tools.health.extensions import GroupDiagnosis
from pegel_tools.health.health import GroupState, is_full, loss_problems, rack_loss_problems
from pegel_tools.health.local_nodes import local_nodes
from pegel_tools.health.losses import Loss
from pegel_tools.health.lost_members import NO_ACTIVITY
from pegel_tools.health.optional_apis import if_supported
from pegel_tools.health.problem import Health, Problem
from pegel_tools.health.stalled_commits import find_waiting, read_levels, read_writable
from pegel_tools.health.verdict import ClusterFacts, HealthVerdict, judge

_OFFSETS = "__consumer_offsets"
# Groups whose lag is checked; each takes a few requests.
GROUPS_MAX = 50
NO_CONTROLLER = (
    "no controller leads, so a broker that fails is not replaced, and topics, settings and locks "
    "cannot change"
)


async def explain_partitions(
    client: AsyncClient, topic: str, partition: int | None, timeout: float
) -> list[Explanation]:

    admin = client.admin
    cluster, undecided = await fresh_cluster(client, timeout)
    described = await admin.describe_topic(topic, timeout=timeout)
    configs, eligible, history = await asyncio.gather(
        admin.describe_config(ConfigResourceType.TOPIC, topic, timeout=timeout),
        admin.eligible_leader_replicas(topic, timeout=timeout),
        # Only the active controller has it.
        _history_if_kept(client, topic, -1 if partition is None else partition, timeout)
        if undecided is None
        else _nothing(),
    )
    chosen = [p for p in described.partitions if partition in {None, p.partition}]
    if not chosen:
        raise PegelError(no_partition(topic, len(described.partitions), partition))
    minimum = next((c.value for c in configs if c.name == "min.insync.replicas"), None)
    live = {b.node_id for b in cluster.brokers if not b.fenced}
    behind = {r for p in chosen for r in p.replicas if r in live and r not in p.isr}
    full = await _full_disks(client, sorted(behind), timeout / 3) if behind else set()
    slow: dict[int, str] = {}
    silent: set[int] = set()
    writable: set[tuple[str, int]] = set()
    if undecided is None:
        nodes = await read_nodes(client, timeout / 3)
        slow = {node.node_id: node.slow for node in nodes if node.slow}
    else:  # dead brokers stay in the metadata, so each one has to be asked
        replicas = {r for p in chosen for r in p.replicas} & live
        _, silent = await read_levels(client, replicas, timeout / 3)
        leaders = {p.leader for p in chosen} & (live - silent)
        writable = await read_writable(client, leaders, timeout / 3)
    return [
        explain_partition(
            topic,
            p,
            int(minimum or 1),
            live,
            eligible.get(p.partition, ()),
            history,
            full=full,
            slow=slow,
            undecided="" if undecided is None else f"{undecided.text}: {undecided.command}",
            goes_on=(topic, p.partition) in writable,
            silent=silent,
        )
        for p in chosen
    ]


async def _nothing() -> None:
    return None


async def _full_disks(client: AsyncClient, brokers: list[int], timeout: float) -> set[int]:
    """Brokers with a disk so full that their replicas may not follow."""
    try:
        found = await client.admin.describe_log_dirs(brokers=brokers, timeout=timeout)
    except PegelError:
        return set()
    reserved = await read_reserved(client, set(brokers), timeout)
    nodes = await read_nodes(client, timeout)
    return {d.node_id for d in found if is_full(d, reserved, nodes)}


async def find_obstacles(
    client: AsyncClient, found: list[Explanation], timeout: float
) -> dict[int, Obstacle]:
    """By partition: what ``read_committed`` consumers wait for, if that can be determined."""

    led = [(e.topic, e.partition) for e in found if e.outlook.leader >= 0]
    held = await _open_transactions(client, led, timeout / 3)
    return {tp.partition: explain_held_back(one) for tp, one in held.items()}


async def diagnose_group(
    client: AsyncClient, name: str, timeout: float
) -> tuple[GroupDescription, list[Finding]]:
    """What holds a group of any kind up.

    Raises:
        GroupNotFoundError, PegelError: the message says why it cannot be found out.
    """
    admin = client.admin
    try:
        group = await admin.describe_group(name, timeout=timeout)
    except GroupNotFoundError as error:
        text = f"{error}. No member has ever joined it, or it was deleted"
        for diagnosis in GROUP_DIAGNOSES:
            with suppress(PegelError):
                if why := await diagnosis.why_not_found(client, timeout):
                    text = f"{text}. If it is a {diagnosis.type} group: {why}"
        raise GroupNotFoundError(text) from None
    except PegelError as error:
        raise await _why_unavailable(client, name, error, timeout / 3) from None
    own = next((one for one in GROUP_DIAGNOSES if one.type == group.type), None)
    try:
        lags = await admin.group_lag(name, seconds=True, timeout=timeout)
    except PegelError as error:
        raise await _why_unavailable(client, name, error, timeout / 3, own) from None
    behind = [(lag.topic, lag.partition) for lag in lags if lag.records]
    activity, held = await asyncio.gather(
        _activity(client, name, {topic for topic, _ in behind}, timeout / 3),
        _open_transactions(client, behind, timeout / 3),
    )
    explain = explain_group if own is None else own.explain
    return group, explain(group, lags, activity, held)


async def _why_unavailable(
    client: AsyncClient,
    group: str,
    error: PegelError,
    timeout: float,
    diagnosis: GroupDiagnosis | None = None,
) -> PegelError:
    """What coordinates a group is the leader of a partition of an internal topic, if it has one."""
    if not error.retriable:
        return error
    with suppress(PegelError):
        found = await client.admin.describe_topic(_OFFSETS, timeout=timeout)
        own = partition_for(group, len(found.partitions))
        if any(p.partition == own and p.leader < 0 for p in found.partitions):
            return PegelError(
                f"nobody coordinates group {group!r} now: {_OFFSETS}-{own} has no leader; "
                f"`pegel explain {_OFFSETS} {own}` says why"
            )
        if diagnosis and (why := await diagnosis.why_unavailable(client, group, timeout)):
            return PegelError(why)
    return error


async def _activity(
    client: AsyncClient, group: str, topics: Collection[str], timeout: float
) -> GroupActivity:
    try:
        return await client.admin.group_activity(group, sorted(topics), timeout=timeout)
    except PegelError:  # only Pegel's brokers tell
        return NO_ACTIVITY


async def _open_transactions(
    client: AsyncClient, partitions: Sequence[tuple[str, int]], timeout: float
) -> Mapping[TopicPartition, HeldBack]:
    try:
        return await client.admin.held_back(partitions, timeout=timeout) if partitions else {}
    except PegelError:  # too old, or unhealthy: that is reported
        return {}


async def _history_if_kept(
    client: AsyncClient, topic: str, partition: int, timeout: float
) -> list[ClusterEvent] | None:

    try:
        return await read_history(client, topic, partition, timeout)
    except UnsupportedFeatureError:  # not a Pegel cluster
        return None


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


async def nobody_decides(client: AsyncClient, timeout: float) -> Problem | None:
    """A problem if there is no active controller."""
    reason, command = "", "start the controllers that are down"
    try:
        await client.admin.describe_quorum(timeout=timeout)
        return None
    except NoControllerError as error:
        reason = error.reason
        commands = await _starts(client, error.silent, timeout)
        command = " and, in another terminal, ".join(commands) or command
        if not error.silent:  # an election takes less time than the brokers have waited for it
            command = (
                "read the controllers' logs, and check the network between them. Only if most of "
                "them have lost their disks: pegel cluster quorum recover --help"
            )
    except PegelError:  # for example, an older release: the history also tells
        try:
            await client.admin.events(limit=1, timeout=timeout)
            return None
        except (UnsupportedFeatureError, AuthorizationError):  # not Pegel, or access denied
            return None
        except PegelError as error:
            reason = str(error)
    text = f"{NO_CONTROLLER}: {reason}"
    return Problem(Health.UNAVAILABLE, text, command, "undecided", {"why": reason})


async def fresh_cluster(
    client: AsyncClient, timeout: float
) -> tuple[ClusterDescription, Problem | None]:
    """The cluster, and the problem that there is no active controller, if so.

    Call this before other requests: they then go to a broker that is in contact with the active
    controller, if there is one.

    Raises:
        PegelError: the cluster does not respond.
    """
    cluster = await client.admin.describe_cluster(timeout=timeout)
    undecided = await nobody_decides(client, timeout / 3)
    if undecided is None:  # the first answer may have come from a broker that is cut off
        cluster = await client.admin.describe_cluster(timeout=timeout)
    return cluster, undecided


async def describe_without_controller(
    client: AsyncClient, name: str, timeout: float
) -> TopicDescription:
    """Describe a topic with its offsets, or without them if a leader does not respond.

    Without a controller, a dead broker stays the leader of its partitions.
    """
    topic = await client.admin.describe_topic(name, timeout=timeout)
    try:
        return await client.admin.describe_topic(name, offsets=True, timeout=timeout / 3)
    except PegelError as error:
        if not error.retriable:
            raise
        return topic


async def _starts(client: AsyncClient, nodes: Iterable[int], timeout: float) -> list[str]:
    """Commands that resume or start these nodes, as far as they are known here."""
    try:
        cluster = await client.admin.describe_cluster(timeout=timeout)
    except PegelError:
        return []
    here = local_nodes(cluster.cluster_id)
    return [command for i in sorted(nodes) if (command := here.resume_or_start(i))]


@dataclass(frozen=True, slots=True)
class Examination:
    """The result of a health check.

    ``losses``: what the loss of each live node would stop; None if unknown.

    ``rack_losses``: the same for each rack, if there are several.
    """

    problems: list[Problem]
    losses: list[Loss] | None = None
    verdict: HealthVerdict | None = None
    rack_losses: Sequence[Loss] = ()

    @property
    def can_lose(self) -> list[int] | None:
        """Nodes that could fail now, one at a time, without stopping anything."""
        if self.losses is None:
            return None
        return [loss.node_id for loss in self.losses if not loss.stops_something]

    @property
    def can_lose_racks(self) -> list[str] | None:
        """Like ``can_lose``, for whole racks; None also if there are not several."""
        if not self.rack_losses:
            return None
        return [loss.rack for loss in self.rack_losses if not loss.stops_something]


async def find_all_problems(client: AsyncClient, timeout: float) -> list[Problem]:
    """All problems that ``pegel_tools.health.health`` can find, worst first.

    Raises:
        PegelError: the cluster does not respond.
    """
    return (await examine(client, timeout)).problems


async def examine(client: AsyncClient, timeout: float) -> Examination:
    """Find out what is wrong with the cluster, and which nodes it can afford to lose now.

    Raises:
        PegelError: the cluster does not respond.
    """
    cluster, undecided = await fresh_cluster(client, timeout)
    facts = ClusterFacts(cluster, undecided=undecided, here=local_nodes(cluster.cluster_id))
    try:
        topics, moves = await asyncio.gather(
            client.admin.list_topics(
                internal=True, timeout=timeout if undecided is None else timeout / 3
            ),
            moves_if_supported(client, timeout / 3) if undecided is None else _nothing(),
        )
    except PegelError:
        if undecided is None:
            raise
        # Brokers without a controller may not describe topics; the cause is known anyway.
        return _examined(judge(facts))
    minimum = await read_minimum(client, topics, timeout / 3)
    facts = replace(facts, topics=topics, moves=moves or [], min_insync_replicas=minimum or {})
    if undecided is not None:
        return _examined(judge(await _ask_brokers(client, facts, timeout / 3)))
    damage, fenced_for = await _read_past(client, cluster, topics, timeout / 3)
    quorum, nodes = await read_controllers(client, timeout / 3)
    facts = replace(
        facts,
        damage=damage,
        fenced_for=fenced_for,
        quorum=quorum,
        nodes=nodes,
        held=await held_back(client, topics, timeout / 3),
        groups=await read_groups(client, timeout / 3),
        addon_problems=await find_addon_problems(client, topics, timeout / 3),
    )
    facts = await _ask_brokers(client, facts, timeout / 3)
    if minimum is None:
        return _examined(judge(facts))
    return _examined(judge(facts), facts.losses(), facts.losses(by_rack=True))


async def _ask_brokers(client: AsyncClient, facts: ClusterFacts, timeout: float) -> ClusterFacts:
    """Add what only each broker itself knows: its progress, its settings and its disks."""
    live = {broker.node_id for broker in facts.cluster.brokers if not broker.fenced}
    levels, silent = await read_levels(client, live, timeout)
    if facts.undecided is None:
        waiting = await find_waiting(
            client, levels, facts.topics, facts.min_insync_replicas, timeout
        )
        facts = replace(facts, waiting=waiting)
    else:
        facts = replace(facts, writable=await read_writable(client, live - silent, timeout))
    settings = await read_settings(client, live - silent, timeout)
    facts = replace(facts, silent=silent, settings=settings, reserved=_reserved(settings))
    try:  # last: other requests would have to wait behind one for a disk that hangs
        asking = client.admin.describe_log_dirs(brokers=sorted(live - silent), timeout=timeout)
        return replace(facts, log_dirs=await if_supported(asking, []))
    except PegelError as error:
        if facts.undecided is not None:  # dead brokers still count as live, and that is reported
            return facts
        text = f"some brokers do not respond: {error}"
        problem = Problem(Health.DEGRADED, text, "pegel cluster events --last 20", "some silent")
        return replace(facts, others=[problem])


def _examined(
    verdict: HealthVerdict, losses: list[Loss] | None = None, rack_losses: Sequence[Loss] = ()
) -> Examination:
    problems = list(verdict.problems)
    if verdict.health is Health.HEALTHY:
        problems = [*(loss_problems(losses or ()) or rack_loss_problems(rack_losses)), *problems]
    return Examination(problems, losses, verdict, rack_losses)


async def read_controllers(
    client: AsyncClient, timeout: float
) -> tuple[QuorumDescription | None, list[NodeDescription]]:
    """The quorum, and the nodes' reports about each other, as far as this cluster has them."""
    quorum: QuorumDescription | None = None
    with suppress(PegelError):  # older systems have no quorum
        quorum = await client.admin.describe_quorum(timeout=timeout)
    return quorum, await read_nodes(client, timeout)


async def read_nodes(client: AsyncClient, timeout: float) -> list[NodeDescription]:
    """The nodes' reports about each other; empty if this cluster has none."""
    try:
        return await client.admin.describe_nodes(timeout=timeout)
    except PegelError:  # only Pegel's brokers report this
        return []


async def read_minimum(
    client: AsyncClient, topics: Sequence[TopicDescription], timeout: float
) -> dict[str, int] | None:
    """min.insync.replicas by topic; None if that cannot be found out.

    Raises:
        AuthorizationError: access denied, although a replica is missing, so that it matters.
    """
    try:
        found = await client.admin.topic_settings(
            "min.insync.replicas", [topic.name for topic in topics], timeout=timeout
        )
    except AuthorizationError:
        if any(len(p.isr) < len(p.replicas) for topic in topics for p in topic.partitions):
            raise
        return None
    except PegelError:
        return None
    return {name: int(value) for name, value in found.items()}


async def find_addon_problems(
    client: AsyncClient, topics: Sequence[TopicDescription], timeout: float
) -> list[Problem]:
    return [problem for check in TOPIC_CHECKS for problem in await check(client, topics, timeout)]


async def held_back(
    client: AsyncClient, topics: Sequence[TopicDescription], timeout: float
) -> list[HeldBack]:
    led = [(t.name, p.partition) for t in topics for p in t.partitions if p.leader >= 0]
    return list((await _open_transactions(client, led, timeout)).values())


async def read_groups(client: AsyncClient, timeout: float) -> list[GroupState]:
    """The first ``GROUPS_MAX`` consumer and share groups, as far as this user may see them."""
    admin = client.admin

    async def lag(group: GroupDescription) -> GroupState | None:
        try:
            lags = await admin.group_lag(group.group, seconds=True, timeout=timeout)
        except PegelError:
            return None
        return GroupState(group.group, len(group.members), lags, group.state)

    try:
        listed = await admin.list_groups(timeout=timeout)
        names = [g.group for g in listed if g.protocol_type in {"consumer", "share", ""}]
        described = await admin.describe_groups(names[:GROUPS_MAX], timeout=timeout)
    except PegelError:
        return []
    return [state for state in await asyncio.gather(*map(lag, described.values())) if state]


async def _read_past(
    client: AsyncClient,
    cluster: ClusterDescription,
    topics: Sequence[TopicDescription],
    timeout: float,
) -> tuple[dict[tuple[str, int], dict[int, str]], dict[int, str]]:
    """``failed_replicas`` and ``fence_reasons``; reads the history only if something is offline."""
    offline = any(p.offline_replicas for topic in topics for p in topic.partitions)
    if not offline and not any(b.fenced for b in cluster.brokers):
        return {}, {}
    try:
        history = await read_history(client, "", -1, timeout)
    except PegelError:  # not Pegel, or no controller responds, which is the more important problem
        return {}, {}
    return failed_replicas(history) if offline else {}, fence_reasons(history)


async def moves_if_supported(client: AsyncClient, timeout: float) -> list[Reassignment]:
    """Only controllers know these; if none responds, that is reported as a separate problem."""
    try:
        return await if_supported(client.admin.list_reassignments(timeout=timeout), [])
    except AuthorizationError:
        raise
    except PegelError:
        return []


async def read_settings(
    client: AsyncClient, brokers: Collection[int], timeout: float
) -> dict[int, Settings]:
    """The settings of those brokers that respond, and let this user see them."""

    async def read(broker: int) -> tuple[int, Settings]:
        try:
            entries = await client.admin.describe_config(
                ConfigResourceType.BROKER, str(broker), timeout=timeout
            )
        except PegelError:
            return broker, {}
        return broker, {entry.name: entry.value for entry in entries}

    found = await asyncio.gather(*map(read, sorted(brokers)))
    return {broker: settings for broker, settings in found if settings}


async def read_reserved(client: AsyncClient, brokers: set[int], timeout: float) -> dict[int, int]:
    """log.dir.reserved.bytes of the brokers that respond and have it; only Pegel's do."""
    return _reserved(await read_settings(client, brokers, timeout))


def _reserved(settings: Mapping[int, Settings]) -> dict[int, int]:
    found = {broker: own.get("log.dir.reserved.bytes") for broker, own in settings.items()}
    return {broker: int(value) for broker, value in found.items() if value is not None}
