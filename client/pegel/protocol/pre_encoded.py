"""Lists of structs that are encoded apart from their response: cached, or a few at a time."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import islice, starmap
from struct import Struct
from typing import Any, Generic, TypeVar

from pegel.protocol.errors import Result
from pegel.protocol.wire import Writer

T = TypeVar("T", bound=Result)
S = TypeVar("S")

# Making and encoding this many rows takes a few milliseconds.
ROWS_PER_CHUNK = 2_000


class CachedStructs(Generic[T]):
    """An unchanging list of structs whose encoding is shared by many responses.

    ``make`` creates them when they are accessed. What is cached is their encoded form, for each
    version of the API that was requested, and those with an error code.
    """

    __slots__ = ("_count", "_encoded", "_failed", "_make")

    def __init__(self, count: int, make: Callable[[], Iterable[T]]) -> None:
        self._count, self._make = count, make
        self._encoded: dict[Callable[..., None], bytes] = {}
        self._failed: list[T] | None = None

    def __len__(self) -> int:
        return self._count

    def __iter__(self) -> Iterator[T]:
        return iter(self._make())

    @property
    def failed(self) -> Sequence[T]:
        """The structs with an error code; usually none."""
        if self._failed is None:
            self._failed = [element for element in self if element.error_code]
        return self._failed

    def write(self, writer: Writer, encode: Callable[[Any, Writer], None]) -> None:
        """``encode`` writes one struct, in one version."""
        encoded = self._encoded.get(encode)
        if encoded is None:
            begin = len(writer.buffer)
            for element in self:
                encode(element, writer)
            self._encoded[encode] = bytes(writer.buffer[begin:])
        else:
            writer.buffer += encoded


class EncodedList(list[S]):
    """A long list of structs that are encoded as they are added, so other work can go in between.

    Change it only with ``add``. ``encode`` writes one struct, in the version of the response.
    """

    def __init__(self, encode: Callable[[Any, Writer], None]) -> None:
        super().__init__()
        self._encode = encode
        self._pieces: list[bytes] = []

    def add(self, structs: Sequence[S]) -> None:
        writer = Writer()
        for struct in structs:
            self._encode(struct, writer)
        self._pieces.append(writer.joined())
        self.extend(structs)

    def write(self, writer: Writer, encode: Callable[[Any, Writer], None]) -> None:
        assert encode is self._encode, "the response has another version"
        for piece in self._pieces:
            writer.put_large(piece)


class Chunks:
    """``size`` bytes of a response that are made only when they are sent; a kind of ``Stored``."""

    __slots__ = ("_chunks", "_left")

    def __init__(self, size: int, chunks: Iterator[bytes]) -> None:
        self._left, self._chunks = size, chunks

    def __len__(self) -> int:
        """The number of bytes that have not been taken."""
        return self._left

    def take(self) -> bytes:
        """Make the next chunk. Some bytes must be left."""
        chunk = next(self._chunks)
        assert 0 < len(chunk) <= self._left
        self._left -= len(chunk)
        return chunk


class StreamedRows:
    """Stands in for a long list of structs of one size, which is never in memory as a whole.

    Each call of ``make`` must yield the same ``count`` rows, at least one. ``layout`` encodes a row
    as the struct would be encoded.
    """

    __slots__ = ("_count", "_layout", "_make")

    def __init__(
        self, count: int, layout: Struct, make: Callable[[], Iterator[tuple[int, ...]]]
    ) -> None:
        self._count, self._layout, self._make = count, layout, make

    def __len__(self) -> int:
        return self._count

    def write(self, writer: Writer, _encode: Callable[[Any, Writer], None]) -> None:
        writer.put_large(Chunks(self._count * self._layout.size, self._chunks()))

    def _chunks(self) -> Iterator[bytes]:
        encoded = starmap(self._layout.pack, self._make())
        while chunk := b"".join(islice(encoded, ROWS_PER_CHUNK)):
            yield chunk
