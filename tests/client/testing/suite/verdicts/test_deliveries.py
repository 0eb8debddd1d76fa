"""The judge knows a record's fate, and says why."""

from __future__ import annotations

from collections.abc import Callable, Sequence

import pytest

from pegel.protocol.errors import ErrorCode
from pegel.testing.suite.messages.events import Log
from pegel.testing.suite.verdicts.deliveries import Deliveries
from tests.client.testing.suite.histories import Story


def said(findings: Sequence[object]) -> str:
    return "\n".join(map(str, findings))


def test_where_all_is_well_there_is_nothing_to_say() -> None:
    story = Story()
    story.write(b"1", b"2")
    story.read(0, b"1", b"2")
    story.commit(2)
    found = story.deliveries
    assert found.acknowledged == [b"1", b"2"]
    assert not found.problems
    assert not found.hints
    assert [found.unread, found.uncommitted, found.read_again] == [[], [], []]
    assert "billing committed offset 2 of orders-0" in str(found)


def test_what_is_sent_again_is_doubled_and_what_is_equal_is_not() -> None:
    story = Story()
    story.write(b"1")
    story.write(b"1")
    assert not story.deliveries.doubled, "it was sent twice"
    story.write(b"2", heard=False)
    story.write(b"2")
    (found,) = story.deliveries.doubled
    assert (found.topic, found.partition, found.value) == ("orders", 0, b"2")
    assert "at 2 and 3" in str(found)
    assert "the response to its write never came" in str(found)


def test_a_retry_behind_what_was_sent_later_is_out_of_order() -> None:
    story = Story()
    story.write(b"1", error=ErrorCode.NOT_ENOUGH_REPLICAS)
    story.write(b"2")
    story.write(b"1")
    (found,) = story.deliveries.reordered
    assert found.value == b"1"
    assert "behind '2'" in str(found)
    assert "NOT_ENOUGH_REPLICAS" in str(found)


def test_what_was_acknowledged_and_is_gone_names_the_fault() -> None:
    story = Story()
    story.write(b"1", acks=1)
    story.history.note(story.now + 1, "broker 2 killed", is_fault=True)
    story.logs["orders", 0].clear()
    (found,) = story.deliveries.lost
    assert "by its leader alone (acks=1)" in str(found)
    assert "broker 2 killed" in str(found)


def test_retention_loses_only_what_nobody_had_read() -> None:
    story = Story()
    story.write(b"1", b"2")
    story.read(0, b"1")
    story.starts["orders", 0] = 2
    (found,) = story.deliveries.lost
    assert "'2' was deleted unread (retention)" in str(found)


def test_a_refused_write_that_nobody_repeats_is_told() -> None:
    story = Story()
    story.write(b"1", error=ErrorCode.MESSAGE_TOO_LARGE)
    story.write(b"2", there=False, heard=False)
    first, second = map(str, story.deliveries.refused)
    assert first.startswith(
        "orders-0: '1' was not written (MESSAGE_TOO_LARGE), and given up after 1 attempt"
    )
    assert "'2' was not written (the response to its write never came)" in second


def test_a_group_that_commits_too_much_skips_and_too_little_reads_again() -> None:
    story = Story()
    story.write(b"1", b"2", b"3")
    story.read(0, b"1")
    story.commit(2)
    assert "billing committed offset 2, and nobody read '2' at 1" in said(story.deliveries.skipped)
    story.read(0, b"1", b"2", b"3")
    story.commit(3, error=ErrorCode.REBALANCE_IN_PROGRESS)
    found = story.deliveries
    assert not found.skipped
    assert "'1' at 0 was read 2 times" in said(found.read_again)
    assert "'3' at 2 was read and not committed" in said(found.uncommitted)


def test_the_time_line_stays_short() -> None:
    story = Story()
    for i in range(100):
        story.write(b"%d" % i)
    lines = str(story.deliveries).splitlines()
    assert len(lines) == 25
    assert "76 more events" in lines[6]
    assert lines[-1] == " 100.000 s shop wrote '99' to orders-0 at 99"


# -- nobody is accused who has done nothing wrong


def _sent_equal_records(story: Story) -> None:
    """Two in one batch, whose answer is lost: one write, no second try."""
    story.write(b"1", b"1", heard=False)


def _two_producers_share_a_name(story: Story) -> None:
    """Most clients have one name for all producers; one of these two has to try again."""
    story.write(b"1", client="rdkafka/1", error=ErrorCode.NOT_ENOUGH_REPLICAS)
    story.write(b"2", client="rdkafka/2")
    story.write(b"1", client="rdkafka/1")


