"""When a leader gives up a silent follower, and when that may return."""

from __future__ import annotations

from pegel_broker.replication.partition.follower_links import (
    REJOIN_PAUSE_MIN,
    FollowerLinks,
    Trouble,
)
from pegel_broker.replication.partition.partition import Partition
from pegel_controller.control.probation import FORGIVEN_AFTER
from pegel_controller.metadata.image import PartitionState

LAG, SILENCE = 30.0, 3.0
WAITS = float("inf")


def links() -> FollowerLinks:
    return FollowerLinks(SILENCE, LAG)


def leader(*isr: int) -> Partition:
    """The leader of three replicas, with 5 records that follower 2 has."""
    core = Partition("t", 0, 1, lambda _broker, _epoch: True)
    core.update(0.0, PartitionState((1, 2, 3), isr, 1), 0, 0)
    core.on_fetch(0.0, 2, -1, 0, 0, 0)
    core.on_fetch(0.0, 3, -1, 0, 0, 0)
    core.on_append(0.0, 0)
    core.on_fetch(0.1, 2, -1, 5, 0, 5)
    return core


def test_a_follower_with_a_waiting_fetch_is_not_silent() -> None:
    known = links()
    known.look(100.0, {2: WAITS, 3: 97.1, 4: 96.9})
    assert known.silent == {4}


def test_a_leader_that_was_paused_does_not_give_up_its_followers() -> None:
    known = links()
    known.pauses.on_timer(100.0, due=50.0)
    known.look(100.0, {2: 50.0})
    assert not known.silent
    known.look(103.1, {2: 50.0})
    assert known.silent == {2}


def test_a_pause_of_the_leader_does_not_count_as_lag() -> None:
    core, known = leader(1, 2, 3), links()
    known.pauses.on_timer(100.0, due=0.4)
    assert core.wanted_isr(100.0, 5, LAG, links=known) is None
    assert core.wanted_isr(100.0 + LAG, 5, LAG, links=known) == (1, 2)


def test_a_disconnected_follower_is_removed_sooner_than_a_slow_one() -> None:
    core, known = leader(1, 2, 3), links()
    known.look(4.0, {2: WAITS, 3: WAITS})
    assert core.wanted_isr(4.0, 5, LAG, links=known, min_insync_replicas=2) is None
    known.look(4.0, {2: WAITS, 3: 0.5})
    assert core.wanted_isr(4.0, 5, LAG, links=known, min_insync_replicas=2) == (1, 2)
    # Nobody waits for a follower that has everything.
    assert core.wanted_isr(4.0, 0, LAG, links=known, min_insync_replicas=2) is None


def test_no_follower_needed_for_min_isr_is_removed_early() -> None:
    core, known = leader(1, 2, 3), links()
    known.look(9.0, {2: 0.5, 3: 0.5})
    for needed, wanted in ((1, (1,)), (2, None), (3, None)):
        assert core.wanted_isr(9.0, 9, LAG, links=known, min_insync_replicas=needed) == wanted
        assert core.wanted_isr(31.0, 9, LAG, links=known, min_insync_replicas=needed) == (1,)


def test_a_follower_that_cannot_write_is_removed_at_once_unless_it_is_needed() -> None:
    core, known = leader(1, 2, 3), links()
    known.full.add(3)
    assert core.wanted_isr(0.1, 5, LAG, links=known, min_insync_replicas=2) == (1, 2)
    assert core.describe_lag(0.1, 5, (1, 2), known).endswith("behind with a full disk")
    assert core.wanted_isr(0.1, 5, LAG, links=known, min_insync_replicas=3) is None
    core.on_fetch(0.1, 3, -1, 5, 0, 5)
    assert core.wanted_isr(0.1, 5, LAG, links=known) is None, "it has everything"


def test_a_follower_that_cannot_write_does_not_rejoin_while_it_lacks_records() -> None:
    """It has reached the high watermark, which would then stay where it is."""
    core, known = leader(1, 2), links()
    known.full.add(3)
    assert core.wanted_isr(0.1, 5, LAG, links=known, min_insync_replicas=2) is None
    known.full.clear()
    assert core.wanted_isr(0.1, 5, LAG, links=known, min_insync_replicas=2) == (1, 2, 3)


def fail(known: FollowerLinks, at: float) -> None:
    known.look(at, {3: at - SILENCE - 1})
    known.on_removed({3})
    known.look(at + 1, {3: WAITS})


def test_a_link_that_fails_repeatedly_is_trusted_later_each_time() -> None:
    known, pauses = links(), []
    for number in range(7):
        at = 100.0 * (number + 1)
        fail(known, at)
        pauses.append(next(s for s in range(100) if not known.trouble(3, at + 1 + s)))
    assert pauses == [0, REJOIN_PAUSE_MIN, 4, 8, 16, LAG, LAG]
    fail(known, 800.0 + FORGIVEN_AFTER)
    assert not known.trouble(3, 801.0 + FORGIVEN_AFTER)


def test_an_unreliable_follower_rejoins_if_it_is_needed() -> None:
    core, known = leader(1, 2), links()
    core.on_fetch(11.0, 3, -1, 5, 0, 5)
    fail(known, 10.0)
    fail(known, 20.0)
    assert core.wanted_isr(21.5, 5, LAG, links=known, min_insync_replicas=2) is None
    assert core.wanted_isr(21.5, 5, LAG, links=known, min_insync_replicas=3) == (1, 2, 3)
    assert core.wanted_isr(23.5, 5, LAG, links=known, min_insync_replicas=2) == (1, 2, 3)


def test_a_follower_has_one_state_that_names_its_most_pressing_trouble() -> None:
    known = links()
    fail(known, 10.0)
    assert known.trouble(3, 11.0) is None
    fail(known, 20.0)
    assert known.trouble(3, 21.0) is Trouble.ON_PROBATION
    known.slow[3] = "held up writes"
    assert known.trouble(3, 21.0) is Trouble.SLOW
    known.full.add(3)
    assert known.trouble(3, 21.0) is Trouble.FULL
    known.look(30.0, {3: 21.0})
    assert known.trouble(3, 30.0) is Trouble.SILENT
