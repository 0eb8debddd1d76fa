"""The REST interface, over HTTP, with the fixture that users get."""

from __future__ import annotations

import http.client
import json
import threading
from concurrent.futures import ThreadPoolExecutor
from typing import Any
from urllib.parse import quote

import pytest

from dev.support.processes import WAIT
from dev.support.registry_client import RegistryClient, record
from dev.support.waiting import wait_until
from pegel_addons.registry.server import examiner
from pegel_addons.registry.server.core.decisions import Policy
from pegel_addons.registry.server.core.inquiry import REFERENCES_MAX
from pegel_addons.registry.server.embedded import embedded_registry
from pegel_addons.registry.server.rest.api import REQUEST_BYTES_MAX

ONE, TWO, THREE = record("R", "a"), record("R", "a", b=0), record("R", "a", b=0, c=0)
BREAKING = record("R", "a", "required")
OUTER = json.dumps({"type": "record", "name": "Outer", "fields": [{"name": "r", "type": "R"}]})


def to(subject: str, version: int = 1) -> list[dict[str, object]]:
    return [{"name": "R", "subject": subject, "version": version}]


@pytest.fixture
def api(schema_registry: str) -> RegistryClient:
    return RegistryClient(schema_registry)


@pytest.mark.parametrize("_run", range(2))
def test_each_test_has_its_own_subjects(api: RegistryClient, _run: int) -> None:
    assert api.ok("GET /subjects") == []
    assert api.register("s", ONE) == 1


def test_a_schema_has_one_id_in_all_subjects_and_spellings(api: RegistryClient) -> None:
    spaced = json.dumps(json.loads(ONE), indent=2)
    assert [api.register("s", text) for text in (ONE, spaced, TWO, ONE)] == [1, 1, 2, 1]
    assert api.register("t", spaced) == 1
    assert api.ok("GET /subjects/s/versions") == [1, 2]
    assert api.ok("GET /schemas/ids/1/subjects") == ["s", "t"]
    assert api.ok("GET /schemas/ids/2/versions") == [{"subject": "s", "version": 2}]
    assert api.ok("POST /subjects/s", {"schema": spaced})["version"] == 1
    assert api.error("POST /subjects/s", {"schema": THREE}) == 40403


def test_a_version_can_be_found_in_every_way(api: RegistryClient) -> None:
    api.register("s", ONE)
    latest = api.ok("POST /subjects/s/versions", {"schema": TWO})
    schema = {"guid": latest["guid"], "schemaType": "AVRO", "schema": TWO}
    assert latest == {"subject": "s", "version": 2, "id": 2, **schema}
    for version in "2", "latest", "-1":
        assert api.ok(f"GET /subjects/s/versions/{version}") == latest
    assert api.ok("GET /schemas/ids/2") == api.ok(f"GET /schemas/guids/{latest['guid']}") == schema
    assert api.ok("GET /schemas/ids/1?fetchMaxId=true")["maxId"] == 2
    assert api.ok("GET /schemas/ids/2/schema") == json.loads(TWO)
    assert api.ok("GET /subjects/s/versions/2/schema") == json.loads(TWO)
    assert api.ok("GET /schemas?latestOnly=true") == [latest]
    assert api.ok("GET /schemas?offset=1&limit=1") == [latest]


def test_requests_as_clients_send_them(api: RegistryClient) -> None:
    body = {"schema": ONE, "metadata": None, "ruleSet": None, "references": None, "id": 0, "x": 1}
    assert api.ok("POST /subjects/a%2Fb%20%C3%BC/versions?normalize=False", body)["id"] == 1
    assert api.ok("GET /subjects/?limit=-1&deleted_only=False") == ["a/b ü"]
    assert api.ok(f"GET /subjects?subjectPrefix={quote(':*:')}") == ["a/b ü"]
    assert api.ok("GET /subjects?subjectPrefix=b") == []
    assert api.ok("GET /subjects?limit=0&deleted=undefined") == ["a/b ü"]
    assert api.ask("HEAD /subjects") == (200, "")
    assert api.error("GET /associations/resources/-/orders?resourceType=topic") == 404


