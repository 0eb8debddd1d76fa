"""Runs rounds of faults on one cluster, each with its own topic, load and verdict."""

from __future__ import annotations

import asyncio
import contextlib
import shlex
import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import asdict, dataclass, field
from random import Random
from typing import Any

import pegel
from pegel.admin.admin import Admin
from pegel.admin.events import PARTITION_CHANGED
from pegel.errors import BrokerError, PegelError
from pegel.protocol.errors import ErrorCode
from pegel.testing import ClusterError
from pegel.testing.proxied import ProxiedCluster
from pegel_bench.chaos.background import Background
from pegel_bench.chaos.faults import FAULTS, InjectedFault, Scene
from pegel_bench.chaos.finding import Finding
from pegel_bench.chaos.host_faults import HOST_FAULTS
from pegel_bench.chaos.hosts import HostsCluster
from pegel_bench.chaos.load import Load
from pegel_bench.chaos.recovery import Busy, Recovery, lost_aside
from pegel_bench.chaos.scene import Cluster, Fault
from pegel_bench.chaos.share_group import ShareGroupLoad
from pegel_bench.chaos.transactional_copy import TransactionalCopy
from pegel_bench.chaos.wakeups import missed_wakeups
from pegel_bench.load.access import access, log_in_all
from pegel_bench.load.encryption import encrypt_all

HEALTHY_WITHIN = 60.0
TWO_FAULTS = 0.2  # probability that a second fault immediately follows the first
# For the command that repeats one fault of such a round alone.
ALONE_ROUNDS = 5
# Shorter gaps are due to the machine rather than the cluster.
GAP_SHOWN = 0.2
ACKNOWLEDGED_BEFORE = 5
FINDINGS_SAID = 5  # findings printed per round if further rounds follow
# Clusters with their own hosts are mostly idle, so that several campaigns fit on one machine.
CALM_ON_HOSTS, REST_ON_HOSTS = 10.0, 0.5


@dataclass(frozen=True, slots=True)
class Options:
    """The settings of a campaign; the same options and seed select the same faults."""

    rounds: int = 20
    seed: int = 0
    only: int | None = None
    brokers: int = 3
    partitions: int = 3
    replication: int = 3
    min_insync: int = 2
    faults: Sequence[str] = ()
    settings: Mapping[str, str] = field(default_factory=dict)
    topic_config: Mapping[str, str] = field(default_factory=dict)
    data_dir: str | None = None
    tls: bool = False
    sasl: bool = False
    hosts: bool = False
    keep_going: bool = False

    @property
    def catalogue(self) -> Mapping[str, Fault]:
        """The available faults, by name."""
        return HOST_FAULTS if self.hosts else FAULTS

    @property
    def numbers(self) -> Sequence[int]:
        return range(self.rounds) if self.only is None else [self.only]

    @property
    def deletes_old(self) -> bool:
        """Whether the requested settings allow old records to be deleted."""
        return any("retention" in key for key in (*self.settings, *self.topic_config))

    def repeat(self, number: int) -> str:
        """The command that repeats this round."""
        return self._command(["--only", str(number)], self.faults)

    def alone(self, one: Round) -> list[str]:
        """For a round with two faults: the commands that run each one alone, a few times.

        Real processes behave differently each time, so it takes several runs to find out whether
        one fails alone.
        """
        names = list(dict.fromkeys(fault.name for fault in one.faults))
        if len(names) < 2:
            return []
        return [self._command(["--rounds", str(ALONE_ROUNDS)], [name]) for name in names]

    def _command(self, which: Sequence[str], faults: Sequence[str]) -> str:
        words = ["pegel", "chaos", *(["--hosts"] if self.hosts else [])]
        words += ["--seed", str(self.seed), *which]
        defaults = Options()
        for name in ("brokers", "partitions", "replication", "min_insync"):
            if getattr(self, name) != getattr(defaults, name):
                words += [f"--{name.replace('_', '-')}", str(getattr(self, name))]
        if self.tls:
            words.append("--tls")
        if self.sasl:
            words.append("--sasl")
        if faults:
            words += ["--faults", ",".join(faults)]
        for option, values in (("--set", self.settings), ("--topic-config", self.topic_config)):
            for key, value in values.items():
                words += [option, f"{key}={value}"]
        return shlex.join(words)


