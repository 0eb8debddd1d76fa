"""The causes and remedies of problems, as values that can be compared. Pure.

``incidents.py`` relates problems by these values alone, so any message can be reworded.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field
from enum import StrEnum


class Condition(StrEnum):
    """Why a broker's replicas are not in sync. The values appear in JSON."""

    DOWN = "down"
    SILENT = "silent"
    DISK_STUCK = "stuck"
    DISK_FULL = "full"
    DISK_SLOW = "slow"
    HOLDING_UP = "holding_up"
    STALLED = "stalled"
    BEHIND = "behind"


# Of one broker, and of several.
_WORDS = {
    Condition.DOWN: ("is down", "are down"),
    Condition.SILENT: ("does not respond", "do not respond"),
    Condition.DISK_STUCK: ("has a disk that does not respond", "have disks that do not respond"),
    Condition.DISK_FULL: ("has a full disk", "have full disks"),
    Condition.DISK_SLOW: ("has a slow disk", "have slow disks"),
    Condition.HOLDING_UP: ("is slow", "are slow"),
    Condition.STALLED: ("responds, but copies nothing", "respond, but copy nothing"),
    Condition.BEHIND: ("is catching up or too slow", "are catching up or too slow"),
}


@dataclass(frozen=True, slots=True)
class BrokerFault:
    """What is wrong with one broker. ``address`` is HOST:PORT, if it is known."""

    broker: int
    condition: Condition
    address: str = field(default="", compare=False)

    @property
    def is_unreachable(self) -> bool:
        return self.condition in {Condition.DOWN, Condition.SILENT}


@dataclass(frozen=True, slots=True)
class MissingReplicas:
    """A cause: partitions lack their replicas on these brokers."""

    faults: tuple[BrokerFault, ...] = ()

    def brokers(self) -> dict[Condition, list[int]]:
        return {
            condition: ids
            for condition in Condition
            if (ids := [fault.broker for fault in self.faults if fault.condition is condition])
        }

    def __str__(self) -> str:
        return ", ".join(
            f"{name_brokers(ids)} {_WORDS[condition][len(ids) > 1]}"
            for condition, ids in self.brokers().items()
        )


@dataclass(frozen=True, slots=True)
class SilentVoters:
    """A cause: these controllers do not respond, but the others have a majority."""

    nodes: frozenset[int]


@dataclass(frozen=True, slots=True)
class NoActiveController:
    """A cause: no controller leads."""


@dataclass(frozen=True, slots=True)
class FailedRequest:
    """A cause: a request to these addresses has failed."""

    addresses: frozenset[str]


ProblemCause = MissingReplicas | SilentVoters | NoActiveController | FailedRequest


@dataclass(frozen=True, slots=True)
class Restart:
    """A remedy: bring nodes back. ``steps`` has the id and the command of each node."""

    steps: tuple[tuple[int, str], ...]

    def __str__(self) -> str:
        return " and, in another terminal, ".join(command for _, command in self.steps)


# A string is advice that is only shown, and never related to other problems.
Remedy = Restart | str


def restart(nodes: Iterable[int], command_of: Callable[[int], str | None]) -> Restart | None:
    """Return the restart of the nodes whose commands are known, or None if there are none."""
    steps = tuple((node, command) for node in nodes if (command := command_of(node)))
    return Restart(steps) if steps else None


def name_brokers(ids: Sequence[int]) -> str:
    """``broker 2``, or ``brokers 1, 2 and 3``."""
    if len(ids) == 1:
        return f"broker {ids[0]}"
    listed = ", ".join(map(str, ids[:-1]))
    return f"brokers {listed} and {ids[-1]}"