@pytest.mark.parametrize(
    ("line", "body", "code"),
    [
        ("GET /subjects/none/versions", None, 40401),
        ("GET /subjects/s/versions/2", None, 40402),
        ("GET /subjects/s/versions/0", None, 42202),
        ("GET /subjects/s/versions/first", None, 42202),
        ("GET /schemas/ids/2", None, 40403),
        ("GET /schemas/ids/one", None, 40403),
        ("GET /subjects?limit=few", None, 400),
        ("GET /config/s", None, 40408),
        ("GET /mode/s", None, 40409),
        ("PUT /subjects", {}, 405),
        ("PUT /config", {"compatibility": "SIDEWAYS"}, 42203),
        ("PUT /config", {"compatibility": "FULL", "normalize": "yes"}, 400),
        ("PUT /config", {"alias": "other"}, 42205),
        ("PUT /mode", {"mode": "FORWARD"}, 42204),
        ("POST /subjects/s/versions", b"{", 400),
        ("POST /subjects/s/versions", b"[" * 100_000, 400),
        ("POST /subjects/s/versions", {}, 42201),
        ("POST /subjects/s/versions", {"schema": json.loads(ONE)}, 42201),
        ("POST /subjects/s/versions", {"schema": "{"}, 42201),
        ("POST /subjects/s/versions", {"schema": ONE, "schemaType": "XML"}, 42201),
        ("POST /subjects/s/versions", {"schema": TWO, "references": [{}]}, 42201),
        ("POST /subjects/s/versions", {"schema": TWO, "id": 7}, 42205),
        ("POST /subjects/s/versions", {"schema": TWO, "ruleSet": {"domainRules": [{}]}}, 42210),
        ("POST /subjects/s/versions", {"schema": " " * 1_000_001}, 42209),
        ("POST /subjects/o/versions", {"schema": OUTER, "references": to("none")}, 42201),
        ("POST /subjects/a%00b/versions", {"schema": ONE}, 42208),
        ("POST /subjects/%FF/versions", {"schema": ONE}, 42208),
        ("POST /subjects/:.other:s/versions", {"schema": ONE}, 42208),
    ],
    ids=lambda value: str(value)[:40],
)
def test_refusals(api: RegistryClient, line: str, body: object, code: int) -> None:
    api.register("s", ONE)
    assert api.error(line, body) == code
    assert len(api.ok("GET /schemas?deleted=true")) == 1


def test_a_long_request_is_refused_before_it_arrives(schema_registry: str) -> None:
    connection = http.client.HTTPConnection(schema_registry.removeprefix("http://"), timeout=WAIT)
    connection.request("POST", "/subjects/s", headers={"content-length": REQUEST_BYTES_MAX + 1})
    assert json.load(connection.getresponse())["error_code"] == 413
    connection.close()


def test_a_form_of_another_site_cannot_register(api: RegistryClient) -> None:
    headers = {"origin": "http://other.example", "content-type": "text/plain; x=json"}
    assert api.ask("POST /subjects/s/versions", {"schema": ONE}, headers).status == 415


@pytest.mark.parametrize("others", [{}, {"normalize": True}])
def test_a_level_under_the_name_that_get_uses_is_refused(
    api: RegistryClient, others: dict[str, bool]
) -> None:
    status, refusal = api.ask("PUT /config", {"compatibilityLevel": "FULL", **others})
    assert (status, refusal["error_code"]) == (422, 42203)
    assert "call it compatibility, not compatibilityLevel" in refusal["message"]
    assert api.ok("GET /config") == {"compatibilityLevel": "BACKWARD"}


def test_levels(api: RegistryClient) -> None:
    api.register("s", ONE)
    status, refusal = api.ask("POST /subjects/s/versions", {"schema": BREAKING})
    assert (status, refusal["error_code"]) == (409, 409)
    assert "required" in refusal["message"]
    verdict = api.ok("POST /compatibility/subjects/s/versions?verbose=true", {"schema": BREAKING})
    assert not verdict["is_compatible"]
    assert "required" in verdict["messages"][0]
    assert api.ok("PUT /config/s", {"compatibility": "none"}) == {"compatibility": "NONE"}
    assert api.register("s", BREAKING) == 2
    assert api.ok("DELETE /config/s") == {"compatibilityLevel": "NONE"}
    assert api.ok("GET /config/s?defaultToGlobal=true") == {"compatibilityLevel": "BACKWARD"}

    def accepts(path: str) -> bool:
        body = {"schema": record("R", "a", "required", d=0)}
        return bool(api.ok(f"POST /compatibility/subjects/{path}", body)["is_compatible"])

    assert accepts("s/versions")
    assert not accepts("s/versions/1")
    assert accepts("new/versions/latest")
    api.ok("PUT /config", {"compatibility": "BACKWARD_TRANSITIVE"})
    assert not accepts("s/versions")
    assert accepts("s/versions/latest")


