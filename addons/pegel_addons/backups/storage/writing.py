"""Collects what was read into data files of a limited size."""

from __future__ import annotations

import asyncio
import zlib
from dataclasses import replace

from pegel.protocol.record_batch.compression import Buffer
from pegel_addons.backups.storage.format import (
    DataFile,
    Piece,
    batches_path,
    checksum,
    encode,
    index_path,
)
from pegel_addons.backups.storage.stores import Store

FILE_BYTES = 16 << 20


class _Open:
    """What one partition has in the file that is being collected."""

    def __init__(self, key: tuple[str, str, int, int], start: int) -> None:
        self.key = key
        self.start = self.end = start
        self.buffers: list[Buffer] = []


class DataWriter:
    """Writes data files from ``number`` on; each one is complete when its description exists."""

    def __init__(self, store: Store, number: int, file_bytes: int = FILE_BYTES) -> None:
        self._store, self._next, self._file_bytes = store, number, file_bytes
        self._open: dict[tuple[str, str, int, int], _Open] = {}
        self._size = 0
        self.last_file = 0  # the newest file that is complete
        self.complete_ms = 0  # for the next files, as in ``DataFile``

    async def add(
        self,
        topic: tuple[str, str, int],
        partition: int,
        start: int,
        end: int,
        buffers: list[memoryview],
    ) -> None:
        """Everything from ``start`` to ``end`` of a partition; ``topic``: name, id and copy."""
        key = (*topic, partition)
        piece = self._open.get(key)
        if piece is None:
            piece = self._open[key] = _Open(key, start)
        assert piece.end == start
        piece.end = end
        piece.buffers += buffers
        self._size += sum(map(len, buffers))
        if self._size >= self._file_bytes:
            await self.flush()

    async def flush(self) -> None:
        """Write what was collected, if there is anything."""
        if not self._open:
            return
        contents = [
            (Piece(*key, piece.start, piece.end, position=0, size=0), piece.buffers)
            for key, piece in self._open.items()
        ]
        self._open, self._size = {}, 0
        number, self._next = self._next, self._next + 1
        await asyncio.to_thread(write_data_file, self._store, number, contents, self.complete_ms)
        self.last_file = number


def write_data_file(
    store: Store, number: int, contents: list[tuple[Piece, list[Buffer]]], complete_ms: int = 0
) -> None:
    """Write pieces with their checked batches, which determine positions and sizes. Blocks."""
    pieces, buffers, position = [], [], 0
    # In the order of a restore, which reads neighbours with one request.
    for piece, batches in sorted(contents, key=lambda one: (one[0].key, one[0].start)):
        size = sum(map(len, batches))
        crc = 0
        for buffer in batches:
            crc = zlib.crc32(buffer, crc)
        pieces.append(replace(piece, position=position, size=size, crc=crc))
        buffers += batches
        position += size
    file = DataFile(
        number, position, checksum(buffers), tuple(pieces), complete_ms, is_checked=True
    )
    store.create(batches_path(number), buffers)
    store.create(index_path(number), [encode(file)])