@dataclass(slots=True)
class Election:
    """A change of a partition's leader."""

    at: float
    partition: int
    old_leader: int
    leader: int
    reason: str


@dataclass(slots=True)
class Gap:
    """A period in which a partition's prober got no acknowledgement; times of ``time.time``."""

    partition: int
    began: float
    ended: float

    @property
    def ms(self) -> float:
        return (self.ended - self.began) * 1000


@dataclass(slots=True)
class Round:
    """The faults and results of one round.

    ``findings`` are violated guarantees; any of them fails the campaign.
    """

    number: int
    began: float
    faults: list[InjectedFault] = field(default_factory=list)
    elections: list[Election] = field(default_factory=list)
    gaps: list[Gap] = field(default_factory=list)
    # The longest gap of any partition since the first fault.
    unavailable_ms: float = 0.0
    findings: list[Finding] = field(default_factory=list)
    gave_up: dict[str, int] = field(default_factory=dict)
    sent: int = 0
    acknowledged: int = 0
    read: int = 0
    transactions: int = 0  # committed
    jobs: int = 0  # accepted by workers of the share group
    healthy_after: float = 0.0
    ended: float = 0.0

    @property
    def name(self) -> str:
        return " + ".join(f.name for f in self.faults) or "no fault"

    def document(self) -> dict[str, Any]:
        return {
            **asdict(self),
            "name": self.name,
            "findings": list(map(str, self.findings)),
            "unavailable_ms": round(self.unavailable_ms, 1),
        }


@dataclass(slots=True)
class CampaignResult:
    """The rounds of a campaign, and what they found."""

    options: Options
    rounds: list[Round] = field(default_factory=list)
    skipped: dict[str, str] = field(default_factory=dict)
    # The directory in which the cluster was kept for inspection after a finding.
    kept: str = ""

    @property
    def findings(self) -> list[tuple[Round, Finding]]:
        return [(r, found) for r in self.rounds for found in r.findings]


