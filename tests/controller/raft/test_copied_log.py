"""A copied log supports only a candidate that is behind no voter."""

from __future__ import annotations

from itertools import permutations
from random import Random

import pytest

from pegel_controller.raft.log_view import Entry, EntryKind
from pegel_controller.raft.node import RaftNode
from pegel_controller.raft.options import RaftOptions
from pegel_controller.raft.ready import HardState
from tests.controller.raft.wire import Wire


@pytest.mark.parametrize("order", list(permutations((1, 2, 3))))
@pytest.mark.parametrize(
    ("copies", "longest"), [({1}, 2), ({1, 3}, 2), ({1, 2, 3}, 2), ({1}, 3), ({1, 2}, 3)]
)
def test_the_longest_log_wins_whoever_campaigns_first(order, copies, longest):
    wire = Wire(lambda _: HardState())
    for n in 1, 2, 3:
        length = 3 if n == longest else 1
        entries = [Entry(index + 1, 1, EntryKind.COMMAND, b"") for index in range(length)]
        stored = {"hard_state": HardState(1, None, 0), "entries": entries, "is_copy": n in copies}
        wire.nodes[n] = RaftNode(n, (1, 2, 3), Random(n), RaftOptions(), 0.0, **stored)
    for now, n in enumerate(order * 2, 10):
        wire.tick(n, now)
        wire.deliver_among((1, 2, 3), now)
        if any(node.is_leader for node in wire.nodes.values()):
            break
    assert wire.nodes[longest].is_leader
    assert not any(node.is_copy for node in wire.nodes.values())
