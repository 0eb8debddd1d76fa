"""Validates records when they are passed to the producer, and estimates their encoded size.

A batch that cannot be encoded would block its partition, so everything that the encoder would
reject must be rejected here.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from datetime import UTC, datetime, timedelta
from operator import add
from typing import Any, TypeVar, cast

from pegel.arguments.integers import as_int
from pegel.config import MAX_BATCH_BYTES
from pegel.errors import RecordTooLargeError
from pegel.producer.batch import RECORD_OVERHEAD
from pegel.producer.headers import HEADER_OVERHEAD, usual_size, usual_sizes
from pegel.protocol.record_batch.kernel import pair_sizes
from pegel.text.parsing.times import LIKE_SECONDS, to_milliseconds
from pegel.text.plurals import no_partition
from pegel.types import Headers, check_partition_number

T = TypeVar("T")

_BYTES_OR_NONE = {bytes, type(None)}


def as_bytes(name: str, data: object) -> bytes | None:
    """Return a key or value, with text in UTF-8. Raises TypeError or ValueError."""
    if type(data) is bytes or data is None:
        return data
    if isinstance(data, str):
        return data.encode()
    raise TypeError(
        f"a {name} must be bytes or text, not {type(data).__name__}; convert it, as pegel.to_json "
        "does"
    )


def column_as_bytes(name: str, column: Sequence[Any]) -> Sequence[bytes | None]:
    """Like ``as_bytes``, for each item."""
    kinds = set(map(type, column))
    if kinds == {str}:
        return list(map(str.encode, column))
    return column if kinds <= _BYTES_OR_NONE else [as_bytes(name, each) for each in column]


def as_headers(headers: Any) -> Headers:
    """Return headers as pairs of text and bytes. Raises TypeError or ValueError."""
    if not headers:
        return ()
    if usual_size(headers) >= 0:
        return cast(Headers, headers)
    if not isinstance(headers, Sequence | Mapping):
        raise TypeError(
            f"headers must be a dict or a list of pairs (name, value), not {type(headers).__name__}"
        )
    pairs = []
    for header in headers.items() if isinstance(headers, Mapping) else headers:
        if not isinstance(header, tuple | list) or len(header) != 2:
            raise TypeError(f"a header must be a pair (name, value), not {header!r}")
        name, value = header
        if type(name) is not str:
            raise TypeError(f"the name of a header must be text, not {type(name).__name__}")
        pairs.append((name, as_bytes("header's value", value)))
    return pairs


def as_fields(
    value: object, key: object, headers: object
) -> tuple[bytes | None, bytes | None, Headers]:
    """Convert the text and the dict that a record may have. Raises TypeError or ValueError."""
    return (
        value if type(value) is bytes else as_bytes("value", value),
        key if key is None or type(key) is bytes else as_bytes("key", key),
        as_headers(headers) if headers else (),
    )


def measure_headers(column: Sequence[Any]) -> tuple[Sequence[Headers], list[int]]:
    """Like ``as_headers``, for each record; also returns upper bounds of the encoded sizes."""
    sizes = usual_sizes(column)
    if -1 not in sizes:
        return column, sizes
    pairs = list(map(as_headers, column))
    return pairs, list(map(_headers_size, pairs))


def record_size(value: bytes | None, key: bytes | None, headers: Headers) -> int:
    """An upper bound of a record's encoded size, in bytes.

    Raises:
        ValueError: a header's name cannot be encoded.
        RecordTooLargeError: the record does not fit in any request.
    """
    size = RECORD_OVERHEAD + (len(value) if value else 0) + (len(key) if key else 0)
    if headers:
        size += _headers_size(headers)
    if size > MAX_BATCH_BYTES:
        raise _too_large(size)
    return size


def _headers_size(headers: Headers) -> int:
    size = usual_size(headers)
    if size >= 0:
        return size
    return sum(len(name.encode()) + len(value or b"") + HEADER_OVERHEAD for name, value in headers)


def check_timestamps(timestamps: Sequence[int | datetime]) -> Sequence[int]:
    """Return the timestamps in milliseconds. Raises TypeError or ValueError."""
    if set(map(type, timestamps)) == {int}:
        numbers = cast("Sequence[int]", timestamps)
        if min(numbers) >= LIKE_SECONDS.stop and max(numbers) < 1 << 63:
            return numbers
    return list(map(check_timestamp, timestamps))


def check_timestamp(timestamp: int | datetime) -> int:
    """Return the timestamp in milliseconds. Raises TypeError or ValueError."""
    if isinstance(timestamp, datetime):
        if timestamp.utcoffset() is None:
            raise ValueError(
                f"the timestamp {timestamp} has no time zone: use datetime.now(UTC), or call "
                ".astimezone() if it is local time"
            )
        return to_milliseconds(timestamp)
    number = as_int(timestamp)
    if type(number) is not int:
        raise TypeError(
            "a timestamp must be a datetime or an int, milliseconds since the epoch, not "
            f"{type(number).__name__}"
        )
    if not 0 <= number < 1 << 63:
        raise ValueError("a timestamp must be at least 0 and below 2**63 milliseconds")
    if number in LIKE_SECONDS:
        raise ValueError(
            f"the timestamp {number} is in early 1970, so retention would soon delete the record: "
            "multiply seconds by 1000, or give a datetime if you mean that day"
        )
    return number


def unchanged_timestamps(timestamps: Iterable[int]) -> list[int | datetime]:
    """Prepare the timestamps of stored records for a copy, so that none is taken for seconds."""
    epoch = datetime.fromtimestamp(0, UTC)
    return [epoch + timedelta(milliseconds=t) if t in LIKE_SECONDS else t for t in timestamps]


def record_sizes(
    values: Sequence[bytes | None],
    keys: Sequence[bytes | None] | None,
    header_sizes: Sequence[int],
) -> list[int]:
    """Upper bounds of the encoded sizes of small records, in bytes.

    Raises:
        RecordTooLargeError: a record that does not fit in any request.
    """
    sizes = pair_sizes(list(values), None if keys is None else list(keys), RECORD_OVERHEAD)
    if header_sizes:
        sizes = list(map(add, sizes, header_sizes))
    largest = max(sizes)
    if largest > MAX_BATCH_BYTES:
        raise _too_large(largest)
    return sizes


def as_column(column: Iterable[T], name: str) -> Sequence[T]:
    """The column itself, or a list if it can be iterated over only once."""
    if isinstance(column, list | tuple):
        return column
    if isinstance(column, str | bytes | bytearray | Mapping) or not isinstance(column, Iterable):
        raise TypeError(
            f"give a list or another iterable, not {type(column).__name__}: {name} needs one item "
            "for each record"
        )
    return list(column)


def check_columns(
    values: Sequence[object],
    keys: Sequence[object] | None,
    headers: Sequence[object] | None,
    timestamps: Sequence[object] | int | None,
) -> None:
    for name, column in (("keys", keys), ("headers", headers), ("timestamps", timestamps)):
        if column is None or isinstance(column, int):
            continue
        if len(column) != len(values):
            raise ValueError(f"{len(values)} values, but {len(column)} {name}")


def lacks_partition(count: int, partition: int | None) -> bool:
    """Whether a record names a partition that is not among the ``count`` known ones.

    Raises:
        TypeError: the partition is not an int.
    """
    if partition is None:
        return False
    check_partition_number(partition)
    return not 0 <= partition < count


def check_partition(topic: str, partition: int, count: int) -> None:
    check_partition_number(partition)
    if not 0 <= partition < count:
        raise ValueError(no_partition(topic, count, partition))


def _too_large(size: int) -> RecordTooLargeError:
    return RecordTooLargeError(
        f"a record of {size} bytes is too large; at most {MAX_BATCH_BYTES} bytes fit in a request"
    )
