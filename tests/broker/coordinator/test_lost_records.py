"""Which deletions a coordinator counts as a group's loss, and which only look like one."""

from __future__ import annotations

import pytest

from pegel.monitoring.lag import LagTrend, Unread
from pegel_broker.coordinator.group.lost_records import REPORTED_SECONDS, LostRecords

END, NOW = 1_000, 5_000.0


def watch(*looks, kept_for=86_400, markers=0):
    """Each look is (committed offset, log start offset). Record n was written at second n."""
    lost = LostRecords()
    for committed, start in looks:
        first = max(committed + markers, start)
        losses = lost.watch(("g", "t"), 0, committed, start)
        losses.note(committed, start, Unread(first, END - first, first), NOW, kept_for)
    return losses


@pytest.mark.parametrize(
    ("looks", "options", "lost"),
    [
        pytest.param([(10, 0), (10, 50), (10, 80), (10, 80)], {}, 70, id="dead"),
        pytest.param([(10, 80), (10, 80)], {}, 70, id="new coordinator"),
        pytest.param([(10, 0), (10, 11), (10, 11)], {}, 1, id="one record"),
        pytest.param([(10, 0), (55, 50), (85, 80)], {"kept_for": 60}, 65, id="slow, skips at once"),
        pytest.param([(10, 0), (12, 50), (55, 50)], {"kept_for": 60}, 38, id="slow, skips later"),
        pytest.param([(10, 0), (50, 50), (50, 80), (80, 80)], {}, 0, id="deletes what it has read"),
        pytest.param([(10, 0), (10, 15), (10, 15)], {"markers": 5}, 0, id="aborted records"),
        pytest.param([(10, 11), (10, 11)], {}, 0, id="marker and new coordinator"),
        pytest.param([(90, 50), (0, 50), (0, 50), (60, 50)], {}, 0, id="rewind"),
        pytest.param([(60, 0), (70, 50), (80, 50)], {"kept_for": 60}, 0, id="just in time"),
    ],
)
def test_what_is_lost(looks, options, lost):
    assert watch(*looks, **options).records == lost


@pytest.mark.parametrize(("committed", "lost"), [(10, 40), (50, 0)])
def test_a_loss_is_forgotten_only_after_the_group_has_moved_on(committed, lost):
    losses = watch((10, 50), (10, 50), (committed, 50))
    assert losses.records == 40
    losses.note(committed, 50, Unread(50, 0, None), NOW + REPORTED_SECONDS, 60)
    assert losses.records == lost


def test_a_deletion_is_no_progress():
    assert watch((10, 0), (10, 50), (10, 80)).unread_since == 10
    trend = LagTrend()
    trend.note(100, 0)
    trend.note(60, 5, deleted=40)
    assert trend.catch_up_seconds() is None
    trend.note(30, 10, deleted=40)
    assert trend.catch_up_seconds() == 5
