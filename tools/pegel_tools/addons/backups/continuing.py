"""Compares the end of a backup with the cluster's logs, before a new backup builds on it."""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Mapping

from pegel.batches import BatchFetcher
from pegel.client import AsyncClient
from pegel.errors import PegelError
from pegel.types import TopicPartition
from pegel_tools.addons.backups.choice import Part
from pegel_tools.addons.backups.contents import each_data_file
from pegel_tools.addons.backups.copies import Copy
from pegel_tools.addons.backups.format import Extent
from pegel_tools.addons.backups.stored import batches_of
from pegel_tools.addons.backups.stores import Store
from pegel_tools.copying.proof import Mark, Proof, has_records, prove


async def prove_copies(
    client: AsyncClient,
    store: Store,
    copies: Mapping[str, Copy],
    extents: Mapping[TopicPartition, Extent],
) -> dict[TopicPartition, Proof]:
    """For each partition whose log still has some of what was backed up; adds missing marks."""
    ends = {
        tp: end
        for name, copy in copies.items()
        for number, end in copy.ends.items()
        if extents[tp := TopicPartition(name, number)].start < end
    }
    unmarked = {tp for tp in ends if tp.partition not in copies[tp.topic].marks}
    await asyncio.to_thread(_read_marks, store, copies, unmarked)
    stored = {tp: mark for tp in ends if (mark := copies[tp.topic].marks.get(tp.partition))}
    marks = {tp: mark for tp, mark in stored.items() if mark.end > extents[tp].start}
    proofs = dict.fromkeys(ends, Proof.SAME) | await require_proofs(client, marks)
    for tp, end in ends.items():
        # A backup leaves out aborted batches, so it has nothing for the offsets after its mark.
        after = marks[tp].end if tp in marks else extents[tp].start
        if proofs[tp] is not Proof.DIFFERENT and await has_records(
            BatchFetcher(client), tp, after, end
        ):
            proofs[tp] = Proof.DIFFERENT
    return proofs


async def require_proofs(
    client: AsyncClient, marks: Mapping[TopicPartition, Mark]
) -> dict[TopicPartition, Proof]:
    """Like ``prove``, but raises the error of a partition that may not be read."""
    proofs = {}
    for tp, proof in (await prove(client, marks)).items():
        if isinstance(proof, PegelError):
            raise proof
        proofs[tp] = proof
    return proofs


def _read_marks(store: Store, copies: Mapping[str, Copy], wanted: set[TopicPartition]) -> None:
    """Find the last stored batch of these partitions. Blocks."""
    for file in each_data_file(store, newest_first=True) if wanted else ():
        for piece in file.pieces:
            tp = TopicPartition(piece.topic, piece.partition)
            if tp in wanted and piece.copy == copies[tp.topic].began and piece.size:
                (last,) = deque(batches_of(store, [Part(file.number, piece)]), maxlen=1)
                copies[tp.topic].marks[tp.partition] = Mark.of(last.header)
                wanted.remove(tp)
        if not wanted:
            return
