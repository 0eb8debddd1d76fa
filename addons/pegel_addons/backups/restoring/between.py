"""Keeps transactions whole in a restore to a time between two backups. Pure.

Each log ends at its first batch with a later timestamp, which can fall between the markers of one
transaction. Such a transaction is left out, and so are the later ones of its producer.
"""

from __future__ import annotations

import math
from collections.abc import Iterable, Iterator
from typing import NamedTuple

from pegel.batches import Batch
from pegel.protocol.record_batch.batch import BatchHeader
from pegel_addons.backups.storage.batches import Cut
from pegel_tools.copying.proof import is_commit

_Key = tuple[str, int]  # topic and partition


class Commit(NamedTuple):
    """A commit marker. ``is_in_time``: it is before the end of the restored log.

    ``written_ms``: the time of the transaction's last batch in this log, which is before all its
    markers. That tells apart the transactions of old clients, which share one epoch. It is None if
    the transaction has an epoch of its own (KIP-890), or is the first one after the earlier backup.
    """

    key: _Key
    offset: int
    producer_id: int
    epoch: int
    time_ms: int
    written_ms: int | None
    is_in_time: bool


def commits_in(key: _Key, batches: Iterable[Batch], cut: Cut) -> Iterator[Commit]:
    """The commits of records in a log after the earlier backup."""
    last: dict[int, BatchHeader | None] = dict.fromkeys(cut.left_out)
    for batch in batches:
        header, producer = batch.header, batch.header.producer_id
        if header.base_offset < cut.sure_until or not header.is_transactional:
            continue
        if not header.is_control:
            last[producer] = header
        elif producer in last:
            written, epoch = last.pop(producer), header.producer_epoch
            if is_commit(batch):
                yield Commit(
                    key,
                    header.base_offset,
                    producer,
                    epoch,
                    header.newest_ms,
                    written.newest_ms if written and written.producer_epoch == epoch else None,
                    is_in_time=header.base_offset < cut.offset,
                )


def whole_commits(commits: Iterable[Commit]) -> dict[_Key, dict[int, int]]:
    """By partition and producer, the offset of the last marker of a transaction that is whole."""
    newest_first = sorted(commits, key=lambda one: (one.epoch, one.time_ms), reverse=True)
    # By producer, the epoch and time from which markers may belong to a transaction left out.
    limits: dict[int, tuple[float, float]] = {}
    no_limit = (math.inf, math.inf)

    def leave_out(one: Commit) -> None:
        since = -math.inf if one.written_ms is None else min(one.written_ms, one.time_ms)
        limits[one.producer_id] = min(limits.get(one.producer_id, no_limit), (one.epoch, since))

    for one in newest_first:
        if not one.is_in_time:
            leave_out(one)
    whole: dict[_Key, dict[int, int]] = {}
    for one in newest_first:
        if (one.epoch, one.time_ms) >= limits.get(one.producer_id, no_limit):
            leave_out(one)
        else:
            last = whole.setdefault(one.key, {})
            last[one.producer_id] = max(one.offset, last.get(one.producer_id, -1))
    return whole
