"""When two schemas are the same: for look-ups, registrations and imports alike."""

from __future__ import annotations

import json
from collections import Counter

import pytest

from dev.campaigns.addons.registry.schema_changes import (
    avro_spellings,
    json_spellings,
    protobuf_spellings,
)
from dev.support.registry_client import RegistryClient, record
from dev.support.registry_core import confluents, serving
from dev.support.tiers import quick_first
from pegel_addons.registry.server.formats import protoc
from pegel_addons.registry.server.formats.schemas import parse

INNER = json.loads(record("R", "a"))
TO_INNER = [{"name": "R", "subject": "inner", "version": 1}]


def outer(inner):
    return json.dumps({"type": "record", "name": "O", "fields": [{"name": "r", "type": inner}]})


def proto(body):
    return {"schemaType": "PROTOBUF", "schema": f'syntax = "proto3"; message M {{ {body} }}'}


def test_spellings_of_avro_find_one_id():
    found = Counter(
        (pair.is_respelled, avro_spellings.verdict(pair))
        for pair in avro_spellings.pairs(range(60))
    )
    assert found[True, "DIFFERENT"] == 0
    assert min(found[True, "SAME"], found[False, "DIFFERENT"]) > 70


@pytest.mark.java
@pytest.mark.nightly
def test_java_agrees_on_which_schemas_are_the_same_and_which_defaults_fit():
    tally = avro_spellings.check(range(300))
    assert tally.wrong == []
    for what in "same", "same through a reference", "different", "defaults accepted":
        assert tally.counts[what] > 30


@pytest.mark.ci
def test_spellings_of_json_schema_find_one_id():
    tally = json_spellings.check(range(60))
    assert tally.wrong == []
    assert min(tally.counts.values()) > 30


@pytest.mark.process
@pytest.mark.parametrize("first", quick_first([0, 6, 12, 18], quick=0, ci=1))
def test_spellings_of_protobuf_find_one_id(first):
    tally = protobuf_spellings.check(range(first, first + 6))
    assert (tally.wrong, tally.counts) == ([], {"same": 6, "different": 6})


@pytest.mark.ci
def test_a_resolved_schema_finds_the_version_with_the_reference(schema_registry):
    api = RegistryClient(schema_registry)
    api.register("inner", json.dumps(INNER))
    assert api.register("s", outer("R"), references=TO_INNER) == 2
    resolved = api.ok("GET /schemas/ids/2?format=resolved")["schema"]
    assert json.loads(resolved) == json.loads(outer(INNER))
    assert (
        api.ok("POST /subjects/s", {"schema": resolved})["id"] == api.register("s", resolved) == 2
    )
    assert api.error("POST /subjects/s", {"schema": outer("R")}) == 42201, "without its reference"
    api.ok("PUT /mode/copy", {"mode": "IMPORT"})
    assert api.register("copy", resolved, id=2) == 2
    assert api.register("t", resolved) == 3
    assert api.register("t", outer("R"), references=TO_INNER) == 2, "the reverse is a new version"


@pytest.mark.ci
def test_a_default_that_confluent_has_normalized_is_found():
    def price(default):
        field = {"name": "n", "type": "double", "default": default}
        return json.dumps({"type": "record", "name": "P", "fields": [field]})

    with serving([confluents("s", 1, 7, price(0.0))]) as api:
        assert api.ok("POST /subjects/s?normalize=true", {"schema": price(0)})["id"] == 7


@pytest.mark.ci
@pytest.mark.process
def test_a_descriptor_gets_no_id_under_which_its_messages_have_other_positions(schema_registry):
    """With the first id, records of ``A`` at position 1 would be read as ``B``."""
    api, nested, tags = RegistryClient(schema_registry), "message A {} message B {}", "t = 1;"
    api.ok("PUT /config", {"normalize": True})
    assert api.register("s", **proto(f"{nested} map<string, string> {tags}")) == 1
    for body, expected in (
        (f"{nested} map<string, string> {tags}", 1),
        (f"map<string, string> {tags} {nested}", 2),
    ):
        descriptor = parse("PROTOBUF", proto(body)["schema"], {}).formatted("serialized")
        assert api.register("s", descriptor, schemaType="PROTOBUF") == expected


@pytest.mark.ci
@pytest.mark.process
def test_a_long_history_is_not_compiled_to_find_a_schema(monkeypatch):
    def fields(count):
        return " ".join(f"int32 f{n} = {n};" for n in range(1, count + 1))

    runs, run = [], protoc._run
    monkeypatch.setattr(protoc, "_run", lambda folder: (runs.append(folder), run(folder)))
    texts = [proto(fields(n))["schema"] for n in range(1, 301)]
    stored = [confluents("s", n, n, text, schemaType="PROTOBUF") for n, text in enumerate(texts, 1)]
    with serving(stored) as api:
        assert api.ok("POST /subjects/s", proto(f"/* again */ {fields(100)}"))["id"] == 100
        assert api.ok("POST /subjects/s/versions", proto(fields(301)))["id"] == 301
    assert len(runs) == 4
