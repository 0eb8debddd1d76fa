"""Encodes large msgpack values in pieces, between which the event loop can do other work."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

import msgpack

# A piece ends after this many parts or bytes, which take less than a millisecond.
PARTS_MAX = 200
PIECE_BYTES = 128 * 1024


def array_parts(packer: msgpack.Packer, items: Iterable[object], count: int) -> Iterator[bytes]:
    """An array of ``count`` items, each of which is encoded when its turn comes."""
    yield packer.pack_array_header(count)
    yield from map(packer.pack, items)


def in_pieces(parts: Iterable[bytes]) -> Iterator[bytes]:
    """The same bytes, in pieces that are worth a pause."""
    piece: list[bytes] = []
    size = 0
    for part in parts:
        if len(piece) >= PARTS_MAX or size >= PIECE_BYTES:
            yield b"".join(piece)
            piece, size = [], 0
        piece.append(part)
        size += len(part)
    if piece:
        yield b"".join(piece)
