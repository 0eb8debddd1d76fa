"""The last stable offset: where the oldest open transaction starts, for ``read_committed``.

A transaction counts as open until its marker is committed. A marker that is lost with its leader is
written again, and until then the outcome of the transaction is not certain.
"""

from __future__ import annotations

from array import array
from bisect import bisect_left
from collections import OrderedDict
from collections.abc import Mapping


class OpenTransactions:
    """The open transactions, ordered by their first offset.

    Each new transaction has a higher first offset than all earlier ones. So the oldest transaction
    is always at the front, and each change takes constant time.

    ``first_offset`` is where the oldest transaction starts, or None. Every fetch needs this value.
    """

    __slots__ = ("_markers", "_oldest_before", "_open", "first_offset")

    def __init__(self, begun: Mapping[int, int]) -> None:
        """Start with the transactions that are already open.

        ``begun`` maps the first offset of each such transaction to its producer id.
        """
        self._open = OrderedDict(sorted(begun.items()))  # The transactions that have no marker yet.
        # These two arrays are parallel. The first has the offset of each uncommitted marker. The
        # second says where the oldest unfinished transaction started, as of the moment just before
        # that marker was appended. Arrays are used to save memory, because a replica that does not
        # know the high watermark yet may have very many uncommitted markers.
        self._markers, self._oldest_before = array("q"), array("q")
        self.first_offset = self.first_open_offset

    def __len__(self) -> int:
        return len(self._open) + len(self._markers)

    @property
    def first_open_offset(self) -> int | None:
        """The first offset of the oldest transaction that has no marker yet."""
        return next(iter(self._open), None)

    @property
    def blocking_producer(self) -> int | None:
        """Return the oldest transaction's producer id, or None if that transaction has a marker."""
        first_offset = self.first_offset
        return None if first_offset is None else self._open.get(first_offset)

    def without_marker(self) -> list[tuple[int, int]]:
        """Return the first offset and the producer id of each transaction that has no marker."""
        return list(self._open.items())

    def begin(self, first_offset: int, producer_id: int) -> None:
        self._open[first_offset] = producer_id
        if self.first_offset is None:
            self.first_offset = first_offset

    def end(self, first_offset: int, marker_offset: int) -> None:
        """Note that the transaction's marker was appended."""
        self._markers.append(marker_offset)
        self._oldest_before.append(next(iter(self._open)))
        del self._open[first_offset]

    def on_committed(self, high_watermark: int) -> None:
        """Close the transactions whose markers are below the high watermark.

        Those markers are committed, and can no longer be lost.
        """
        markers, oldest_before = self._markers, self._oldest_before
        if markers and markers[0] < high_watermark:
            committed = bisect_left(markers, high_watermark)
            del markers[:committed], oldest_before[:committed]
            self.first_offset = oldest_before[0] if markers else self.first_open_offset