def _made_the_same_record_after_a_restart(story: Story) -> None:
    """Its time is that of the order that it was made from."""
    story.write(b"1", heard=False)
    story.restart()
    story.write(b"1")


def _wrote_the_record_anew_after_a_failure(story: Story) -> None:
    """With the time of the second try in it."""
    story.write(b'{"order": 7, "at": "2026-12-21T06:10:00Z"}', at=1, error=ErrorCode.INVALID_RECORD)
    story.restart()
    story.write(b'{"order": 7, "at": "2026-12-21T06:10:02Z"}', at=2)


def _put_aside_what_failed(story: Story) -> None:
    story.write(b"1", error=ErrorCode.INVALID_RECORD)
    story.write(b"1", topic="failed-orders")


def _deleted_the_topic(story: Story) -> None:
    story.write(b"1", b"2", b"3")
    story.read()
    story.commit(3)
    story.delete_topic()
    story.write(b"4", b"5")


def _deleted_the_records(story: Story) -> None:
    story.write(b"1", b"2")
    story.delete_records(2)


def _compacted(story: Story) -> None:
    story.compacted.add("orders")
    story.write(b"1", b"2", key=b"k")
    story.logs["orders", 0].pop(0)


def _began_at_the_end(story: Story) -> None:
    """As auto.offset.reset=latest says, or after a seek."""
    story.write(b"1", b"2", b"3")
    story.read(2)
    story.commit(3)


def _a_tool_set_the_offset(story: Story) -> None:
    story.write(b"1", b"2", b"3")
    story.commit(3, client="admin", member="")


def _replayed_on_purpose(story: Story) -> None:
    story.write(b"1", b"2", b"3")
    story.join()
    story.read()
    story.commit(3)
    story.read(0)
    story.commit(1)


def _aborted_on_purpose(story: Story) -> None:
    story.write(b"1", in_transaction=True, producer=1)
    story.aborted["orders", 0].add(0)
    story.end("till", committed=False)


def _repeated_an_aborted_transaction(story: Story) -> None:
    """With the same times, so the records are equal, and both are in the log."""
    story.write(b"1", in_transaction=True, producer=1, heard=False)
    story.aborted["orders", 0].add(0)
    story.end("till", committed=False)
    story.write(b"1", in_transaction=True, producer=1)
    story.end("till")


@pytest.mark.parametrize("happens", [
    _sent_equal_records, _two_producers_share_a_name, _made_the_same_record_after_a_restart,
    _wrote_the_record_anew_after_a_failure, _put_aside_what_failed, _deleted_the_topic,
    _deleted_the_records, _compacted, _began_at_the_end, _a_tool_set_the_offset,
    _replayed_on_purpose, _aborted_on_purpose, _repeated_an_aborted_transaction,
])  # fmt: skip
def test_nobody_is_accused_who(happens: Callable[[Story], None]) -> None:
    story = Story()
    happens(story)
    assert not story.deliveries.problems


def test_before_a_record_is_called_missing_somebody_makes_sure() -> None:
    story, asked = Story(), []
    story.write(b"1", b"2")
    first = story.deliveries

    def make_sure() -> Deliveries:
        asked.append(1)
        return first

    stale = Deliveries(story.history, {("orders", 0): Log(0, [])}, make_sure)
    assert not stale.unread
    assert not asked, "a program may ask that all the time"
    assert not stale.problems
    assert not stale.lost
    assert asked == [1]


def test_what_compaction_cannot_have_taken_is_lost() -> None:
    story = Story()
    story.compacted.add("orders")
    story.write(b"1", b"2", acks=1)
    story.logs["orders", 0].pop()
    assert "'2' was acknowledged by its leader alone" in said(story.deliveries.lost)


def test_offsets_of_a_transaction_count_from_its_end_on() -> None:
    story = Story()
    story.write(b"1", b"2")
    story.read()
    story.commit(1, transaction="till")
    assert len(story.deliveries.uncommitted) == 2
    story.end("till")
    assert len(story.deliveries.uncommitted) == 1
    story.commit(2, transaction="till")
    story.end("till", committed=False)
    assert len(story.deliveries.uncommitted) == 1


def test_where_there_is_too_much_to_be_noted_offsets_still_are(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr("pegel.testing.suite.verdicts.history.NOTED_BYTES_MAX", 100)
    story = Story()
    story.write(b"1")
    story.write(*(b"%d" % i for i in range(2, 50)))
    story.read()
    story.commit(49)
    assert not story.deliveries.problems
    assert not story.deliveries.unread
    assert "more events are left out" in str(story.deliveries)
