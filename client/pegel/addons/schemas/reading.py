"""The result of decoding data with a schema. Pure."""

from __future__ import annotations

from typing import NamedTuple


class Reading(NamedTuple):
    """``text`` is JSON, or "" if ``remark`` says why it could not be decoded."""

    schema: int | str  # its id or GUID
    name: str = ""
    text: str = ""
    remark: str = ""
