"""What another registry has stored can be served, found and used; the check says what cannot."""

from __future__ import annotations

import asyncio
import json
from hashlib import md5
from itertools import count
from types import SimpleNamespace
from uuid import UUID

import pytest

from dev.support.registry_client import RegistryClient, record
from dev.support.registry_core import confluents, replay, serving, setting
from pegel_addons.registry.cli.takeover import check, survey
from pegel_addons.registry.server.core import decisions
from pegel_addons.registry.server.core.decisions import Policy
from pegel_addons.registry.server.core.model import Schema
from pegel_addons.registry.server.core.records import Record, encode

ONE, TWO = record("R", "a"), record("R", "a", b=0)
HYPHEN = record("shop-db.Key", "id")
BAD_DEFAULT = ONE.replace('"int"', '"int","default":"0"')
DRAFT_3 = '{"properties":{"a":{"required":true}}}'
METADATA = {"tags": {"R.a": ["PII"]}, "properties": {"owner": "b", "area": "a"}}
RULES = {"domainRules": [{"name": "n", "kind": "CONDITION", "mode": "WRITE", "type": "CEL"}]}


def open_model(*names, **more):
    properties = {name: {"type": "string"} for name in names}
    return json.dumps({"type": "object", "properties": properties, **more})


def digest(data):
    return str(UUID(bytes=md5(data).digest()))


@pytest.mark.parametrize(
    ("more", "hashed"),
    [
        ({}, b""),
        ({"references": [{"name": "N", "subject": "t", "version": 2}]}, b"Nt\0\0\0\2"),
        ({"metadata": {}}, b"\1"),
        ({"metadata": METADATA}, b"\1R.aPIIareaaownerb"),
        ({"ruleSet": RULES}, b"\1nCONDITIONWRITECEL"),
    ],
)
def test_confluents_guid_is_found_and_so_is_ours(more, hashed):
    stored, theirs = confluents("s", 1, 1, ONE, **more), digest(ONE.encode() + hashed)
    ours = replay([stored]).version("s", 1).schema.guid
    with serving([stored]) as api:
        for guid in theirs, ours:
            found = api.ok(f"GET /schemas/guids/{guid}")
            assert (found["guid"], found["schema"]) == (guid, ONE)
        has_contract = any(more.get(name) for name in ("metadata", "ruleSet"))
        assert api.ok("GET /schemas/ids/1")["guid"] == (theirs if has_contract else ours)


def test_rules_stay_with_their_subject_and_their_guid():
    with serving([confluents("s", 1, 1, ONE, ruleSet=RULES)]) as api:
        assert api.register("t", ONE) == 2
        for number in 1, 2:
            by_id = api.ok(f"GET /schemas/ids/{number}")
            assert api.ok(f"GET /schemas/guids/{by_id['guid']}") == by_id
            assert ("ruleSet" in by_id) == (number == 1)


def test_the_guid_that_0_2_0_gave_to_a_version_with_rules_keeps_these_rules():
    handed_out = Schema("AVRO", ONE).guid
    with serving([confluents("s", 1, 1, ONE, ruleSet=RULES)]) as api:
        assert api.register("t", ONE) == api.register("u", ONE) == 2
        assert api.ok(f"GET /schemas/guids/{handed_out}").get("ruleSet") == RULES


def test_an_import_keeps_the_guid_of_the_text_as_it_was(schema_registry):
    api, text = RegistryClient(schema_registry), '{"type":"int"}'
    api.ok("PUT /mode", {"mode": "IMPORT"})
    api.register("s", text, id=4)
    assert api.ok(f"GET /schemas/guids/{digest(text.encode())}")["schema"] == '"int"'
    version = replay([confluents("s", 1, 4, '"int"', guid=Schema("AVRO", '"int"').guid)]).find(
        "s", 1
    )
    imported = version._replace(source_guid=digest(text.encode()))
    assert replay([encode(imported)]).find("s", 1) == imported