class Campaign:
    """Runs the rounds on one cluster.

    ``say(text)`` is called with each event, ``status(text)`` with the current activity.
    """

    def __init__(
        self, options: Options, say: Callable[[str], None], status: Callable[[str], None]
    ) -> None:
        self._options = options
        self._say = say
        self._status = status
        self.outcome = CampaignResult(options)
        faults = self._faults = options.catalogue
        wanted = options.faults or sorted(faults)
        self._names = [name for name in wanted if not faults[name].missing]
        self.outcome.skipped = {n: faults[n].missing for n in wanted if faults[n].missing}
        self._events_seen = 0  # the latest cluster event that a round has processed

    def run(self) -> CampaignResult:
        """Run all rounds, up to the first finding unless told to keep going.

        Stopping there leaves the cluster for inspection. Otherwise the next round uses a new
        cluster, and the data of the first one with a finding is kept.

        Raises:
            ClusterError: the cluster does not start at all, or rejects the topics' settings.
        """
        cluster = self._new_cluster()
        try:
            self._start(cluster)
            for number in self._options.numbers:
                one = self._round(cluster, number)
                self.outcome.rounds.append(one)
                if one.findings:
                    self.outcome.kept = self.outcome.kept or str(cluster.data_dir)
                    if not self._options.keep_going:
                        break
                    for text in one.findings[:FINDINGS_SAID]:
                        self._say(f"  {text}")
                    cluster.stop(keep=self.outcome.kept == str(cluster.data_dir))
                    cluster = self._new_cluster()
                    self._start(cluster)
        finally:
            cluster.stop(keep=self.outcome.kept == str(cluster.data_dir))
        return self.outcome

    def _start(self, cluster: Cluster) -> None:
        cluster.start()
        self._events_seen = 0
        self._say(f"{self._options.brokers} brokers, data in {cluster.data_dir}")

    def _new_cluster(self) -> Cluster:
        options = self._options
        if options.hosts:
            return HostsCluster(options.brokers, options.data_dir, options.settings)
        cluster = ProxiedCluster(
            options.brokers, options.data_dir, options.settings, tls=options.tls, sasl=options.sasl
        )
        if options.tls:
            encrypt_all(cluster.authority)
        if options.sasl:
            own = cluster.credentials
            log_in_all({"user": own.user, "password": own.password})
        return cluster

    def draw(self, number: int) -> tuple[Random, list[str]]:
        """The faults of a round, and the random generator that selects their targets."""
        random = Random(f"{self._options.seed}/{number}")
        count = 2 if random.random() < TWO_FAULTS else 1
        names = [random.choice(self._names) for _ in range(count)]
        # A fault that begins with an earlier release comes first, and only once.
        upgrades = [name for name in names if self._faults[name].begins_with]
        return random, [*upgrades[:1], *(name for name in names if name not in upgrades)]

    def _round(self, cluster: Cluster, number: int) -> Round:
        random, names = self.draw(number)
        one = Round(number, time.time())
        release = self._faults[names[0]].begins_with
        if release and isinstance(cluster, HostsCluster):
            self._status(f"round {number}: a new cluster of release {release}")
            cluster.begin_with(release)
            self._events_seen = 0
        topic = f"chaos-{number}-{time.time_ns()}"
        try:
            asyncio.run(self._make(cluster.bootstrap, topic))
        except PegelError as error:
            if isinstance(error, BrokerError) and error.code == ErrorCode.INVALID_CONFIG:
                raise ClusterError(f"--topic-config: {error}") from None
            one.findings.append(Finding("not healthy", f"creating a topic failed: {error}"))
            return one
        calm, rest = (CALM_ON_HOSTS, REST_ON_HOSTS) if self._options.hosts else (1.0, 0.0)
        load = Load(cluster.bootstrap, topic, self._options.partitions, f"{number}", calm)
        load.history.deletes_old = self._options.deletes_old
        copying = TransactionalCopy(
            cluster.bootstrap, topic, self._options.partitions, f"{number}", rest
        )
        sharing = ShareGroupLoad(cluster.bootstrap, topic, self._options.partitions, f"{number}")
        sharing.start()
        load.start()
        copying.start()
        try:
            with contextlib.closing(Busy()) as busy:
                self._play(Scene(cluster, topic, random), names, load, one, busy)
            self._judge_transactions(copying, one)
            self._judge_jobs(sharing, load, one)
            if not one.findings:
                with contextlib.suppress(PegelError):
                    asyncio.run(_delete(cluster.bootstrap, topic, copying.target))
        except BaseException:  # usually Ctrl-C: do not wait for what they are doing
            load.abandon()
            copying.abandon()
            sharing.abandon()
            raise
        self._tell(one)
        return one

    def _play(self, scene: Scene, names: Sequence[str], load: Load, one: Round, busy: Busy) -> None:
        """Inject the faults one after the other, and record what became of the load."""
        cluster, topic, number = scene.cluster, scene.topic, one.number
        try:
            self._until_acknowledged(load, one.began)
            for name in names:
                fault = self._faults[name]
                self._status(f"round {number}: {fault.what.lower()}")
                scene.happened.append(InjectedFault(name, fault.what, time.time()))
                fault.act(scene)
                scene.happened[-1].ended = time.time()
        except (ClusterError, OSError, PegelError) as error:
            one.findings.append(Finding("not healthy", str(error)))
        one.faults = scene.happened
        self._mend(cluster, one)
        healed = time.time()
        self._status(f"round {number}: waiting until everything is in sync")
        recovery = None
        if isinstance(cluster, HostsCluster):
            recovery = Recovery(cluster, load, scene.random, scene.spans)
            one.findings += recovery.settle()
            one.healthy_after = time.time() - healed
            if not one.findings:
                self._status(
                    f"round {number}: removing a host that can be lost, according to health"
                )
                one.findings += recovery.lose_one()
        else:
            try:
                self._until_healthy(cluster, topic)
                self._until_acknowledged(load, time.time())
            except ClusterError as error:
                one.findings.append(Finding("not healthy", str(error)))
            one.healthy_after = time.time() - healed
        self._status(f"round {number}: judging")
        self._judge(cluster, load, one, topic)
        if recovery is not None:
            one.findings += recovery.findings(busy)
            one.findings += lost_aside(cluster.bootstrap, scene.aside)

    # -- the cluster

    async def _make(self, bootstrap: str, topic: str) -> None:
        options = self._options
        config = {"min.insync.replicas": str(options.min_insync)} | dict(options.topic_config)
        async with pegel.AsyncClient(bootstrap, **access()) as client:
            for name in (topic, TransactionalCopy.target_of(topic)):
                await client.create_topic(
                    name,
                    partitions=options.partitions,
                    replication=options.replication,
                    config=config,
                    timeout=HEALTHY_WITHIN,
                )

    def _mend(self, cluster: Cluster, one: Round) -> None:
        """Undo whatever a fault has left behind."""
        cluster.network.heal()
        gone = []
        for node_id, node in cluster.nodes.items():
            if not cluster.is_running(node_id):
                gone.append(node_id)
            elif node.paused:
                cluster.resume(node_id)
            if isinstance(cluster, HostsCluster):
                cluster.set_clock(node_id, 0)
        if gone:
            try:
                cluster.restart(*gone)
            except ClusterError as error:
                one.findings.append(Finding("not healthy", f"nodes {gone} do not start: {error}"))

    def _until_healthy(self, cluster: Cluster, topic: str) -> None:
        """Wait until every partition has all its replicas in sync. Raises ClusterError."""
        missing: list[str] = ["everything"]

        def look() -> bool:
            missing[:] = [f"partition {p}" for p in range(self._options.partitions)]
            for node_id in cluster.nodes:
                with contextlib.suppress(OSError):
                    for entry in cluster.view(node_id)["broker"]["partitions"]:
                        if (
                            entry["topic"] == topic
                            and entry["role"] == "leader"
                            and len(entry["isr"]) == self._options.replication
                            and (name := f"partition {entry['partition']}") in missing
                        ):
                            missing.remove(name)
            return not missing

        _until(look, lambda: f"not in sync after {HEALTHY_WITHIN:g} s: {', '.join(missing)}")

    def _until_acknowledged(self, load: Load, since: float) -> None:
        _until(
            lambda: load.acknowledged_since(since) >= ACKNOWLEDGED_BEFORE,
            lambda: f"writes are not acknowledged within {HEALTHY_WITHIN:g} s",
        )

    # -- the verdict

    def _judge(self, cluster: Cluster, load: Load, one: Round, topic: str) -> None:
        hanging = load.stop()
        if hanging:
            one.findings.append(Finding("hangs", f"a client did not stop: {hanging}"))
        if load.failed:
            one.findings.append(Finding("client failed", str(load.failed)))
        one.findings += missed_wakeups(cluster)
        one.ended, one.gave_up = load.ended, load.gave_up
        found = gaps(load, one.faults[0].began if one.faults else one.began)
        one.unavailable_ms = max((gap.ms for gap in found), default=0.0)
        one.gaps = [gap for gap in found if gap.ms >= GAP_SHOWN * 1000]
        try:
            verdict = load.verdict()
        except PegelError as error:
            one.findings.append(Finding("unreadable", str(error)))
        else:
            for kind, texts in sorted(verdict.findings.items()):
                one.findings += [Finding(kind, text) for text in texts]
            one.sent, one.acknowledged, one.read = verdict.sent, verdict.acknowledged, verdict.read
        with contextlib.suppress(PegelError):
            one.elections = asyncio.run(self._elections(cluster.bootstrap, topic))

    def _judge_transactions(self, copying: TransactionalCopy, one: Round) -> None:
        """Check the transactions, once nothing more is written to the topic that they read."""
        self._status(f"round {one.number}: waiting until everything is copied")
        if not _finished(copying, "a client with transactions", one):
            return
        try:
            one.findings += copying.findings(deletes_old=self._options.deletes_old)
        except PegelError as error:
            one.findings.append(Finding("unreadable", str(error)))
        one.transactions = copying.committed

    def _judge_jobs(self, sharing: ShareGroupLoad, load: Load, one: Round) -> None:
        """Check the share group, once the load's verdict has read its topic."""
        self._status(f"round {one.number}: waiting until all jobs are done")
        if not _finished(sharing, "a worker of the share group", one):
            return
        one.findings += sharing.findings(load.history.final)
        one.jobs = sharing.accepted

    async def _elections(self, bootstrap: str, topic: str) -> list[Election]:
        async with pegel.AsyncClient(bootstrap, **access()) as client:
            found, self._events_seen = await elections(client.admin, topic, self._events_seen)
        return found

    def _tell(self, one: Round) -> None:
        what = "; ".join(f.text for f in one.faults)
        result = f"{len(one.findings)} FINDINGS" if one.findings else "nothing lost"
        self._say(
            f"round {one.number}: {what}: {len(one.elections)} elections, longest gap "
            f"{one.unavailable_ms:,.0f} ms, {one.acknowledged} of {one.sent} acknowledged, "
            f"{one.transactions} transactions, {one.jobs} jobs, {result}"
        )


