"""Takes apart the runs of batches that the kernel has found. Pure."""

from __future__ import annotations

from pegel.protocol.record_batch.batch import BatchHeader, read_header
from pegel.protocol.record_batch.kernel import DETAILS, GAPS, UNLIMITED, Run, scan


def header_at(run: Run, position: int) -> BatchHeader:
    """Return the header of the run's batch at ``position``."""
    return read_header(run.data, position - run.origin)


def part_of(run: Run, first: int, count: int) -> Run:
    """Return ``count`` batches of a run with details, from the batch with number ``first`` on."""
    part = scan(run.data, run.origin, run.starts[first], run.end, UNLIMITED, count, GAPS | DETAILS)
    assert part is not None
    return part
