"""Recognizes files whose lines are not records, and removes what a file's form adds to lines."""

from __future__ import annotations

import codecs

_COMPRESSED = {
    b"\x1f\x8b\x08": "gzip",
    b"PK\x03\x04": "ZIP",
    b"\x28\xb5\x2f\xfd": "Zstandard",
    b"\xfd7zXZ": "xz",
    b"\x04\x22\x4d\x18": "LZ4",
    b"7z\xbc\xaf\x27\x1c": "7-Zip",
    **{b"BZh%d1AY&SY" % level: "bzip2" for level in range(1, 10)},
}
_BINARY = {
    b"\x89PNG\r\n": "PNG",
    b"\xff\xd8\xff": "JPEG",
    b"%PDF-": "PDF",
    b"PAR1\x15": "Parquet",
    b"Obj\x01": "Avro",
    b"\xd0\xcf\x11\xe0": "Microsoft Office",
    b"SQLite format 3\0": "SQLite",
}
# Programs of DOS and Windows may end a text file with this byte.
_END_OF_FILE = b"\x1a"


def compression_of(start: bytes) -> str | None:
    """Return the name of the archive or compression that a file begins with."""
    return next((name for mark, name in _COMPRESSED.items() if start.startswith(mark)), None)


def binary_format_of(start: bytes) -> str | None:
    """Return the name of a well-known format without lines that a file begins with."""
    return next((name for mark, name in _BINARY.items() if start.startswith(mark)), None)


def without_marks(lines: list[bytes]) -> list[bytes]:
    """Remove carriage returns from the lines' ends, and the byte order marks of joined files."""
    text = b"".join(lines)
    if b"\r" not in text and codecs.BOM_UTF8[:1] not in text:
        return lines
    return [line.rstrip(b"\r").removeprefix(codecs.BOM_UTF8) for line in lines]


def is_end_mark(last_line: bytes) -> bool:
    """Whether what follows the last line end only marks the end of the file."""
    return last_line == _END_OF_FILE
