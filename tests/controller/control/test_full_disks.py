"""A broker with a full disk does not lead if another replica has space."""

from __future__ import annotations

import pytest

from tests.controller.control.harness import Harness, three


def _settle(h: Harness, full: set[int]) -> None:
    """Long enough for rebalancing, while every broker resigns as requested."""
    for _ in range(30):
        h.now += 0.5
        for broker in (1, 2, 3):
            asked = h.heartbeat(broker, disk_full=broker in full).hand_over
            if asked:
                h.resign(broker, asked)
        h.commit(h.controller.tick(h.now))


@pytest.mark.parametrize("balanced", ["true", "false"])
def test_a_leader_with_a_full_disk_resigns_and_leads_again_with_space(balanced: str) -> None:
    h = three()
    h.controller.proposed.static = {"auto.leader.rebalance.enable": balanced}
    first = h.partition().leader
    _settle(h, {first})
    second = h.partition().leader
    assert second not in {first, -1}
    assert set(h.partition().isr) == {1, 2, 3}, "it is in sync as before"
    _settle(h, {first, second})
    third = h.partition().leader
    assert {first, second, third} == {1, 2, 3}
    epoch = h.partition().leader_epoch
    _settle(h, {1, 2, 3})
    assert (h.partition().leader, h.partition().leader_epoch) == (third, epoch), "none is better"
    _settle(h, set())
    assert h.partition().leader == (first if balanced == "true" else third)
