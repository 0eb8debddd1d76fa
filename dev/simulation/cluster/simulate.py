"""Runs one seed: a cluster starts, is used and broken, recovers, and is checked."""

from __future__ import annotations

import gc
import time
from collections import Counter
from collections.abc import Callable, Container, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from random import Random
from unittest.mock import patch

from dev.simulation.cluster import bit_rot
from dev.simulation.cluster.applications.run import has_applications, run_applications
from dev.simulation.cluster.checks import INTERVAL, Checker, Observer
from dev.simulation.cluster.cluster import Cluster
from dev.simulation.cluster.compacted_table import (
    Table,
    few_batches_in_memory,
    has_table,
)
from dev.simulation.cluster.controller_faults import ChangeVoters, keep_voters
from dev.simulation.cluster.device_faults import LostDisk, RestoredDisk
from dev.simulation.cluster.disasters import LOST_DIRECTORIES, disaster_of, run_disaster
from dev.simulation.cluster.epochs import Group, has_epochs
from dev.simulation.cluster.expiring_topic import create_expiring, write_expiring
from dev.simulation.cluster.faults import Fault
from dev.simulation.cluster.file_systems import draw_habits, hold_files, recreate_topic
from dev.simulation.cluster.health import (
    compare_files,
    out_of_reach,
    rack_return_is_deferred,
    unhealthy,
)
from dev.simulation.cluster.idle import check_full_follower, check_quiet, has_full_follower
from dev.simulation.cluster.jobs import LETTERS, Jobs, has_jobs
from dev.simulation.cluster.kernel import Trace
from dev.simulation.cluster.lease_trials import run_lease_trial
from dev.simulation.cluster.lifecycle import READY_WITHIN, bring_up, run_scenario
from dev.simulation.cluster.locks import Locks, has_locks
from dev.simulation.cluster.owners import check_owners, restless_members
from dev.simulation.cluster.plan import (
    BREAKAGES,
    FAULTS_FOR,
    FAULTS_FROM,
    POWER_CUT_SEEDS,
    break_for_ever,
    draw_faults,
    draw_shape,
    heal,
    schedule,
)
from dev.simulation.cluster.progress import (
    SILENCE,
    WRITTEN_WITHIN,
    is_repaired,
    readable_ends,
    readers_behind,
    write_one,
)
from dev.simulation.cluster.recovery import RECOVERY_SEEDS, has_recovery, run_recovery
from dev.simulation.cluster.semi_sync import (
    SEMI_SYNC_SEEDS,
    draw_semi_sync,
    operate,
    slow_down,
    still_awaited,
)
from dev.simulation.cluster.site_faults import LostMajority
from dev.simulation.cluster.starvation import has_starvation, run_starvation
from dev.simulation.cluster.thresholds import small_thresholds
from dev.simulation.cluster.transactions import Copying, copies
from dev.simulation.cluster.trials import (
    cut_off_leader,
    has_cut_off_leader,
    has_replaced_leader,
    has_stall,
    stall_all_nodes,
    wake_replaced_leader,
)
from dev.simulation.cluster.workload import (
    GROUP,
    MAIN,
    PARTITIONS,
    WORKLOADS,
    coordinator_of,
    make_topics,
    read_all,
    read_group,
    write_everywhere,
)
from pegel.testing.delivery import Place, judge
from pegel_broker.coordinator.runtime.kinds import SHARE_STATES
from pegel_broker.replication.leader import follower_fetch
from pegel_controller.control.crash_loops import STABLE_AFTER
from pegel_controller.rpc.dialing import REACHED_PAUSE

HEALTHY_WITHIN = 30.0
READ_WITHIN = 30.0
WORK_ENDS_WITHIN = 20.0
TRANSACTIONS_END_WITHIN = 30.0
COPIED_WITHIN = 60.0
# The offsets topic has min.insync.replicas=1, so its only in-sync replica may lose commits with its
# page cache or its disk.
LOSE_COMMITS = {
    "bit-flip",
    "failing-sync",
    "kill-in-disk-call",
    "misdirected-write",
    "power",
}
LOSE_VOTES = {LostDisk.name, LostMajority.name, RestoredDisk.name}
LIVENESS_SHARE = 0.2  # of the seeds: a minority stays broken permanently


