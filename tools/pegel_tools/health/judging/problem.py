"""One thing that is wrong with a cluster, for people and for the live page. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from enum import IntEnum

from pegel_tools.health.judging.causes import BrokerFault, MissingReplicas, ProblemCause, Remedy


class Health(IntEnum):
    """The values are also the exit codes of ``pegel cluster health``."""

    HEALTHY = 0
    DEGRADED = 1
    UNAVAILABLE = 2
    UNKNOWN = 3  # nothing is known to be wrong, but something could not be checked


_WORST_FIRST = (Health.UNAVAILABLE, Health.DEGRADED, Health.UNKNOWN, Health.HEALTHY)


@dataclass(frozen=True, slots=True)
class Problem:
    """One thing that is wrong with a cluster.

    Attributes:
        summary: what is wrong, and what is affected.
        remedy: what to do next, if anything.
        kind: with ``about``, the same as ``summary``, for scripts and translations.
        fault: set if the problem is a broker's fault that can cause other problems.
        cause: set if other problems may explain this one.
    """

    health: Health
    summary: str
    remedy: Remedy
    kind: str = ""
    about: Mapping[str, object] = field(default_factory=dict, compare=False)
    fault: BrokerFault | None = None
    cause: ProblemCause | None = None

    @property
    def text(self) -> str:
        """The summary, followed by the reasons why replicas are missing."""
        if isinstance(self.cause, MissingReplicas) and self.cause.faults:
            return f"{self.summary} ({self.cause})"
        return self.summary

    @property
    def command(self) -> str:
        return str(self.remedy)


def worst(problems: Sequence[Problem]) -> Health:
    """The overall health: that of the worst problem."""
    return min((p.health for p in problems), key=_WORST_FIRST.index, default=Health.HEALTHY)


def worst_first(problems: Iterable[Problem]) -> list[Problem]:
    return sorted(problems, key=lambda problem: _WORST_FIRST.index(problem.health))


def document(problem: Problem) -> dict[str, object]:
    """The JSON form."""
    about = dict(problem.about)
    if isinstance(problem.cause, MissingReplicas):
        about["causes"] = {why.value: ids for why, ids in problem.cause.brokers().items()}
    return {
        "health": problem.health.name.lower(),
        "text": problem.text,
        "command": problem.command,
        "kind": problem.kind,
        "about": about,
    }


def first_and_more(topics: Sequence[str]) -> str:
    return topics[0] if len(topics) == 1 else f"{topics[0]} and {len(topics) - 1} more"