@pytest.mark.parametrize(
    ("kind", "text"), [("AVRO", HYPHEN), ("AVRO", BAD_DEFAULT), ("JSON", DRAFT_3)]
)
def test_a_stored_schema_keeps_working_although_it_is_refused_as_a_new_one(kind, text):
    body = {"schemaType": kind, "schema": text}
    with serving([confluents("s", 1, 4, text, schemaType=kind)]) as api:
        assert api.error("POST /subjects/new/versions", body) == 42201
        api.ok("PUT /mode/copy", {"mode": "IMPORT"})
        assert api.ok("POST /subjects/s", body)["id"] == api.register("s", **body) == 4
        assert api.register("copy", **body, id=4) == 4


def test_a_flawed_version_can_be_followed_and_referred_to():
    with serving([confluents("s", 1, 1, HYPHEN)]) as api:
        assert api.ok("POST /compatibility/subjects/s/versions", {"schema": HYPHEN})[
            "is_compatible"
        ]
        references = [{"name": "shop-db.Key", "subject": "s", "version": 1}]
        assert api.register("union", '["shop-db.Key"]', references=references) == 2
        assert api.register("s", HYPHEN.replace("-", "_")) == 3


def test_an_id_that_confluent_has_deleted_keeps_its_meaning_after_compaction():
    stored = confluents("old", 1, 5, '"long"')
    history = [stored, Record(stored.key, None)]
    state = replay(history)
    write = decisions.with_retired_ids(
        state, decisions.set_mode(state, None, "IMPORT", force=False)
    )
    written = [encode(change) for change in write.changes]
    for records in [*history, written[-1]], written:
        with serving(records) as api:
            assert api.error("POST /subjects/s/versions", {"schema": '"int"', "id": 5}) == 42205
            assert api.register("s", '"long"', id=5) == 5
    assert replay([*history, *written]).unrecorded == {}


def test_settings_without_effect_are_not_shown_and_never_drop_protection():
    records = [
        setting("CONFIG", "a", compatibilityLevel="FULL", alias="b", compatibilityPolicy="LOGICAL"),
        setting("CONFIG", "ruled", overrideRuleSet=RULES),
        setting("MODE", "forwarded", mode="FORWARD"),
    ]
    with serving(records) as api:
        assert api.ok("GET /config/a") == {"compatibilityLevel": "FULL"}
        assert api.error("POST /subjects/ruled/versions", {"schema": ONE}) == 42210
        assert api.error("POST /subjects/forwarded/versions", {"schema": ONE}) == 42205


def differences(records, policy=Policy(), seconds_per_step=0):  # noqa: B008
    skipped = survey.SkippedRecords()
    for offset, each in enumerate(records):
        skipped.look_at(offset, *each)
    state = replay(each for each in records if not each.key.startswith(b"?"))
    found = [*skipped.differences(), *survey.of_settings(state, policy)]
    clock = SimpleNamespace(monotonic=count(step=seconds_per_step).__next__)
    found += asyncio.run(check.check_subjects(state, policy, clock))
    return [f"{where}: {text}" for where, text in found]


TO_S = [{"name": "R", "subject": "s", "version": 1}]
ELSEWHERE = confluents(":.eu:s", 1, 1, ONE)
OPENED = [confluents("j", n, n, open_model(*"ab"[:n]), schemaType="JSON") for n in (1, 2)]
TITLED = confluents("j", 3, 3, open_model("a", "b", title="T"), schemaType="JSON")
MAP, NESTED = "map<string, string> m = 1;", "message A {} message B {}"
SPELLED_MAP = (
    "repeated MEntry m = 1;"
    "message MEntry { option map_entry = true; string key = 1; string value = 2; }"
)


def protobuf(body, version=1):
    text = f'syntax = "proto3"; message O {{ {body} }}'
    return confluents("p", version, version, text, schemaType="PROTOBUF")


