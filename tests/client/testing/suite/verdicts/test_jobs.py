"""The judge knows what is right for share groups: at least once, and never again once accepted."""

from __future__ import annotations

import pytest

from pegel.addons.queues.job import Outcome
from pegel.protocol.errors import ErrorCode
from pegel.testing.suite.messages.events import Acquire, Settle
from pegel.testing.suite.verdicts.jobs import Jobs
from tests.client.testing.suite.histories import Story


def test_a_correct_worker_is_not_accused() -> None:
    """It gives a job back, dies with another one, and hears too late that a third is done."""
    story = Story()
    story.write(b"1", b"2", b"3", b"4")
    story.get(0, 2)
    story.settle(0, Outcome.RELEASE)
    story.settle(1)
    story.restart()
    story.get(0, deliveries=2)
    story.get(2, deliveries=2)
    story.settle(0)
    story.settle(2, heard=False)
    story.get(3)
    story.passed(3)
    found = story.deliveries
    assert not found.problems
    assert not found.hints
    assert [one.value for one in found.read_again] == [b"1", b"3"]
    assert [one.value for one in found.uncommitted] == [b"4"]
    assert not found.unread
    assert "worker accepted the job at 1 of orders-0" in str(found)


def test_an_accepted_job_that_comes_again_is_a_problem() -> None:
    story = Story()
    story.write(b"1")
    story.get(0)
    story.settle(0, error=ErrorCode.INVALID_RECORD_STATE)
    story.get(0, deliveries=2)
    story.settle(0)
    story.passed(1)
    assert not story.deliveries.problems
    story.get(0, deliveries=3)
    (problem,) = story.deliveries.accepted_again
    assert story.deliveries.problems == [problem]
    assert str(problem) == "orders-0: the job at 0 was accepted, and delivered again"


def test_jobs_that_may_still_come_are_not_missed() -> None:
    story = Story()
    story.write(b"1", b"2")
    story.get(0)
    story.settle(0, Outcome.RELEASE)
    story.passed(0)
    assert not story.deliveries.problems


def test_a_job_that_a_worker_takes_for_a_gap_is_lost() -> None:
    story = Story()
    story.write(b"1")
    story.get(0)
    story.settle(0, Outcome.GAP)
    story.passed(1)
    (problem,) = story.deliveries.given_up
    assert problem.value == b"1"


def test_an_acknowledgement_that_a_former_leader_refuses_may_count_nevertheless() -> None:
    story = Story()
    story.write(b"1")
    story.get(0)
    story.settle(0, error=ErrorCode.NOT_LEADER_OR_FOLLOWER)
    story.passed(1)
    assert not story.deliveries.problems


def test_a_group_that_the_program_deletes_may_begin_again() -> None:
    """The brokers are not asked where such a group is."""
    story = Story()
    story.delete_group()
    assert story.history.moved == {"billing"}


def test_a_delivery_may_be_repeated_if_the_job_only_waited() -> None:
    place = "orders", 0

    def too_often(*said: Settle) -> list[str]:
        first, again = (Acquire(at, "w", "g", place, 0, 0, 2, 30.0, True) for at in (0.0, 2.0))
        begun = Settle(3.0, "w", "g", place, 0, 0, Outcome.RENEW, None)
        return list(Jobs([first, *said, again, begun], {}, {}).broken(5, {place: 0}))

    assert not too_often()
    assert too_often(Settle(1.0, "w", "g", place, 0, 0, Outcome.RENEW, None))


def test_a_release_may_be_confirmed_after_the_next_worker_has_asked_for_the_job():
    place = "orders", 0
    events = [
        Acquire(0.0, "w", "g", place, 0, 0, 1, 30.0),
        Acquire(1.0, "w", "g", place, 0, 0, 1, 30.0),
        Settle(1.1, "w", "g", place, 0, 0, Outcome.RELEASE, None, is_waiting=True),
        Settle(1.2, "w", "g", place, 0, 0, Outcome.ACCEPT, None),
    ]
    assert not list(Jobs(events, {}, {}).broken(5, {place: 0}))
    del events[2]
    assert list(Jobs(events, {}, {}).broken(5, {place: 0}))


@pytest.mark.parametrize("workers", ["abc", "aab", "abb", "aaa"])
def test_releases_that_are_confirmed_late_are_not_taken_for_those_of_the_next_delivery(workers):
    """Confirmations are late while the coordinator of the group's state cannot be reached."""
    place = "orders", 0
    failed, left, finished = workers
    events = [
        Acquire(0.0, failed, "g", place, 0, 0, 1, 30.0),
        Acquire(1.0, left, "g", place, 0, 0, 2, 30.0, True),
        Settle(2.0, failed, "g", place, 0, 0, Outcome.RELEASE, None),
        Acquire(3.0, finished, "g", place, 0, 0, 2, 30.0, True),
        Settle(4.0, left, "g", place, 0, 0, Outcome.RELEASE, None, is_waiting=True),
        Settle(5.0, finished, "g", place, 0, 0, Outcome.RENEW, None),
    ]
    assert not list(Jobs(events, {}, {}).broken(5, {place: 0}))


def test_a_renewal_concerns_the_delivery_to_the_worker_that_sends_it():
    place = "orders", 0
    events = [
        Acquire(0.0, "a", "g", place, 0, 0, 2, 30.0, True),
        Acquire(1.0, "b", "g", place, 0, 0, 2, 30.0, True),
        Settle(2.0, "a", "g", place, 0, 0, Outcome.RENEW, None),
        Settle(3.0, "b", "g", place, 0, 0, Outcome.RENEW, None),
    ]
    assert list(Jobs(events, {}, {}).broken(5, {place: 0}))
