"""Log errors, each with the Kafka error code that clients receive."""

from __future__ import annotations

from pegel.protocol.errors import ErrorCode


class LogError(Exception):
    """An append, read or lookup was rejected; nothing was changed.

    Attributes:
        code: the error code for the client.
        message: a human-readable explanation, in one sentence.
    """

    def __init__(self, code: ErrorCode, message: str) -> None:
        super().__init__(message)
        self.code = code
        self.message = message


class RejectedRecordsError(LogError):
    """Some records of a batch are invalid, so the whole batch was rejected (KIP-467).

    Attributes:
        code: INVALID_RECORD, or INVALID_TIMESTAMP.
        records: a pair for each invalid record, with its index in the batch and an error message.
    """

    def __init__(
        self, records: list[tuple[int, str]], code: ErrorCode = ErrorCode.INVALID_RECORD
    ) -> None:
        super().__init__(code, records[0][1])
        self.records = records


class MissingKeyError(RejectedRecordsError):
    """A batch for a compacted topic has records without a key."""


class NoRoomError(LogError):
    """The disk is full or nearly full. Clients retry after KAFKA_STORAGE_ERROR."""

    def __init__(self, message: str) -> None:
        super().__init__(ErrorCode.KAFKA_STORAGE_ERROR, message)


class CorruptLogError(LogError):
    """A file has damage that no crash explains.

    ``offsets`` are the first and the last offset that may be affected, if they are known.
    """

    def __init__(
        self, path: str, position: int, problem: str, offsets: tuple[int, int] | None = None
    ) -> None:
        message = f"{path}: damaged at byte {position}: {problem}"
        if offsets is not None:
            message += f" (offsets {offsets[0]} to {offsets[1]})"
        super().__init__(ErrorCode.KAFKA_STORAGE_ERROR, message)
        self.path = path
        self.position = position
        self.problem = problem
        self.offsets = offsets


class MissingSegmentError(CorruptLogError):
    """A segment's file does not exist. That is damage unless the log has removed the segment."""

    def __init__(self, path: str) -> None:
        super().__init__(path, 0, "the file is missing")


class LogDirectoryError(LogError):
    """A log directory cannot be used because it is locked, is foreign, or has failed.

    A directory is foreign if it belongs to another cluster or node.
    """

    def __init__(self, path: str, problem: str) -> None:
        super().__init__(ErrorCode.KAFKA_STORAGE_ERROR, f"log directory {path}: {problem}")
        self.path = path
        self.problem = problem
