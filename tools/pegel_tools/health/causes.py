"""Arranges problems for people: each cause once, with its effects and its remedy below it. Pure.

Scripts get the flat list of problems, in which each one stands by itself.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import cast

from pegel_tools.health.problem import Health, Problem, document, worst
from pegel_tools.health.rebuilds import Rebuild

# The kinds of problems that explain a missing replica, by the keyword of ``Brokers.why_missing``.
_EXPLAINED_BY = {
    "down": "broker down",
    "silent": "broker silent",
    "stuck": "disk stuck",
    "full": "disk full",
    "slow": "disk slow",
    "holding_up": "broker slow",
}


@dataclass(slots=True)
class Incident:
    """Problems that belong together.

    Attributes:
        causes: a problem, or several if they share an effect. Their commands are the remedies.
        effects: what follows from the causes, without commands.
        outlook: by broker that is down, what becomes of its replicas.
    """

    causes: list[Problem]
    effects: list[Problem] = field(default_factory=list)
    outlook: dict[int, list[Problem]] = field(default_factory=dict)

    @property
    def health(self) -> Health:
        return worst([*self.causes, *self.effects])

    def outlook_of(self, cause: Problem) -> list[Problem]:
        return self.outlook.get(_broker(cause), []) if cause.kind == "broker down" else []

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
    places = {(p.kind, _broker(p)): at for at, p in enumerate(problems) if "broker" in p.about}
    dead = [p for p in problems if p.kind in {"broker down", "broker silent"}]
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
        if problem.kind == "broker down" and (rebuild := rebuilds.get(_broker(problem))):
            incident.outlook[rebuild.broker] = rebuild.steps()
    return list(found.values())


def _broker(problem: Problem) -> int:
    return cast(int, problem.about["broker"])


def _suspects(problem: Problem, dead: Sequence[Problem]) -> list[tuple[str, int]]:
    """The kind and broker of each problem that would explain this one.

    ``dead`` are the problems of the brokers that are down or do not respond.
    """
    if problem.kind == "controllers silent":
        nodes = cast("list[int]", problem.about["controllers"])
        found = [(one.kind, _broker(one)) for one in dead if _broker(one) in nodes]
        # A node that is only a controller has no other problem that would name its remedy.
        return found if len(found) == len(nodes) else []
    if problem.kind == "undecided":
        remedies = problem.command.split(" and, in another terminal, ")
        found = [(one.kind, _broker(one)) for one in dead if one.command in remedies]
        return found if len(found) == len(remedies) else []
    if problem.kind == "unchecked":
        words = {word.rstrip(":,;)") for word in problem.text.split()}
        return [(one.kind, _broker(one)) for one in dead if one.about["address"] in words]
    causes = cast("Mapping[str, list[int]]", problem.about.get("causes", {}))
    return [(_EXPLAINED_BY.get(why, why), b) for why, brokers in causes.items() for b in brokers]


def _as_effect(problem: Problem, *, is_explained: bool) -> Problem:
    """Remove the command, and the parenthesis with the causes if these stand above it anyway."""
    if is_explained and "causes" in problem.about:
        text, about = problem.text.rpartition(" (")[0], {**problem.about, "causes": {}}
        return replace(problem, text=text, command="", about=about)
    return replace(problem, command="")
