"""A record's wait comes from the broker's clock, whatever its timestamp says."""

import pytest

from pegel.monitoring.lag import MAX_LOOKS, EndHistory, Unread
from pegel_broker.coordinator.group.waits import CATCHING_UP_SECONDS, Wait

START, LAST_YEAR = 50_000_000.0, 1_000.0


class Watch:
    """One partition, at which the coordinator looks every five seconds."""

    def __init__(self, position, reached_at=START):
        self.now, self._ends = START - 5, EndHistory()
        self.wait = Wait(position, reached_at)

    def look(self, position, end, *, written_at=LAST_YEAR, start=0):
        """Return the seconds for which the next record has waited."""
        self.now += 5
        self._ends.note(end, self.now)
        first = max(position, start)
        unread = Unread(first, end - first, written_at)
        since = self.wait.note(position, start, unread, self._ends, self.now)
        return None if since is None else self.now - since


def test_a_group_that_keeps_up_with_a_backfill_does_not_wait():
    watch = Watch(0)
    assert [watch.look(100 * n, 100 * n + 100) for n in range(4)] == [0, 5, 5, 5]


def test_the_first_record_after_a_long_rest_has_just_begun_to_wait():
    watch = Watch(7, reached_at=LAST_YEAR)
    assert [watch.look(7, 7), watch.look(7, 8), watch.look(7, 8)] == [None, 5, 10]
    assert watch.wait.arrived_at(7, watch.now) == START
    assert watch.wait.arrived_at(8, watch.now + 1) == watch.now + 1


@pytest.mark.parametrize(("written_at", "waited"), [(LAST_YEAR, 900), (START - 100, 100)])
def test_a_new_coordinator_goes_on_counting_for_a_stalled_group(written_at, waited):
    watch = Watch(7, reached_at=START - 900)
    assert [watch.look(7, 9, written_at=written_at) for _ in range(2)] == [waited, waited + 5]


def test_the_wait_in_an_unwatched_backlog_is_unknown_until_the_group_stands_still():
    watch = Watch(0)
    assert [watch.look(n, 1_000) for n in range(4)] == [0, None, None, None]
    waits = [watch.look(3, 1_000) for _ in range(13)]
    assert waits[-3:] == [None, 15 + CATCHING_UP_SECONDS, 20 + CATCHING_UP_SECONDS]


def test_a_group_that_loses_ground_in_an_unwatched_backlog_has_waited_since_the_watch_began():
    watch = Watch(0)
    assert [watch.look(n, 1_000 + 10 * n) for n in range(4)] == [0, 5, 10, 15]
    assert watch.wait.arrived_at(3, watch.now) is None


def test_a_wait_rises_steadily_through_deletions_and_beyond_the_detailed_history():
    watch = Watch(0)
    watch.look(0, 0)
    waits = [watch.look(0, n * n, start=max(0, n - 900)) for n in range(1, 4 * MAX_LOOKS)]
    assert waits == [5 * n for n in range(1, 4 * MAX_LOOKS)]
