"""Compares two responses: where they differ, and which differences have a reason."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from fnmatch import fnmatchcase
from typing import Any

from dev.conformance.script import FOLDER, load

_FIELD = re.compile(r"[a-z_]+( \([a-z ]+\))?$")
NOTHING = "—"  # a field with its default, or a missing one


@dataclass(frozen=True)
class Difference:
    """``step`` counts from 1; ``path`` leads to the field in its response, ``general`` is the
    same for every topic, partition and setting."""

    conversation: str
    version: int | str
    step: int
    request: str
    path: str
    general: str
    kafka: Any
    pegel: Any

    @property
    def where(self) -> str:
        return f"{self.request}: {self.path}" if self.path else self.request


@dataclass(frozen=True)
class Reason:
    """An accepted difference. ``where`` are patterns of conversations, and of fields in them.

    ``group`` is the section of the manual that lists it, ``text`` its description.
    """

    title: str
    group: str
    text: str
    where: tuple[tuple[str, str], ...]

    def fitting(self, difference: Difference) -> list[tuple[str, str]]:
        """The matching patterns."""
        return [
            (conversation, field)
            for conversation, field in self.where
            if fnmatchcase(difference.conversation, conversation)
            and fnmatchcase(difference.where, field)
        ]


def reasons() -> list[Reason]:
    """The accepted differences, in the order of the manual."""
    return [
        Reason(
            title,
            said["group"],
            said["text"],
            tuple((at, field) for at, fields in said["where"].items() for field in fields),
        )
        for title, said in load(FOLDER / "differences.yaml").items()
    ]


def differences(
    conversation: str, version: int | str, kafka: Sequence[Any], pegel: Sequence[Any]
) -> list[Difference]:
    """The differences between the responses to the same steps."""
    found = []
    for step, (theirs, ours) in enumerate(zip(kafka, pegel, strict=True), 1):
        ((request, their_answer),) = theirs.items()
        ((same, our_answer),) = ours.items()
        assert request == same, f"{conversation}: the answers that are kept are of other steps"
        found += [
            Difference(conversation, version, step, request, ".".join(path), _general(path), *both)
            for path, *both in _unlike(their_answer, our_answer, ())
        ]
    return found


def _unlike(
    kafka: Any, pegel: Any, path: tuple[str, ...]
) -> Iterator[tuple[tuple[str, ...], Any, Any]]:
    if isinstance(kafka, Mapping) and isinstance(pegel, Mapping):
        for key in [*kafka, *(key for key in pegel if key not in kafka)]:
            below = (*path, str(key))
            yield from _unlike(kafka.get(key, NOTHING), pegel.get(key, NOTHING), below)
    elif kafka != pegel:
        if path and (said := _in_a_word(path[-1], kafka, pegel)):
            path = (*path[:-1], f"{path[-1]} ({said})")
        yield path, kafka, pegel


def _in_a_word(field: str, kafka: Any, pegel: Any) -> str:
    """The kind of difference, if a reason can depend on it."""
    if field.endswith("error_message") and pegel not in (None, "", NOTHING):
        return "more" if kafka in (None, "", NOTHING) else "wording"
    if isinstance(kafka, Mapping) and pegel == NOTHING:
        return "missing"
    return "only here" if isinstance(pegel, Mapping) and kafka == NOTHING else ""


def _general(path: tuple[str, ...]) -> str:
    """Replaces everything except field names, which are in lower case, with a placeholder."""
    return ".".join(part if _FIELD.match(part) else "*" for part in path)


def idle(found: Iterable[Difference], known: Sequence[Reason]) -> list[str]:
    """Patterns that no longer match any difference: they could hide a future one."""
    every = {(r.title, *pattern): r for r in known for pattern in r.where}
    for difference in found:
        for reason in known:
            for pattern in reason.fitting(difference):
                every.pop((reason.title, *pattern), None)
    return [f"{title}: {conversation}: {field}" for title, conversation, field in every]


def explained(
    found: Iterable[Difference], known: Sequence[Reason]
) -> tuple[dict[str, list[Difference]], list[Difference]]:
    """The differences by the title of their reason, and those without one."""
    with_reason: dict[str, list[Difference]] = {}
    without: list[Difference] = []
    for difference in found:
        reason = next((r for r in known if r.fitting(difference)), None)
        if reason is None:
            without.append(difference)
        else:
            with_reason.setdefault(reason.title, []).append(difference)
    return with_reason, without
