"""Every spelling of a JSON Schema finds the same id, and no other schema does."""

from __future__ import annotations

import json
from collections.abc import Iterable
from random import Random
from typing import Any

from dev.campaigns.addons.registry.schema_changes.json_changes import changes
from dev.campaigns.addons.registry.schema_changes.tally import Tally
from dev.support.registry_core import Subjects
from pegel_addons.registry.server.core.model import Schema


def _shuffled(part: Any, random: Random) -> Any:
    if isinstance(part, list):
        return [_shuffled(each, random) for each in part]
    if isinstance(part, dict):
        return {key: _shuffled(part[key], random) for key in random.sample(list(part), len(part))}
    return part


def _text(document: Any, random: Random) -> str:
    indent = random.choice((None, 2, "\t"))
    text = json.dumps(document, indent=indent, ensure_ascii=random.random() < 0.5)
    text = text.replace("\n", random.choice(("\n", "\r\n"))).replace(
        "/", random.choice(("/", r"\/"))
    )
    return random.choice(("", "\ufeff")) + text


def check(seeds: Iterable[int]) -> Tally:
    tally = Tally()
    for seed in seeds:
        random, subjects = Random(seed), Subjects()
        normalize = random.random() < 0.5
        _, *texts = next(changes([seed]))
        new, old = (json.loads(text) | {"title": "Größe"} for text in texts)
        first = subjects.register("s", Schema("JSON", json.dumps(old)), normalize=normalize)
        for document in old, new:
            text = _text(_shuffled(document, random) if normalize else document, random)
            is_found = subjects.register("s", Schema("JSON", text), normalize=normalize) == first
            tally.counts["same" if is_found else "different"] += 1
            one, other = (json.dumps(each, sort_keys=normalize) for each in (document, old))
            if is_found != (one == other):
                tally.fail(seed, f"found: {is_found}", json.dumps(old), text)
    return tally
