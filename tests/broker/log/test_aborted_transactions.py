"""Aborted transactions that Apache Kafka has recorded are known as long as their records exist."""

from __future__ import annotations

import struct

from dev.support.compaction_history import marker
from dev.support.logs import NOW, PATH, TOPIC_ID, Harness, config, reopen, settle
from pegel.protocol.record_batch import encode_batch
from pegel_broker.log.producers.aborted_transactions import aborted_within, entries_below

INDEX = f"{PATH}/t-0/{0:020d}.txnindex"


def entry(producer: int, first: int, last: int, stable: int) -> bytes:
    """An entry of version 0; ``last`` is the marker's offset."""
    return struct.pack(">hqqqq", 0, producer, first, last, stable)


def test_a_fetch_finds_the_aborted_transactions_in_its_range() -> None:
    # Producer 7 from 2 to 9, and within that producer 8 from 4 to 6; then 7 again.
    entries = entry(8, 4, 6, 2) + entry(7, 2, 9, 10) + entry(7, 12, 15, 16)
    for start, end, expected in (
        (0, 2, []),
        (0, 3, [(7, 2)]),
        (0, 5, [(8, 4), (7, 2)]),
        (7, 12, [(7, 2)]),
        (9, 13, [(7, 2), (7, 12)]),
        (10, 12, []),
        (16, 99, []),
    ):
        assert aborted_within(entries, start, end) == expected, (start, end)
    assert entries_below(entries, 16) == entries_below(entries + b"torn", 99) == entries
    assert entries_below(entries, 15) == entries[:68]
    assert entries_below(entries, 6) == b""


async def test_truncated_transactions_are_forgotten() -> None:
    harness = Harness()
    manager = await harness.manager(config())
    log = manager.create("t", 0, TOPIC_ID)
    for first, producer in ((0, 7), (2, 8)):
        log.append_as_follower(
            encode_batch(
                [b"x"],
                timestamps=NOW,
                base_offset=first,
                leader_epoch=0,
                producer_id=producer,
                producer_epoch=0,
                base_sequence=0,
                transactional=True,
            )
        )
        log.append_as_follower(marker(first + 1, 0, producer, commit=False))
    await settle(log)
    await manager.close()
    harness.disk.write_file(INDEX, entry(7, 0, 1, 2) + entry(8, 2, 3, 4))
    manager, log = await reopen(harness.disk)
    assert log.aborted_from(0)(4) == [(7, 0), (8, 2)]
    await log.truncate_to(3)
    assert log.aborted_from(0)(4) == [(7, 0)]
    await manager.close()
    assert harness.disk.read_file(INDEX) == entry(7, 0, 1, 2)


async def test_a_damaged_entry_takes_the_log_offline_and_the_file_stays_as_it_is() -> None:
    harness = Harness()
    manager = await harness.manager(config())
    log = manager.create("t", 0, TOPIC_ID)
    for offset in range(6):
        log.append_as_follower(marker(offset, 0, 7, commit=False))
    await manager.close()
    damaged = entry(7, 0, 1, 2) + entry(7, 2, 0, 4) + entry(7, 4, 5, 6)
    harness.disk.write_file(INDEX, damaged)
    _, log = await reopen(harness.disk)
    assert INDEX in str(log.offline)
    assert harness.disk.read_file(INDEX) == damaged
