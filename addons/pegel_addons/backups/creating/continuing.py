"""Compares the end of a backup with the cluster's logs, before a new backup builds on it."""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Mapping

from pegel.batches import BatchFetcher
from pegel.client import AsyncClient
from pegel.errors import CorruptResponseError, PegelError
from pegel.types import TopicPartition
from pegel_addons.backups.creating.copies import Copy
from pegel_addons.backups.storage.choice import Part
from pegel_addons.backups.storage.format import Extent
from pegel_addons.backups.storage.inventory import Inventory
from pegel_addons.backups.storage.stored import batches_of
from pegel_tools.copying.proof import Mark, Proof, has_records, prove


async def prove_copies(
    client: AsyncClient,
    inventory: Inventory,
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
    await asyncio.to_thread(_read_marks, inventory, copies, unmarked)
    stored = {tp: mark for tp in ends if (mark := copies[tp.topic].marks.get(tp.partition))}
    marks = {tp: mark for tp, mark in stored.items() if mark.end > extents[tp].start}
    proofs = dict.fromkeys(ends, Proof.SAME) | await require_proofs(client, marks)
    for tp, end in ends.items():
        # A backup leaves out aborted batches, so it has nothing for the offsets after its mark.
        after = marks[tp].end if tp in marks else extents[tp].start
        if proofs[tp] is Proof.DIFFERENT:
            continue
        try:
            if await has_records(BatchFetcher(client), tp, after, end):
                proofs[tp] = Proof.DIFFERENT
        except CorruptResponseError:
            proofs[tp] = Proof.UNKNOWN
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


def _read_marks(
    inventory: Inventory, copies: Mapping[str, Copy], wanted: set[TopicPartition]
) -> None:
    """Find the last stored batch of these partitions. Blocks."""
    last_parts: dict[TopicPartition, Part] = {}
    for file in inventory.sound_files(newest_first=True) if wanted else ():
        for piece in file.pieces:
            tp = TopicPartition(piece.topic, piece.partition)
            if tp in wanted and piece.copy == copies[tp.topic].began and piece.size:
                # After pruning, a newer file may have older pieces.
                if tp not in last_parts or piece.end > last_parts[tp].piece.end:
                    last_parts[tp] = Part(file.number, piece)
                if piece.end == copies[tp.topic].ends[tp.partition]:
                    wanted.remove(tp)
        if not wanted:
            break
    for tp, part in last_parts.items():
        (last,) = deque(batches_of(inventory.store, [part]), maxlen=1)
        copies[tp.topic].marks[tp.partition] = Mark.of(last.header)
