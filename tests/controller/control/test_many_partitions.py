"""Thousands of partitions: the cost of one event, counted, and how it is divided."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import pytest

from pegel_controller.control import deferred_changes, proposed_state, replacement
from pegel_controller.metadata import records as r
from pegel_controller.metadata.image import MetadataImage
from pegel_controller.rpc import messages as m
from tests.controller.control.harness import Harness

MANY = 60
PIECE = 8


def cluster(**configs: str) -> Harness:
    h = Harness()
    h.start(1, 2, 3)
    assert not h.create("t", MANY, **configs).error
    return h


def counted(monkeypatch: pytest.MonkeyPatch, owner: Any, name: str) -> list[None]:
    """A list that grows with each call."""
    calls: list[None] = []
    honest: Callable[..., Any] = getattr(owner, name)

    def call(*args: Any, **more: Any) -> Any:
        calls.append(None)
        return honest(*args, **more)

    monkeypatch.setattr(owner, name, call)
    return calls


def counting_broker(h: Harness, broker: int) -> list[int]:
    """The number of partitions with this broker in the ISR."""
    partitions = h.image.topics_by_name["t"].partitions
    return [number for number, state in enumerate(partitions) if broker in state.isr]


def test_identical_partitions_are_computed_once(monkeypatch: pytest.MonkeyPatch) -> None:
    h = cluster(min_insync_replicas="2")
    h.fail_logs(2, 5)
    calls = counted(monkeypatch, proposed_state, "next_partition")
    h.kill(3)
    assert counting_broker(h, 3) == []
    assert len(calls) < 10  # six orders of three replicas, and one with a failed log
    for number in (4, 5):
        state = h.partition(number=number)
        assert state.leader in state.isr
        assert state.elr == ((3,) if number == 5 else ())


def test_changing_each_partition_copies_the_topic_once(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    h = cluster()
    topic = h.image.topics_by_name["t"]
    items = tuple(
        m.AlterPartitionItem(topic.topic_id, number, 0, 0, (m.IsrMember(1),))
        for number, state in enumerate(topic.partitions)
        if state.leader == 1
    )
    copies = [counted(monkeypatch, MetadataImage, name) for name in ("with_partitions", "apply")]
    result = h.controller.alter_partition(h.now, m.AlterPartitionRequest(1, h.epochs[1], items))
    assert len(result.records) == len(items) == MANY // 3
    assert [len(each) for each in copies] == [0, 0]
    changed = h.controller.proposed.image.topics_by_name["t"].partitions
    assert [len(each) for each in copies] == [1, 0]
    assert sum(state.isr == (1,) for state in changed) == len(items)
    h.commit(result)


@pytest.fixture
def small_pieces(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(deferred_changes, "PIECE", PIECE)


@pytest.mark.usefixtures("small_pieces")
def test_fencing_elects_new_leaders_at_once_and_shrinks_the_other_isrs_in_batches() -> None:
    h = cluster()
    led = {n for n, p in enumerate(h.image.topics_by_name["t"].partitions) if p.leader == 3}
    assert h.controller.on_broker_connection_lost(h.now, 3)
    fence, *changes = h.controller.on_probe_result(h.now, 3, refused=True).records
    assert isinstance(fence, r.BrokerFencedRecord)
    assert {change.partition for change in changes} == led  # type: ignore[attr-defined]
    assert not h.controller.is_awaited
    sizes = []
    while h.controller.unfinished:
        sizes.append(len(h.controller.next_deferred_batch().records))
    assert max(sizes) <= PIECE
    assert sum(sizes) == MANY - len(led)
    partitions = h.controller.proposed.image.topics_by_name["t"].partitions
    assert all(3 not in state.isr and state.leader != 3 for state in partitions)


def fence_and_no_more(h: Harness, broker: int) -> None:
    """The controller that decided it dies after the first batch is committed."""
    assert h.controller.on_broker_connection_lost(h.now, broker)
    records = h.controller.on_probe_result(h.now, broker, refused=True).records
    h.index += 1
    h.controller.replay(records, h.index)
    h.fail_over()


@pytest.mark.usefixtures("small_pieces")
def test_a_new_controller_completes_the_batches_of_its_predecessor() -> None:
    h = cluster()
    fence_and_no_more(h, 3)
    assert counting_broker(h, 3) != []
    h.commit(h.controller.next_deferred_batch())
    assert counting_broker(h, 3) == []
    fence_and_no_more(h, 2)
    h.kill(1)
    assert {state.leader for state in h.image.topics_by_name["t"].partitions} == {-1}
    h.start(2)
    h.fail_over()
    h.commit(h.controller.next_deferred_batch())
    assert {state.leader for state in h.image.topics_by_name["t"].partitions} <= {-1, 2}


@pytest.mark.usefixtures("small_pieces")
def test_a_broker_that_returns_before_its_batch_stays_in_sync() -> None:
    h = cluster()
    fence_and_no_more(h, 3)
    kept = counting_broker(h, 3)
    assert not h.heartbeat(3).fenced
    assert counting_broker(h, 3) == kept != []
    assert not h.controller.unfinished


@pytest.mark.usefixtures("small_pieces")
def test_a_broker_that_lost_its_page_cache_leaves_the_isr_before_it_registers() -> None:
    h = cluster()
    fence_and_no_more(h, 3)
    assert counting_broker(h, 3) != []
    h.register(3, boot="another")
    assert counting_broker(h, 3) == []


@pytest.mark.usefixtures("small_pieces")
def test_a_controlled_shutdown_waits_for_all_batches() -> None:
    h = cluster()
    request = m.HeartbeatRequest(3, h.epochs[3], h.index, wants_shutdown=True)
    result = h.controller.heartbeat(h.now, request)
    assert h.controller.unfinished
    assert h.controller.is_awaited
    early = h.controller.heartbeat(h.now, request)
    assert not early.response.should_shut_down  # type: ignore[union-attr]
    h.commit(result)
    assert counting_broker(h, 3) == []
    for broker in (1, 2):
        h.heartbeat(broker)
    assert h.heartbeat(3, wants_shutdown=True).should_shut_down


@pytest.mark.usefixtures("small_pieces")
def test_all_leaderless_partitions_get_leaders_again() -> None:
    h = cluster()
    for broker in (1, 2, 3):
        h.kill(broker)
    assert {state.leader for state in h.image.topics_by_name["t"].partitions} == {-1}
    h.start(3)
    assert {state.leader for state in h.image.topics_by_name["t"].partitions} == {3}


def test_partitions_that_cannot_be_rebuilt_are_examined_once(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """With three brokers and three replicas, there is no other place for those of a lost one."""
    h = cluster()
    h.configure("replica.replacement.timeout.ms", "1000")
    h.kill(3)
    calls = counted(monkeypatch, replacement, "spread")
    h.let_pass(20, 1, 2)
    assert len(calls) == 1
    h.start(4)
    h.let_pass(5, 1, 2, 4)
    assert h.controller.proposed.moving
