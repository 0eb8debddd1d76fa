"""The result of decoding data with a schema. Pure."""

from __future__ import annotations

from typing import NamedTuple


class Reading(NamedTuple):
    """Decoded data: ``text`` is JSON, or "" if decoding failed, and then ``remark`` says why."""

    schema: int | str  # its id or GUID
    name: str = ""
    text: str = ""
    remark: str = ""
