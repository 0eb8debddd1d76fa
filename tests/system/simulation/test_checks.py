"""What the checker detects, and what it excuses: only what is not guaranteed."""

from __future__ import annotations

import asyncio
import itertools
from collections.abc import Sequence
from typing import Any

import pytest

from dev.simulation.cluster.checks import INTERVAL, Checker, _facts, _is_left_of
from dev.simulation.cluster.cluster import Shape
from dev.simulation.cluster.health import _out_of_reach
from dev.simulation.cluster.kernel import ROUNDING_MARGIN, Scheduler, SimLoop, Trace
from dev.simulation.cluster.simulate import simulate
from dev.simulation.cluster.story import story
from dev.support.tiers import quick_first
from pegel.protocol.record_batch.batch import read_header, set_leader_epoch
from pegel.protocol.record_batch.encode import encode_batch
from pegel.protocol.record_batch.retain import retain_records
from pegel_broker.membership import broker_lifecycle
from pegel_broker.node.node import Node
from pegel_broker.replication.leader.producing import ProduceRequests
from pegel_controller.metadata import decode_records
from pegel_controller.metadata.image import PartitionState
from pegel_controller.metadata.records import PartitionChangeRecord
from pegel_controller.node.node import ControllerNode
from pegel_controller.raft import election
from pegel_controller.raft.quorum import VoteResult
from pegel_controller.raft.states import Leader as RaftLeader


@pytest.mark.ci
@pytest.mark.parametrize(
    ("isr", "elr", "last_known", "broken", "excused"),
    [
        ((3,), (), (), 3, True),
        ((), (3,), (), 3, True),
        ((), (3,), (), 1, False),  # another node is dead: this one should lead
        ((), (1, 3), (), 3, False),  # node 1 should lead
        ((1,), (3,), (), 3, False),
        ((), (), (3,), 3, True),
        ((), (), (1,), 3, False),  # both are empty: the last known leader should lead
        ((), (), (1, 3), 3, False),
        ((), (), (3, 1), 3, True),  # 3 may have records that 1 lacks: only an operator can choose 1
        ((3,), (), (), None, False),  # no node is permanently broken
        ((), (), (), 3, False),  # no node can ever lead, which is not the fault of the broken one
    ],
)
def test_only_partitions_that_only_the_broken_node_can_lead_are_excused(
    isr: tuple[int, ...],
    elr: tuple[int, ...],
    last_known: tuple[int, ...],
    broken: int | None,
    excused: bool,
) -> None:
    """Seed 151: the last member of ISR ∪ ELR was permanently dead, but progress was expected."""
    state = PartitionState((1, 2, 3), isr, -1, 4, 7, elr, last_known)
    assert _out_of_reach(state, broken) is excused


@pytest.mark.ci
def test_a_committed_batch_may_lose_records_to_compaction_but_not_change() -> None:
    """Seed 32: a follower caught up from a leader that had emptied two batches."""

    def batch(values: list[bytes], epoch: int = 4, kept: Sequence[int] = (0, 1)) -> bytes:
        whole = encode_batch(values, keys=[b"a", b"b"][: len(values)], timestamps=1)
        set_leader_epoch(whole, 0, epoch)
        left = retain_records(
            whole, 0, read_header(whole), lambda offset, *_: offset in kept, keep_empty=True
        )
        assert left is not None
        return bytes(left)

    values = [b"one", b"two"]
    original = batch(values)
    assert _is_left_of(batch(values, kept=[1]), original)
    assert _is_left_of(batch(values, kept=[]), original)
    assert not _is_left_of(batch([b"one", b"other"], kept=[1]), original)
    assert not _is_left_of(batch(values, epoch=5, kept=[]), original)
    assert not _is_left_of(batch([b"one"]), original), "it covers fewer offsets"


@pytest.mark.ci
def test_a_broker_that_skips_a_metadata_entry_is_detected(monkeypatch: pytest.MonkeyPatch) -> None:
    """Its image is compared with that of the controllers at the same index."""

    def passed_over(data: bytes, extension_types) -> Sequence[object]:
        records = decode_records(data, extension_types)
        return () if any(isinstance(r, PartitionChangeRecord) for r in records) else records

    # Prevent brokers from reusing the image of the controller on their own node.
    monkeypatch.setattr(ControllerNode, "image_at", lambda *_arguments: None)
    with story() as told:
        monkeypatch.setattr(broker_lifecycle, "decode_records", passed_over)
        follower = next(n for n in told.cluster.nodes if n != told.leader)
        told.cluster.nodes[follower].kill()
        told.pass_time(4.0)
        violations = told.cluster.violations
        assert any("has others up to index" in what for what in violations), violations
        violations.clear()


