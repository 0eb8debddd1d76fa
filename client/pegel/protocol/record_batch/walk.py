"""The walk over the records of a batch: the one place that says which records are well-formed.

Validation, compaction, look-ups by time and share groups all use it, through ``examine.py``.
``records.py`` describes the format.

A broker runs this loop for every record that it receives, so it is written for mypyc: all numbers
are machine words, and no object is created unless the caller asks for the records. It also has to
be quick in the interpreter, where a call costs as much as a field. So varints of one or two bytes
are read inline, and keep their zigzag encoding (twice the number; odd if it is negative).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from pegel.protocol.mypyc_support import let_other_threads_run

if TYPE_CHECKING:  # an ``int`` for Python; compiled, it is a machine word
    from mypy_extensions import i64

# Offset delta, timestamp delta, key, whether the value is null, and where the record starts and
# ends. A plain tuple, because compaction creates one for every record in a log.
WalkedRecord = tuple[int, int, bytes | None, bool, int, int]

_INT64_MAX: Final = 0x7FFFFFFFFFFFFFFF
_INT64_MIN: Final = -0x8000000000000000
_NULL: Final = 1  # a length of -1
# A single record can have millions of headers.
_BYTES_BETWEEN_PAUSES: Final = 256 * 1024


def walk(
    data: bytes, at: i64, first: i64, stop: i64, last_delta: i64, found: list[WalkedRecord] | None
) -> tuple[i64, i64, i64, bool, bool]:
    """Check the records numbered from ``first`` to before ``stop``, which begin at ``at``.

    Returns the position after them, their smallest and largest timestamp delta, whether each has
    its number as its offset delta, and whether all have keys.

    Args:
        last_delta: the largest offset delta that the batch allows.
        found: the records are appended to it.

    Raises:
        IndexError: ``data`` ends within a record.
        ValueError: a record is malformed.
    """
    earliest: i64 = _INT64_MAX
    latest: i64 = _INT64_MIN
    last_time: i64 = -1  # ``_read_long`` never returns it
    time_delta: i64 = 0
    key_at: i64 = 0
    key_end: i64 = 0
    start: i64 = at
    pause_at: i64 = at + _BYTES_BETWEEN_PAUSES
    consecutive = has_keys = True
    for expected in range(first + first, stop + stop, 2):
        length: i64 = data[at]
        at += 1
        if length > 0x7F:
            length += (data[at] - 1) * 128
            at += 1
            if length > 0x3FFF:
                length, at = _read_int(data, at - 2)
        body = at

        time: i64 = data[at + 1]  # after the unused attributes
        at += 2
        if time > 0x7F:
            time += (data[at] - 1) * 128
            at += 1
            if time > 0x3FFF:
                time, at = _read_long(data, at - 2)
        if time != last_time:
            last_time = time
            time_delta = (time >> 1) ^ -(time & 1)
            if time < 0:  # the shift has copied the highest bit
                time_delta ^= _INT64_MIN
            if time_delta < earliest:  # noqa: PLR1730 (``min`` would be a call)
                earliest = time_delta
            if time_delta > latest:  # noqa: PLR1730
                latest = time_delta

        delta: i64 = data[at]
        at += 1
        if delta > 0x7F:
            delta += (data[at] - 1) * 128
            at += 1
            if delta > 0x3FFF:
                delta += (data[at] - 1) * 0x4000
                at += 1
                if delta > 0x1FFFFF:
                    delta, at = _read_int(data, at - 3)
        if delta != expected:
            if delta & 1 or delta >> 1 > last_delta:
                raise ValueError("an offset is outside its batch")
            consecutive = False

        key_size: i64 = data[at]
        at += 1
        if key_size > 0x7F:
            key_size, at = _read_int(data, at - 1)
        if key_size == _NULL:
            has_keys = False
        elif key_size & 1:
            raise ValueError("a key has a negative length")
        else:
            key_at = at
            at = key_end = at + (key_size >> 1)

        value_size: i64 = data[at]
        at += 1
        if value_size > 0x7F:
            value_size += (data[at] - 1) * 128
            at += 1
            if value_size > 0x3FFF:
                value_size, at = _read_int(data, at - 2)
        if not value_size & 1:
            at += value_size >> 1
        elif value_size != _NULL:
            raise ValueError("a value has a negative length")

        headers: i64 = data[at]
        at += 1
        if headers:
            if headers > 0x7F:
                headers, at = _read_int(data, at - 1)
            if headers & 1:
                raise ValueError("the number of headers is negative")
            while headers:
                headers -= 2
                size: i64 = data[at]
                at += 1
                if size > 0x7F:
                    size, at = _read_int(data, at - 1)
                if size & 1:
                    raise ValueError("a header has no name")
                at += size >> 1
                size = data[at]
                at += 1
                if size > 0x7F:
                    size, at = _read_int(data, at - 1)
                if not size & 1:
                    at += size >> 1
                elif size != _NULL:
                    raise ValueError("the value of a header has a negative length")
                if at > pause_at:
                    pause_at = at + _BYTES_BETWEEN_PAUSES
                    let_other_threads_run()
            if at > len(data):
                raise IndexError

        if length != (at - body) * 2:
            raise ValueError("a record's length and its fields differ")
        if found is not None:
            key = None if key_size == _NULL else data[key_at:key_end]
            found.append((delta >> 1, time_delta, key, value_size == _NULL, start, at))
            start = at
    return at, earliest, latest, consecutive, has_keys


def _read_int(data: bytes, at: i64) -> tuple[i64, i64]:
    """A varint of 32 bits, still in zigzag encoding, and the position after it."""
    number, end = _read_long(data, at)
    if end - at > 5 or number > 0xFFFFFFFF:
        raise ValueError("a length or an offset has more than 32 bits")
    return number, end


def _read_long(data: bytes, at: i64) -> tuple[i64, i64]:
    """Like ``_read_int``, for 64 bits. The result is negative if the highest of them is set."""
    number: i64 = 0
    shift: i64 = 0
    while shift < 63:
        byte: i64 = data[at]
        at += 1
        number |= (byte & 0x7F) << shift
        if byte < 0x80:
            return number, at
        shift += 7
    byte = data[at]
    if byte > 1 or (byte == 1 and number == _INT64_MAX):
        raise ValueError("a number is out of range")
    return number + byte * _INT64_MIN, at + 1
