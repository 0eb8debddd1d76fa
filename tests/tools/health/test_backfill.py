"""Old timestamps alone do not show that a group has stopped keeping up."""

import pytest

from dev.simulation.cluster.story import story
from pegel_tools.health import health
from pegel_tools.health.diagnosis import diagnose_group, find_all_problems
from pegel_tools.health.unchecked import Gaps

LONG = 8.0
PLACE = ("t", 0)


def _backfill(told, count):
    for _ in range(count):
        told.run(told.client.send("t", b"old", timestamp=1_000))


def _look(told):
    """The simulated nodes have no metrics, so they look at the lag only when told to."""
    for machine in told.cluster.nodes.values():
        told.cluster.complete(machine.loop, machine.node.components().group_lag.look(), 10.0)


def _kinds(told):
    return [problem.kind for problem in told.run(find_all_problems(told.client, 9.0))]


@pytest.mark.parametrize("is_watched", [True, False])
def test_only_a_group_that_leaves_old_records_unread_is_named(monkeypatch, is_watched):
    monkeypatch.setattr(health, "UNREAD_SECONDS", LONG)
    with story() as told:
        for offset in range(3):
            _backfill(told, 1)
            told.run(told.client.admin.alter_group_offsets("g", {PLACE: offset}))
            told.pass_time(LONG / 4)
            if is_watched:
                _look(told)
            assert _kinds(told) == []
        told.pass_time(LONG)
        assert _kinds(told) == ["group behind"]


def test_the_coordinator_tells_a_rested_group_from_a_slow_one(monkeypatch):
    monkeypatch.setattr(health, "UNREAD_SECONDS", LONG)
    with story() as told:
        told.run(told.client.admin.alter_group_offsets("g", {PLACE: 0}))
        told.pass_time(LONG)
        _look(told)
        _backfill(told, 5)
        assert _kinds(told) == [], "its offset is old, but the records have just arrived"
        _look(told)
        told.pass_time(LONG)
        told.run(told.client.admin.alter_group_offsets("g", {PLACE: 1}))
        assert _kinds(told) == ["group behind"], "its offset is new, but the records have waited"


def test_explain_does_not_call_a_consumer_of_a_backfill_slow():
    async def explain():
        async with told.client.consumer("t", group="g", commit="manual") as consumer:
            await consumer.wait_for_assignment(20)
            return await diagnose_group(told.client, "g", 9.0, Gaps())

    with story() as told:
        _backfill(told, 3)
        told.run(told.client.admin.alter_group_offsets("g", {PLACE: 1}))
        _, (found,) = told.run(explain())
        assert found.text == "nothing holds the group up; 2 records behind"
