"""Ages one cluster, puts it under load, and kills its brokers; measures each step."""

from __future__ import annotations

import contextlib
import time
import urllib.request
from collections import Counter
from collections.abc import Callable, Collection, Iterator
from dataclasses import dataclass, field

import pegel
from dev.campaigns.aged import checks
from dev.campaigns.aged import history as names
from dev.campaigns.aged.building import YOUNG, YOUNG_PARTITIONS, Built, Cluster
from dev.campaigns.aged.gauges import ClientGauge, CompactionGauge, NodeGauge, Reads, reads_of
from dev.campaigns.aged.history import History
from pegel.admin.events import ClusterEvent
from pegel.admin.types import ConfigResourceType
from pegel.config import parse_bootstrap
from pegel.testing import LocalCluster
from pegel_bench.chaos.campaign import ACKNOWLEDGED_BEFORE
from pegel_bench.chaos.load import Load
from pegel_bench.chaos.transactional_copy import TransactionalCopy
from pegel_bench.load.blocking_client import BlockingClient
from pegel_bench.systems.waiting import until

LEADER_KILLED, COORDINATOR_KILLED, ALL_KILLED = "leader killed", "coordinator killed", "all killed"
# The default of log.cleaner.dedupe.buffer.size.
CLEANER_MB = 128
# Clients share the machine with the brokers, so they pause longer than those of `pegel chaos`.
_CALM, _REST = 3.0, 0.2
# Seconds for which the next leader is stopped first, so that the other follower has to truncate.
_FALLS_BEHIND = 0.15
# While the run only waits for the cleaner, they pause so many times as long: on two cores they
# would leave it a tenth of one.
_CALMER = 10
_COMPACTION_TIMEOUT = 7200.0
_SMALL_SEGMENT_BYTES = 1 << 20
_LOCAL = urllib.request.build_opener(urllib.request.ProxyHandler({}))


@dataclass(slots=True)
class Step:
    """What one step has cost: each figure is that of the worst partition or broker.

    Attributes:
        began, ended: times of ``time.time``.
        answered: seconds until what the step had interrupted worked again, if it did.
        wait: the longest time that a write waited for its acknowledgement, in seconds.
        pause: the longest pause of an event loop, in seconds of processor time.
        starved: the longest time that an event loop had work but no core, in seconds.
        client_lag: the longest delay of the writers' own event loops, in seconds.
        reads: without those of compaction, and of starting an empty broker.
    """

    name: str
    began: float
    ended: float = 0.0
    answered: float | None = None
    wait: float = 0.0
    pause: float = 0.0
    starved: float = 0.0
    client_lag: float = 0.0
    resident_mb: float = 0.0
    reads: Reads = field(default_factory=Reads)


@dataclass(slots=True)
class Result:
    """``findings`` are violated guarantees. ``passes``: see ``CompactionGauge``."""

    history_bytes: int
    table_bytes: int
    steps: dict[str, Step] = field(default_factory=dict)
    compaction_bytes: int = 0
    passes: list[tuple[int, float]] = field(default_factory=list)
    acknowledged: int = 0
    transactions: int = 0
    findings: list[str] = field(default_factory=list)