@dataclass(slots=True)
class Report:
    """The result of one seed; ``violations`` is empty if all is well."""

    seed: int
    faults: list[Fault]
    violations: list[str] = field(default_factory=list)
    digest: str = ""
    simulated: float = 0.0
    took: float = 0.0  # processor seconds
    events: int = 0
    appends: int = 0
    acknowledged: int = 0
    read: int = 0
    healed_in: float = 0.0
    trace: list[str] = field(default_factory=list)
    damaged: Counter[str] = field(default_factory=Counter)  # see ``BitRot.kinds``
    habits: Counter[str] = field(default_factory=Counter)  # see ``DiskWithHabits.shown``


class _Run:
    def __init__(
        self, seed: int, trace: Trace, only: Sequence[int] | None, *, rots: bool = False
    ) -> None:
        shape = bit_rot.with_checks(draw_shape(seed), small_segments=rots)
        self.cluster = cluster = Cluster(seed, shape, trace)
        for machine in cluster.nodes.values():
            machine.disk.habits = draw_habits(seed)
        self.semi_sync = draw_semi_sync(seed, shape.nodes)
        if self.semi_sync is not None:
            slow_down(cluster, self.semi_sync)
        self.checker = Checker(cluster)
        cluster.look = self.checker.step
        self.observer = Observer(cluster)
        self.random = Random(f"{seed}-run")
        for name in ("work-1", "work-2"):  # hosts of clients, known to the faults that cut links
            cluster.clients.setdefault(name, cluster.new_machine(name))
        self.faults = draw_faults(seed, cluster)
        chosen = range(len(self.faults)) if only is None else only
        self.chosen = [self.faults[number] for number in chosen]
        alive = self.random.random() < LIVENESS_SHARE
        self.broken: int | None = self.random.choice((1, 2, 3)) if alive else None
        self.copying = Copying(cluster) if copies(seed) else None
        self.epochs = Group(cluster) if has_epochs(seed) else None
        self.jobs = Jobs(cluster, self.checker.committed) if has_jobs(seed) else None
        self.locks = Locks(cluster) if has_locks(seed) else None
        self.table = Table(cluster) if has_table(seed) else None
        self.rot = bit_rot.BitRot(cluster) if rots else None
        if rots:
            self.chosen = [f for f in self.chosen if f.kind not in bit_rot.DESTROY_REPLICAS]
            self.broken = None

    def advance(self, until: float) -> None:
        """Advance the time, checking the invariants after each step and at short intervals."""
        cluster, step = self.cluster, self.checker.step
        while cluster.now < until:
            cluster.scheduler.run_until(min(until, cluster.now + INTERVAL), step)
            self.checker.look()
            check_owners(cluster)
            bit_rot.check_no_false_findings(cluster)

    def run(self) -> None:
        cluster = self.cluster
        bring_up(cluster, lambda: self.advance(cluster.now + 0.1))
        loop, client, _ = cluster.client("setup")
        cluster.complete(loop, make_topics(cluster, client), READY_WITHIN)
        tasks = []
        for number, (name, (chance, work)) in enumerate(WORKLOADS.items()):
            if self.random.random() < chance:
                loop, client, r = cluster.client(f"work-{1 + number % 2}")
                tasks.append(loop.start(work(cluster, client, name, r)))
        if self.copying is not None:
            loop, client, _ = cluster.client("setup")
            cluster.complete(loop, self.copying.prepare(client), READY_WITHIN)
            tasks += self.copying.start()
        if self.epochs is not None:
            loop, client, _ = cluster.client("setup")
            cluster.complete(loop, self.epochs.prepare(client), READY_WITHIN)
            tasks += self.epochs.start()
            loop, client, r = cluster.client("work-1")
            tasks.append(loop.start(restless_members(cluster, client, r)))
        if self.jobs is not None:
            loop, client, _ = cluster.client("setup")
            cluster.complete(loop, self.jobs.prepare(client), READY_WITHIN)
            tasks += self.jobs.start()
        if self.locks is not None:
            loop, client, _ = cluster.client("setup")
            cluster.complete(loop, self.locks.prepare(client), READY_WITHIN)
            tasks += self.locks.start()
        if self.table is not None:
            loop, client, _ = cluster.client("setup")
            cluster.complete(loop, self.table.prepare(client), READY_WITHIN)
            tasks += self.table.start()
        loop, client, r = cluster.client("work-2")
        cluster.complete(loop, create_expiring(cluster, client), READY_WITHIN)
        tasks.append(loop.start(write_expiring(cluster, client, r)))
        if draw_habits(cluster.seed):
            loop, client, r = cluster.client("work-1")
            tasks.append(loop.start(hold_files(cluster, r)))
            tasks.append(loop.start(recreate_topic(cluster, client, r)))
        if self.semi_sync is not None:
            loop, client, r = cluster.client("work-1")
            tasks.append(loop.start(operate(cluster, client, self.semi_sync, r)))
        if self.rot is not None:
            self.rot.schedule()
        schedule(cluster, self.chosen)
        self.advance(FAULTS_FROM + FAULTS_FOR)
        heal(cluster)
        if self.rot is not None:
            self._damage_ends(self.rot)
        self._writes_get_on()
        if any(fault.kind == ChangeVoters.name for fault in self.chosen):
            loop, client, _ = cluster.client("operator")
            loop.start(keep_voters(cluster, client))
            if self.broken is not None:
                # Two voters could not spare one.
                while not all(task.done() for task in cluster.voter_changes):
                    self.advance(cluster.now + 0.1)
                self._become_healthy()
        if self.broken is not None:
            if any(fault.kind in LOSE_VOTES for fault in self.chosen):
                self._become_healthy()  # until it votes again, the other two are both needed
            break_for_ever(cluster, self.broken, self.random.choice(BREAKAGES))
        self._become_healthy()
        if self.broken is None and has_cut_off_leader(cluster.seed) and not cluster.violations:
            cut_off_leader(cluster, self.advance)
            self._become_healthy()
        self._readers_catch_up()
        cluster.work_ends = True
        end = cluster.now + WORK_ENDS_WITHIN
        while not all(task.done() for task in tasks) and cluster.now < end:
            self.advance(cluster.now + 0.1)
        for task in tasks:
            if not task.done():
                cluster.fail("a client hangs: its work does not end")
            elif task.exception() is not None:
                cluster.fail(f"a client failed: {task.exception()!r}")
        self._final()

    def _damage_ends(self, rot: bit_rot.BitRot) -> None:
        end = self.cluster.now + HEALTHY_WITHIN
        while rot.left() and self.cluster.now < end:
            self.advance(self.cluster.now + 0.1)
        rot.restore_last_copies()
        self._gets_on("damage is not repaired", HEALTHY_WITHIN, rot.left)

    def _writes_get_on(self) -> None:
        """Records written after the last repair are acknowledged quickly."""
        cluster, healed_at = self.cluster, self.cluster.now
        while not is_repaired(cluster):
            if cluster.now > healed_at + HEALTHY_WITHIN:
                return  # the check for a healthy cluster will report the problem
            self.advance(cluster.now + 0.05)
        slow_until = max(machine.disk.slow_until for machine in cluster.nodes.values())
        connected_at = min(cluster.silent_names_until, healed_at) + REACHED_PAUSE
        repaired_at = max(cluster.now, cluster.half_open_at + SILENCE, slow_until, connected_at)
        loop, client, _ = cluster.client("writer")
        writes = [loop.start(write_one(cluster, client, number)) for number in range(PARTITIONS)]
        while not all(write.done() for write in writes):
            if cluster.now > repaired_at + WRITTEN_WITHIN:
                late = [number for number, write in enumerate(writes) if not write.done()]
                cluster.fail(
                    f"{MAIN}-{late[0]} takes no record within {WRITTEN_WITHIN:g} s of the repair"
                )
                break
            self.advance(cluster.now + 0.05)

    def _become_healthy(self) -> None:
        """Wait for health; the time starts again while only a broker's probation is in the way."""
        cluster, began = self.cluster, self.cluster.now
        probations_end = began + 2 * STABLE_AFTER  # at the latest
        while reason := unhealthy(cluster, self.broken, quiet=cluster.work_ends):
            if (
                cluster.now < probations_end
                and rack_return_is_deferred(cluster)
                and not unhealthy(cluster, self.broken, quiet=cluster.work_ends, racks=False)
            ):
                began = cluster.now
            if cluster.now > began + HEALTHY_WITHIN:
                cluster.fail(f"not healthy {HEALTHY_WITHIN:g} s after the faults: {reason}")
                return
            self.advance(cluster.now + 0.1)
        self.healed_in = max(self.healed_in, cluster.now - began)

    def _readers_catch_up(self) -> None:
        """Consumers that have been running all the time read everything that exists now."""
        cluster = self.cluster
        lost = out_of_reach(cluster, self.broken)
        ends, groups = readable_ends(cluster, lost), coordinator_of(GROUP) not in lost
        self._gets_on(
            "a reader does not get on",
            READ_WITHIN,
            lambda: readers_behind(cluster, ends, groups=groups),
        )
        epochs = self.epochs
        if epochs is not None and coordinator_of(epochs.name) not in lost:
            self._gets_on("a group with epochs does not get on", READ_WITHIN, epochs.behind)
        jobs = self.jobs
        if jobs is not None and not any(
            topic in {SHARE_STATES.topic, LETTERS} for topic, _ in lost
        ):
            self._gets_on("a share group does not get on", READ_WITHIN, lambda: jobs.behind(ends))
        copying = self.copying
        if copying is not None and self._can_copy(lost):
            self._gets_on("transactions do not get on", COPIED_WITHIN, lambda: copying.behind(ends))

    def _gets_on(self, what: str, within: float, behind: Callable[[], list[str]]) -> None:
        """Wait until nothing is behind; there must be some progress every ``within`` seconds."""
        cluster, before, since = self.cluster, [""], self.cluster.now
        while now := behind():
            if now != before:
                before, since = now, cluster.now
            if cluster.now > since + within:
                cluster.fail(f"{what} for {within:g} s: {now[0]}")
                return
            self.advance(cluster.now + 0.1)

    def _can_copy(self, lost: Container[Place]) -> bool:
        """Whether everything that transactions need is available."""
        copying, topics = self.copying, self.cluster.image().topics_by_name
        return copying is not None and not any(
            (name, number) in lost
            for name in copying.topics & topics.keys()
            for number in range(len(topics[name].partitions))
        )

    def _final(self) -> None:
        cluster = self.cluster
        loop, client, _ = cluster.client("final")
        lost = out_of_reach(cluster, self.broken)
        cluster.history.leave_out(lost)
        try:
            work = write_everywhere(cluster, client, "final", lost)
            cluster.complete(loop, work, HEALTHY_WITHIN)
            self._become_healthy()
            cluster.complete(loop, read_all(cluster, client, lost), HEALTHY_WITHIN)
            if coordinator_of(GROUP) not in lost:
                cluster.complete(loop, read_group(cluster, client), HEALTHY_WITHIN)
            else:
                cluster.history.group_commits.clear()
            if self.copying is not None and self._can_copy(lost):
                self._transactions_end(self.copying)
                cluster.complete(loop, self.copying.finish(client), READ_WITHIN)
                self.copying.judge()
            if self.locks is not None:
                cluster.complete(loop, self.locks.finish(client), READ_WITHIN)
                self.locks.judge()
            if self.jobs is not None:
                self.jobs.judge()
            if self.table is not None:
                self.table.judge()
        except TimeoutError as error:
            cluster.fail(f"no progress: {error}")
            return
        except Exception as error:
            cluster.fail(f"a client failed at the end: {error!r}")
            return
        self.checker.look()
        if self.broken is None:
            self._become_healthy()
            if self.semi_sync is not None:
                # A broker that has failed repeatedly gets no partitions during its probation.
                what = "asynchronous replicas do not step back"
                self._gets_on(what, 2 * STABLE_AFTER, lambda: still_awaited(cluster))
                self._become_healthy()
            compare_files(cluster)
            check_quiet(cluster, self.advance)
            if has_stall(cluster.seed):
                stall_all_nodes(cluster, self.advance, self.random.uniform(2.0, 12.0))
            if has_full_follower(cluster.seed):
                check_full_follower(cluster, self.advance)
                self._become_healthy()
            if has_replaced_leader(cluster.seed) and not cluster.violations:
                wake_replaced_leader(cluster)
        if any(fault.kind in LOSE_COMMITS for fault in self.chosen):
            cluster.history.group_commits.clear()
        for line in judge(cluster.history).lines:
            cluster.fail(line)

    def _transactions_end(self, copying: Copying) -> None:
        """Open transactions are aborted after their timeout, so that they block nobody."""
        cluster, began = self.cluster, self.cluster.now
        while held := copying.open_partitions():
            if cluster.now > began + TRANSACTIONS_END_WITHIN:
                cluster.fail(f"a transaction stays open in {held[0]}")
                return
            self.advance(cluster.now + 0.1)

    healed_in = 0.0


