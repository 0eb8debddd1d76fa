"""The safeguards of Pegel's consumer; ``dev.simulation.cluster.safeguards`` explains the rows."""

from __future__ import annotations

from typing import NamedTuple


class Row(NamedTuple):
    """``test``: in ``tests/client/consumer``. ``seed``: where the search for a failure begins."""

    name: str
    where: str
    old: str
    new: str
    test: str
    seed: int


ROWS = [
    Row(
        "a new group commits where it starts",
        "pegel.consumer.group_offsets:GroupOffsets.start_at",
        "self._save_start(tp, start)",
        "pass",
        "test_every_record.py::test_a_restart_continues_where_the_group_began[consumer]",
        1,
    ),
    Row(
        "a consumer starts where the partitions ended when it was opened",
        "pegel.consumer.starts:StartPoints.start",
        "else self._ends.get(tp, LATEST)",
        "else LATEST",
        "test_every_record.py::test_latest_is_the_moment_at_which_the_consumer_was_opened",
        1,
    ),
    Row(
        "a group reads an added partition from its beginning",
        "pegel.consumer.starts:StartPoints.start",
        "EARLIEST if self._is_added(tp) else ",
        "",
        "test_every_record.py::test_added_partitions_are_read_from_their_beginning",
        6,
    ),
    Row(
        "a group reads the records that retention has left",
        "pegel.consumer.positions:Positions._replace",
        "EARLIEST if keeps_offsets else ",
        "",
        "test_every_record.py::test_a_group_reads_the_records_that_retention_has_left",
        6,
    ),
    Row(
        "a commit in a callback leaves out an unfinished batch",
        "pegel.consumer.consumer:Consumer.commit",
        "processed=group.is_in_hook",
        "processed=False",
        "test_every_record.py::test_a_commit_in_on_revoked_leaves_out_the_batch_that_failed",
        111,
    ),
    Row(
        "a commit from before a revocation does not set the group back",
        "pegel.consumer.group_offsets:GroupOffsets.commit",
        " if not self._is_outdated(tp, at.offset)",
        "",
        "test_every_record.py::test_a_commit_after_a_revocation_does_not_set_the_group_back",
        166,
    ),
    Row(
        "a partition that the program assigns starts at its committed offset",
        "pegel.consumer.consumer:Consumer.assign",
        "isinstance(self._group, StandaloneGroup)",
        "False",
        "test_every_record.py::test_assign_continues_at_the_committed_offset",
        1,
    ),
    Row(
        "a group commits past aborted records",
        "pegel.consumer.fetch_buffer:FetchBuffer._read",
        "state.position != before",
        "False",
        "test_every_record.py::test_a_group_has_no_lag_behind_an_aborted_transaction",
        1,
    ),
    Row(
        "automatic commits wait for the first transaction",
        "pegel.consumer.commit_hold:CommitHold._check",
        "self._transaction_wait()",
        "0",
        "test_in_transactions.py::test_the_first_transaction_includes_what_was_gathered_for_it",
        131,
    ),
    Row(
        "a rebalance waits for an open transaction",
        "pegel.consumer.group:GroupSession._waits_for_transaction",
        "self._progress.in_transaction",
        "False",
        "test_in_transactions.py::test_a_rebalance_waits_for_a_transaction_that_reads_on",
        131,
    ),
    Row(
        "a transaction fails if what it gathered was revoked",
        "pegel.consumer.progress:Progress.on_revoked",
        " or self._reader is BY_HAND",
        "",
        "test_in_transactions.py::test_a_transaction_fails_if_another_member_got_what_was_gathered",
        131,
    ),
    Row(
        "a reader with a backlog rests for a callback",
        "pegel.consumer.group:GroupSession.is_ready",
        " or self._step_needs_rest",
        "",
        "test_backlog.py::test_a_busy_member_with_a_hook_takes_partitions_over",
        136,
    ),
    Row(
        "partitions take turns in a consumer's buffer",
        "pegel.consumer.fetch_buffer:FetchBuffer._take",
        "ready.end_turn(state)",
        "pass",
        "test_backlog.py::test_a_quiet_partition_is_read_beside_busy_ones[none]",
        11,
    ),
    Row(
        "a callback's error is raised by the read that runs it",
        "pegel.consumer.hooks:ReaderWork.run",
        "await work()",
        "await asyncio.gather(work(), return_exceptions=True)",
        "test_backlog.py::"
        "test_any_error_of_a_hook_reaches_the_reader_and_the_member_goes_on[TimeoutError]",
        6,
    ),
    Row(
        "a callback cannot end its reader's loop silently",
        "pegel.consumer.hooks:call_hook",
        "task.cancelling() > cancellations",
        "True",
        "test_backlog.py::"
        "test_any_error_of_a_hook_reaches_the_reader_and_the_member_goes_on[CancelledError]",
        6,
    ),
]