def test_soft_deletion_comes_first_and_keeps_ids_readable(api: RegistryClient) -> None:
    api.register("s", ONE)
    api.register("s", TWO)
    assert api.error("DELETE /subjects/s/versions/2?permanent=true") == 40407
    assert api.ok("DELETE /subjects/s/versions/latest") == 2
    assert api.error("DELETE /subjects/s/versions/2") == 40406
    assert api.ok("GET /subjects/s/versions/latest")["version"] == 1
    assert api.ok("GET /subjects/s/versions?deletedAsNegative=true") == [1, -2]
    assert api.ok("GET /schemas/ids/2")["schema"] == TWO
    assert api.register("s", TWO) == 2
    assert api.error("DELETE /subjects/s?permanent=true") == 40405
    api.ok("PUT /config/s", {"compatibility": "FULL"})
    assert api.ok("DELETE /subjects/s") == [1, 3]
    assert api.error("DELETE /subjects/s") == 40404
    assert api.ok("GET /config/s") == {"compatibilityLevel": "FULL"}
    assert (api.ok("GET /subjects"), api.ok("GET /subjects?deletedOnly=true")) == ([], ["s"])
    assert api.ok("DELETE /subjects/s?permanent=true") == [1, 2, 3]
    assert api.error("GET /config/s") == 40408
    assert api.error("GET /schemas/ids/2") == 40403
    assert api.register("s", THREE) == 3, "ids are not given out again"


def test_settings_go_with_the_last_version(api: RegistryClient) -> None:
    api.register("s", ONE)
    api.ok("PUT /config/s", {"compatibility": "FULL"})
    api.ok("DELETE /subjects/s/versions/1")
    assert api.ok("GET /config/s") == {"compatibilityLevel": "FULL"}
    api.ok("DELETE /subjects/s/versions/1?permanent=true")
    assert api.error("GET /config/s") == 40408


def test_an_import_replaces_only_the_soft_deleted_version_in_its_way(api: RegistryClient) -> None:
    api.register("s", ONE)
    api.register("s", TWO)
    api.ok("DELETE /subjects/s")
    api.ok("PUT /mode/s", {"mode": "IMPORT"})
    assert api.register("s", THREE, id=50, version=1) == 50
    assert api.ok("GET /schemas/ids/2")["schema"] == TWO
    assert api.error("POST /subjects/s/versions", {"schema": BREAKING, "id": 1}) == 42205
    assert api.register("s", TWO, id=2, version=2) == 2
    assert api.ok("GET /subjects/s/versions") == [1, 2]


def test_a_version_stays_while_an_id_depends_on_it(api: RegistryClient) -> None:
    api.register("inner", ONE)
    assert api.register("outer", OUTER, references=to("inner", -1)) == 2
    assert api.ok("GET /schemas/ids/2")["references"] == to("inner")
    assert api.ok("GET /subjects/inner/versions/1/referencedby") == [2]
    assert api.error("DELETE /subjects/inner") == 42206
    api.ok("DELETE /subjects/outer")
    api.ok("DELETE /subjects/inner")
    assert api.error("DELETE /subjects/inner?permanent=true") == 42206
    body = {"schema": OUTER, "references": to("inner")}
    assert api.error("POST /subjects/other/versions", body) == 42201


def test_other_references_make_another_schema(api: RegistryClient) -> None:
    api.register("inner", ONE)
    api.register("inner", TWO)
    assert [api.register("outer", OUTER, references=to("inner", n)) for n in (1, 2)] == [3, 4]


def test_an_import_keeps_ids_and_never_changes_their_meaning(api: RegistryClient) -> None:
    api.register("old", THREE)
    assert api.error("PUT /mode", {"mode": "IMPORT"}) == 42205
    api.ok("PUT /mode?force=true", {"mode": "IMPORT"})
    assert api.register("s", ONE, id=50, version=4) == api.register("s", ONE, id=50) == 50
    assert api.register("s", BREAKING, id=40, version=7) == 40
    assert api.register("t", ONE, id=60) == 60, "the source may have had two ids for it"
    for refused in {}, {"id": 50}, {"id": 70, "version": 4}:
        assert api.error("POST /subjects/s/versions", {"schema": TWO, **refused}) == 42205
    api.ok("DELETE /subjects/t")
    api.ok("DELETE /subjects/t?permanent=true")
    assert api.error("POST /subjects/t/versions", {"schema": TWO, "id": 60}) == 42205
    assert api.register("t", ONE, id=60) == 60
    assert api.ok("DELETE /mode") == {"mode": "IMPORT"}
    assert api.register("u", TWO) == 61
    assert api.ok("GET /subjects/s/versions") == [4, 7]


