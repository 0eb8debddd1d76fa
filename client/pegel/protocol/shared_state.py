"""Shared state, as clients, brokers and controllers see it: numbers in requests, names of keys.

A lock or an election is a queue of keys that differ in their last part, the session. The entry with
the smallest create revision is the owner's, and that revision is its fencing token.
"""

from __future__ import annotations

import sys
from enum import IntEnum

LOCKS = "locks/"
ELECTIONS = "elections/"
# When the last complete backup began, in milliseconds since 1970, as text.
LAST_BACKUP = "pegel/last-backup"
# The most that a restore can raise the revision to. It leaves room for all later changes, and is
# exact in floating point, which some programs use for all numbers.
MIN_REVISION_MAX = 2**52
# How a broker's message begins if a record has the fencing token of a former owner.
FENCED = "Fenced: "
# As the end of a range: no end.
EVERYTHING = "\0"


class CompareTarget(IntEnum):
    """What of an entry to compare, as in etcd; a missing entry has 0 everywhere, and no value."""

    VERSION = 0
    CREATE_REVISION = 1
    MOD_REVISION = 2
    VALUE = 3
    SESSION = 4


class CompareOperator(IntEnum):
    """As in etcd: the entry is equal, greater, less or not equal."""

    EQUAL = 0
    GREATER = 1
    LESS = 2
    NOT_EQUAL = 3


class OperationKind(IntEnum):
    """What one operation of a transaction does."""

    GET = 0
    PUT = 1
    DELETE = 2


class Order(IntEnum):
    """The order of the entries in a result; a limit leaves out the last ones."""

    BY_KEY = 0
    OLDEST_FIRST = 1
    NEWEST_FIRST = 2


class SessionRequestKind(IntEnum):
    """What a request asks to be done with a session."""

    OPEN = 0
    RENEW = 1
    CLOSE = 2
    LIST = 3


def prefix_end(prefix: str) -> str:
    """The end of the range of all keys with this prefix."""
    for length in range(len(prefix), 0, -1):
        last = ord(prefix[length - 1])
        if last < sys.maxunicode:
            # Surrogates are no text of their own.
            following = 0xE000 if last == 0xD7FF else last + 1
            return prefix[: length - 1] + chr(following)
    return EVERYTHING


def queue_prefix(kind: str, name: str) -> str:
    """What the keys of a lock (``LOCKS``) or an election (``ELECTIONS``) begin with."""
    return f"{kind}{name.replace('%', '%25').replace('/', '%2F')}/"


def queue_key(kind: str, name: str, session_id: int) -> str:
    """The key of a session that has a lock or an election, or waits for it."""
    return f"{queue_prefix(kind, name)}{session_id:x}"


def resource_of(key: str) -> str:
    """The name that rights are about: that of the lock or election, otherwise the key."""
    for kind in (LOCKS, ELECTIONS):
        if key.startswith(kind):
            name, slash, _ = key.removeprefix(kind).partition("/")
            if slash:
                return name.replace("%2F", "/").replace("%25", "%")
    return key


def lock_of(key: str) -> str | None:
    """The name of the lock that this key belongs to."""
    return resource_of(key) if key.startswith(LOCKS) and "/" in key[len(LOCKS) :] else None
