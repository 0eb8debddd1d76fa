"""Where a backup begins to read, and what it keeps of a partition that is unavailable."""

from dataclasses import replace
from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from pegel import TopicPartition
from pegel_addons.backups.creating.copies import copies
from pegel_addons.backups.creating.copying import Copying
from pegel_addons.backups.creating.snapshot import TopicNow
from pegel_addons.backups.storage.choice import Coverage
from pegel_addons.backups.storage.format import (
    PARTLY_LOST_MS,
    DataFile,
    Extent,
    Moment,
    Piece,
    TopicBackup,
)
from pegel_tools.copying.proof import Mark, Proof
from pegel_tools.copying.settings import TopicSettings

FIRST, SECOND = TopicPartition("t", 0), TopicPartition("t", 1)
COPY, THEN, NOW = 100, 200, 300
OLD, NEW, MARK = Extent(2, 10), Extent(3, 15), Mark.of_commit(9, 1)
SAVED = TopicBackup("t", "id", COPY, 2, {"own": "1"}, (OLD, OLD), {"cleanup.policy": "compact"})
LAST = Moment(
    "cluster", THEN, THEN, 1, (SAVED,), {}, (), (), (), marks=((*FIRST, MARK), (*SECOND, MARK))
)


async def decided(
    extents, *, last=LAST, newer=(), proof=Proof.SAME, stored=((2, 10),), now_ms=NOW
) -> Copying:
    """``proof`` is that of the first partition, and ``stored`` what is left of the second."""
    partitions = [SimpleNamespace(partition=number, replicas=[1, 2]) for number in (0, 1)]
    description = SimpleNamespace(name="t", topic_id="id", partitions=partitions)
    topic = TopicNow(description, TopicSettings(SAVED.settings, SAVED.inherited))
    coverage = Coverage(newer)
    coverage.add(("t", COPY, 0), OLD.start, OLD.end)
    for start, end in stored:
        coverage.add(("t", COPY, 1), start, end)
    earlier = SimpleNamespace(
        last=last, copies=copies(last, newer), inventory=None, coverage=coverage
    )
    copying = Copying([topic], extents, earlier, now_ms)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(f"{Copying.__module__}.prove_copies", AsyncMock(return_value={FIRST: proof}))
        await copying.continue_earlier(None)
    return copying


async def test_only_new_records_are_read():
    copying = await decided({FIRST: NEW, SECOND: OLD})
    assert (copying.wanted(), copying.marks) == ({FIRST: (10, 15)}, {FIRST: MARK, SECOND: MARK})
    assert copying.described() == (replace(SAVED, partitions=(NEW, OLD)),)
    assert copying.again == copying.missed == copying.behind == {}


async def test_records_that_have_expired_since_the_last_backup_are_counted():
    assert (await decided({FIRST: Extent(10, 15), SECOND: Extent(12, 15)})).missed == {SECOND: 2}


@pytest.mark.parametrize("proof", Proof)
async def test_an_unavailable_partition_keeps_its_records(proof):
    copying = await decided({FIRST: NEW}, proof=proof)
    (topic,) = copying.described()
    assert (topic.partitions, copying.behind, copying.marks[SECOND]) == (
        (NEW, OLD),
        {SECOND: THEN},
        MARK,
    )
    if proof is Proof.SAME:
        assert (topic.copy, copying.carried, copying.wanted()) == (COPY, {}, {FIRST: (10, 15)})
    else:
        assert (topic.copy, copying.carried[SECOND].began, copying.wanted()) == (
            NOW,
            COPY,
            {FIRST: (3, 15)},
        )


async def test_it_stays_as_old_as_it_was():
    copying = await decided({FIRST: NEW}, last=replace(LAST, behind=((*SECOND, 150),)))
    assert copying.behind == {SECOND: 150}


@pytest.mark.parametrize(
    ("stored", "kept", "complete_ms", "marks"),
    [
        ([(0, 6), (8, 10)], Extent(2, 6), PARTLY_LOST_MS, {}),
        ([(2, 4), (8, 10)], Extent(8, 10), PARTLY_LOST_MS, {SECOND: MARK}),
        ([], Extent(0, 0), 0, {}),
    ],
)
async def test_after_a_loss_it_keeps_its_longest_range(stored, kept, complete_ms, marks):
    copying = await decided({FIRST: NEW}, stored=stored)
    assert copying.described()[0].partitions == (NEW, kept)
    assert (list(copying.again), copying.behind, copying.marks) == (
        ["t"],
        {SECOND: complete_ms},
        marks,
    )


@pytest.mark.parametrize("change", [{"topic_id": "earlier"}, {"partitions": (OLD,)}, {"name": "u"}])
async def test_a_new_partition_has_nothing_to_keep(change):
    copying = await decided(
        {FIRST: NEW}, last=replace(LAST, topics=(replace(SAVED, **change),), marks=())
    )
    assert (copying.described()[0].partitions[1], copying.behind) == (Extent(0, 0), {SECOND: 0})
    assert copying.missed == ({} if "partitions" in change else {FIRST: 3})


async def test_an_interrupted_copy_is_not_continued_without_all_partitions():
    newer = [DataFile(2, 1, "", (Piece("t", "id", 250, 0, start=3, end=12, position=0, size=1),))]
    copying = await decided({FIRST: NEW, SECOND: NEW}, newer=newer)
    assert copying.wanted() == {FIRST: (12, 15), SECOND: (3, 15)}
    copying = await decided({FIRST: NEW}, newer=newer, now_ms=0)  # the clock was set back, too
    assert copying.described() == (replace(SAVED, copy=251, partitions=(NEW, OLD)),)
    assert copying.carried[SECOND].began == COPY
