"""The tables of ``pegel groups describe`` for a share group: what is left, and who works on it."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING

from pegel.text.plurals import counted
from pegel_addons.queues.cli.job_counts import (
    dead_letter_topic,
    last_error,
    progress_document,
    waiting,
)
from pegel_tools.cli.shared.output import echo, highlight, print_table
from pegel_tools.cli.shared.times import show_seconds

if TYPE_CHECKING:
    from pegel.admin.types import GroupDescription, PartitionLag


class ShareGroupView:
    def describe_lag(self, records: int) -> str:
        return f"{counted(records, 'job')} left"

    def print_tables(self, group: GroupDescription, lags: Sequence[PartitionLag]) -> None:
        print_share_group(group, lags)

    def partition_document(self, lag: PartitionLag) -> Mapping[str, object]:
        return progress_document(lag)


def print_share_group(group: GroupDescription, lags: Sequence[PartitionLag]) -> None:
    if lags:
        columns = ["topic", "partition", "start", "end", "left"]
        columns += ["waiting", "taken", "retrying", "given up", "oldest"]
        print_table(columns, [_partition(lag) for lag in lags], right=range(1, 10), keys=2)
    if group.members:
        names = group.member_names()
        held = Counter[str]()
        for lag in lags:
            held.update({} if lag.progress is None else lag.progress.held)
        known = any(lag.progress is not None for lag in lags)
        rows = [
            [
                names[m.member_id],
                m.host,
                m.epoch,
                len(m.partitions),
                held[m.member_id] if known else None,
            ]
            for m in group.members
        ]
        columns = ["member", "host", "epoch", "partitions", "in progress"]
        print_table(columns, rows, right=(2, 3, 4))
    if error := last_error(lags):
        echo(f"the last error was {error}")
    if topic := dead_letter_topic(lags):
        echo(f"`pegel topics dead-letters {topic}` lists the jobs that were given up")


def _partition(lag: PartitionLag) -> list[object]:
    oldest = "" if lag.seconds is None or not lag.records else show_seconds(lag.seconds)
    progress = lag.progress
    return [
        lag.topic,
        lag.partition,
        "none" if lag.committed is None else lag.committed.offset,
        lag.end_offset,
        highlight(str(lag.records), "yellow") if lag.records else lag.records,
        waiting(lag),
        None if progress is None else progress.taken,
        None if progress is None else progress.retrying,
        None if progress is None else progress.given_up + progress.rejected,
        highlight("no leader", "red") if lag.end_offset is None else oldest,
    ]