def simulate(
    seed: int,
    *,
    only: Sequence[int] | None = None,
    digest: bool = False,
    keep_trace: bool = False,
) -> Report:
    """Run ``seed``; ``only`` keeps the faults with these numbers.

    ``digest`` requests the hash of the trace, ``keep_trace`` also the trace itself.
    """
    began = time.process_time()
    trace = Trace(keep=keep_trace, hashed=digest)
    if seed in RECOVERY_SEEDS:
        with _collected_at_the_end():
            report = _report(run_recovery(seed, trace), [])
        return replace(report, took=time.process_time() - began)
    with _collected_at_the_end():
        report = _simulate(seed, only, trace)
        has_trials = seed not in SEMI_SYNC_SEEDS  # Their clusters have no asynchronous brokers.
        if has_trials and not report.violations:
            report.violations += run_lease_trial(seed)
        if bit_rot.has_bit_rot(seed) and not report.violations:
            rotten = _simulate(seed, only, Trace(keep=keep_trace), rots=True)
            report.violations += [f"with bit rot: {line}" for line in rotten.violations]
            report.trace += rotten.trace
            report.damaged = rotten.damaged
        if has_trials:
            report.violations += _other_histories(seed)
    report.took = time.process_time() - began
    return report


def _other_histories(seed: int) -> Iterator[str]:
    """Run the histories that some seeds add in clusters of their own, and yield the violations."""
    if has_starvation(seed):
        yield from run_starvation(seed)
    if has_recovery(seed):
        yield from (f"recovery: {line}" for line in run_recovery(seed).violations)
    if has_applications(seed):
        yield from run_applications(seed)
    if (disaster := disaster_of(seed)) is not None:
        yield from run_disaster(disaster, seed)
    if seed in POWER_CUT_SEEDS and disaster != LOST_DIRECTORIES:
        yield from run_disaster(LOST_DIRECTORIES, seed)