@pytest.mark.ci
def test_two_active_controllers_in_one_term_are_detected(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """Each has only its own vote, as neither can reach any other."""
    with story() as told:
        monkeypatch.setattr(election, "tally", lambda *_arguments: VoteResult.WON)
        network = told.cluster.network
        for one, other in itertools.permutations(("n1", "n2", "n3"), 2):
            network.cut(one, other)
        told.pass_time(8.0)
        violations = told.cluster.violations
        assert any("lead in term" in what for what in violations), violations
        violations.clear()


@pytest.mark.ci
def test_violations_that_last_for_a_single_step_are_detected() -> None:
    """The high watermark decreases, and is restored before the next full check."""
    with story() as told:
        told.write(b"one", b"two")
        cluster, machine = told.cluster, told.cluster.nodes[told.leader]
        loop, node = machine.loop, machine.node
        assert loop is not None
        assert node is not None
        assert node.replicas is not None
        (core,) = [h.core for h in node.replicas.all_replicas() if h.core.topic == "t"]

        def move(by: int) -> None:
            core.high_watermark += by

        for step in (None, told.checker.step):
            told.checker.look()
            loop.call_later(0.001, move, -1)
            loop.call_later(0.002, move, 1)
            cluster.scheduler.run_until(cluster.now + INTERVAL, step)
            told.checker.look()
            assert [v[:14] for v in cluster.violations] == (["high watermark"] if step else [])
        cluster.violations.clear()


@pytest.mark.ci
@pytest.mark.parametrize("seed", range(3, 7))
def test_a_leader_whose_log_has_failed_does_not_count_as_a_second_writer(seed: int) -> None:
    """It rejects writes after the failure; with some seeds, another one leads before it knows."""
    with story(seed, Shape(latency=(0.002, 0.02))) as told:
        told.write(b"one")
        cluster, first = told.cluster, told.leader
        loop, node = cluster.nodes[first].loop, cluster.nodes[first].node
        assert loop is not None
        assert node is not None
        assert node.replicas is not None
        (replica,) = [h for h in node.replicas.all_replicas() if h.core.topic == "t"]
        loop.call_soon(replica.log.fail, "damaged")
        cluster.scheduler.run_until(cluster.now + 1.0, told.checker.step)
        assert told.leader != first


@pytest.mark.ci
def test_changes_by_timers_are_checked_like_changes_by_messages() -> None:
    scheduler = Scheduler(Trace())
    loop = SimLoop(scheduler, "n1.1")
    looked: list[float] = []
    loop.call_at(loop.time() + 1.0, id, None)
    scheduler.run_until(2.0, lambda: looked.append(scheduler.now))
    assert looked == [1.0 + ROUNDING_MARGIN]


@pytest.mark.parametrize("seed", quick_first([0, 7, 13], quick=0, ci=2))
@pytest.mark.interpreted
def test_every_change_is_marked(seed: int, monkeypatch: pytest.MonkeyPatch) -> None:
    """Otherwise, a step could violate a guarantee without being checked."""
    known: dict[tuple[Node, str], list[Any]] = {}
    unmarked: list[str] = []
    judge = Checker.step

    def step(checker: Checker) -> None:
        cluster = checker.cluster
        for n, node in cluster.running():
            loop, changed = cluster.nodes[n].loop, cluster.changed
            for kind, marked, found in (
                ("metadata", changed.metadata, _metadata_of(node)),
                ("replicas", changed.replicas, _replicas_of(n, node)),
            ):
                before = known.get((node, kind), [])
                if loop not in marked and any(one not in before for one in found):
                    unmarked.append(f"{kind} of node {n} at {cluster.now:.6f}")
                known[node, kind] = found
        judge(checker)

    monkeypatch.setattr(Checker, "step", step)
    assert not simulate(seed).violations
    assert len(known) >= 6
    assert not unmarked, unmarked[:5]


def _metadata_of(node: Node) -> list[Any]:
    """Everything that ``Checker._metadata`` and ``_is_registered`` use."""
    found: list[Any] = []
    if node.session is not None and node.session.image.index:
        found += [("lives as", node.session.broker_epoch), id(node.session.image)]
    if node.controller is not None and node.controller.raft._node is not None:
        core = node.controller.raft._node
        found += [("term", core.term), id(node.controller.image)]
        found += [("leads in", core.term)] if isinstance(core.state, RaftLeader) else []
    return found


def _replicas_of(n: int, node: Node) -> list[Any]:
    return [] if node.replicas is None else [_facts(n, node, h) for h in node.replicas.unsorted()]


@pytest.mark.ci
@pytest.mark.parametrize("error", [KeyError("a bug"), asyncio.CancelledError()], ids=repr)
def test_a_request_handler_that_raises_is_a_violation(monkeypatch, error):
    honest, calls = ProduceRequests.produce, itertools.count()

    def produce(*arguments, **options):
        if not next(calls):  # only once: the client tries again, and nothing else goes wrong
            raise error
        return honest(*arguments, **options)

    monkeypatch.setattr(ProduceRequests, "produce", produce)
    (violation,) = simulate(5, only=[]).violations
    assert repr(error) in violation
