"""Whatever is wrong with a schema, parsing raises nothing but InvalidSchemaError."""

from __future__ import annotations

import json
from base64 import b64decode, b64encode
from collections.abc import Iterator
from contextlib import suppress
from random import Random
from typing import Any

import pytest

from dev.campaigns.addons.registry.schema_changes import avro_changes, json_changes
from pegel_addons.registry.server.formats import protoc
from pegel_addons.registry.server.formats.limits import InvalidSchemaError
from pegel_addons.registry.server.formats.schemas import incompatibilities, parse
from tests.addons.registry.server.formats.protobuf_files import EVERYTHING

SEEDS = 200
JUNK = (None, True, -1, 1.5, 1e308, "", "#", "a.", "int", "http://[", [], [[]], [1], {}, {"a": []})
KEYS = ("type", "name", "namespace", "aliases", "default", "order", "symbols", "fields", "items")
KEYS += ("$id", "id", "$ref", "$schema", "$anchor", "enum", "dependencies", "exclusiveMinimum")


def _containers(value: Any) -> Iterator[Any]:
    if isinstance(value, dict | list) and value:
        yield value
        for each in value.values() if isinstance(value, dict) else value:
            yield from _containers(each)


@pytest.mark.parametrize("kind", ["AVRO", "JSON"])
def test_damaged_json(kind: str) -> None:
    accepted = 0
    for seed in range(SEEDS):
        random = Random(seed)
        _, text, _ = next((avro_changes if kind == "AVRO" else json_changes).changes([seed]))
        whole = [json.loads(text)]
        place = random.choice(list(_containers(whole)))
        keys = [*place, *random.sample(KEYS, 3)] if isinstance(place, dict) else range(len(place))
        place[random.choice(keys)] = random.choice(JUNK)
        with suppress(InvalidSchemaError):
            schema = parse(kind, json.dumps(whole[0]), {})
            accepted += 1
            incompatibilities("FULL", schema, [parse(kind, text, {})])
            assert (
                incompatibilities("FULL", schema, [parse(kind, schema.normalized_text, {})]) == []
            )
    assert SEEDS // 10 < accepted < SEEDS


@pytest.mark.process
def test_damaged_descriptors(monkeypatch: pytest.MonkeyPatch) -> None:
    """Up to the point where protoc, which takes too long for so many, would judge their text."""
    files = [b64decode(parse("PROTOBUF", each, {}).formatted("serialized")) for each in EVERYTHING]
    printed = []

    def refuse(folder: str) -> None:
        printed.append(folder)
        raise InvalidSchemaError("protoc")

    monkeypatch.setattr(protoc, "_run", refuse)
    for seed in range(SEEDS):
        random = Random(seed)
        data = bytearray(random.choice(files))
        data[random.randrange(len(data))] = random.choice((0, 1, 2, 3, 10, 11, 34, 255))
        with pytest.raises(InvalidSchemaError):
            parse("PROTOBUF", b64encode(data).decode(), {})
    assert len(printed) > SEEDS // 50
