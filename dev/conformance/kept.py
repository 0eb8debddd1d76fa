"""The recorded responses of Apache Kafka: one file per area next to the conversations, readable in
a diff.

Versions with the same responses are listed together.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

import yaml

from dev.conformance.hold import Answers
from dev.conformance.script import FOLDER, Conversation, load

ANSWERS = FOLDER / "answers"
_VERSION = ANSWERS / "version.yaml"


class Dumper(yaml.SafeDumper):
    """Writes repeated values in full instead of YAML aliases."""

    def ignore_aliases(self, data: Any) -> bool:
        return True


def kafka_version() -> str:
    """The release of Apache Kafka whose responses are recorded."""
    return str(load(_VERSION)["Apache Kafka"])


def read(wanted: Iterable[Conversation]) -> Answers:
    """The recorded responses to these conversations."""
    wanted = list(wanted)
    answers: Answers = {}
    for area in sorted({c.area for c in wanted}):
        path = ANSWERS / f"{area}.yaml"
        kept = load(path) if path.exists() else {}
        for conversation in wanted:
            if conversation.area != area:
                continue
            for lot in kept.get(conversation.section, {}).get(conversation.title, []):
                for version in lot["in"]:
                    answers[conversation.name, version] = lot["answers"]
    return answers


def write(every: Iterable[Conversation], answers: Answers, version: str) -> None:
    """Records new responses, and removes those of deleted conversations."""
    every = list(every)
    answers = {**read(every), **answers}
    ANSWERS.mkdir(exist_ok=True)
    _VERSION.write_text(f"Apache Kafka: {version!r}\n")
    for area in sorted({c.area for c in every}):
        sections: dict[str, dict[str, list[Any]]] = {}
        for conversation in every:
            if conversation.area == area:
                lots = _lots(conversation, answers)
                sections.setdefault(conversation.section, {})[conversation.title] = lots
        text = yaml.dump(
            sections,
            Dumper=Dumper,
            sort_keys=False,
            allow_unicode=True,
            width=100,
            default_flow_style=None,
        )
        (ANSWERS / f"{area}.yaml").write_text(
            f"# What Apache Kafka answered. Written by `make conformance RECORD=1`.\n{text}"
        )


def _lots(conversation: Conversation, answers: Answers) -> list[Any]:
    lots: list[Any] = []
    for version in conversation.versions:
        said = answers.get((conversation.name, version))
        if said is None:
            continue
        same = next((lot for lot in lots if lot["answers"] == said), None)
        if same is None:
            lots.append({"in": [version], "answers": said})
        else:
            same["in"].append(version)
    return lots
