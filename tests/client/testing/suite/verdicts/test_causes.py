"""The first line of a report names the mistake, in words that help whoever made it.

Each is a recorded history, as short as it can be. With real clients and brokers some of them are in
``test_mistakes.py``.
"""

from __future__ import annotations

from collections.abc import Callable

import pytest

from pegel.addons.queues.job import Outcome
from pegel.protocol.errors import ErrorCode
from pegel.testing.suite.messages.events import Occasion
from tests.client.testing.suite.histories import Story

CASES: list[tuple[Callable[[Story], None], str]] = []


def first_line(says: str) -> Callable[[Callable[[Story], None]], None]:
    def add(happens: Callable[[Story], None]) -> None:
        CASES.append((happens, says))

    return add


# -- producers


@first_line("nothing was ever written in this test; a producer that ends without flush()")
def ends_without_flush(story: Story) -> None:
    story.want()


@first_line("it was sent again (the response to its write never came) by a producer that is not")
def is_not_idempotent(story: Story) -> None:
    story.write(b"1", heard=False)
    story.write(b"1")


@first_line("enable.idempotence=true keeps the order")
def reorders(story: Story) -> None:
    story.write(b"1", error=ErrorCode.NOT_ENOUGH_REPLICAS)
    story.write(b"2")
    story.write(b"1")


@first_line("nobody was asked to acknowledge it (acks=0)")
def asks_for_no_acknowledgement(story: Story) -> None:
    story.write(b"1", acks=0)
    story.logs["orders", 0].clear()


@first_line("acknowledged by its leader alone (acks=1) at 0 and is gone (broker 1 killed)")
def asks_the_leader_alone(story: Story) -> None:
    story.write(b"1", acks=1)
    story.fault("broker 1 killed", Occasion.BROKER_FAULT)
    story.logs["orders", 0].clear()


@first_line("(MESSAGE_TOO_LARGE), and given up after 1 attempt; the program was told")
def ignores_the_error(story: Story) -> None:
    story.write(b"1", error=ErrorCode.MESSAGE_TOO_LARGE)


@first_line("'1' was sent again after 2 s, before its first write was answered")
def takes_silence_for_failure(story: Story) -> None:
    story.now = 4.0
    story.write(b"1", at=1000)
    story.write(b"1", at=3000)


@first_line("two producers use the transactional id 'till' at the same time")
def shares_a_transactional_id(story: Story) -> None:
    story.take("till")
    story.take("till")
    story.write(b"1", client="till", producer=1, in_transaction=True)
    story.end("till", error=ErrorCode.PRODUCER_FENCED)


@first_line("two producers use the transactional id 'till' at the same time")
def shares_it_and_cannot_write(story: Story) -> None:
    story.take("till")
    story.take("till")
    story.write(b"1", error=ErrorCode.INVALID_PRODUCER_EPOCH, transaction="till")


@first_line("nothing was ever written in this test: ValueError: out of stock")
def ends_before_it_writes(story: Story) -> None:
    story.want()
    story.restart("ValueError: out of stock")


@first_line("and never ended it: no read_committed consumer gets the record")
def does_not_end_its_transaction(story: Story) -> None:
    story.take("till")
    story.write(b"1", producer=1, in_transaction=True)


# -- consumers


@first_line("billing had committed offset 1 of orders-0 before, and will not read again")
def commits_before_it_writes(story: Story) -> None:
    story.write(b"1")
    story.read()
    story.commit(1)
    story.write(b"7", topic="bills", error=ErrorCode.INVALID_RECORD)


@first_line("the program died right after billing had committed offset 1 of orders-0")
def commits_before_it_works(story: Story) -> None:
    story.write(b"1")
    story.read()
    story.commit(1)
    story.restart(killed=True)


@first_line("commit() without offsets commits everything that poll() has returned")
def commits_the_batch_at_the_first_record(story: Story) -> None:
    story.write(b"1", b"2", b"3")
    story.read()
    story.commit(3)
    story.restart(killed=True)


