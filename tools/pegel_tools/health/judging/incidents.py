"""Arranges problems for people: each cause once, with its effects and its remedy below it. Pure.

Scripts get the flat list of problems, in which each one stands by itself.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace

from pegel_tools.health.judging.causes import (
    BrokerFault,
    Condition,
    FailedRequest,
    MissingReplicas,
    NoActiveController,
    Remedy,
    Restart,
    SilentVoters,
)
from pegel_tools.health.judging.problem import Health, Problem, document, worst
from pegel_tools.health.judging.rebuilds import Rebuild


@dataclass(slots=True)
class Incident:
    """Problems that belong together.

    Attributes:
        causes: a problem, or several if they share an effect. Their commands are the remedies.
        effects: what follows from the causes, without commands.
        outlook: by the fault of a broker that is down, what becomes of its replicas.
    """

    causes: list[Problem]
    effects: list[Problem] = field(default_factory=list)
    outlook: dict[BrokerFault, list[Problem]] = field(default_factory=dict)

    @property
    def health(self) -> Health:
        return worst([*self.causes, *self.effects])

    def outlook_of(self, cause: Problem) -> list[Problem]:
        return self.outlook.get(cause.fault, []) if cause.fault else []

    def document(self) -> dict[str, object]:
        """The JSON form, as the live page gets it."""
        return {
            "health": self.health.name.lower(),
            "causes": [
                {**document(cause), "outlook": list(map(document, self.outlook_of(cause)))}
                for cause in self.causes
            ],
            "effects": list(map(document, self.effects)),
        }


def find_incidents(problems: Sequence[Problem], rebuilds: Mapping[int, Rebuild]) -> list[Incident]:
    """Group ``problems``, which are sorted worst first; so is the result."""
    places = {p.fault: at for at, p in enumerate(problems) if p.fault}
    dead = {p.fault: p.remedy for p in problems if p.fault and p.fault.is_unreachable}
    group = list(range(len(problems)))  # for each problem, the first one of its incident
    effects: dict[int, Problem] = {}
    for at, problem in enumerate(problems):
        suspects = _suspects(problem, dead)
        causes = [places[suspect] for suspect in suspects if suspect in places]
        if causes:
            effects[at] = _as_effect(problem, is_explained=len(causes) == len(suspects))
            joined = {group[one] for one in (at, *causes)}
            group = [min(joined) if first in joined else first for first in group]
    found: dict[int, Incident] = {}
    for at, problem in enumerate(problems):
        incident = found.setdefault(group[at], Incident([]))
        if at in effects:
            incident.effects.append(effects[at])
            continue
        incident.causes.append(problem)
        fault = problem.fault
        if fault and fault.condition is Condition.DOWN and fault.broker in rebuilds:
            incident.outlook[fault] = rebuilds[fault.broker].steps()
    return list(found.values())


def _suspects(problem: Problem, dead: Mapping[BrokerFault, Remedy]) -> Sequence[BrokerFault]:
    """Return the faults that would explain this problem.

    ``dead`` has the remedy for each broker that is down or does not respond.
    """
    match problem.cause:
        case MissingReplicas(faults):
            return faults
        case FailedRequest(addresses):
            return [fault for fault in dead if fault.address in addresses]
        case SilentVoters(nodes):
            found = [fault for fault in dead if fault.broker in nodes]
            # A node that is only a controller has no other problem that would name its remedy.
            return found if len(found) == len(nodes) else []
        case NoActiveController() if isinstance(problem.remedy, Restart):
            # An effect loses its remedy, so the brokers' remedies have to cover every step.
            needed = [Restart((step,)) for step in problem.remedy.steps]
            found = [fault for fault, remedy in dead.items() if remedy in needed]
            return found if len(found) == len(needed) else []
        case _:
            return []


def _as_effect(problem: Problem, *, is_explained: bool) -> Problem:
    """Remove the remedy, and the brokers' faults if these stand above the effect anyway."""
    if is_explained and isinstance(problem.cause, MissingReplicas):
        return replace(problem, remedy="", cause=MissingReplicas())
    return replace(problem, remedy="")
