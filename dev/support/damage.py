"""The ways in which a file gets damaged."""

from __future__ import annotations

from collections.abc import Iterable, Iterator


def damaged_versions(
    data: bytes, *, stride: int = 1, bits: Iterable[int] = (0, 7), entry_size: int = 1
) -> Iterator[bytes | None]:
    """Yield the file removed (None), zeroed, cut, and with ``bits`` of every so many bytes flipped.

    The file is cut after each entry, and within the last one.
    """
    yield None
    yield bytes(len(data))
    for size in sorted({*range(0, len(data), entry_size), len(data) - 1}):
        yield data[:size]
    for at in range(0, len(data), stride):
        for bit in bits:
            yield data[:at] + bytes([data[at] ^ 1 << bit]) + data[at + 1 :]
