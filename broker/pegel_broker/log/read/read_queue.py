"""Runs blocking reads of one log, and decides what their errors mean for client, log and disk."""

from __future__ import annotations

import asyncio
import errno
from collections.abc import Callable
from typing import TypeVar

from pegel.protocol.errors import ErrorCode
from pegel.runtime.disks.disk import DiskResult
from pegel.runtime.disks.retry import is_temporary
from pegel_broker.log.directory.log_directory import LogDirectory
from pegel_broker.log.errors import CorruptLogError, LogError, MissingSegmentError
from pegel_broker.log.read.damage import note_damage, segment_of
from pegel_broker.log.segments.segment import Segment
from pegel_broker.log.state import LogState

T = TypeVar("T")
R = TypeVar("R")


class ReadQueue:
    """Runs the blocking reads of one log, and handles their errors."""

    __slots__ = ("_state", "directory")

    def __init__(self, state: LogState, directory: LogDirectory) -> None:
        self._state = state
        self.directory = directory

    def run(self, call: Callable[[], T], finish: Callable[[T], R]) -> asyncio.Future[R]:
        """Run ``call`` in the read queue, then pass its result to ``finish`` on the event loop.

        On failure, the future raises LogError. The code is OFFSET_OUT_OF_RANGE if retention has
        removed the segment. For any other failure, including a truncation of the log during the
        read, the code is KAFKA_STORAGE_ERROR.
        """
        done: asyncio.Future[R] = asyncio.get_running_loop().create_future()
        state, cuts = self._state, self._state.cuts

        def on_done(outcome: DiskResult[T]) -> None:
            is_cut = state.is_cut_since(cuts)
            error: LogError | None = None
            if outcome.error is None:
                result = finish(outcome.result())
                if is_cut:
                    error = state.refusal()
            elif (is_cut or state.deleted) and isinstance(outcome.error, CorruptLogError):
                error = state.refusal()
            else:
                error = self._judge(outcome.error)
            if done.done():
                return
            if error is None:
                done.set_result(result)
            else:
                done.set_exception(error)

        self.directory.reads.run(call, on_done)
        return done

    def later(self, read: Callable[[], T]) -> asyncio.Future[T]:
        """Call ``read`` in a later turn of the event loop, unless the log is truncated first."""
        done: asyncio.Future[T] = asyncio.get_running_loop().create_future()
        state, cuts = self._state, self._state.cuts

        def on_turn() -> None:
            if done.done():
                return
            if state.is_cut_since(cuts):
                done.set_exception(state.refusal())
            else:
                DiskResult(read, Exception).settle(done)

        self.directory.read_budget.defer(on_turn)
        return done

    def damaged(self, error: CorruptLogError) -> CorruptLogError:
        """Mark the log as damaged, and return the error for the client.

        Clients silently retry after KAFKA_STORAGE_ERROR, which is right while another replica is
        about to take over. They pass CORRUPT_MESSAGE on to the application.
        """
        note_damage(self._state, self.directory, error)
        if self._state.is_damage_lasting:
            error.code = ErrorCode.CORRUPT_MESSAGE
        return error

    def is_removed_file(self, segment: Segment, error: BaseException) -> bool:
        """Whether a read has failed only because the log has removed the segment's file.

        In the shared folders of virtual machines, an open file may not outlive its name.
        """
        is_gone = isinstance(error, OSError) and error.errno in (errno.ENOENT, errno.ESTALE)
        return is_gone and (self._state.deleted or not self._state.segments.has(segment))

    def _judge(self, error: BaseException) -> LogError:
        if isinstance(error, MissingSegmentError) and not segment_of(self._state, error):
            return LogError(ErrorCode.OFFSET_OUT_OF_RANGE, "the segment was removed")
        if isinstance(error, CorruptLogError):
            return self.damaged(error)
        if isinstance(error, LogError):
            return error
        # The client retries after a temporary error, such as too many open files.
        if is_temporary(error):
            self.directory.on_shortage(error)
        else:
            self.directory.fail(f"{type(error).__name__}: {error}")
        return LogError(ErrorCode.KAFKA_STORAGE_ERROR, str(error))
