"""Decodes the records of a batch into columns."""

from __future__ import annotations

from pegel.protocol.record_batch.batch import (
    CODEC_MASK,
    HEADER_SIZE,
    LENGTH_OVERHEAD,
    BatchHeader,
    check_batch,
    invalid,
    read_header,
)
from pegel.protocol.record_batch.columns import RecordColumns
from pegel.protocol.record_batch.compression import (
    Buffer,
    CorruptBatchError,
    check_framing,
    decompress,
)
from pegel.protocol.record_batch.records import read_records

# The largest request of a producer; batches that decompress to more are rejected.
DEFAULT_MAX_BYTES = 100 * 1024 * 1024


def decode_batch(
    buffer: Buffer, position: int = 0, *, max_bytes: int = DEFAULT_MAX_BYTES, check: bool = True
) -> RecordColumns:
    """Decode the records of the batch at ``position``.

    Args:
        max_bytes: maximum size of the decompressed records.
        check: also verify the header and the checksum.

    Raises:
        CorruptBatchError: the batch is malformed in any way.
    """
    return BatchReader(buffer, position, max_bytes=max_bytes, check=check).read()


class BatchReader:
    """Decodes the records of the batch at ``position`` a part at a time.

    The arguments are those of ``decode_batch``. A large batch takes a tenth of a second to decode,
    which would block an event loop.

    Attributes:
        left: how many records have not been read.
        size: bytes of all records, decompressed.

    Raises (from the constructor and from ``read``):
        CorruptBatchError: the batch is malformed in any way.
    """

    __slots__ = ("_at", "_data", "_header", "left", "size")

    def __init__(
        self,
        buffer: Buffer,
        position: int = 0,
        *,
        max_bytes: int = DEFAULT_MAX_BYTES,
        check: bool = True,
    ) -> None:
        header = self._header = read_header(buffer, position)
        if check:
            check_batch(buffer, position, header)
        self._data = records_section(buffer, position, header, max_bytes)
        self._at = 0
        self.left, self.size = header.record_count, len(self._data)
        self._check_end()

    def read(self, most: int | None = None) -> RecordColumns:
        """The next ``most`` records, or all that are left."""
        columns = RecordColumns(self._header, [], [], [], [], [])
        wanted = self.left if most is None else min(most, self.left)
        try:
            self._at = read_records(self._data, self._at, wanted, self._header, columns)
        except (IndexError, OverflowError, ValueError) as error:
            if isinstance(error, CorruptBatchError):
                raise
            raise invalid(f"a record cannot be decoded: {error}") from None
        self.left -= len(columns)
        self._check_end()
        if self._header.uses_log_append_time:
            columns.timestamps[:] = [self._header.max_timestamp] * len(columns)
        return columns

    def _check_end(self) -> None:
        if not self.left and self._at != len(self._data):
            raise invalid(f"{len(self._data) - self._at} bytes after the last record")


def records_section(
    buffer: Buffer, position: int, header: BatchHeader, max_bytes: int = DEFAULT_MAX_BYTES
) -> bytes:
    """A copy of ``records_view``, whose slices are bytes too."""
    return bytes(records_view(buffer, position, header, max_bytes))


def records_view(
    buffer: Buffer,
    position: int,
    header: BatchHeader,
    max_bytes: int = DEFAULT_MAX_BYTES,
    *,
    strict: bool = False,
) -> Buffer:
    """The decompressed records of the batch at ``position``.

    ``strict``: also reject compressed data that only some clients can read.

    Raises:
        CorruptBatchError: they cannot be decompressed with the header's codec, or are too large.
    """
    end = position + header.batch_length + LENGTH_OVERHEAD
    view = memoryview(buffer)[position + HEADER_SIZE : end]
    if not header.attributes & CODEC_MASK:
        return view
    try:
        codec = header.codec
    except ValueError as error:
        raise invalid(str(error)) from None
    if strict:
        check_framing(codec, view)
    return decompress(codec, view, max_bytes)
