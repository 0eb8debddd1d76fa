"""Reads the small pieces of many partitions with few requests. Calls block.

A restore goes partition by partition, whereas a data file has a piece of each partition. So the
small pieces are divided into groups, in the order in which they are needed, and a group's pieces
that lie close together in a file are read with one request.
"""

from __future__ import annotations

import threading
from collections.abc import Iterable, Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor

from pegel_addons.backups.storage.choice import Part
from pegel_addons.backups.storage.contents import REQUESTS_AT_ONCE
from pegel_addons.backups.storage.format import batches_path
from pegel_addons.backups.storage.stores import Store

_SMALL_BYTES = 256 << 10
_GROUP_BYTES = 16 << 20
_GROUPS_KEPT = 2
_REQUEST_BYTES = 2 << 20
# Reading this much that nobody needs is cheaper than another request.
_GAP_BYTES = 32 << 10


class SmallPieces:
    """The small ones among ``parts``, which are needed roughly in that order. Thread-safe."""

    def __init__(self, store: Store, parts: Iterable[Part]) -> None:
        self._store = store
        self._groups: list[list[Part]] = [[]]
        self._group_of: dict[Part, int] = {}
        self._loaded: dict[int, Mapping[Part, bytes]] = {}
        self._lock = threading.Lock()
        size = 0
        for part in parts:
            if not 0 < part.piece.size <= _SMALL_BYTES:
                continue
            if size >= _GROUP_BYTES:
                self._groups.append([])
                size = 0
            size += part.piece.size
            self._groups[-1].append(part)
            self._group_of[part] = len(self._groups) - 1

    def contents(self, parts: Iterable[Part]) -> Iterator[tuple[Part, bytes | None]]:
        """Each part with its bytes, or with ``None`` if it is large. Raises BackupError."""
        # Each reader holds on to its group, or a slow one would load that group again and again.
        group: Mapping[Part, bytes] = {}
        for part in parts:
            if part in self._group_of and part not in group:
                group = self._load(self._group_of[part])
            yield part, group.get(part)

    def _load(self, number: int) -> Mapping[Part, bytes]:
        with self._lock:
            if number not in self._loaded:
                if len(self._loaded) == _GROUPS_KEPT:
                    del self._loaded[next(iter(self._loaded))]
                with ThreadPoolExecutor(REQUESTS_AT_ONCE) as threads:
                    answers = threads.map(self._read, _neighbours(self._groups[number]))
                    self._loaded[number] = dict(pair for answer in answers for pair in answer)
            return self._loaded[number]

    def _read(self, run: list[Part]) -> list[tuple[Part, bytes]]:
        start = run[0].piece.position
        data = self._store.read(batches_path(run[0].file), start, _end(run[-1]) - start)
        return [(part, data[part.piece.position - start : _end(part) - start]) for part in run]


def _neighbours(parts: Iterable[Part]) -> Iterator[list[Part]]:
    """Divide the parts into runs, of which each takes one request."""
    run: list[Part] = []
    for part in sorted(parts, key=lambda part: (part.file, part.piece.position)):
        if run and (
            part.file != run[0].file
            or part.piece.position - _end(run[-1]) > _GAP_BYTES
            or _end(part) - run[0].piece.position > _REQUEST_BYTES
        ):
            yield run
            run = []
        run.append(part)
    if run:
        yield run


def _end(part: Part) -> int:
    return part.piece.position + part.piece.size
