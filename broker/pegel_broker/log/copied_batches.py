"""Checks the batches that a follower has fetched from its leader."""

from __future__ import annotations

from pegel.protocol.errors import ErrorCode
from pegel.protocol.record_batch.batch import HEADER_SIZE, check_batch, read_header
from pegel.protocol.record_batch.compression import CorruptBatchError
from pegel.protocol.record_batch.kernel import CHECKSUMS, DETAILS, GAPS, UNLIMITED, Run, scan
from pegel_broker.log.errors import LogError
from pegel_broker.log.results import Buffer
from pegel_broker.log.segments.runs import header_at
from pegel_broker.log.state import LogState
from pegel_broker.log.write.beginning import may_begin_at


def check_copied_batches(
    records: Buffer, state: LogState, most: int, *, gaps: bool
) -> tuple[list[Run], bool]:
    """Check up to ``most`` whole batches. Return their runs, and whether the log then has gaps.

    ``gaps`` says whether the log has some already.

    Nothing may be appended before all batches are checked: no checksum covers a base offset, so
    only the next batch can show that one is too high.

    Raises:
        LogError: CORRUPT_MESSAGE, INVALID_RECORD; OFFSET_OUT_OF_RANGE if a batch overlaps the log.
    """
    runs: list[Run] = []
    position, next_offset = 0, state.log_end_offset
    while most > 0 and len(records) - position >= HEADER_SIZE:
        options = CHECKSUMS | DETAILS | (GAPS if gaps else 0)
        run = scan(records, 0, position, len(records), UNLIMITED, most, options)
        if run is None:
            _refuse_if_whole(records, position)
            break
        if run.base_offset > next_offset:
            gaps = True
        elif run.base_offset < next_offset and (
            runs or not may_begin_at(state, run.base_offset, header_at(run, run.start).next_offset)
        ):
            raise LogError(
                ErrorCode.OFFSET_OUT_OF_RANGE,
                f"a batch at offset {run.base_offset} overlaps the log of "
                f"{state.topic}-{state.partition}, which ends at {next_offset}",
            )
        runs.append(run)
        position, next_offset, most = run.end, run.next_offset, most - run.batches
    return runs, gaps


def check_continuation(records: Buffer, state: LogState, most: int) -> list[Run]:
    """Check up to ``most`` batches that the leader has sent from its file without a check.

    They must continue the log without a gap, in the leader epoch of its last batch. The first one
    must be whole, because only a damaged length can reach beyond such a response.

    Raises:
        LogError: CORRUPT_MESSAGE, or as ``check_copied_batches``.
    """
    runs, gaps = check_copied_batches(records, state, most, gaps=False)
    epoch = state.epochs.epoch_for(state.log_end_offset - 1)
    if not runs or gaps or any(run.leader_epoch != epoch for run in runs):
        raise LogError(
            ErrorCode.CORRUPT_MESSAGE,
            f"the leader's batches do not continue offset {state.log_end_offset} in epoch {epoch}",
        )
    return runs


def _refuse_if_whole(records: Buffer, position: int) -> None:
    """Raise the error of a batch that begins no run, unless the response ends within the batch."""
    header = read_header(records, position)
    if position + header.size > len(records):
        return
    try:
        check_batch(records, position, header)
    except CorruptBatchError as error:
        raise LogError(error.code, str(error)) from error
    raise LogError(
        ErrorCode.OFFSET_OUT_OF_RANGE, f"a batch cannot begin at offset {header.base_offset}"
    )
