"""A request that a group refuses."""

from __future__ import annotations

from pegel.protocol.errors import ErrorCode
from pegel.protocol.fixed_texts import other_group_type_text


class GroupRequestError(Exception):
    """Raised to refuse a request with an error code and a message.

    Any changes that the request has made are undone.
    """

    def __init__(self, code: ErrorCode, message: str | None = None) -> None:
        super().__init__(message or code.message)
        self.code = code
        self.message = message or code.message


def missing_group(group_id: str, kind: str, *, exists: bool) -> GroupRequestError:
    """Return the error for a group that was not found.

    ``exists`` is true if a group of another kind has this id.
    """
    why = f"{kind.capitalize()} group {group_id} not found."
    if exists:
        why = other_group_type_text(group_id, kind)
    return GroupRequestError(ErrorCode.GROUP_ID_NOT_FOUND, why)


def why_not_committed(error: ErrorCode) -> str:
    """Return the message that tells a member why its change was not committed."""
    if error is ErrorCode.GROUP_MAX_SIZE_REACHED:
        return (
            "The group has too many members or partitions: its new assignment does not fit into a "
            "record batch of __consumer_offsets (max.message.bytes)."
        )
    return error.message
