"""Verdicts on Avro have to be those of Java's ``SchemaCompatibility``.

Java judges both the schemas as they were generated and the texts that the registry would store.
"""

from __future__ import annotations

import json
import subprocess
from collections.abc import Iterable, Iterator
from copy import deepcopy
from pathlib import Path
from random import Random
from typing import Any

from dev.campaigns.addons.registry.schema_changes.tally import Tally
from pegel_addons.registry.server.formats.limits import InvalidSchemaError
from pegel_addons.registry.server.formats.schemas import incompatibilities, parse
from pegel_bench.systems.kafka import classpath

JAVA_VERSION = "1.12.1"
_PRIMITIVES = ("null", "boolean", "int", "long", "float", "double", "bytes", "string")
_LOGICAL = (
    {"type": "int", "logicalType": "date"},
    {"type": "long", "logicalType": "timestamp-millis"},
    {"type": "long", "logicalType": "timestamp-micros"},
    {"type": "string", "logicalType": "uuid"},
    {"type": "string", "avro.java.string": "String"},
    {"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2},
    {"type": "bytes", "logicalType": "decimal", "precision": 12, "scale": 3},
    {"type": "long"},
)
_NAMESPACES = ("shop", "shop.eu", "bank", "")


class _Generator:
    def __init__(self, seed: int) -> None:
        self._random = Random(seed)
        self._names: list[str] = []
        self._count = 0

    def pair(self) -> tuple[str, str]:
        """A schema and a changed one. A few are invalid, which Java has to find too."""
        old = [self._record(3) if self._random.random() < 0.85 else self._type(3)]
        new = deepcopy(old)
        for _ in range(self._random.choice((1, 1, 2, 3))):
            self._change(*self._random.choice(list(places(new, 0))))
        return json.dumps(old[0]), json.dumps(new[0])

    def _fresh(self, prefix: str) -> str:
        self._count += 1
        return f"{prefix}{self._count}"

    def _named(self, kind: str) -> dict[str, Any]:
        name, namespace = self._fresh("T"), self._random.choice(_NAMESPACES)
        way = self._random.random()
        if way < 0.4:
            return {"type": kind, "name": name}  # in the namespace around it
        if namespace:
            self._names.append(f"{namespace}.{name}")
        if way < 0.8 or not namespace:
            return {"type": kind, "name": name, "namespace": namespace}
        return {"type": kind, "name": f"{namespace}.{name}"}

    def _record(self, depth: int) -> dict[str, Any]:
        record = self._named("error" if self._random.random() < 0.03 else "record")
        return record | {"fields": [self._field(depth) for _ in range(self._random.randint(1, 4))]}

    def _field(self, depth: int) -> dict[str, Any]:
        field = {"name": self._fresh("f"), "type": self._type(depth - 1)}
        return field | {"default": None} if self._random.random() < 0.4 else field

    def _type(self, depth: int, *, may_be_union: bool = True) -> Any:
        random = self._random
        kinds = ["primitive"] * 3 + ["logical", "enum", "fixed"] + ["name"] * bool(self._names)
        if depth > 0:
            kinds += ["record", "record", "array", "map"] + ["union"] * 3 * may_be_union
        match random.choice(kinds):
            case "primitive":
                return random.choice(_PRIMITIVES)
            case "logical":
                return dict(random.choice(_LOGICAL))
            case "enum":
                enum = self._named("enum") | {"symbols": ["A", *random.sample("BCDE", 2)]}
                return enum | {"default": "A"} if random.random() < 0.3 else enum
            case "fixed":
                return self._named("fixed") | {"size": random.choice((4, 16))}
            case "name":
                return random.choice(self._names)
            case "record":
                return self._record(depth)
            case "array":
                return {"type": "array", "items": self._type(depth - 1)}
            case "map":
                return {"type": "map", "values": self._type(depth - 1)}
        branches = [self._type(depth - 1, may_be_union=False) for _ in range(random.randint(1, 3))]
        return list({_union_name(branch): branch for branch in branches}.values())

    def _change(self, holder: Any, key: Any) -> None:
        random, part = self._random, holder[key]
        if isinstance(part, list) and part and random.random() < 0.8:
            if random.random() < 0.5:
                part.append(self._type(1, may_be_union=False))
            else:
                holder[key] = random.choice((part[1:], part[::-1], part[0]))
        elif isinstance(part, dict) and "name" in part and random.random() < 0.9:
            if random.random() < 0.3:
                self._rename(part)
            elif "fields" in part:
                self._change_fields(part["fields"])
            elif "symbols" in part:
                self._change_symbols(part)
            else:
                part["size"] = random.choice((4, 8, 16))
        elif random.random() < 0.3 and not isinstance(key, int):
            holder[key] = ["null", part]
        else:
            holder[key] = random.choice((random.choice(_PRIMITIVES), self._type(1)))

    def _rename(self, named: dict[str, Any]) -> None:
        random = self._random
        short = named["name"].rpartition(".")[2]
        if random.random() < 0.7:
            named["aliases"] = [random.choice((short, f"{random.choice(_NAMESPACES)}.{short}"))]
        if random.random() < 0.7:
            named["name"] = named["name"].removesuffix(short) + self._fresh("T")
        if random.random() < 0.3:
            named["namespace"] = random.choice(_NAMESPACES)

    def _change_fields(self, fields: list[dict[str, Any]]) -> None:
        random = self._random
        how = random.choice(("add", "remove", "rename", "default", "shuffle")) if fields else "add"
        field = random.choice(fields or [{}])
        if how == "add":
            fields.append(self._field(2))
        elif how == "remove":
            fields.remove(field)
        elif how == "rename":
            if random.random() < 0.7:
                field["aliases"] = [field["name"]]
            field["name"] = self._fresh("f")
        elif how == "shuffle":
            random.shuffle(fields)
        elif field.pop("default", "none") == "none":
            field["default"] = None

    def _change_symbols(self, enum: dict[str, Any]) -> None:
        enum["symbols"] = ["A", *self._random.sample("BCDE", self._random.randint(0, 4))]
        if self._random.random() < 0.3 and enum.pop("default", None) is None:
            enum["default"] = "A"


def _union_name(part: Any) -> str:
    return part if isinstance(part, str) else part.get("name", part["type"])


def places(holder: Any, key: Any) -> Iterator[tuple[Any, Any]]:
    """Where ``holder[key]`` and all types inside it are."""
    yield holder, key
    part = holder[key]
    if isinstance(part, list):
        for at in range(len(part)):
            yield from places(part, at)
    elif isinstance(part, dict):
        for field in part.get("fields", ()):
            yield from places(field, "type")
        for inner in ("items", "values"):
            if inner in part:
                yield from places(part, inner)


def changes(seeds: Iterable[int]) -> Iterator[tuple[int, str, str]]:
    """Seed, reader and writer: each change in both directions."""
    for seed in seeds:
        old, new = _Generator(seed).pair()
        yield seed, new, old
        yield seed, old, new


def ask_java(program: str, questions: Iterable[Iterable[str]]) -> list[str]:
    """A word for each question. Raises ClusterError if Maven cannot fetch the library."""
    jars = classpath(f"avro-{JAVA_VERSION}", {"org.apache.avro:avro": JAVA_VERSION})
    return subprocess.run(
        ["java", "-cp", jars, str(Path(__file__).with_name(program))],
        input="".join("\t".join(texts) + "\n" for texts in questions),
        capture_output=True,
        encoding="utf-8",
        check=True,
    ).stdout.split()


def check(seeds: Iterable[int]) -> Tally:
    tally = Tally()
    asked: list[tuple[int, str, str, str]] = []
    for seed, reader, writer in changes(seeds):
        try:
            new, old = parse("AVRO", reader, {}), parse("AVRO", writer, {})
        except InvalidSchemaError:
            verdict = "INVALID"
        else:
            verdict = "INCOMPATIBLE" if incompatibilities("BACKWARD", new, [old]) else "COMPATIBLE"
            asked.append((seed, verdict, new.text, old.text))
        asked.append((seed, verdict, reader, writer))
        tally.counts[verdict.lower()] += 1
    theirs = ask_java("Verdicts.java", ((reader, writer) for _, _, reader, writer in asked))
    for (seed, verdict, reader, writer), expected in zip(asked, theirs, strict=True):
        if verdict != expected:
            tally.fail(seed, f"{verdict}, but Java says {expected}", reader, writer)
    return tally