@first_line(
    "till lost its partitions in a rebalance when billing had committed offset 1 of orders-0"
)
def keeps_work_in_memory(story: Story) -> None:
    story.write(b"1")
    story.join()
    story.read()
    story.commit(1)
    story.rebalance()


@first_line(
    "orders-0: the offset of billing went back from 3 to 1: till committed for a partition that "
    "belongs to desk since the last rebalance"
)
def commits_for_another_member(story: Story) -> None:
    story.write(b"1", b"2", b"3")
    story.join("till", "a")
    story.read(client="till")
    story.join("till", "a", generation=2, owns=())
    story.join("desk", "b", generation=2)
    story.read(client="desk")
    story.commit(3, client="desk", member="b")
    story.commit(1, client="till", member="a")


@first_line("till did not call poll() for 2 s (max.poll.interval.ms)")
def works_too_long(story: Story) -> None:
    story.write(b"1")
    story.join(poll_seconds=2)
    story.read()
    story.leave()
    story.commit(1, error=ErrorCode.UNKNOWN_MEMBER_ID, member="")
    story.restart()
    story.join("till/2", "n", generation=2)
    story.read(client="till/2")


@first_line("till sent no heartbeat for 8 s, longer than session.timeout.ms (6 s)")
def blocks_its_event_loop(story: Story) -> None:
    story.write(b"1")
    story.join(session_seconds=6)
    story.read()
    story.now += 7
    story.commit(1, error=ErrorCode.UNKNOWN_MEMBER_ID)
    story.join(generation=3)
    story.read()


@first_line("billing read orders-0 and never committed an offset")
def never_commits(story: Story) -> None:
    story.write(b"1")
    story.join()
    story.read()
    story.restart()
    story.join(generation=2)
    story.read()


@first_line("'1' at 0 was read 2 times: Kafka delivers at least once")
def takes_each_record_for_a_new_one(story: Story) -> None:
    story.write(b"1")
    story.read()
    story.read()


@first_line("billing committed offset 3, and nobody read '2' at 1")
def commits_what_it_has_not_read(story: Story) -> None:
    story.write(b"1", b"2", b"3")
    story.read(0, b"1")
    story.commit(3)


@first_line("billing committed offset 1 of orders-0, the offset of the last record read")
def commits_the_last_in_place_of_the_next(story: Story) -> None:
    story.write(b"1", b"2")
    story.read()
    story.commit(1)


@first_line("an older offset after a newer one")
def commits_out_of_order(story: Story) -> None:
    story.write(b"1", b"2", b"3")
    story.join()
    story.read()
    story.commit(3)
    story.commit(1)


@first_line("(auto.offset.reset=latest): earliest begins with the first one")
def begins_at_the_end(story: Story) -> None:
    story.write(b"1", b"2")
    story.read(2)


@first_line("billing committed its offsets outside of the transaction")
def commits_outside_of_the_transaction(story: Story) -> None:
    story.write(b"1")
    story.read()
    story.write(b"7", topic="bills", client="till", producer=1, in_transaction=True)
    story.commit(1)
    story.end("till")


@first_line("till aborted a transaction and read on")
def does_not_go_back_after_an_abort(story: Story) -> None:
    story.write(b"1", b"2")
    story.read()
    story.write(b"7", topic="bills", client="till", error=ErrorCode.INVALID_RECORD)
    story.end("till", committed=False)
    story.commit(2, transaction="till")
    story.end("till")


@first_line("Pass the consumer's group metadata to send_offsets_to_transaction()")
def does_not_say_which_member_it_is(story: Story) -> None:
    story.write(b"1")
    story.join()
    story.read()
    story.join(generation=2)
    story.commit(1, transaction="till", member="")
    story.end("till")


@first_line("isolation.level=read_committed leaves it out")
def reads_what_was_aborted(story: Story) -> None:
    """Its own commits have nothing to do with the transactions of the shop."""
    story.write(b"1", in_transaction=True, producer=1)
    story.aborted["orders", 0].add(0)
    story.end("till", committed=False)
    story.read(committed_only=False)
    story.commit(1)


@first_line("the program ends each time that it reads orders-0 at 0")
def cannot_pass_a_record(story: Story) -> None:
    story.write(b"no order", at=0)
    for _ in range(4):
        story.read()
        story.restart()