@pytest.mark.parametrize(("inner", "status"), [(ONE, 200), (TWO, 422)])
def test_a_deleted_id_returns_only_with_what_it_referred_to(
    api: RegistryClient, inner: str, status: int
) -> None:
    outer = {"schema": OUTER, "references": to("inner")}
    api.register("inner", ONE)
    outer_id = api.ok("POST /subjects/outer/versions", outer)["id"]
    for subject in "outer", "inner":
        api.ok(f"DELETE /subjects/{subject}")
        api.ok(f"DELETE /subjects/{subject}?permanent=true")
    api.register("inner", inner)
    api.ok("PUT /mode/outer", {"mode": "IMPORT"})
    assert api.ask("POST /subjects/outer/versions", {**outer, "id": outer_id})[0] == status


def test_read_only_modes(api: RegistryClient) -> None:
    api.register("s", ONE)
    api.ok("PUT /mode", {"mode": "READONLY"})
    assert api.register("s", ONE) == 1, "running producers go on"
    assert api.error("POST /subjects/s/versions", {"schema": TWO}) == 42205
    assert api.error("DELETE /subjects/s") == 42205
    api.ok("PUT /mode/s", {"mode": "READWRITE"})
    assert api.register("s", TWO) == 2
    api.ok("PUT /mode", {"mode": "READONLY_OVERRIDE"})
    assert api.error("POST /subjects/s/versions", {"schema": THREE}) == 42205


@pytest.mark.parametrize(
    "policy",
    [Policy(versions_max=1), Policy(subject_versions_max=1), Policy(bytes_max=len(TWO))],
)
def test_a_full_registry_says_so(policy: Policy) -> None:
    with embedded_registry(policy) as url:
        api = RegistryClient(url)
        assert api.register("s", ONE) == api.register("s", ONE)
        assert "limit" in api.ask("POST /subjects/s/versions", {"schema": TWO}).body["message"]
        api.ok("DELETE /subjects/s")
        api.ok("DELETE /subjects/s?permanent=true")
        assert api.register("s", TWO) == 2


def test_references_are_limited(api: RegistryClient) -> None:
    many = [{"name": f"R{n}", "subject": "s", "version": 1} for n in range(REFERENCES_MAX + 1)]
    assert api.error("POST /subjects/t/versions", {"schema": ONE, "references": many}) == 42209


def test_a_schema_is_registered_although_its_client_has_left(
    schema_registry: str, api: RegistryClient, monkeypatch: pytest.MonkeyPatch
) -> None:
    began, go_on, parse = threading.Event(), threading.Event(), examiner.parse

    def parse_slowly(*arguments: Any) -> Any:
        began.set()
        assert go_on.wait(WAIT)
        return parse(*arguments)

    monkeypatch.setattr(examiner, "parse", parse_slowly)
    connection = http.client.HTTPConnection(schema_registry.removeprefix("http://"), timeout=WAIT)
    connection.request("POST", "/subjects/s/versions", json.dumps({"schema": ONE}))
    assert began.wait(WAIT)
    connection.close()
    assert api.ok("GET /subjects") == []
    go_on.set()
    wait_until(lambda: api.ok("GET /subjects") == ["s"], "it is registered")


def test_a_slow_check_stops_nothing_and_is_repeated_if_its_subject_changes(
    api: RegistryClient, monkeypatch: pytest.MonkeyPatch
) -> None:
    slow = record("R", "a", b=0, slow=0)
    began, go_on, parse = threading.Event(), threading.Event(), examiner.parse

    def parse_slowly(schema_type: str, text: str, references: Any) -> Any:
        if text == slow:
            began.set()
            assert go_on.wait(WAIT)
        return parse(schema_type, text, references)

    monkeypatch.setattr(examiner, "parse", parse_slowly)
    api.register("s", ONE)
    with ThreadPoolExecutor() as threads:
        waiting = threads.submit(api.error, "POST /subjects/s/versions", {"schema": slow})
        assert began.wait(WAIT)
        assert api.register("s", record("R", b=0).replace('"int"', '"long"')) == 2
        go_on.set()
        assert waiting.result() == 409, "it may follow version 1, but not version 2"


def test_errors_have_the_phrases_that_other_programs_search_for(api: RegistryClient) -> None:
    api.register("s", ONE)
    api.register("s", TWO)
    refusal = api.ask("POST /subjects/s/versions", {"schema": '"boolean"'})
    assert "incompatible with an earlier schema" in refusal.body["message"]
    assert "does not have subject-level mode configured" in api.ask("GET /mode/s").body["message"]
    for deletion in ("DELETE /subjects/s/versions/2", "DELETE /subjects/s"):
        api.ok(deletion)
        assert "was soft deleted" in api.ask(deletion).body["message"]
