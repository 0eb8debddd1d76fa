"""Splits what JSON Schemas allow into cases without alternatives. Pure.

A case may allow more than its schemas do, but never less. So a reader that accepts every case
accepts all that the schemas allow.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Any

from pegel_addons.registry.server.formats.json_graph import ANYTHING, TYPES, Node, value_key
from pegel_addons.registry.server.formats.limits import Budget

_PLAIN_PATTERN = re.compile(r"(\^?)([\w -]*)(\$?)")


@dataclass(frozen=True, slots=True)
class Case:
    """The values of one type that match all ``nodes`` and none of the ``excluded``.

    The type "number" stands for numbers that are not integers. ``constant`` is the ``value_key``
    of the only value, or "" if there are several.
    """

    nodes: tuple[Node, ...]
    excluded: tuple[Node, ...]
    type: str
    constant: str = ""
    value: Any = None

    def all(self, keyword: str) -> list[Any]:
        """The values of a keyword in all nodes that have it."""
        return [node.keywords[keyword] for node in self.nodes if keyword in node.keywords]

    def requires(self, name: str) -> bool:
        return any(name in names for names in self.all("required"))

    def item(self, index: int) -> tuple[Node, ...]:
        """The schemas that an array's item matches."""
        return tuple(item_schema(node, index) for node in self.nodes)

    def property(self, name: str) -> tuple[Node, ...]:
        """Schemas that an object's property is certain to match."""
        return tuple(each for node in self.nodes for each in property_schemas(node, name)[0])


def cases(nodes: Sequence[Node], budget: Budget) -> Iterator[Case]:
    """The cases of the values that match all ``nodes``. Raises CheckTooLongError."""
    for chosen, excluded in _choices(list(nodes), {}, (), budget):
        budget.spend(len(chosen))
        keywords = [node.keywords for node in chosen]
        types = [
            name for name in TYPES if all(name in each.get("type", TYPES) for each in keywords)
        ]
        enums = [each["enum"] for each in keywords if "enum" in each]
        if enums:
            for constant, value in enums[0].items():
                budget.spend(len(enums))
                if _type_of(value) in types and all(constant in enum for enum in enums):
                    yield Case(chosen, excluded, _type_of(value), constant, value)
            continue
        for name in types:
            if name in {"null", "boolean"}:
                for value in (None,) if name == "null" else (False, True):
                    yield Case(chosen, excluded, name, value_key(value), value)
            else:
                yield Case(chosen, excluded, name)


def _choices(
    waiting: list[Node], chosen: dict[Node, None], excluded: tuple[Node, ...], budget: Budget
) -> Iterator[tuple[tuple[Node, ...], tuple[Node, ...]]]:
    """Each way to choose one branch of every ``anyOf`` and ``oneOf``."""
    while waiting:
        budget.spend()
        node = waiting.pop()
        if node in chosen or not node.keywords:
            continue
        chosen[node] = None
        keywords = node.keywords
        waiting += keywords.get("allOf", ())
        if "not" in keywords:
            excluded += (keywords["not"],)
        if "anyOf" in keywords and "oneOf" in keywords:
            waiting.append(Node({"anyOf": keywords["anyOf"]}))
        branches = keywords.get("oneOf", keywords.get("anyOf"))
        if branches is not None:
            for at, branch in enumerate(branches):
                others = (*branches[:at], *branches[at + 1 :]) if "oneOf" in keywords else ()
                budget.spend((len(waiting) + len(chosen) + len(excluded) + len(others)) // 50)
                yield from _choices([*waiting, branch], dict(chosen), excluded + others, budget)
            return
    yield tuple(chosen), excluded


def _type_of(value: Any) -> str:
    if isinstance(value, float):
        return "integer" if value.is_integer() else "number"
    names = {bool: "boolean", int: "integer", str: "string", list: "array", dict: "object"}
    return names.get(type(value), "null")


def item_schema(node: Node, index: int) -> Node:
    prefix: list[Node] = node.keywords.get("prefixItems", [])
    return prefix[index] if index < len(prefix) else node.keywords.get("items", ANYTHING)


def property_schemas(node: Node, name: str) -> tuple[list[Node], list[Node]]:
    """The schemas that apply to a property for certain, and those that may apply."""
    keywords = node.keywords
    certain = [keywords["properties"][name]] if name in keywords.get("properties", ()) else []
    possible = []
    for pattern, schema in keywords.get("patternProperties", {}).items():
        found = matches(pattern, name)
        if found is None:
            possible.append(schema)
        elif found:
            certain.append(schema)
    if not certain:
        (possible if possible else certain).append(keywords.get("additionalProperties", ANYTHING))
    return certain, possible


def matches(pattern: str, text: str) -> bool | None:
    """Whether a pattern of plain text matches; None for any other pattern.

    Regular expressions are never run: a short one can take years.
    """
    plain = _PLAIN_PATTERN.fullmatch(pattern)
    if plain is None or "\n" in text:
        return None
    start, word, end = plain.groups()
    if start and end:
        return text == word
    return text.startswith(word) if start else text.endswith(word) if end else word in text
