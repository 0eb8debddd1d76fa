"""Diagnoses a cluster with several requests: why is a partition in its state, and what is wrong?

``wording`` and ``judging`` evaluate the data, and ``collector`` gathers the facts for the verdict.
"""

from __future__ import annotations

import asyncio
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass

from pegel.admin.events import ClusterEvent
from pegel.admin.types import (
    ConfigResourceType,
    GroupDescription,
    TopicDescription,
)
from pegel.client import AsyncClient
from pegel.errors import (
    GroupNotFoundError,
    PegelError,
    UnsupportedFeatureError,
)
from pegel.protocol.partitioning import partition_for
from pegel.runtime.scheduling.turns import completed
from pegel.text.plurals import no_partition
from pegel_tools.health.collecting.collector import collect
from pegel_tools.health.collecting.extensions import GroupDiagnosis, group_diagnoses
from pegel_tools.health.collecting.fenced import fenced_but_running
from pegel_tools.health.collecting.gaps import Gaps
from pegel_tools.health.collecting.optional_apis import if_supported
from pegel_tools.health.collecting.requests import (
    fresh_cluster,
    note_unreadable,
    open_transactions,
    read_history,
    read_levels,
    read_nodes,
    read_rebuilds,
    read_settings,
    read_writable,
    reserved_bytes,
)
from pegel_tools.health.judging.checks.async_replicas import (
    async_replica_problems,
    ignored_setting_problems,
)
from pegel_tools.health.judging.checks.disk_space import is_full
from pegel_tools.health.judging.checks.quorum import loss_problems, rack_loss_problems
from pegel_tools.health.judging.damage import reported_damage
from pegel_tools.health.judging.losses import Loss
from pegel_tools.health.judging.problem import Health, Problem, worst_first
from pegel_tools.health.judging.rebuilds import Rebuild
from pegel_tools.health.judging.sparing import Sparing, spare_nodes
from pegel_tools.health.judging.verdict import HealthVerdict, judge_in_steps
from pegel_tools.health.wording.groups import Finding, explain_group
from pegel_tools.health.wording.lost_members import NO_ACTIVITY
from pegel_tools.health.wording.partitions import (
    Explanation,
    Obstacle,
    explain_held_back,
    explain_partition,
    without_value,
)

_OFFSETS = "__consumer_offsets"


async def explain_partitions(
    client: AsyncClient,
    topic: str,
    partition: int | None,
    timeout: float,
    *,
    with_values: bool = True,
    gaps: Gaps | None = None,
) -> list[Explanation]:
    """Explain one partition or all. ``with_values``: the timeline shows the values of settings.

    ``gaps`` is told what could not be checked.
    """
    admin, gaps = client.admin, gaps or Gaps()
    cluster, undecided = await fresh_cluster(client, timeout, gaps)
    described = await admin.describe_topic(topic, timeout=timeout)
    configs, eligible, history = await asyncio.gather(
        admin.describe_config(ConfigResourceType.TOPIC, topic, timeout=timeout),
        admin.eligible_leader_replicas(topic, timeout=timeout),
        # Only the active controller has it.
        _history_if_kept(client, topic, -1 if partition is None else partition, timeout)
        if undecided is None
        else _nothing(),
    )
    if history and not with_values:
        history = list(map(without_value, history))
    chosen = [p for p in described.partitions if partition in {None, p.partition}]
    if not chosen:
        raise PegelError(no_partition(topic, len(described.partitions), partition))
    minimum = next((c.value for c in configs if c.name == "min.insync.replicas"), None)
    live = {b.node_id for b in cluster.brokers if not b.fenced}
    behind = {r for p in chosen for r in p.replicas if r in live and r not in p.isr}
    full = await _full_disks(client, sorted(behind), timeout / 3, gaps) if behind else set()
    slow: dict[int, str] = {}
    damaged = reported_damage(())
    silent: set[int] = set()
    writable: set[tuple[str, int]] = set()
    rebuilds: dict[int, Rebuild] = {}
    if undecided is None:
        if not all(live.issuperset(p.replicas) for p in chosen):
            rebuilds = await read_rebuilds(client, cluster, timeout / 3, gaps)
        nodes = await read_nodes(client, timeout / 3, gaps)
        slow = {node.node_id: node.slow for node in nodes if node.slow}
        damaged = reported_damage(nodes)
    else:  # dead brokers stay in the metadata, so each one has to be asked
        replicas = {r for p in chosen for r in p.replicas} & live
        _, silent = await read_levels(client, replicas, timeout / 3, gaps)
        leaders = {p.leader for p in chosen} & (live - silent)
        writable = await read_writable(client, leaders, timeout / 3, gaps)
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
            damaged=damaged.get((topic, p.partition)),
            rebuilds=rebuilds.values(),
        )
        for p in chosen
    ]


async def _nothing() -> None:
    return None


async def _full_disks(
    client: AsyncClient, brokers: list[int], timeout: float, gaps: Gaps
) -> set[int]:
    """Brokers with a disk so full that their replicas may not follow."""
    asking = client.admin.describe_log_dirs(brokers=brokers, timeout=timeout)
    if not (found := await gaps.read("disks", if_supported(asking, []), [])):
        return set()
    reserved = reserved_bytes(await read_settings(client, brokers, timeout, gaps))
    nodes = await read_nodes(client, timeout, gaps)
    return {d.node_id for d in found if is_full(d, reserved, nodes)}


