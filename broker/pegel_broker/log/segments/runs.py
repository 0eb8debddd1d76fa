"""Takes apart the runs of batches that the kernel has found. Pure."""

from __future__ import annotations

from pegel.protocol.record_batch.batch import BatchHeader, read_header
from pegel.protocol.record_batch.kernel import DETAIL, DETAILS, GAPS, UNLIMITED, Run, scan


def header_at(run: Run, position: int) -> BatchHeader:
    """Return the header of the run's batch at ``position``."""
    return read_header(run.data, position - run.origin)


def detail_of(run: Run, number: int) -> tuple[int, int, int]:
    """Return the ``DETAIL`` of the batch with this number, in a run with details."""
    start, next_offset, newest_so_far = DETAIL.unpack_from(run.details, number * DETAIL.size)
    return start, next_offset, newest_so_far


def first_ms(run: Run) -> int:
    """Return the ``newest_ms`` of the first batch, in a run with details."""
    return detail_of(run, 0)[2]


def part_of(run: Run, first: int, count: int) -> Run:
    """Return ``count`` batches of a run with details, from the batch with number ``first`` on."""
    start, _, _ = detail_of(run, first)
    part = scan(run.data, run.origin, start, run.end, UNLIMITED, count, GAPS | DETAILS)
    assert part is not None
    return part


def offset_before_last(run: Run, before_run: int) -> int:
    """Return the offset after the batch that precedes the run's last one.

    That is ``before_run`` for a single batch. Without details, ``before_run`` is a lower bound.
    """
    return detail_of(run, run.batches - 2)[1] if run.details and run.batches > 1 else before_run
