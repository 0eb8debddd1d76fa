"""Finds the error codes in a response, with functions compiled once for each type of response.

Most responses have none, so only detecting that is fast.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import cache
from typing import Any

from pegel.protocol.api_keys import ApiKey
from pegel.protocol.errors import ErrorCode
from pegel.protocol.schema import Message, StructType

Finder = Callable[[Message], bool]
Counter = Callable[[Message, dict[int, int]], None]

# They redirect a client or tell it what it needs to know first. That is normal when leaders or
# group members change, and at every start.
NO_FAILURES = frozenset({
    ErrorCode.NOT_LEADER_OR_FOLLOWER, ErrorCode.FENCED_LEADER_EPOCH,
    ErrorCode.UNKNOWN_LEADER_EPOCH, ErrorCode.LEADER_NOT_AVAILABLE, ErrorCode.NOT_COORDINATOR,
    ErrorCode.REBALANCE_IN_PROGRESS, ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
    ErrorCode.MEMBER_ID_REQUIRED, ErrorCode.TOPIC_ALREADY_EXISTS,
    ErrorCode.FETCH_SESSION_ID_NOT_FOUND, ErrorCode.INVALID_FETCH_SESSION_EPOCH,
})  # fmt: skip
# Tools find out the type of a group by trying these APIs in turn.
_DESCRIBE_GROUPS = frozenset(
    {ApiKey.DESCRIBE_GROUPS, ApiKey.CONSUMER_GROUP_DESCRIBE, ApiKey.SHARE_GROUP_DESCRIBE}
)


def is_failure(api_key: int, code: int) -> bool:
    """Whether this error code means more than that the client has to ask in another way."""
    if code == ErrorCode.GROUP_ID_NOT_FOUND:
        return api_key not in _DESCRIBE_GROUPS
    if code == ErrorCode.UNSUPPORTED_VERSION:
        return api_key != ApiKey.API_VERSIONS  # newer clients negotiate in this way
    return code not in NO_FAILURES


def count_errors(message: Message, into: dict[int, int]) -> int:
    """Count each non-zero error code in ``message``, once for every place where it occurs.

    Returns the first code that ``is_failure``, or 0.
    """
    found: dict[int, int] = {}
    _counter(type(message))(message, found)
    for code, count in found.items():
        into[code] = into.get(code, 0) + count
    return next((code for code in found if is_failure(message.api_key, code)), 0)


@cache
def finder(cls: StructType) -> Finder:
    """A function that tells whether a response of this class has any error."""
    body = _lines(cls, "m0", 1, "return True")
    finds: Finder = _compiled("def made(m0):", [*body, " return False"])
    return finds


@cache
def _counter(cls: StructType) -> Counter:
    """A function that counts the errors in a response of this class."""
    body = _lines(cls, "m0", 1, "into[{0}] = into.get({0}, 0) + 1")
    counts: Counter = _compiled("def made(m0, into):", body or [" pass"])
    return counts


def _compiled(head: str, body: list[str]) -> Any:
    scope: dict[str, Any] = {}
    exec("\n".join([head, *body]), scope)
    return scope["made"]


def _lines(cls: StructType, variable: str, depth: int, statement: str) -> list[str]:
    """``statement`` for every non-zero ``error_code`` at and below ``variable``."""
    pad = " " * depth
    lines: list[str] = []
    for field in cls.fields:
        where = f"{variable}.{field.name}"
        if field.name == "error_code" and not field.is_array:
            lines.append(f"{pad}if {where}: {statement.format(where)}")
        elif field.kind == "struct" and field.is_array:
            assert field.element is not None
            inner = _lines(field.element, f"m{depth}", depth + 1, statement)
            if inner:
                if field.pre_encoded:
                    where = f"getattr({where}, 'failed', {where})"
                lines.append(f"{pad}for m{depth} in {where} or ():")
                lines += inner
    return lines