def _finished(clients: Background, who: str, one: Round) -> bool:
    """Wait for them, and note what went wrong. False if one of them hangs."""
    if not clients.stop():
        one.findings.append(Finding("hangs", f"{who} did not stop: {clients.failed}"))
        return False
    if clients.failed:
        one.findings.append(Finding("stalled", str(clients.failed)))
    return True


def gaps(load: Load, since: float) -> list[Gap]:
    """Times between two acknowledgements of a prober, from the first fault on.

    If there was none at all, the whole time is one gap.
    """
    found = []
    for partition, times in load.acknowledged.items():
        marks = [t for t in times if t <= load.ended] or [load.began]
        for before, after in zip(marks, [*marks[1:], load.ended], strict=True):
            if after >= since:
                found.append(Gap(partition, before, after))
    return found


def _until(condition: Callable[[], bool], what: Callable[[], str]) -> None:
    deadline = time.monotonic() + HEALTHY_WITHIN
    while not condition():
        if time.monotonic() > deadline:
            raise ClusterError(what())
        time.sleep(0.02)


async def elections(admin: Admin, topic: str, after: int) -> tuple[list[Election], int]:
    """Elections in the topic's partitions after event ``after``, and the latest event.

    Each page also contains events of brokers, so a long campaign fills several pages.
    """
    found: list[Election] = []
    while True:
        page = await admin.events(after=after, topic=topic)
        found += [
            Election(e.at_ms / 1000, e.partition, e.old_leader, e.leader, e.reason)
            for e in page.events
            if e.kind == PARTITION_CHANGED and e.leader != e.old_leader
        ]
        if not page.events:
            return found, page.last
        after = page.last


async def _delete(bootstrap: str, *topics: str) -> None:
    async with pegel.AsyncClient(bootstrap, **access()) as client:
        for topic in topics:
            await client.delete_topic(topic)