@contextmanager
def _collected_at_the_end() -> Iterator[None]:
    """Collect garbage only at the end, so that its timing cannot affect the history.

    Only objects created in the block are examined, not modules and everything else from before,
    which would be five times as much work.
    """
    collecting = gc.isenabled()
    gc.disable()
    gc.freeze()
    try:
        yield
    finally:
        gc.collect()
        gc.unfreeze()
        if collecting:
            gc.enable()


def _simulate(seed: int, only: Sequence[int] | None, trace: Trace, *, rots: bool = False) -> Report:
    run = _Run(seed, trace, only, rots=rots)
    cluster = run.cluster
    # If full rounds never occur, a missed notification leaves a follower waiting; with one every
    # second, most missed notifications are detected.
    full_round = patch.object(follower_fetch, "FULL_ROUND_SECONDS", 1.0 if seed % 2 else 1e9)
    with run.observer.installed(), full_round, small_thresholds(seed), few_batches_in_memory(seed):
        run_scenario(cluster, run.run)
    return replace(
        _report(cluster, run.chosen),
        appends=run.observer.appends,
        healed_in=run.healed_in,
        damaged=Counter() if run.rot is None else run.rot.kinds,
    )


def _report(cluster: Cluster, faults: list[Fault]) -> Report:
    history = cluster.history
    return Report(
        cluster.seed,
        faults,
        cluster.violations,
        cluster.trace.digest,
        simulated=cluster.now,
        events=cluster.trace.events,
        acknowledged=sum(sent.acknowledged for sent in history.sent.values()),
        read=sum(len(part) for parts in history.reads.values() for part in parts),
        trace=cluster.trace.lines,
        habits=sum((machine.disk.shown for machine in cluster.nodes.values()), Counter()),
    )


def shrink(seed: int, faults: int, fails: Sequence[int] | None = None) -> list[int]:
    """The faults without which ``seed`` does not fail, found by dropping one after another."""
    kept = list(range(faults)) if fails is None else list(fails)
    for number in list(kept):
        without = [n for n in kept if n != number]
        if simulate(seed, only=without).violations:
            kept = without
    return kept