# -- workers of share groups


@first_line("the program died right after billing had accepted the job at 0 of orders-0")
def accepts_before_the_work(story: Story) -> None:
    story.write(b"1")
    story.get(0)
    story.settle(0)
    story.passed(1)
    story.restart(killed=True)


@first_line(
    "'1' at 0 is not done, and no worker of billing gets it any more: it was delivered 2 times"
)
def cannot_do_a_job(story: Story) -> None:
    story.write(b"1")
    for deliveries in (1, 2):
        story.get(0, deliveries=deliveries)
        story.settle(0, Outcome.RELEASE)
    story.passed(1)


@first_line("no worker of billing got '1' at 0: the group began after it")
def begins_a_queue_at_the_end(story: Story) -> None:
    story.write(b"1", b"2")
    story.get(1)
    story.settle(1)
    story.passed(2)


@first_line(
    "worker worked on the job at 0 of orders-0 for 41 s, and its lock had expired after 30 s"
)
def works_longer_than_the_lock(story: Story) -> None:
    story.write(b"1")
    story.get(0)
    story.now += 40
    story.settle(0, error=ErrorCode.INVALID_RECORD_STATE)


@first_line("worker got jobs of orders-0 and never acknowledged them")
def never_acknowledges(story: Story) -> None:
    story.write(b"1")
    story.get(0)
    story.history.note(story.now, "billing is not done", about=Occasion.GROUP_NOT_DONE)


@first_line("worker rejected the job at 0 of orders-0, so nobody gets it any more")
def rejects_what_may_be_done_later(story: Story) -> None:
    story.write(b"1")
    story.get(0)
    story.settle(0, Outcome.REJECT)
    story.passed(1)


@pytest.mark.parametrize(
    ("happens", "says"), [pytest.param(*case, id=case[0].__name__) for case in CASES]
)
def test_the_first_line_names_the_mistake(happens: Callable[[Story], None], says: str) -> None:
    story = Story()
    happens(story)
    assert says in story.deliveries.cause


def test_a_test_that_fails_for_another_reason_hears_nothing() -> None:
    """Its consumer has read, and had no time to commit."""
    story = Story()
    story.write(b"1")
    story.join()
    story.read()
    assert not story.deliveries.cause


def test_a_rebalance_that_the_test_asked_for_is_no_cause_by_itself() -> None:
    story = Story()
    story.write(b"1")
    story.join()
    story.read()
    story.commit(1)
    story.fault("group billing rebalances", Occasion.REBALANCE_ASKED)
    story.rebalance()
    assert not story.deliveries.cause
    assert "!! possible cause: till lost its partitions in a rebalance" in str(story.deliveries)


def test_it_comes_before_records_that_were_read_again() -> None:
    story = Story()
    story.write(b"1", b"2", b"3")
    story.join()
    story.read()
    story.commit(1)
    story.fault("group billing rebalances", Occasion.REBALANCE_ASKED)
    story.rebalance()
    story.join()
    story.read(1)
    assert story.deliveries.cause.startswith("possible cause: till lost its partitions")
    assert str(story.deliveries).count("possible cause") == 1


def test_a_cluster_that_is_too_small_is_named_if_that_took_long() -> None:
    for seconds, is_cause in ((1, False), (30, True)):
        story = Story()
        story.write(b"1")
        fault = "broker 1 killed"
        story.fault(fault, Occasion.IRREPLACEABLE_BROKER_FAULT)
        story.history.note(story.now + seconds, fault, about=Occasion.FAULT_OVER)
        assert ("takes three brokers" in story.deliveries.cause) == is_cause


def test_a_program_may_die_after_its_transaction() -> None:
    story = Story()
    story.write(b"1")
    story.read()
    story.write(b"7", topic="bills", client="till", producer=1, in_transaction=True)
    story.commit(1, transaction="till")
    story.end("till")
    story.restart(killed=True)
    assert not story.deliveries.cause


def test_there_are_ten_known_ones_and_more() -> None:
    assert len(CASES) >= 20
