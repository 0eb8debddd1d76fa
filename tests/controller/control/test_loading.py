"""A replica whose standby coordinator is still replaying leads only if no other can."""

from __future__ import annotations

import pytest

from tests.controller.control.harness import Harness, three


def _loading(h: Harness, *numbers: int) -> tuple[tuple[object, int], ...]:
    return tuple((h.image.topics_by_name["t"].topic_id, number) for number in numbers)


@pytest.mark.parametrize("is_planned", [False, True])
def test_a_replica_that_is_ready_succeeds_the_leader(is_planned: bool) -> None:
    h = three()
    leader, cold, warm = h.partition().replicas
    h.heartbeat(cold, loading=_loading(h, 0))
    if is_planned:
        h.heartbeat(leader, wants_shutdown=True)
    else:
        h.kill(leader)
    assert (h.partition().leader, h.partition().isr) == (warm, (cold, warm))


def test_if_none_is_ready_the_first_in_sync_replica_leads() -> None:
    h = three()
    leader, *others = h.partition().replicas
    for broker in others:
        h.heartbeat(broker, loading=_loading(h, 0))
    h.kill(leader)
    assert h.partition().leader == others[0]


def test_a_leader_stays_when_a_follower_is_killed() -> None:
    h = three()
    leader, _, last = h.partition().replicas
    h.heartbeat(leader, loading=_loading(h, 0))
    h.kill(last)
    assert h.partition().leader == leader


def test_partitions_with_the_same_replicas_get_their_own_successors() -> None:
    h = Harness()
    h.start(1, 2, 3)
    h.create("t", 12)
    replicas = h.partition().replicas
    twin = next(n for n in range(1, 12) if h.partition("t", n).replicas == replicas)
    h.heartbeat(replicas[1], loading=_loading(h, 0))
    h.kill(replicas[0])
    assert (h.partition().leader, h.partition("t", twin).leader) == (replicas[2], replicas[1])


def test_a_preferred_leader_gets_its_partition_back_when_it_is_ready() -> None:
    h = three()
    preferred = h.partition().leader
    h.kill(preferred)
    h.start(preferred)
    h.alter((1, 2, 3))
    for loading in (_loading(h, 0), _loading(h, 1)):
        assert h.partition().leader != preferred
        for _ in range(30):
            h.now += 0.5
            for broker in (1, 2, 3):
                if asked := h.heartbeat(broker, loading=loading).hand_over:
                    h.resign(broker, asked)
            h.commit(h.controller.tick(h.now))
    assert h.partition().leader == preferred
