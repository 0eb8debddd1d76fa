"""Compares single records with their copies, where the marks of a position are not enough.

That shows whether the source still has what was copied, where the two logs part if it does not, and
whether a copy's records beyond its position are the mirror's own.
"""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import aclosing
from dataclasses import replace
from typing import NamedTuple

from pegel.batches import BatchFetcher
from pegel.client import AsyncClient
from pegel.errors import PegelError
from pegel.protocol.record_batch import CorruptBatchError, decode_batch
from pegel.types import TopicPartition
from pegel_addons.mirror.progress.comparing import content_of
from pegel_addons.mirror.progress.ledger import MapEnd, OffsetMap
from pegel_addons.mirror.progress.offset_map import Pair, Side
from pegel_addons.mirror.progress.positions import Position, cut_back, found_again, repeating
from pegel_addons.mirror.progress.source import copy_of
from pegel_addons.mirror.routing.routes import Route
from pegel_tools.copying.asking import each
from pegel_tools.copying.proof import PROBE_BYTES, Bounds, Mark, Proof, bounds_of, headers_at, prove


class _Found(NamedTuple):
    offset: int
    content: bytes
    batch: Mark


class _Parting(NamedTuple):
    """What a search has found.

    Attributes:
        common: the last batch of the source that is known to be in the copy.
        is_exact: all records that were looked at after it are known to differ.
        is_cut: some record differs.
    """

    common: Mark | None = None
    is_exact: bool = True
    is_cut: bool = False


