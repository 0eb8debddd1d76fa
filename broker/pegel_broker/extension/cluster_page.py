"""Commands from the page's process to ``pegel up``: one line of JSON for each, and one as reply."""

from __future__ import annotations

from enum import StrEnum
from typing import TypedDict


class Act(StrEnum):
    TELL = "tell"  # only returns the state of the nodes
    KILL = "kill"
    PAUSE = "pause"
    RESUME = "resume"
    START = "start"
    CUT = "cut"
    JOIN = "join"


class Order(TypedDict):
    act: str
    node: int


class Reply(TypedDict):
    """``nodes``: by id, running, paused, cut or dead. ``error`` is "" after success."""

    error: str
    nodes: dict[str, str]
