"""Measures and copies the headers of a record, quickly if they have the usual form."""

from __future__ import annotations

from typing import Any, Final

from pegel.types import Headers

# An upper bound of the two lengths of a small header.
HEADER_OVERHEAD: Final = 6


def usual_size(headers: Any) -> int:
    """An upper bound of their encoded size; -1 unless all are tuples of ASCII and bytes."""
    if type(headers) is not list and type(headers) is not tuple:
        return -1
    size = 0
    for header in headers:
        if type(header) is not tuple or len(header) != 2:
            return -1
        name, value = header[0], header[1]
        if type(name) is not str or type(value) is not bytes or not name.isascii():
            return -1
        size += len(name) + len(value) + HEADER_OVERHEAD
    return size


def usual_sizes(column: Any) -> list[int]:
    """Like ``usual_size``, for each record."""
    sizes: list[int] = []
    last: object = None
    size = -1
    for headers in column:
        if headers is not last:  # neighbours often share their headers
            last, size = headers, usual_size(headers)
        sizes.append(size)
    return sizes


def frozen(headers: Any) -> Headers:
    """Copy headers: a program may reuse its list before the record is sent."""
    if not headers:
        return ()
    for header in headers:
        if type(header) is not tuple:
            return tuple(map(tuple, headers))
    return headers if type(headers) is tuple else tuple(headers)
