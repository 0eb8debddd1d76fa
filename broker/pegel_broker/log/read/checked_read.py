"""One read from a segment file, which neither returns a damaged batch nor skips one."""

from __future__ import annotations

from collections.abc import Callable
from typing import NamedTuple

from pegel_broker.log.errors import CorruptLogError
from pegel_broker.log.segments.batch_check import BatchCheck
from pegel_broker.log.segments.reading import FileRead, MisreadError, Reader
from pegel_broker.log.segments.segment import Segment
from pegel_broker.log.state import LogState

# Either ``read_batches`` or ``find_batches``.
Pick = Callable[..., FileRead]
_SKIPPED_AT_ONCE = 1 << 20


class Wanted(NamedTuple):
    """The arguments of ``read_batches``, apart from the file and the position."""

    offset: int
    limit_offset: int
    max_bytes: int
    min_one: bool
    end: int
    end_offset: int
    slack: int


class CheckedRead:
    """Create this object on the event loop. It can then be used in any thread."""

    __slots__ = ("_epochs", "_gaps", "_path", "_serves_prefix", "_start", "segment", "wanted")

    def __init__(self, state: LogState, segment: Segment, wanted: Wanted) -> None:
        self.segment = segment
        self.wanted = wanted
        self._path = segment.path()
        self._epochs = state.epochs.between(wanted.offset, wanted.end_offset)
        self._gaps = state.has_gaps
        self._start = state.log_start_offset
        self._serves_prefix = state.is_damage_lasting

    def run(self, pick: Pick, read: Reader, position: int) -> FileRead:
        """Find the wanted batches from ``position`` on, and check the ones that were read.

        If no other replica will take over, the read returns the batches before the damage.

        Raises:
            CorruptLogError: a batch is damaged.
            WouldBlockError: from ``read``.
        """
        try:
            return self._run(pick, read, position, self.wanted)
        except CorruptLogError as error:
            if self._serves_prefix and error.position > position:
                wanted = self.wanted._replace(end=error.position)
                found = self._run(pick, read, position, wanted)
                if found.result.size:
                    return found
            raise

    def check_of(self, found: FileRead) -> BatchCheck:
        """Return the check for the batches that were found."""
        result, end = found
        return self._check(range(end - result.size, end), result.first_offset)

    def _run(self, pick: Pick, read: Reader, position: int, wanted: Wanted) -> FileRead:
        try:
            found = pick(read, position, **wanted._asdict())
        except MisreadError as error:
            raise CorruptLogError(self._path, error.position, error.problem) from None
        result, end = found
        reached = result.first_offset if result.size else result.next_offset
        if reached > wanted.offset or end - result.size >= wanted.end:
            self._check_gap(read, range(position, min(end - result.size, wanted.end)))
        for records in result.records:
            self.check_of(found).feed(records)
        return found

    def _check_gap(self, read: Reader, skipped: range) -> None:
        """No batch seems to have the wanted offset: make sure that compaction has removed it."""
        offset, is_from_index = self.wanted.offset, self.wanted.slack > 0
        # An index leads to a batch that begins at or before the offset.
        if not self._gaps or (is_from_index and skipped.start and not skipped):
            raise CorruptLogError(self._path, skipped.start, f"offset {offset} cannot be found")
        check = self._check(skipped, self.segment.base_offset if is_from_index else offset)
        for position in skipped[::_SKIPPED_AT_ONCE]:
            check.feed(read(position, min(_SKIPPED_AT_ONCE, skipped.stop - position)))

    def _check(self, positions: range, first_offset: int) -> BatchCheck:
        offsets = range(first_offset, self.wanted.end_offset)
        return BatchCheck(
            self._path,
            positions,
            offsets,
            self._epochs,
            gaps=self._gaps,
            log_start_offset=self._start,
        )