class History:
    """Of a route's source. All partitions are those of the source."""

    def __init__(self, source: AsyncClient, destination: AsyncClient, route: Route) -> None:
        self._source, self._destination, self._route = source, destination, route

    async def prove(
        self,
        positions: Mapping[TopicPartition, Position],
        bounds: Mapping[TopicPartition, Bounds] | None = None,
    ) -> dict[TopicPartition, Proof | PegelError]:
        """Whether each log is the one that was read; ``bounds`` and errors as for ``prove``."""
        known = await bounds_of(self._source, positions) if bounds is None else bounds
        marks = {tp: p.source_mark for tp, p in positions.items() if p.source_mark is not None}
        proofs = await prove(self._source, marks, known)
        offsets = OffsetMap(self._destination, self._route)

        async def by_records(tp: TopicPartition) -> Proof | PegelError:
            try:
                if tp not in marks:
                    return await self._compare_last_records(tp, positions[tp], known[tp])
                # Compaction can remove the batch that would have shown a cut, but leaves others.
                parting = await self._search(tp, positions[tp], known[tp], offsets)
            except PegelError as error:
                if error.retriable:
                    raise
                return error
            return Proof.DIFFERENT if parting.is_cut else Proof.UNKNOWN

        others = [tp for tp in positions if proofs.get(tp, Proof.UNKNOWN) is Proof.UNKNOWN]
        return proofs | dict(zip(others, await each(others, by_records), strict=True))

    async def rewind(self, tp: TopicPartition, position: Position, now_ms: int) -> Position:
        """Where to continue in a log that was cut back: after the last batch of both sides."""
        bounds = (await bounds_of(self._source, [tp]))[tp]
        offsets = OffsetMap(self._destination, self._route)
        common, is_exact, _ = await self._search(tp, position, bounds, offsets)
        return cut_back(position, common, bounds.start, now_ms, is_exact=is_exact)

    async def find_again(
        self, tp: TopicPartition, position: Position, mapped: MapEnd, now_ms: int
    ) -> Position | None:
        """The position after later ones were lost; ``None`` if the logs do not confirm ``mapped``.

        The offset map is committed together with the records, so it says where they came from. But
        it may describe an earlier copy or source of the same name, so the records are compared.
        """
        copy, (generation, end) = copy_of(self._route, tp), mapped
        # A new generation means that the source was cut back or replaced. But a position that has
        # copied nothing may only stand in for a lost one, with a generation of its own.
        if position.records != 0 and generation != position.generation:
            return None
        if (marker := (await headers_at(self._destination, {copy: end.copy})).get(copy)) is None:
            return None
        copy_mark = Mark.of_commit(end.copy, marker.producer_id)
        if (await prove(self._destination, {copy: copy_mark}))[copy] is not Proof.SAME:
            return None
        found = replace(position, generation=generation, offset=end.source, end=end)
        bounds = (await bounds_of(self._source, [tp]))[tp]
        offsets = OffsetMap(self._destination, self._route)
        common, is_exact, is_cut = await self._search(tp, found, bounds, offsets)
        # If no record is left to compare, only a stored position ties the map to these topics.
        if is_cut or (common is None and generation != position.generation):
            return None
        found = replace(found, source_mark=common, copy_mark=copy_mark)
        found = found_again(position, found, bounds.start, now_ms)
        # Only committed records are copied, so a source that has fewer now was cut back.
        if bounds.stable < end.source:
            return cut_back(found, common, bounds.start, now_ms, is_exact=is_exact)
        return found

    async def repeat(
        self, tp: TopicPartition, position: Position, mapped: Pair, now_ms: int
    ) -> Position | None:
        """Where to go on if the copy is deleted up to ``mapped``; ``None`` if the source is too.

        No record can confirm the map then, and repeating records is better than skipping some.
        """
        start = (await BatchFetcher(self._source).starts([tp]))[tp]
        return repeating(position, mapped.copy, now_ms) if start < mapped.source else None

    async def _search(
        self, tp: TopicPartition, position: Position, bounds: Bounds, offsets: OffsetMap
    ) -> _Parting:
        """A binary search that compares single records with their copies.

        Those that the offset map or the copy no longer has are mostly old, so it looks further on.
        """
        copy, parting = copy_of(self._route, tp), _Parting()
        low, high = bounds.start, min(position.end.source, bounds.stable)
        while low < high:
            middle = (low + high) // 2
            if (ours := await _first_record(self._source, tp, middle, high)) is None:
                high = middle
                continue
            there = await offsets.translate(copy, position, ours.offset, Side.SOURCE)
            proof = Proof.UNKNOWN if there is None else await self._compare(ours, copy, there)
            if proof is Proof.DIFFERENT:
                high, parting = middle, parting._replace(is_cut=True)
            elif proof is Proof.SAME:
                low, parting = ours.batch.end, parting._replace(common=ours.batch, is_exact=True)
            else:
                low, parting = ours.batch.end, parting._replace(is_exact=False)
        return parting

    async def _compare_last_records(
        self, tp: TopicPartition, position: Position, bounds: Bounds
    ) -> Proof:
        """The proof for a position without marks."""
        end = position.end
        if position.offset > bounds.end:
            return Proof.DIFFERENT
        if not end.source:
            return Proof.SAME
        # After an incident, the two ends may not belong to the same record.
        if position.incident or not position.newest_ms or end.source > bounds.stable:
            return Proof.UNKNOWN
        if (ours := await _first_record(self._source, tp, end.source - 1, end.source)) is None:
            return Proof.UNKNOWN
        return await self._compare(ours, copy_of(self._route, tp), end.copy - 1)

    async def _compare(self, ours: _Found, copy: TopicPartition, offset: int) -> Proof:
        stable = (await BatchFetcher(self._destination).ends([copy]))[copy]
        theirs = await _first_record(self._destination, copy, offset, min(offset + 1, stable))
        if theirs is None:
            return Proof.UNKNOWN
        return Proof.SAME if theirs.content == ours.content else Proof.DIFFERENT


async def _first_record(
    client: AsyncClient, tp: TopicPartition, start: int, end: int
) -> _Found | None:
    """The first committed record between two offsets that can be decoded."""
    async with aclosing(BatchFetcher(client).read(tp, start, end, max_bytes=PROBE_BYTES)) as log:
        async for batch in log:
            try:
                records = decode_batch(batch.data, check=False).records()
            except CorruptBatchError:
                continue
            for record in records:
                if start <= record.offset < end:
                    return _Found(record.offset, content_of(record), Mark.of(batch.header))
    return None
