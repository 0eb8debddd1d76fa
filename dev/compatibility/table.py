"""The test results for each system, as a table. Pure: text in, text out."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import NamedTuple
from xml.etree import ElementTree

# A test's parameters begin with the system, and may contain the flavour of the client.
_SYSTEM = re.compile(r"^(kafka|pegel)-?")
_FLAVOUR = re.compile(r"^(asyncio|sync)(-|$)|-(asyncio|sync)$")
_REFUSED = re.compile(
    r".*(?: too old for | does not know | are older than | only Pegel's | have no features).*"
)
_BEFORE_WORDS = re.compile(r"^(?:E +)?(?:\w+Error: )?(?:[\w.]+Error: |pegel: )?")
_ADDRESS = re.compile(r"127\.0\.0\.1:\d+")
_OWN_NAME = re.compile(r"\b[a-z]+-[0-9a-f]{8,12}\b")
_NAMED_MAX = 3  # tests in one row

Found = Mapping[str, Mapping[str, "Outcome"]]


class Outcome(NamedTuple):
    """The result of one test with one system; ``words`` say why it does not work, and are empty
    if it does."""

    words: str
    refused: bool = False  # because the system has no such feature, which is no error


WORKS = Outcome("")


def read(junit: str) -> dict[str, Outcome]:
    """Reads the results by test from pytest's report. Both clients have to pass."""
    found: dict[str, Outcome] = {}
    for case in ElementTree.fromstring(junit).iter("testcase"):
        name = _title(case.get("name", ""))
        skipped = case.find("skipped")
        trouble = next(
            (t for t in (case.find("failure"), case.find("error")) if t is not None), None
        )
        if skipped is not None:
            found[name] = Outcome(skipped.get("message", ""), refused=True)
        elif trouble is not None:
            found[name] = _outcome(f"{trouble.get('message', '')}\n{trouble.text or ''}")
        else:
            found.setdefault(name, WORKS)
    return found


def _title(test: str) -> str:
    name, _, parameters = test.removeprefix("test_").partition("[")
    told = _FLAVOUR.sub("", _SYSTEM.sub("", parameters.removesuffix("]")))
    if name == "command":
        return f"`{told}`"
    return name.replace("_", " ") + (
        f" {told}" if name == "recipe" else f" ({told})" if told else ""
    )


def _outcome(text: str) -> Outcome:
    refused = _REFUSED.search(text)
    words = refused[0] if refused else text.strip().splitlines()[0]
    words = _BEFORE_WORDS.sub("", words.strip())
    words = _OWN_NAME.sub("orders", _ADDRESS.sub("broker:9092", words))
    return Outcome(words, refused is not None)


def failures(found: Found) -> list[str]:
    """Tests that fail although they should pass."""
    return [
        f"{system}: {thing}: {outcome.words}"
        for system, outcomes in found.items()
        for thing, outcome in outcomes.items()
        if outcome.words and not outcome.refused
    ]


def table(found: Found) -> str:
    """Tests with the same results on all systems share a row."""
    things = list(dict.fromkeys(thing for outcomes in found.values() for thing in outcomes))
    alike: dict[tuple[str, ...], list[str]] = {}
    for thing in sorted(things, key=_group):
        results = tuple(_cell(outcomes.get(thing)) for outcomes in found.values())
        alike.setdefault(results, []).append(thing.replace("|", "\\|"))
    rows = [[*found, "tests"], ["---"] * (len(found) + 1)]
    for results in sorted(alike, key=lambda results: -results.count("yes")):
        rows.append([*results, _summary(alike[results])])
    return "\n".join(f"| {' | '.join(row)} |" for row in rows)


def _summary(tests: list[str]) -> str:
    """Names the first tests, and counts the others."""
    named, others = tests[:_NAMED_MAX], tests[_NAMED_MAX:]
    return "; ".join(named) + (f"; and {len(others)} more" if others else "")


def _cell(outcome: Outcome | None) -> str:
    if outcome is None:
        return "–"
    if not outcome.words:
        return "yes"
    return "no" if outcome.refused else "**fails**"


def _group(thing: str) -> int:
    """Sorts tests of the client before recipes, and those before commands."""
    return 2 if thing.startswith("`") else int(thing.startswith("recipe "))
