"""Old timestamps alone do not show that a group has stopped keeping up."""

from dev.simulation.cluster.story import story
from pegel.admin.types import PartitionLag
from pegel_broker.monitoring.metrics.group_lag import INTERVAL
from pegel_tools.health.collecting.examination import diagnose_group, find_all_problems
from pegel_tools.health.collecting.gaps import Gaps
from pegel_tools.health.judging.checks import groups as checks
from pegel_tools.health.judging.checks.groups import GroupState, group_problems

LONG = 3 * INTERVAL
PLACE = ("t", 0)


def _backfill(told, count):
    for _ in range(count):
        told.run(told.client.send("t", b"old", timestamp=1_000))


def _commit(told, offset):
    told.run(told.client.admin.alter_group_offsets("g", {PLACE: offset}))


def _begin(told):
    """The group has read everything, and its coordinator has noticed the group."""
    _commit(told, 0)
    told.pass_time(INTERVAL + 1.0)


def _said(told):
    problems = told.run(find_all_problems(told.client, 9.0))
    return [problem.text.partition(":")[0] for problem in problems]


def test_only_a_group_that_leaves_old_records_unread_is_named(monkeypatch):
    monkeypatch.setattr(checks, "UNREAD_SECONDS", LONG)
    with story() as told:
        _begin(told)
        for offset in range(3):
            _backfill(told, 1)
            _commit(told, offset)
            told.pass_time(LONG / 4)
            assert _said(told) == []
        told.pass_time(LONG)
        assert _said(told) == ["group g does not keep up with t"]


def test_the_coordinator_tells_a_rested_group_from_a_slow_one(monkeypatch):
    monkeypatch.setattr(checks, "UNREAD_SECONDS", LONG)
    with story() as told:
        _begin(told)
        told.pass_time(LONG)
        _backfill(told, 5)
        assert _said(told) == [], "its offset is old, but the records have just arrived"
        told.pass_time(LONG + INTERVAL)
        _commit(told, 1)
        assert _said(told) == ["group g does not keep up with t"], "the records have waited"


def test_groups_are_named_with_a_reservation_if_only_timestamps_are_known():
    """Apache Kafka tells no waits, and no coordinator knows those from before its start."""
    lags = [PartitionLag("t", 0, None, 0, 9, 9, 3_600.0)]
    running, stopped = group_problems([GroupState("a", 2, lags), GroupState("b", 0, lags)])
    begins = "has unread records in t: the oldest is 60 min old by its timestamp"
    why = "2 members, stuck or too slow, unless it is reading a backlog"
    assert running.text == f"group a {begins} ({why})"
    assert stopped.text == f"group b {begins} (no consumer is running)"
    assert running.kind == stopped.kind == "group behind"


def test_explain_does_not_call_a_consumer_of_a_backfill_slow():
    async def explain():
        async with told.client.consumer("t", group="g", commit="manual") as consumer:
            await consumer.wait_for_assignment(20)
            await told.client.send("t", b"old", timestamp=1_000)
            return await diagnose_group(told.client, "g", 9.0, Gaps())

    with story() as told:
        _begin(told)
        _, (found,) = told.run(explain())
        assert found.text == "nothing holds the group up; 1 record behind"