async def find_obstacles(
    client: AsyncClient, found: list[Explanation], timeout: float, gaps: Gaps
) -> dict[int, Obstacle]:
    """By partition: what ``read_committed`` consumers wait for, if that can be determined."""

    led = [(e.topic, e.partition) for e in found if e.outlook.leader >= 0]
    held = await open_transactions(client, led, timeout / 3, gaps)
    return {tp.partition: explain_held_back(one) for tp, one in held.items()}


async def diagnose_group(
    client: AsyncClient, name: str, timeout: float, gaps: Gaps
) -> tuple[GroupDescription, list[Finding]]:
    """What holds a group of any kind up. ``gaps`` is told what could not be checked.

    Raises:
        GroupNotFoundError, PegelError: the message says why it cannot be found out.
    """
    admin = client.admin
    try:
        group = await admin.describe_group(name, timeout=timeout)
    except GroupNotFoundError as error:
        text = f"{error}. No member has ever joined it, or it was deleted"
        for diagnosis in group_diagnoses():
            with suppress(PegelError):
                if why := await diagnosis.why_not_found(client, timeout):
                    text = f"{text}. If it is a {diagnosis.type} group: {why}"
        raise GroupNotFoundError(text) from None
    except PegelError as error:
        raise await _why_unavailable(client, name, error, timeout / 3) from None
    own = next((one for one in group_diagnoses() if one.type == group.type), None)
    try:
        lags = await admin.group_lag(name, seconds=True, missing_ok=True, timeout=timeout)
    except PegelError as error:
        raise await _why_unavailable(client, name, error, timeout / 3, own) from None
    behind = [(lag.topic, lag.partition) for lag in lags if lag.records]
    topics = sorted({topic for topic, _ in behind})
    asking = if_supported(admin.group_activity(name, topics, timeout=timeout / 3), NO_ACTIVITY)
    activity, held = await asyncio.gather(
        gaps.read("members", asking, NO_ACTIVITY),
        open_transactions(client, behind, timeout / 3, gaps),
    )
    note_unreadable(lags, gaps)
    found = (explain_group if own is None else own.explain)(group, lags, activity, held)
    if gaps.found:
        found = [one.with_reservation() for one in found]
    return group, found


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


async def _history_if_kept(
    client: AsyncClient, topic: str, partition: int, timeout: float
) -> list[ClusterEvent] | None:

    try:
        return await read_history(client, topic, partition, timeout)
    except UnsupportedFeatureError:  # not a Pegel cluster
        return None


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


@dataclass(frozen=True, slots=True)
class Examination:
    """The result of a health check.

    ``losses``: what the loss of each live node would stop; None if unknown.

    ``rack_losses``: the same for each rack, if there are several.

    ``spare``: for each node, whether it may be stopped or removed; None if that is unknown.
    """

    problems: list[Problem]
    losses: list[Loss] | None = None
    verdict: HealthVerdict | None = None
    rack_losses: Sequence[Loss] = ()
    spare: list[Sparing] | None = None

    @property
    def unchecked(self) -> list[Mapping[str, object]]:
        """What could not be checked, as JSON."""
        return [problem.about for problem in self.problems if problem.kind == "unchecked"]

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
    """All problems that ``pegel_tools.health.judging.checks.brokers`` can find, worst first.

    Raises:
        PegelError: the cluster does not respond.
    """
    return (await examine(client, timeout)).problems


async def examine(client: AsyncClient, timeout: float, *, ask_fenced: bool = False) -> Examination:
    """Find out what is wrong with the cluster, and which nodes it can afford to lose now.

    Args:
        ask_fenced: find out whether fenced brokers run, which takes seconds if a host is silent.
            Only ``Sparing.running`` depends on that.

    Raises:
        PegelError: the cluster does not respond.
    """
    facts = await collect(client, timeout)
    # Each step goes through all partitions, and the live page runs on a node's event loop.
    await asyncio.sleep(0)
    verdict = await completed(judge_in_steps(facts))
    losses, rack_losses, spare = None, [], None
    if facts.can_foresee:
        await asyncio.sleep(0)
        losses = facts.losses()
        await asyncio.sleep(0)
        rack_losses = facts.losses(by_rack=True)
    if facts.can_foresee or (facts.undecided is None and facts.quorum is not None):
        running: set[int] = set()
        if ask_fenced:
            running = await fenced_but_running(client, facts.cluster, facts.quorum, timeout / 3)
        spare = spare_nodes(facts.cluster, facts.quorum, losses, running)
    problems = list(verdict.problems)
    if verdict.health in {Health.HEALTHY, Health.UNKNOWN}:
        problems = [*(loss_problems(losses or ()) or rack_loss_problems(rack_losses)), *problems]
        problems += async_replica_problems(facts.topics)
        problems += ignored_setting_problems(facts.topics, facts.min_insync_replicas)
    return Examination(worst_first(problems), losses, verdict, rack_losses, spare)
