"""The log levels of this broker's process, which can be changed at run time (KIP-412)."""

from __future__ import annotations

import logging
from collections.abc import Iterable, Sequence

from pegel.protocol.errors import ErrorCode
from pegel_controller.rpc.messages import ConfigOperation

ROOT = "root"
OURS = "pegel"
SET, DELETE = 0, 1
_LEVELS = {
    "TRACE": logging.DEBUG,  # the lowest level in Python
    "DEBUG": logging.DEBUG,
    "INFO": logging.INFO,
    "WARN": logging.WARNING,
    "ERROR": logging.ERROR,
    "FATAL": logging.CRITICAL,
}
_NAMES = {number: name for name, number in _LEVELS.items() if name != "TRACE"}


def _loggers() -> Iterable[str]:
    return (
        name
        for name, found in logging.root.manager.loggerDict.items()
        if name.split(".")[0] == OURS and isinstance(found, logging.Logger)
    )


def _logger(name: str) -> logging.Logger:
    return logging.getLogger(None if name == ROOT else name)


def levels() -> dict[str, str]:
    """The effective level of each logger, by name."""
    return {
        name: _NAMES.get(_logger(name).getEffectiveLevel(), "INFO")
        for name in (ROOT, *sorted(_loggers()))
    }


def change(
    operations: Sequence[ConfigOperation], *, validate_only: bool = False
) -> tuple[int, str]:
    """Set or remove levels, all of them or none; returns an error code and message."""
    known = {ROOT, *_loggers()}
    if len({operation.key for operation in operations}) < len(operations):
        return ErrorCode.INVALID_REQUEST, "Name each logger only once"
    for operation in operations:
        if error := _wrong(operation, known):
            return error
    if not validate_only:
        for operation in operations:
            level = (
                logging.NOTSET if operation.operation == DELETE else _LEVELS[str(operation.value)]
            )
            _logger(operation.key).setLevel(level)
    return 0, ""


def _wrong(operation: ConfigOperation, known: set[str]) -> tuple[int, str] | None:
    name = operation.key
    if operation.operation not in (SET, DELETE):
        return ErrorCode.INVALID_REQUEST, "A log level can only be set or deleted"
    if name not in known:
        return ErrorCode.INVALID_CONFIG, f"There is no logger {name}"
    if operation.operation == DELETE:
        if name == ROOT:
            return ErrorCode.INVALID_REQUEST, "The level of the root logger cannot be deleted"
        return None
    if operation.value is None:
        return ErrorCode.INVALID_REQUEST, f"Give a level for {name}"
    if operation.value not in _LEVELS:
        levels = ", ".join(sorted(_LEVELS))
        return ErrorCode.INVALID_CONFIG, f"{operation.value!r} is not a log level; use {levels}"
    return None