@pytest.mark.parametrize(
    ("records", "expected"),
    [
        ([confluents("s", 1, 1, ONE, offset=3, ts=4), confluents("s", 2, 2, TWO)], ""),
        ([confluents("s", 1, 1, HYPHEN)], "not a valid namespace"),
        ([confluents("s", 1, 1, BAD_DEFAULT), confluents("s", 2, 2, ONE)], ""),
        ([confluents("s", 1, 1, HYPHEN), setting("CONFIG", None, validateNewSchemas=False)], ""),
        ([confluents("s", 1, 1, DRAFT_3, schemaType="JSON")], "cannot parse it"),
        ([confluents("s", 1, 1, "<a/>", schemaType="XML")], "no schema type 'XML'"),
        (
            [confluents("s", 1, 1, ONE, references=[{"name": "n", "subject": "t", "version": 1}])],
            "which does not exist",
        ),
        ([confluents("s", 1, 1, ONE, metadata=METADATA)], "not passed on"),
        ([confluents("s", 1, 1, ONE, ruleSet=RULES)], "Its rules are served"),
        ([confluents("s", 1, 1, ONE, future=1)], "field future"),
        ([confluents("s", 1, 1, ONE), confluents("t", 1, 1, TWO)], "same id and another schema"),
        (
            [confluents("s", 1, 1, ONE), confluents("t", 1, 1, ONE, references=TO_S)],
            "same id and another schema",
        ),
        ([confluents("s" * 1025, 1, 1, ONE)], "only by id"),
        (OPENED, "would refuse a change like"),
        ([*OPENED, TITLED], "version 2 (id 2): It keeps working"),
        ([confluents("j", 1, 1, open_model("a"), schemaType="JSON", deleted=True), TITLED], ""),
        ([confluents("s", 1, 1, '"int"'), confluents("s", 2, 2, '"string"')], ""),
        ([protobuf("int32 a = 1;"), protobuf("repeated int32 a = 1;", 2)], "would refuse"),
        ([protobuf(MAP + NESTED)], "another position: O.A, O.B."),
        ([protobuf(NESTED + MAP)], ""),
        ([protobuf(SPELLED_MAP + NESTED)], ""),
        ([*OPENED, setting("CONFIG", "j", compatibilityPolicy="LENIENT")], ""),
        ([ELSEWHERE], "Only the default context"),
        ([ELSEWHERE, Record(ELSEWHERE.key, None)], ""),
        ([setting("CONFIG", ":.__GLOBAL:", compatibilityLevel="FULL")], "Only the default context"),
        ([setting("CONFIG", "s", alias="t", validateFields=False)], "alias is ignored"),
        ([setting("CONFIG", None, defaultRuleSet=RULES)], "new versions are refused"),
        ([setting("CONFIG", None, compatibilityPolicy="LOGICAL")], "LOGICAL is ignored"),
        ([setting("CONFIG", None, compatibilityLevel="SIDEWAYS")], "is unknown"),
        ([setting("MODE", None, mode="FORWARD")], "FORWARD is not supported"),
        ([setting("ASSOC", "s", resourceName="orders")], "associations"),
        ([setting("LATER", "s", a=1)], "the type LATER"),
        ([Record(b"?", b"{}")], "offset 0: The record is malformed"),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_the_check_reports(records, expected):
    assert [expected in each for each in differences(records)] == [True] * bool(expected)


def test_the_check_follows_a_transitive_level():
    found = differences([*OPENED, TITLED], Policy(level="BACKWARD_TRANSITIVE"))
    assert ["would refuse" in each for each in found] == [True, True]


def test_changes_for_which_there_was_no_time_count_as_a_difference():
    [found] = differences([*OPENED, TITLED], seconds_per_step=check.CHANGES_SECONDS_MAX)
    assert found.endswith("which were not checked: 1.")


def test_the_report_on_a_topic_of_other_records_is_short():
    found = differences([Record(b"?%d" % number, b"{}") for number in range(1010)])
    assert found[10:] == ["further offsets: Malformed records that are skipped as well: 1,000."]


def test_the_check_reports_limits():
    policy = Policy(versions_max=1, subject_versions_max=1, bytes_max=1)
    assert len(differences([confluents("s", 1, 1, ONE)], policy)) == 3
