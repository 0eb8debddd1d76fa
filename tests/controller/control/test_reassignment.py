"""Reassignments (KIP-455): each rule as a scenario, and a controller lost at every step."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from random import Random

import pytest

from dev.support.tiers import quick_first
from pegel.protocol.errors import ErrorCode
from pegel_broker.replication.partition.partition import Partition
from pegel_controller.control.controller import Controller
from pegel_controller.rpc.reassignment_messages import (
    AlterReassignmentsRequest,
    ReassignablePartition,
)
from tests.controller.control.harness import Harness, take_over


def five(factor: int = 3, **configs: str) -> Harness:
    """Five brokers, and a topic with the replicas 1, 2 and 3 in this order."""
    h = Harness()
    h.start(1, 2, 3, 4, 5)
    assert not h.create("t", 1, factor, **configs).error
    h.move(tuple(range(1, factor + 1)))
    finish(h)
    assert h.partition().replicas == tuple(range(1, factor + 1))
    h.drain_handovers()
    return h


def catch_up(h: Harness, topic: str = "t") -> bool:
    """Lets one out-of-sync replica join the ISR, as its leader requests; False if there is none."""
    state = h.partition(topic)
    for replica in state.replicas:
        if replica not in state.isr and h.image.brokers[replica].eligible:
            assert h.alter((*state.isr, replica), topic) == 0
            return True
    return False


def finish(h: Harness, topic: str = "t") -> None:
    """All brokers do what is requested until nothing is left to do."""
    for _ in range(20):
        if not h.partition(topic).reassigning:
            return
        if not catch_up(h, topic):
            h.now += 1.1
            h.commit(h.controller.tick(h.now))
            h.drain_handovers()
    raise AssertionError(f"the move does not end: {h.partition(topic)}")


def test_replicas_are_added_get_in_sync_and_then_the_old_ones_are_removed() -> None:
    h = five(min_insync_replicas="2")
    before = h.partition()
    assert h.move((1, 4, 5)) == 0
    state = h.partition()
    assert (state.replicas, state.adding, state.removing) == ((1, 4, 5, 2, 3), (4, 5), (2, 3))
    assert (state.isr, state.leader) == (before.isr, before.leader)
    assert state.reason == "reassigned"
    assert catch_up(h)
    assert h.partition().replicas == (1, 4, 5, 2, 3)
    assert catch_up(h)
    state = h.partition()
    assert (state.replicas, state.isr, state.leader) == ((1, 4, 5), (1, 4, 5), 1)
    assert not state.reassigning
    assert state.reason == "moved"
    assert state.leader_epoch == before.leader_epoch + 1, "replicas went"


@pytest.mark.parametrize(
    ("target", "minimum", "ends"),
    [((1, 4, 3), "2", True), ((1, 4, 3), "3", False), ((1, 3), "1", False)],
    ids=["as many in sync", "too few for acks=all", "fewer in sync"],
)
def test_a_move_waits_for_a_replica_that_stays_only_if_it_needs_it(
    target: tuple[int, ...], minimum: str, ends: bool
) -> None:
    h = five(min_insync_replicas=minimum)
    h.elect_preferred()
    h.kill(3)
    assert h.move(target) == 0
    catch_up(h)
    assert (h.partition().replicas == target) is ends


def test_a_replica_that_returns_empty_does_not_count_as_its_predecessor() -> None:
    """Its leader learns both at once, and must not consider the new, empty replica in sync."""
    h = five()
    core = Partition("t", 0, 1, lambda _broker, _epoch: True)
    core.update(0.0, h.partition(), 0, 0)
    for follower in (2, 3):
        core.on_fetch(0.0, follower, -1, 5, 0, 5)
    core.advance(5, 1)
    assert h.move((1, 2)) == 0
    assert h.partition().replicas == (1, 2)
    assert h.move((1, 2, 3)) == 0
    core.update(1.0, h.partition(), 5, 5)
    core.on_fetch(1.0, 2, -1, 5, 0, 5)
    assert core.wanted_isr(1.0, 5, 30.0) is None


def test_a_leader_that_is_removed_resigns_before_another_is_elected() -> None:
    h = five()
    assert h.move((4, 5, 2)) == 0
    while catch_up(h):
        pass
    state = h.partition()
    assert state.leader == 1, "a live leader leads until it has agreed"
    assert state.reassigning
    h.drain_handovers()
    state = h.partition()
    assert (state.replicas, state.leader, state.reassigning) == ((4, 5, 2), 4, False)


def test_reordering_and_removing_replicas_take_effect_at_once() -> None:
    h = five()
    assert h.move((3, 1, 2)) == 0
    assert h.partition().replicas == (3, 1, 2)
    assert not h.partition().reassigning
    h.drain_handovers()
    assert h.move((1, 2), allow_change=False) == ErrorCode.INVALID_REPLICATION_FACTOR
    assert h.move((1, 2)) == 0
    assert (h.partition().replicas, h.partition().isr) == ((1, 2), (1, 2))


def test_removing_replicas_waits_until_a_remaining_one_is_in_sync() -> None:
    h = five(min_insync_replicas="2")
    h.kill(2)
    assert h.move((1, 2)) == 0
    assert h.partition().reassigning
    assert h.partition().isr == (1, 3)
    h.start(2)
    finish(h)
    assert h.partition().isr == (1, 2)


def test_cancelling_restores_the_original_replicas() -> None:
    h = five()
    assert h.cancel() == ErrorCode.NO_REASSIGNMENT_IN_PROGRESS
    assert h.move((2, 3, 4)) == 0
    assert h.move((4, 5, 3)) == 0, "a move may be changed on the way"
    assert h.partition().original == (1, 2, 3)
    assert h.partition().adding == (4, 5)
    assert h.cancel() == 0
    state = h.partition()
    assert (state.replicas, state.isr, state.leader) == ((1, 2, 3), (1, 2, 3), 1)
    assert not state.reassigning


def test_cancelling_after_the_leader_changed_asks_the_new_one_to_resign() -> None:
    h = five()
    assert h.move((4, 5, 3)) == 0
    assert h.alter((*h.partition().isr, 4)) == 0
    h.elect_preferred()
    assert h.partition().leader == 4
    assert h.cancel() == 0
    assert h.partition().leader == 4, "still the live leader's partition"
    h.drain_handovers()
    state = h.partition()
    assert (state.replicas, state.leader, state.reassigning) == ((1, 2, 3), 1, False)


def test_cancelling_is_rejected_if_it_would_lose_data() -> None:
    h = five()
    assert h.move((4, 5)) == 0
    assert h.alter((*h.partition().isr, 4)) == 0
    for broker in (1, 2, 3):
        h.kill(broker)
    assert h.partition().isr == (4,)
    assert h.cancel() == ErrorCode.INVALID_REPLICA_ASSIGNMENT
    assert "the ISR is only 4" in h.message
    h.start(1)
    assert h.alter((4, 1)) == 0
    assert h.cancel() == 0


def only_an_added_replica_is_eligible() -> Harness:
    """A move from 1 and 2 to 3 and 4; 3 led alone, and has died."""
    h = five(factor=2)
    assert h.move((3, 4)) == 0
    assert h.alter((1, 2, 3)) == 0
    assert h.alter((1, 3)) == 0
    for broker in (1, 3):
        h.kill(broker)
    state = h.partition()
    assert (state.leader, state.isr, state.elr) == (-1, (), (3,))
    return h


def test_cancelling_keeps_the_only_eligible_replica() -> None:
    h = only_an_added_replica_is_eligible()
    before = h.partition()
    assert h.cancel() == ErrorCode.INVALID_REPLICA_ASSIGNMENT
    assert "only 3 may have all acknowledged records, and cannot lead now" in h.message
    assert "restart it and cancel when one of 1, 2 has caught up" in h.message
    assert h.move((1, 2)) == ErrorCode.INVALID_REPLICA_ASSIGNMENT, "the same by another name"
    h.start(1)
    assert h.cancel() == ErrorCode.INVALID_REPLICA_ASSIGNMENT
    assert h.partition() is before
    h.start(3)
    assert h.alter((3, 1)) == 0
    assert h.cancel() == 0
    h.drain_handovers()
    assert (h.partition().replicas, h.partition().leader) == ((1, 2), 1)


def test_cancelling_keeps_the_last_known_leader() -> None:
    h = only_an_added_replica_is_eligible()
    h.register(3, boot="another")
    state = h.partition()
    assert (state.isr, state.elr, state.last_known_elr) == ((), (), (3,))
    assert h.cancel() == ErrorCode.INVALID_REPLICA_ASSIGNMENT
    h.answer(3, 10)
    h.let_pass(h.controller.options.recovery_timeout + 1, 3)
    assert h.partition().leader == 3


def test_records_that_only_an_added_replica_has_can_be_given_up() -> None:
    h = only_an_added_replica_is_eligible()
    h.start(1)
    assert h.cancel() == ErrorCode.INVALID_REPLICA_ASSIGNMENT
    assert "accept the loss of these records: run an unclean election, then cancel" in h.message
    h.elect_uncleanly()
    assert h.partition().leader == 1
    assert h.cancel() == 0
    assert (h.partition().replicas, h.partition().isr) == ((1, 2), (1,))


def test_cancelling_needs_one_eligible_original_replica() -> None:
    h = five(factor=2, min_insync_replicas="2")
    assert h.move((3, 4)) == 0
    assert h.alter((1, 3)) == 0
    for broker in (1, 3):
        h.kill(broker)
    assert set(h.partition().elr) == {1, 3}
    assert h.cancel() == 0
    assert (h.partition().replicas, h.partition().elr) == ((1, 2), (1,))
    h.start(1)
    assert h.partition().leader == 1


def test_a_partition_without_known_replicas_stays_offline_and_blocks_no_broker() -> None:
    """Earlier releases could forget all of them."""
    h = only_an_added_replica_is_eligible()
    topic = h.image.topics_by_name["t"]
    forgotten = replace(
        topic.partitions[0], replicas=(1, 2), elr=(), adding=(), removing=(), original=()
    )
    topic = replace(topic, partitions=(forgotten,))
    image = replace(h.image, topics_by_name={"t": topic}, topics_by_id={topic.topic_id: topic})
    h.controller = Controller(Random(7))
    h.controller.on_leadership(h.now, image)
    h.start(1, 3)
    h.kill(1)
    h.start(1)
    h.register(2, boot="another")
    assert h.partition() == forgotten
    h.elect_uncleanly()
    assert (h.partition().leader, h.partition().isr) == (1, (1,))


@pytest.mark.parametrize(
    ("target", "says"),
    [
        ((), "at least one replica"),
        ((1, 1), "broker 1 more than once"),
        ((1, 9), "; the brokers are 1, 2, 3, 4, 5"),
        ((1, 5), "5 is fenced and cannot take a new replica; live brokers without a replica are 4"),
    ],
)
def test_an_impossible_plan_is_rejected_with_one_that_would_work(
    target: tuple[int, ...], says: str
) -> None:
    h = five()
    h.kill(5)
    before = h.partition()
    assert h.move(target) == ErrorCode.INVALID_REPLICA_ASSIGNMENT
    assert says in h.message
    assert h.partition() is before


def test_a_request_may_list_only_existing_partitions_and_each_once() -> None:
    h = five()
    item = ReassignablePartition("t", 0, (1, 2, 4))
    nowhere = ReassignablePartition("t", 7, (1, 2, 4))
    request = AlterReassignmentsRequest((item, item, nowhere))
    response = h.commit(h.controller.alter_reassignments(h.now, request)).response
    assert [p.error for p in response.partitions] == [
        ErrorCode.INVALID_REQUEST,
        ErrorCode.INVALID_REQUEST,
        ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
    ]
    assert not h.partition().reassigning


def test_a_move_does_not_increase_the_required_number_of_in_sync_replicas() -> None:
    """With one replica and min.insync.replicas 2, writes continue during the move."""
    h = five(factor=1, min_insync_replicas="2")
    assert h.move((2, 3)) == 0
    assert h.partition().replication_factor == 1
    assert catch_up(h)
    assert h.partition().replication_factor == 1
    finish(h)
    assert h.partition().replication_factor == 2


def test_deleting_a_topic_ends_its_moves() -> None:
    h = five()
    assert h.move((1, 4, 5)) == 0
    h.delete("t")
    assert not h.controller.proposed.moving
    h.now += 5
    h.commit(h.controller.tick(h.now))


Step = Callable[[Harness], object]


def _steps(target: tuple[int, ...]) -> list[Step]:
    """A whole move, at most one committed entry per step."""

    def advance(h: Harness) -> None:
        h.now += 1.1
        for broker in sorted(h.epochs):
            if not h.image.brokers[broker].fenced:
                h.heartbeat(broker)
        h.commit(h.controller.tick(h.now))

    return [
        lambda h: h.move(target),
        catch_up,
        catch_up,
        catch_up,
        advance,
        lambda h: h.drain_handovers(),
        advance,
    ]


TARGETS = [
    (1, 4, 5),  # the leader stays / the leader is removed / all but one, and one fewer / fewer
    (4, 5, 2),  # the leader leaves
    (4, 5),  # all but one, and one fewer
    (2, 3),  # fewer
]


@pytest.mark.parametrize("target", TARGETS, ids=str)
@pytest.mark.parametrize("committed", [True, False], ids=["after", "before"])
def test_a_move_completes_after_losing_the_controller_at_any_step(
    target: tuple[int, ...], committed: bool
) -> None:
    """The next controller knows only the log; with "before", the entry of the step was lost."""
    for lost_at in range(len(_steps(target))):
        h = five(min_insync_replicas="2")
        for number, step in enumerate(_steps(target)):
            if number != lost_at:
                step(h)
            else:
                if committed:
                    step(h)
                else:
                    with h.uncommitted():
                        step(h)
                take_over(h)
        if not h.partition().reassigning and h.partition().replicas != target:
            assert not committed
            assert lost_at == 0, "only the request itself may be lost; its sender is told"
            assert h.move(target) == 0
        finish(h)
        state = h.partition()
        assert (state.replicas, set(state.isr)) == (target, set(target)), lost_at
        assert state.leader in target


@pytest.mark.parametrize("seed", quick_first(range(25), quick=6))
def test_random_moves_and_failures_keep_the_invariants_and_end(seed: int) -> None:
    """Moves, cancellations, kills, restarts and failovers; the harness checks each committed
    change."""
    h = Harness(seed)
    h.start(1, 2, 3, 4, 5)
    least = h.random.choice([3, 1, 0])  # the minimum number of live brokers at any time
    for number in range(3):
        h.create(f"t{number}", 1, 3, min_insync_replicas=h.random.choice("123"))
    for _ in range(200):
        name = f"t{h.random.randrange(3)}"
        broker = h.random.randint(1, 5)
        state = h.partition(name)
        match h.random.randrange(8):
            case 0 if broker in h.controller.brokers.sessions:
                if sum(not b.fenced for b in h.image.brokers.values()) > least:
                    h.kill(broker)
            case 1 if h.image.brokers[broker].fenced:
                h.start(broker)
            case 2:
                target = tuple(h.random.sample(range(1, 6), h.random.randint(1, 4)))
                h.move(target, name)
            case 3 if h.random.random() < 0.3:
                h.cancel(name)
            case 4 if h.random.random() < 0.2:
                take_over(h)
            case 5:
                h.now += 0.3
                h.drain_handovers()
                h.commit(h.controller.tick(h.now))
            case _ if state.leader != -1:
                live = [r for r in state.replicas if h.image.brokers[r].eligible]
                h.alter({*state.isr, h.random.choice(live)}, name)
    for broker in range(1, 6):
        if h.image.brokers[broker].fenced:
            h.start(broker)
    for number in range(3):
        finish(h, f"t{number}")
        assert h.partition(f"t{number}").leader in h.partition(f"t{number}").isr
