"""Every spelling of an Avro schema finds the same id, and no other schema does.

Java's library judges which schemas are the same, and which defaults fit their types.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator
from copy import deepcopy
from random import Random
from typing import Any, NamedTuple

from dev.campaigns.addons.registry.schema_changes.avro_changes import ask_java, changes, places
from dev.campaigns.addons.registry.schema_changes.tally import Tally
from dev.support.registry_core import Subjects
from pegel_addons.registry.server.core.errors import RegistryError
from pegel_addons.registry.server.core.model import AVRO, Reference, Schema
from pegel_addons.registry.server.formats.schemas import parse

_PRIMITIVES = ("null", "boolean", "int", "long", "float", "double", "bytes", "string")
# No string that would be an unknown symbol of an enum: Java accepts that, and fails when it reads.
_DEFAULTS = (None, True, 0, 2**31, 2**63, 1.5, "A", [], [0], ["A"], {}, {"k": None}, {"k": "A"})


class Pair(NamedTuple):
    """``first`` is registered, with a reference to ``referenced`` unless that is empty."""

    seed: int
    first: str
    second: str
    referenced: str
    is_respelled: bool


def _shuffled(part: dict[str, Any], random: Random) -> dict[str, Any]:
    found = dict(random.sample(list(part.items()), len(part)))
    if "aliases" in found:
        found["aliases"] = random.sample(found["aliases"], len(found["aliases"]))
    return found


def _respelled(part: Any, namespace: str, random: Random, *, in_full: bool = False) -> Any:
    """With ``in_full``, no definition depends on the namespace around it."""
    if isinstance(part, list):
        return [_respelled(branch, namespace, random, in_full=in_full) for branch in part]
    if part in _PRIMITIVES:
        return random.choice((part, {"type": part}, {"type": part, "doc": "Java drops this"}))
    if isinstance(part, str):
        own, _, name = part.rpartition(".")
        return random.choice((part, name)) if own == namespace else part
    found = dict(part)
    if "name" in found:
        own, dot, name = found["name"].rpartition(".")
        own = own if dot else found.get("namespace", namespace)
        ways = [{"name": name, "namespace": own}]
        ways += [{"name": f"{own}.{name}", "namespace": "ignored"}] * bool(own)
        ways += [{"name": name}] * (own == namespace and not in_full)
        found.pop("namespace", None)
        found, namespace = found | random.choice(ways), own
    for key in {"items", "values"} & found.keys():
        found[key] = _respelled(found[key], namespace, random, in_full=in_full)
    if "fields" in found:
        found["fields"] = [
            _shuffled(
                field
                | {"type": _respelled(field["type"], namespace, random, in_full=in_full)}
                | random.choice(({}, {"order": "ascending"}, {"order": "ASCENDING"})),
                random,
            )
            for field in found["fields"]
        ]
    return _shuffled(found, random)


def _text(schema: Any, random: Random) -> str:
    comma = random.choice((",", " , ", ', /* "a" // comment */ '))
    return json.dumps(schema, separators=(comma, ": "), ensure_ascii=random.random() < 0.5)


def _objects(schema: Any) -> list[dict[str, Any]]:
    """All types that are written as objects, and all fields."""
    types = [holder[key] for holder, key in places([schema], 0) if isinstance(holder[key], dict)]
    return types + [field for each in types for field in each.get("fields", ())]


def _annotate(schema: Any, random: Random, mark: str) -> None:
    """Add what changes no data, but makes another schema."""
    for part in random.sample(objects := _objects(schema), min(1, len(objects))):
        ways: list[dict[str, Any]] = [{mark: {"b": "größe", "a": "http://x"}, f"z{mark}": 1}]
        ways += [{"doc": mark}, {"aliases": [f"{mark}1", f"{mark}2"]}] * ("name" in part)
        part.update(random.choice(ways))


def _with_reference(schema: Any, random: Random) -> tuple[Any, Any] | None:
    """The schema without one of its inner definitions, and that definition."""
    whole = [_respelled(schema, "", random, in_full=True)]
    inner = [at for at in list(places(whole, 0))[1:] if isinstance(at[0][at[1]], dict)]
    named = [(holder, key) for holder, key in inner if "name" in holder[key]]
    if not named:
        return None
    holder, key = random.choice(named)
    moved = holder[key]
    is_full = "." in moved["name"] or not moved["namespace"]
    holder[key] = moved["name"] if is_full else f"{moved['namespace']}.{moved['name']}"
    return whole[0], moved


def pairs(seeds: Iterable[int]) -> Iterator[Pair]:
    for seed in seeds:
        random = Random(seed)
        _, new, old = next(changes([seed]))
        schema, changed = json.loads(old), json.loads(new)
        yield Pair(seed, old, _text(_respelled(changed, "", random), random), "", False)
        for mark in "first", "second":
            _annotate(schema, random, mark)
        first, annotated = json.dumps(schema), deepcopy(schema)
        _annotate(annotated, random, "third")
        yield Pair(seed, first, _text(annotated, random), "", False)
        yield Pair(seed, first, _text(_respelled(schema, "", random), random), "", True)
        if (split := _with_reference(schema, random)) is not None:
            yield Pair(seed, json.dumps(split[0]), first, json.dumps(split[1]), True)


def verdict(pair: Pair) -> str:
    """SAME if the second schema finds the id of the first, else DIFFERENT or INVALID."""
    subjects, references = Subjects(), (Reference("inner", "inner", 1),) * bool(pair.referenced)
    try:
        if pair.referenced:
            subjects.register("inner", Schema(AVRO, pair.referenced))
        first = subjects.register("s", Schema(AVRO, pair.first, references))
        second = subjects.register("s", Schema(AVRO, pair.second))
    except RegistryError:
        return "INVALID"
    return "SAME" if first == second else "DIFFERENT"


def _with_default(seed: int) -> str:
    random = Random(seed)
    schema = json.loads(next(changes([seed]))[2])
    fields = [field for each in _objects(schema) for field in each.get("fields", ())]
    for field in fields:
        field.pop("default", None)
    for field in random.sample(fields, min(1, len(fields))):
        field["default"] = random.choice(_DEFAULTS)
    return json.dumps(schema)


def check(seeds: Iterable[int]) -> Tally:
    tally, seeds = Tally(), list(seeds)
    asked: list[tuple[int, str, tuple[str, ...]]] = []
    for pair in pairs(seeds):
        texts = (pair.first, pair.second, pair.referenced)
        asked.append((pair.seed, found := verdict(pair), tuple(filter(None, texts))))
        tally.counts[found.lower() + " through a reference" * bool(pair.referenced)] += 1
    for seed in seeds:
        text = _with_default(seed)
        if verdict(Pair(seed, text, text, "", True)) == "SAME":
            is_valid = not parse(AVRO, text, {}).flaw
            asked.append((seed, "VALID" if is_valid else "INVALID", (text,)))
            tally.counts["defaults accepted" if is_valid else "defaults refused"] += 1
    theirs = ask_java("Sameness.java", (texts for _, _, texts in asked))
    for (seed, found, given), expected in zip(asked, theirs, strict=True):
        if found != expected:
            tally.fail(seed, f"{found}, but Java says {expected}", given[0], " ".join(given[1:]))
    return tally
