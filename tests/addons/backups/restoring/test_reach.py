"""A restore to a time has each topic as it was then, or fails before it writes."""

from __future__ import annotations

import time
from dataclasses import replace
from pathlib import Path
from random import Random

import pytest

from pegel.protocol.record_batch.encode import encode_batch
from pegel_addons.backups.restoring.source import find_topics
from pegel_addons.backups.storage.contents import next_number
from pegel_addons.backups.storage.format import (
    BackupError,
    Extent,
    Moment,
    TopicBackup,
    encode,
    time_text,
)
from pegel_addons.backups.storage.stores import DirectoryStore
from pegel_addons.backups.storage.writing import DataWriter
from tests.addons.backups.cluster import back_up, new_cluster

T0 = 1_700_000_000_000
COMPACT = {"cleanup.policy": "compact"}


def at(offset: int) -> int:
    """The time of the record with this offset."""
    return T0 + 10_000 * offset


async def save(store, offsets, end, *, since=0, start=0, copy=1, settings=COMPACT, **more) -> None:
    """A backup of a log that ends at ``end``, and has these offsets from ``since`` on."""
    epoch, topic_id = more.pop("epoch", 0), more.pop("topic_id", "id")
    batches = [
        bytes(encode_batch([b"v"], timestamps=at(n), base_offset=n, leader_epoch=epoch))
        for n in offsets
    ]
    writer = DataWriter(store, next_number(store))
    await writer.add(("t", topic_id, copy), 0, max(since, start), end, batches)
    await writer.flush()
    topic = TopicBackup("t", topic_id, copy, 1, settings, (Extent(start, end),))
    taken = at(end) - 5_000
    moment = replace(Moment("c", taken, taken, writer.last_file, (topic,), {}, (), (), ()), **more)
    store.create(moment.path, [encode(moment)])


def offsets_at(store, until_ms: int) -> list[int]:
    _, (topic,) = find_topics(store, until_ms, ["t"])
    return [batch.header.base_offset for batch in topic.partitions[0].batches()]


@pytest.fixture
def store(tmp_path: Path) -> DirectoryStore:
    return DirectoryStore(str(tmp_path), create=True)


@pytest.mark.parametrize("seed", range(30))
async def test_a_table_is_as_it_was_at_the_time_or_not_restored(store, seed: int) -> None:
    random = Random(seed)
    log = [(random.randrange(4), random.random() < 0.7) for _ in range(12)]  # key, has a value

    def table(offsets):
        return {key: n for key, n in {log[n][0]: n for n in offsets}.items() if log[n][1]}

    cleaned, is_copied_again = random.randrange(12), random.random() < 0.6
    newest = set({log[n][0]: n for n in range(cleaned)}.values())
    kept = {n for n in newest if log[n][1] or not is_copied_again} | set(range(cleaned, 12))
    await save(store, range(4), 4)
    since = 0 if is_copied_again else 4
    await save(store, sorted(kept - set(range(since))), 12, since=since, copy=1 + is_copied_again)
    for last in range(4, 12):
        if last == 11 or kept >= set(range(4, last + 2)):
            assert table(offsets_at(store, at(last))) == table(range(last + 1))
        elif not kept >= set(range(4, last + 1)):
            with pytest.raises(BackupError, match="t: compaction had removed"):
                offsets_at(store, at(last))


@pytest.mark.parametrize(
    ("offsets", "later", "why"),
    [
        (range(8), {"topic_id": "new", "copy": 2}, "deleted before"),
        (range(4, 8), {"since": 4, "topics": ()}, "deleted before"),
        (range(8), {"copy": 2, "epoch": 1}, "truncated before"),
        (range(4, 8), {"since": 4, "behind": (("t", 0, at(4)),)}, "unavailable during"),
        (range(7, 8), {"start": 7, "settings": {}}, "retention had deleted"),
        (range(5, 8), {"start": 5}, "retention had deleted"),  # Offset 4 may be a tombstone.
    ],
)
async def test_a_refusal_names_the_times_that_can_be_restored(store, offsets, later, why) -> None:
    await save(store, range(4), 4, settings=later.get("settings", COMPACT))
    await save(store, offsets, 8, **later)
    with pytest.raises(BackupError, match=f"t: {why}") as refusal:
        offsets_at(store, at(5))
    assert all(f"--until {time_text(at(end) - 5_000)}" in str(refusal.value) for end in (4, 8))
    assert offsets_at(store, at(4) - 5_000) == [0, 1, 2, 3]


async def test_retention_of_older_records_is_no_obstacle(store) -> None:
    await save(store, range(4), 4, settings={})
    await save(store, range(5, 8), 8, start=5, settings={})
    assert offsets_at(store, at(6)) == [0, 1, 2, 3, 5, 6]


async def test_a_time_before_the_oldest_record_or_after_the_last_backup_is_refused(store) -> None:
    await save(store, range(5, 8), 8, start=5, settings={})
    assert offsets_at(store, at(5)) == [5]
    for until_ms in at(3), at(9):
        with pytest.raises(BackupError, match=f"--until {time_text(at(8) - 5_000)}"):
            offsets_at(store, until_ms)


async def test_a_time_before_all_records_is_no_empty_restore(store) -> None:
    await save(store, range(4), 4, settings={})
    assert len(find_topics(store, at(0), [])[1]) == 1
    with pytest.raises(BackupError, match=f"no record from before .* {time_text(at(4) - 5_000)}"):
        find_topics(store, at(0) - 1, [])


async def test_an_aborted_transaction_does_not_look_like_compaction(tmp_path) -> None:
    async with new_cluster() as client:
        await client.create_topic("t", partitions=1, config=COMPACT)
        async with client.producer(transactional_id="one") as producer:
            await producer.begin_transaction()
            await producer.send("t", b"aborted", key=b"k")
            await producer.flush()
            await producer.abort_transaction()
        until_ms = time.time_ns() // 1_000_000
        await client.send_many("t", [b"later"], keys=[b"k"], timestamps=[until_ms + 10_000])
        while (await back_up(client, tmp_path)).moment.taken_ms <= until_ms:
            pass
    _, topics = find_topics(DirectoryStore(str(tmp_path)), until_ms, [])
    assert [list(topic.partitions[0].batches()) for topic in topics] == [[]]
