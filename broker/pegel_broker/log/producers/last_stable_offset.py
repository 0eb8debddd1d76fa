"""The last stable offset: where the oldest open transaction starts, for ``read_committed``.

A transaction counts as open until its marker is committed. A marker that is lost with its leader is
written again, and until then the outcome of the transaction is not certain.
"""

from __future__ import annotations

from collections import OrderedDict, deque
from collections.abc import Mapping


class OpenTransactions:
    """Open transactions by their first offset, which increases as transactions begin.

    So the oldest is always the first, and each change takes constant time.

    Attributes:
        first_offset: of the oldest transaction, or None. Every fetch needs it.
    """

    __slots__ = ("_ended", "_open", "_unstable", "first_offset")

    def __init__(self, begun: Mapping[int, int]) -> None:
        """``begun``: the producer ids of open transactions, by first offset."""
        self._open = OrderedDict(sorted(begun.items()))  # those without a marker
        self._unstable = OrderedDict.fromkeys(self._open)  # those without a committed marker
        # (offset of the marker, first offset) of transactions whose markers are not committed.
        self._ended: deque[tuple[int, int]] = deque()
        self.first_offset = next(iter(self._unstable), None)

    def __len__(self) -> int:
        return len(self._unstable)

    @property
    def first_open_offset(self) -> int | None:
        """First offset of the oldest transaction without a marker."""
        return next(iter(self._open), None)

    @property
    def blocking_producer(self) -> int | None:
        """The producer id of the oldest transaction, unless that has its marker already."""
        first_offset = self.first_offset
        return None if first_offset is None else self._open.get(first_offset)

    def begin(self, first_offset: int, producer_id: int) -> None:
        self._open[first_offset] = producer_id
        self._unstable[first_offset] = None
        if self.first_offset is None:
            self.first_offset = first_offset

    def end(self, first_offset: int, marker_offset: int) -> None:
        """The transaction's marker was appended."""
        del self._open[first_offset]
        self._ended.append((marker_offset, first_offset))

    def on_committed(self, high_watermark: int) -> None:
        """Markers below the high watermark cannot be lost any more."""
        ended = self._ended
        if ended and ended[0][0] < high_watermark:
            while ended and ended[0][0] < high_watermark:
                self._unstable.pop(ended.popleft()[1], None)
            self.first_offset = next(iter(self._unstable), None)
