"""The brokers' texts that clients and tools have to read, because no field says the same.

Kafka's responses have only an error code and a message, and Pegel can add neither codes nor fields
to them. Where one code has several meanings, the message is thus part of the protocol. Events that
earlier releases have stored cannot get new fields either. None of these wordings may change.
"""

from __future__ import annotations

import re
from typing import NamedTuple

from pegel.protocol.shared_state import FENCED

_MISSING_RIGHT = re.compile(
    r"(?:User:(?P<user>.+)|The client) lacks the right: (?P<operation>\w+) on "
    r"(?:Topic|Group|Cluster|TransactionalId) (?P<name>.*)",
    re.DOTALL,
)
_NOT_AUTHORIZED = re.compile(r"Request .* is not authorized", re.DOTALL)
_AWAITED_BROKER = re.compile(r"the longest log is chosen when broker (\d+) is back")
_BARE_BROKER_ID = re.compile(r"(?:^|(?<=, ))(?=\d+ (?:was|held up) )")


class MissingRight(NamedTuple):
    """A denied operation on the resource ``name``. ``user`` is empty if the broker names none."""

    user: str
    operation: str
    name: str


def missing_right_text(principal: str, operation: str, resource_type: str, name: str) -> str:
    """Return the message that ``missing_right`` reads."""
    return f"{principal} lacks the right: {operation} on {resource_type} {name}"


def missing_right(message: str) -> MissingRight | None:
    """Return the right that a Pegel broker names in an authorization error."""
    found = _MISSING_RIGHT.fullmatch(message)
    return MissingRight(found["user"] or "", found["operation"], found["name"]) if found else None


def is_unnamed_denial(message: str) -> bool:
    """Whether this is Apache Kafka's denial, which prints the request instead of the right."""
    return _NOT_AUTHORIZED.fullmatch(message) is not None


def why_fenced(message: str) -> str | None:
    """Return the explanation if INVALID_RECORD is about the token of a lock's former owner."""
    return message.removeprefix(FENCED) if message.startswith(FENCED) else None


def other_group_type_text(group_id: str, expected_type: str) -> str:
    """Return the message of GROUP_ID_NOT_FOUND for a group that exists with another type."""
    return f"Group {group_id} is not a {expected_type} group."


def is_of_other_type(message: str | None, group_id: str, expected_type: str) -> bool:
    """Whether a broker of Pegel or Apache Kafka says that the group has another type."""
    return message == other_group_type_text(group_id, expected_type)


def awaited_broker(detail: str) -> int | None:
    """Return the broker that an event names as the last one to have had all records."""
    found = _AWAITED_BROKER.match(detail)
    return int(found[1]) if found else None


def tells_of_lost_disk(detail: str) -> bool:
    """Whether an event of an earlier release says that the last complete replica is empty."""
    return "has lost its disk" in detail


def with_brokers_named(detail: str) -> str:
    """Put "broker" before the bare ids by which earlier releases name followers that lag."""
    return _BARE_BROKER_ID.sub("broker ", detail)