class Trial:
    """Runs on a cluster whose brokers have just opened their history.

    ``empty_start``: what a broker without a history reads until it is ready.
    """

    def __init__(
        self,
        cluster: Cluster,
        history: History,
        built: Built,
        compaction: CompactionGauge,
        empty_start: Reads,
        say: Callable[[str], None],
    ) -> None:
        self._cluster, self._history, self._built = cluster, history, built
        self._compaction, self._empty_start, self._say = compaction, empty_start, say
        self._result = Result(built.history_bytes, built.table_bytes)
        self._blocking_client = BlockingClient(cluster.bootstrap)
        self._client = pegel.Client(cluster.bootstrap)
        self._gauges = {node_id: NodeGauge(cluster, node_id) for node_id in cluster.nodes}
        self._loads = [
            Load(cluster.bootstrap, names.EVENTS, names.EVENT_PARTITIONS, "0", _CALM, history.ends),
            Load(cluster.bootstrap, YOUNG, YOUNG_PARTITIONS, "0", _CALM),
        ]
        self._client_gauge = ClientGauge(self._loads)
        self._copying = TransactionalCopy(cluster.bootstrap, YOUNG, YOUNG_PARTITIONS, "0", _REST)
        self._events_seen = 0

    def run(self) -> Result:
        """Raises ClusterError or PegelError if the cluster does not recover from a step."""
        with contextlib.ExitStack() as stack:
            stack.enter_context(self._client)
            stack.callback(self._blocking_client.close)
            stack.callback(self._client_gauge.stop)
            for gauge in self._gauges.values():
                stack.callback(gauge.stop)
            self._new_events()  # the brokers were killed while their history was written
            with self._step("groups are loaded", self._cluster.nodes):
                until(self._busy_group_answers, "the groups are loaded")
                self._until_in_sync()
            for load in self._loads:
                load.start()
                stack.callback(load.abandon)
            self._copying.start()
            stack.callback(self._copying.abandon)
            self._read_history()
            self._kill_leader()
            self._kill_coordinator()
            with self._step("compaction ends"):
                self._until_compacted()
            self._kill_all()
            self._roll_and_delete()
            self._judge()
        return self._result

    # -- the steps

    def _read_history(self) -> None:
        findings = self._result.findings
        with self._step("first writes"):
            self._until_acknowledged()
        with self._step("read_committed"):
            findings += checks.check_transactions(self._client, self._history)
        with self._step("lookup by time"):
            findings += checks.check_times(self._client, self._history)
        if isinstance(self._cluster, LocalCluster):
            with self._step("metrics scraped"):
                for node in self._cluster.nodes.values():
                    with _LOCAL.open(f"http://{node.http}/metrics", timeout=120) as response:
                        response.read()

    def _kill_leader(self) -> None:
        """Kill the leader of most of the full segments, unless it compacts the table."""
        self._elect_preferred("leaders move")
        partitions = self._client.admin.describe_topic(names.EVENTS).partitions
        full = partitions[: names.FULL_PARTITIONS]
        leads = Counter(partition.leader for partition in full)
        victim = max(leads, key=lambda node: (node != self._built.table_node, leads[node]))
        replicas = next(partition.replicas for partition in full if partition.leader == victim)
        successor = next(node for node in replicas if node != victim)
        self._spare_compaction(victim)
        self._cluster.pause(successor)
        time.sleep(_FALLS_BEHIND)
        with self._step(LEADER_KILLED, [victim]):
            self._cluster.kill(victim)
            self._cluster.resume(successor)
            self._until_acknowledged()
        self._bring_back("leader returns", victim)

    def _kill_coordinator(self) -> None:
        self._elect_preferred("leaders move back")
        until(self._busy_group_answers, "the groups are loaded")
        address = self._blocking_client.coordinators([names.BUSY_GROUP], 60.0)[names.BUSY_GROUP]
        nodes = self._cluster.nodes
        victim = next(n for n in nodes if parse_bootstrap(nodes[n].client)[0] == address)
        self._spare_compaction(victim)
        with self._step(COORDINATOR_KILLED, [victim]) as step:
            self._cluster.kill(victim)
            until(self._busy_group_answers, "the group has a new coordinator")
            step.answered = time.time() - step.began
            self._until_acknowledged()
        self._bring_back("coordinator returns", victim)

    def _bring_back(self, name: str, node_id: int) -> None:
        with self._step(name, [node_id]):
            self._cluster.restart(node_id)
            self._until_in_sync()

    def _kill_all(self) -> None:
        nodes = list(self._cluster.nodes)
        with self._step(ALL_KILLED, nodes) as step:
            self._cluster.kill_all()
            dead = time.time()
            self._cluster.restart(*nodes)
            self._until_acknowledged()
            probers = [times for load in self._loads for times in load.acknowledged.values()]
            # Responses that were under way may arrive just after the kill.
            first = (next(at for at in times if at > dead + _FALLS_BEHIND) for times in probers)
            step.answered = max(first) - dead
            until(self._busy_group_answers, "the groups are loaded")
            self._until_in_sync()

    def _roll_and_delete(self) -> None:
        admin = self._client.admin
        with self._step("segments roll"):
            smaller = {"segment.bytes": _SMALL_SEGMENT_BYTES}
            admin.alter_config(ConfigResourceType.TOPIC, names.EVENTS, smaller)
            large = [each for each in self._built.events if each.size > _SMALL_SEGMENT_BYTES]
            until(
                lambda: all(len(list(each.path.parent.glob("*.log"))) > 1 for each in large),
                "the large segments are closed",
            )
            self._until_acknowledged()
        offsets: dict[int, int] = {}

        def has_offsets() -> bool:  # coordinators may still be moving back
            offsets.update(checks.idle_offsets(self._blocking_client, self._history))
            return True

        until(has_offsets, "all groups are loaded")
        for number, offset in offsets.items():
            if offset != number:
                self._result.findings.append(f"offsets: idle group {number} has offset {offset}")
        with self._step("topic with offsets deleted"):
            admin.delete_topic(names.WATCHED)
            until(
                lambda: (
                    set(checks.idle_offsets(self._blocking_client, self._history).values()) == {-1}
                ),
                "the offsets of the deleted topic are gone",
                pause=0.2,
            )
            self._until_acknowledged()

    # -- the cluster

    def _busy_group_answers(self) -> bool:
        """Raises OSError or PegelError until it has a coordinator."""
        offset = checks.committed_offset(self._blocking_client, names.BUSY_GROUP, names.EVENTS)
        if offset != self._history.commits - 1:
            self._result.findings.append(f"offsets: the busy group is back at offset {offset}")
        return True

    def _elect_preferred(self, name: str) -> None:
        with self._step(name):
            self._client.admin.elect_leaders(timeout=120.0)
            self._until_acknowledged()

    def _spare_compaction(self, victim: int) -> None:
        """An interrupted pass would begin again, and be counted twice."""
        if victim == self._built.table_node:
            self._until_compacted()

    def _until_compacted(self) -> None:
        what = "the table is compacted"
        self._set_pauses(_CALMER)
        until(lambda: self._compaction.is_done, what, pause=0.1, timeout=_COMPACTION_TIMEOUT)
        self._set_pauses(1)
        self._until_acknowledged()

    def _set_pauses(self, factor: int) -> None:
        for load in self._loads:
            load.calm = factor * _CALM
        self._copying.rest = factor * _REST

    def _until_in_sync(self) -> None:
        def in_sync() -> bool:
            return self._blocking_client.broker_count() == 3 and self._blocking_client.all_in_sync()

        until(in_sync, "all replicas are in sync", pause=0.2)

    def _until_acknowledged(self) -> None:
        now, loads = time.time(), self._loads
        until(
            lambda: all(load.acknowledged_since(now) >= ACKNOWLEDGED_BEFORE for load in loads),
            "writes are acknowledged",
        )

    # -- measuring and judging

    @contextlib.contextmanager
    def _step(self, name: str, killed: Collection[int] = ()) -> Iterator[Step]:
        self._say(name)
        nodes = self._cluster.nodes
        compacting = () if self._compaction.is_done else (self._built.table_node,)
        before = {node.pid: reads_of(node.pid) for node in nodes.values()}
        for gauge in self._gauges.values():
            gauge.take()
        self._client_gauge.take()
        step = self._result.steps[name] = Step(name, time.time())
        yield step
        step.ended, step.client_lag = time.time(), self._client_gauge.take()
        for node_id, node in nodes.items():
            peaks = self._gauges[node_id].take()
            step.pause = max(step.pause, peaks.pause)
            step.starved = max(step.starved, peaks.starved)
            if node_id in compacting:
                peaks.resident_mb -= CLEANER_MB
            else:
                now, then = reads_of(node.pid), before.get(node.pid, self._empty_start)
                step.reads = max(step.reads, Reads(now.size - then.size, now.calls - then.calls))
            step.resident_mb = max(step.resident_mb, peaks.resident_mb)
        fenced = checks.check_fencing(self._new_events(), killed)
        self._result.findings += (f"{finding} ({name})" for finding in fenced)

    def _new_events(self) -> list[ClusterEvent]:
        if not isinstance(self._cluster, LocalCluster):
            return []  # Apache Kafka has no such API
        found: list[ClusterEvent] = []

        def has_all() -> bool:
            page = self._client.admin.events(after=self._events_seen)
            if page.events:
                found.extend(page.events)
                self._events_seen = page.last
            return not page.events

        until(has_all, "the active controller has listed its events")  # it may be changing
        return found

    def _judge(self) -> None:
        self._say("reading everything back")
        result = self._result
        for load in self._loads:
            if hanging := load.stop():
                result.findings.append(f"hangs: a client did not stop: {hanging}")
            if load.failed:
                result.findings.append(f"client failed: {load.failed}")
            verdict = load.verdict()
            result.findings += verdict.lines
            result.acknowledged += verdict.acknowledged
            for sent, answered in load.waits:
                for step in result.steps.values():
                    waited = min(answered, step.ended) - max(sent, step.began)
                    step.wait = max(step.wait, waited)
        self._copying.stop()
        if self._copying.failed:
            result.findings.append(f"stalled: {self._copying.failed}")
        result.findings += map(str, self._copying.findings(deletes_old=False))
        result.transactions = self._copying.committed
        result.findings += checks.check_table(self._blocking_client, self._history)
        result.findings += (
            f"lost: {written.path} no longer begins with its history"
            for written in self._built.events
            if not written.is_intact()
        )
        result.compaction_bytes = self._compaction.written_bytes
        result.passes = self._compaction.passes
