"""No input is accepted and ignored: each has its effect, is refused, or is listed as harmless.

The tables have every query parameter and field of Confluent's API, as of version 8.5, for the
routes that this registry serves.
"""

from __future__ import annotations

import json
import re

import pytest

from dev.support.manual import PAGES
from dev.support.registry_client import record
from dev.support.registry_core import confluents, serving, setting
from pegel_addons.registry.server.rest.api import ROUTES

EFFECT, HARMLESS, REFUSED = "effect", "harmless", "refused"
ONE, NEW = record("R", "a"), record("R", "a", b=0, c=0)
OUTER = '["null","R"]'
TO_R = [{"name": "R", "subject": "s", "version": 1}]
SORTED, UNSORTED = '{"a":1,"b":2}', '{"b":2,"a":1}'
OPEN = json.dumps({"properties": {"a": {"type": "string"}}})
GUID = "{guid}"
RECORDS = [
    confluents("s", 1, 1, ONE),
    confluents("s", 2, 2, record("R", "a", b=0), deleted=True),
    confluents("s", 3, 3, record("R", "a", c=0)),
    confluents("t", 1, 1, ONE),
    confluents("gone", 1, 1, ONE, deleted=True),
    confluents("outer", 1, 4, OUTER, references=TO_R),
    confluents("outer", 2, 5, '["R"]', references=TO_R, deleted=True),
    confluents("outer", 3, 6, '["R","int"]', references=TO_R),
    confluents("json", 1, 7, SORTED, schemaType="JSON"),
    setting("MODE", "import", mode="IMPORT"),
]
PAGING = {"offset=1": EFFECT, "limit=1": EFFECT}
AS_JSON = {"schemaType": "JSON", "schema": UNSORTED}
SHOWING = {
    "format=resolved": EFFECT,
    "format=ignore_extensions": HARMLESS,
    "format=logical": REFUSED,
}
IN_CONTEXT = {"subject=s": HARMLESS, "subject=:.eu:s": REFUSED}
TAGS = {"referenceFormat=qualified": HARMLESS, "findTags=PII": REFUSED}
# Each request with its body, and what becomes of each parameter.
PARAMETERS = [
    ("GET /", None, {}),
    ("GET /contexts", None, {"offset=1": EFFECT, "contextPrefix=.eu": EFFECT}),
    (
        "GET /subjects",
        None,
        PAGING
        | dict.fromkeys(("subjectPrefix=s", "deleted=true", "deletedOnly=true"), EFFECT)
        | {"deleted=yes": REFUSED},
    ),
    ("POST /subjects/json", AS_JSON, {"normalize=true": EFFECT}),
    ("POST /subjects/gone", {"schema": ONE}, {"deleted=true": EFFECT}),
    ("POST /subjects/outer", {"schema": OUTER, "references": TO_R}, SHOWING),
    ("DELETE /subjects/gone", None, {"permanent=true": EFFECT, "permanent=1": REFUSED}),
    (
        "GET /subjects/s/versions",
        None,
        PAGING
        | dict.fromkeys(("deleted=true", "deletedOnly=true", "deletedAsNegative=true"), EFFECT),
    ),
    ("POST /subjects/json/versions", AS_JSON, {"normalize=true": EFFECT, "force=true": REFUSED}),
    ("POST /subjects/outer/versions", {"schema": OUTER, "references": TO_R}, SHOWING),
    ("GET /subjects/outer/versions/1", None, SHOWING | TAGS),
    ("GET /subjects/s/versions/2", None, {"deleted=true": EFFECT}),
    ("DELETE /subjects/s/versions/2", None, {"permanent=true": EFFECT}),
    ("GET /subjects/outer/versions/1/schema", None, SHOWING),
    ("GET /subjects/s/versions/2/schema", None, {"deleted=true": EFFECT}),
    ("GET /subjects/s/versions/1/referencedby", None, PAGING | {"deleted=true": EFFECT}),
    (
        "POST /compatibility/subjects/s/versions",
        {"schema": NEW},
        {"verbose=true": EFFECT, "normalize=true": HARMLESS},
    ),
    ("POST /compatibility/subjects/s/versions/1", {"schema": "{"}, {"verbose=true": EFFECT}),
    (
        "GET /schemas",
        None,
        PAGING
        | dict.fromkeys(("subjectPrefix=s", "deleted=true", "latestOnly=true"), EFFECT)
        | dict.fromkeys(("aliases=true", "resourceType=topic"), HARMLESS)
        | dict.fromkeys(("associationType=value", "lifecycle=STRONG"), HARMLESS)
        | {"ruleType=CEL": REFUSED},
    ),
    ("GET /schemas/types", None, {}),
    ("GET /schemas/ids/4", None, SHOWING | TAGS | IN_CONTEXT | {"fetchMaxId=true": EFFECT}),
    ("GET /schemas/ids/4/schema", None, SHOWING | IN_CONTEXT),
    ("GET /schemas/ids/1/subjects", None, PAGING | IN_CONTEXT | {"deleted=true": EFFECT}),
    ("GET /schemas/ids/1/versions", None, PAGING | IN_CONTEXT | {"deleted=true": EFFECT}),
    (f"GET /schemas/guids/{GUID}", None, SHOWING),
    (f"GET /schemas/guids/{GUID}/ids", None, {}),
    ("GET /config", None, {"defaultToGlobal=true": HARMLESS}),
    ("GET /config/s", None, {"defaultToGlobal=true": EFFECT}),
    ("GET /mode", None, {"defaultToGlobal=true": HARMLESS}),
    ("GET /mode/s", None, {"defaultToGlobal=true": EFFECT}),
    ("PUT /mode", {"mode": "IMPORT"}, {"force=true": EFFECT}),
    ("PUT /mode/s", {"mode": "IMPORT"}, {"force=true": EFFECT}),
    ("DELETE /mode", None, {"recursive=true": EFFECT}),
    ("DELETE /mode/import", None, {"recursive=true": HARMLESS}),
    ("DELETE /config", None, {}),
    ("DELETE /config/s", None, {}),
]
SOMETHING = {"a": [{"b": "c"}]}
LEVEL = {"compatibility": "BACKWARD"}
CONFIG_FIELDS = [
    ("compatibility", "NONE", EFFECT),
    ("normalize", True, EFFECT),
    ("compatibilityPolicy", "LENIENT", EFFECT),
    ("compatibilityPolicy", "LOGICAL", REFUSED),
    ("validateNewSchemas", False, EFFECT),
    ("validateRules", True, HARMLESS),
    ("validateFields", True, REFUSED),
    *((name, "x", REFUSED) for name in ("alias", "aliasForDeks", "compatibilityGroup")),
    *(
        (f"{a}{b}", SOMETHING, REFUSED)
        for a in ("default", "override")
        for b in ("Metadata", "RuleSet")
    ),
]
FIELDS = [
    *((f"PUT /config{to}", LEVEL, *each) for to in ("", "/json") for each in CONFIG_FIELDS),
    ("PUT /mode/s", {"mode": "READWRITE"}, "mode", "READONLY", EFFECT),
    ("PUT /mode/s", {"mode": "READWRITE"}, "mode", "FORWARD", REFUSED),
    ("POST /subjects/import/versions", {"schema": NEW, "id": 50}, "id", 60, EFFECT),
    ("POST /subjects/import/versions", {"schema": NEW, "id": 50}, "version", 9, EFFECT),
    ("POST /subjects/s", {"schema": ONE}, "id", 60, HARMLESS),
    ("POST /subjects/s", {"schema": ONE}, "version", 9, HARMLESS),
    *(
        ("POST /subjects/new/versions", {"schema": '{"type":"string"}'}, *each)
        for each in (
            ("schema", ONE, EFFECT),
            ("schemaType", "JSON", EFFECT),
            ("references", TO_R, EFFECT),
            ("id", 60, REFUSED),
            ("version", 9, REFUSED),
            ("metadata", SOMETHING, REFUSED),
            ("ruleSet", SOMETHING, REFUSED),
            ("schemaTagsToAdd", [SOMETHING], REFUSED),
            ("schemaTagsToRemove", [SOMETHING], REFUSED),
            ("propagateSchemaTags", True, REFUSED),
        )
    ),
]
HEADERS = [
    "Accept",
    "Confluent-Accept-Unknown-Properties",
    "Confluent-Client-Version",
    "Confluent-Identity-Pool-Id",
    "target-sr-cluster",
    "X-Forward",
    "X-Request-ID",
]
# Asked after each request. Each setting changes the response to one of them.
PROBES = [
    ("GET /mode/import", None),
    ("DELETE /subjects/s/versions/3", None),
    ("POST /subjects/json", AS_JSON),
    ("POST /compatibility/subjects/json/versions", {"schemaType": "JSON", "schema": OPEN}),
    ("POST /compatibility/subjects/json/versions?verbose=true", {"schema": record("a-b.R")}),
]
REFERENCE = (PAGES / "reference/schema-registry.md").read_text()
LISTED = REFERENCE.partition("| accepted without effect |")[2].partition("\n\n")[0]


