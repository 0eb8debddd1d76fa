"""The interface between ``pegel up`` and a page on which its nodes can be broken.

The page runs in a process of its own, and sends each command as one line of JSON.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from enum import StrEnum
from pathlib import Path
from typing import Protocol, TypedDict

from pegel_broker.config.node_config import NodeConfig


class NodeAction(StrEnum):
    """What the page can do to a node."""

    TELL = "tell"  # only returns the state of the nodes
    KILL = "kill"
    PAUSE = "pause"
    RESUME = "resume"
    START = "start"
    CUT = "cut"
    JOIN = "join"


class NodeCommand(TypedDict):
    """An action, and the id of the node that it is for."""

    act: str  # a ``NodeAction``
    node: int


class CommandResult(TypedDict):
    """The state of all nodes after a command.

    ``nodes``: by id, running, paused, cut or dead. ``error`` is "" after success.
    """

    error: str
    nodes: dict[str, str]


@dataclass(frozen=True, slots=True, kw_only=True)
class ClusterContext:
    """What the page is built from.

    Attributes:
        port: where the page should listen, if that port is free.
        config: that of any node, for values that are the same on all.
        login: a user and the file with its password, if clients must authenticate.
        carry_out: runs a command in the process of ``pegel up``.
        after_fork: must be called first in a process that the page forks.
    """

    port: int
    bootstrap: str
    config: NodeConfig
    login: tuple[str, Path] | None
    carry_out: Callable[[NodeCommand], CommandResult]
    after_fork: Callable[[], None]


class ClusterPage(Protocol):
    """The part of the page that lives in the process of ``pegel up``, in its ``select`` loop."""

    @property
    def address(self) -> str: ...

    @property
    def is_open(self) -> bool:
        """Whether the page is running, so that nodes can be restarted on it."""
        ...

    def files(self) -> list[int]:
        """The file descriptors for which ``on_readable`` is to be called."""
        ...

    def on_readable(self) -> None: ...

    def reap(self) -> None:
        """Collect processes that have exited, without waiting for any."""
        ...

    def close_in_child(self) -> None:
        """Called in a node's process, which has inherited copies of the files."""
        ...

    def close(self) -> None: ...
