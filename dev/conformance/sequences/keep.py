"""Writes a sequence as a conversation, to be read and to be included in the tests."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

import yaml

from dev.conformance import kept
from dev.conformance.script import FOLDER, NEWEST, Conversation, Step, conversations, load
from dev.conformance.sequences.draw import AREA
from dev.conformance.sequences.pair import Compared

PATH = FOLDER / "conversations" / f"{AREA}.yaml"
_HEAD = (
    "# Found by `make conformance SEQUENCES=N`: random sequences, without what they do not need.\n"
)


class _Flow(dict[str, Any]):
    """A value written on one line."""


class _Dumper(kept.Dumper):
    pass


_Dumper.add_representer(
    _Flow,
    lambda dumper, data: dumper.represent_mapping("tag:yaml.org,2002:map", data, flow_style=True),
)


def text(conversation: Conversation) -> str:
    """Its steps, in the format of conversation files."""
    return _dump([_step(step) for step in conversation.steps])


def keep(found: Iterable[Compared], version: str) -> None:
    """Adds them, and the responses of Apache Kafka, to what the tests run."""
    before: Mapping[str, Any] = load(PATH) if PATH.exists() else {}
    sections = {name: dict(said) for name, said in before.items()}
    answers = {}
    for compared in found:
        conversation = compared.conversation
        steps = [_step(step) for step in conversation.steps]
        told = {"versions": [NEWEST], "steps": steps}
        sections.setdefault(conversation.section, {})[conversation.title] = told
        answers[conversation.name, NEWEST] = compared.kafka
    PATH.write_text(_HEAD + _dump(sections))
    load.cache_clear()
    kept.write(conversations(), answers, version)


def _step(step: Step) -> Mapping[str, Any]:
    said: dict[str, Any] = {step.label: step.data}
    if step.who != "client":
        said["as"] = step.who
    if step.at != 1:
        said["at"] = step.at
    for name in ("later", "given"):
        if getattr(step, name):
            said[name] = True
    for name in ("until", "keep", "without"):
        if value := getattr(step, name):
            said[name] = value
    return _Flow(said)


def _dump(data: Any) -> str:
    return yaml.dump(data, Dumper=_Dumper, sort_keys=False, allow_unicode=True, width=10_000)