def observed(line, body, headers=None):
    """The response, and what the registry does afterwards."""
    with serving(RECORDS) as api:
        if GUID in line:
            line = line.replace(GUID, api.ok("GET /schemas/ids/4")["guid"])
        response = api.ask(line, body, headers)
        probes = [] if line.startswith("GET") else [api.ask(*probe) for probe in PROBES]
    # The response to a setting only repeats it.
    return response.status, None if line.startswith("PUT") else response.body, probes


def outcome(without, given):
    if given == without:
        return HARMLESS
    return EFFECT if given[0] == 200 else REFUSED if given[0] in {400, 422} else given


@pytest.mark.ci
@pytest.mark.parametrize(("line", "body", "expected"), PARAMETERS, ids=[p[0] for p in PARAMETERS])
def test_parameters(line, body, expected):
    without = observed(line, body)
    assert {
        each: outcome(without, observed(f"{line}?{each}", body)) for each in expected
    } == expected
    for name in (each.partition("=")[0] for each in expected if expected[each] == HARMLESS):
        assert f"`{name}" in LISTED


@pytest.mark.ci
@pytest.mark.parametrize(("line", "body", "name", "value", "expected"), FIELDS)
def test_fields(line, body, name, value, expected):
    assert outcome(observed(line, body), observed(line, body | {name: value})) == expected
    assert expected != HARMLESS or f"`{name}`" in LISTED


def test_headers():
    request = "POST /subjects/s/versions", {"schema": NEW}
    assert observed(*request) == observed(*request, dict.fromkeys(HEADERS, "true"))
    assert [name for name in HEADERS if f"`{name}`" not in LISTED] == []


def test_the_tables_have_every_route():
    lines = [row[0] for row in (*PARAMETERS, *FIELDS)]
    patterns = [re.sub(r"\{\w+\}", "[^/]+", route) for route in ROUTES]
    assert [each for each in patterns if not any(re.fullmatch(each, x) for x in lines)] == []
