"""No schema costs more than the limits allow, reads a file, or opens a connection."""

from __future__ import annotations

import json
import select
import socket
import subprocess
import sys
from base64 import b64encode
from pathlib import Path

import pytest
from google.protobuf.descriptor_pb2 import FileDescriptorProto

from pegel_addons.registry.server.formats import protoc
from pegel_addons.registry.server.formats.limits import (
    CHECK_STEPS_MAX,
    COMPARISON_STEPS_MAX,
    Budget,
    CheckTooLongError,
    InvalidSchemaError,
    SchemaTooLargeError,
)
from pegel_addons.registry.server.formats.schemas import parse

pytestmark = pytest.mark.ci

# Prints the outcome of registering the second schema after the first. Processor time is limited,
# because it does not depend on how busy the machine is.
_UNDER_A_CAP = """
import json, resource, sys
from pegel_addons.registry.server.formats.schemas import incompatibilities, parse
resource.setrlimit(resource.RLIMIT_CPU, (60, 60))
if sys.platform == "linux":
    resource.setrlimit(resource.RLIMIT_DATA, (512 << 20, 512 << 20))
for kind, old, new in json.load(sys.stdin):
    try:
        found = incompatibilities("FULL", parse(kind, new, {}), [parse(kind, old, {})])
    except ValueError as error:
        found = [f"{type(error).__name__}: {error}"]
    print(json.dumps(found[0] if found else "compatible"))
"""
Case = tuple[str, object, object, str]


def _check_under_a_cap(cases: list[Case]) -> None:
    given = [
        [kind, *(each if isinstance(each, str) else json.dumps(each) for each in (old, new))]
        for kind, old, new, _ in cases
    ]
    done = subprocess.run(
        [sys.executable, "-c", _UNDER_A_CAP],
        input=json.dumps(given),
        capture_output=True,
        text=True,
        check=False,
    )
    assert (done.returncode, done.stderr) == (0, "")
    outcomes = map(json.loads, done.stdout.splitlines())
    for number, (case, outcome) in enumerate(zip(cases, outcomes, strict=True)):
        assert case[3] in outcome, number
        assert len(outcome) < 2_000


def _record(name: str, *types: object) -> dict[str, object]:
    fields = [{"name": f"f{at}", "type": each} for at, each in enumerate(types)]
    return {"type": "record", "name": name, "fields": fields}


def _doubling_avro(leaf: str, levels: int) -> object:
    """Each type uses the one before it twice."""
    others = (_record(f"T{n + 1}", f"T{n}", f"T{n}") for n in range(levels))
    return [_record("T0", leaf), *others]


def _doubling_json(leaf: str, levels: int) -> object:
    defined: dict[str, object] = {"0": {"type": leaf}}
    for n in range(levels):
        defined[str(n + 1)] = {"properties": {name: {"$ref": f"#/$defs/{n}"} for name in "ab"}}
    return {"$defs": defined, "$ref": f"#/$defs/{levels}"}


@pytest.mark.process
def test_schemas_beyond_the_limits_are_refused_within_a_cap() -> None:
    backtracking = {"patternProperties": {"^(a+)+$": False}}
    _check_under_a_cap(
        [
            ("AVRO", "", " " * 1_000_001, "TooLargeError: the schema has 1,000,001 bytes"),
            ("AVRO", "", "[" * 900_000, "TooLargeError: the schema has more than 100 levels"),
            ("AVRO", "", _record("A", *["int"] * 5_001), "the limit is 5,000"),
            ("AVRO", "", '"' + '\\"' * 400_000, "not valid JSON"),
            ("AVRO", _doubling_avro("int", 60), _doubling_avro("string", 60), "T0.f0: "),
            ("JSON", "", '{"not":' * 101 + "{}" + "}" * 101, "more than 100 levels"),
            ("JSON", "", '{"minimum": ' + "9" * 900_000 + "}", "not valid JSON"),
            ("JSON", _doubling_json("null", 60), _doubling_json("string", 60), "allows the type"),
            ("JSON", {"type": "string"}, {"$ref": "#"}, "too complex"),
            ("JSON", {"properties": {"a" * 99 + "!": {}}}, backtracking, "additionalProp"),
            ("PROTOBUF", "", "message A {" * 50_000, "more than 31 levels"),
            ("PROTOBUF", "", "option a = " + "{a:" * 50_000, "more than 31 levels"),
        ]
    )


@pytest.mark.nightly
def test_checks_that_would_take_long_end_within_a_cap() -> None:
    choices = [{"anyOf": [{"minimum": n}, {"maximum": n}]} for n in range(60)]
    many = [_record(f"T{n}", "int") for n in range(2_000)]
    wide = [_record(f"T{n}", *["int"] * 5_000) for n in range(5)]
    widened = [_record(f"T{n}", *["long"] * 5_000) for n in range(5)]
    chain = [_record(f"T{n}", f"T{n + 1}") for n in range(5_000)] + [_record("T5000")]
    fields = "".join(f"optional int32 f{n} = {n};" for n in range(1, 15_000))
    _check_under_a_cap(
        [
            ("JSON", {"allOf": choices}, {"minLength": 0}, "too complex"),
            ("AVRO", many, many[::-1], "too complex"),
            ("AVRO", wide, wide, "compatible"),
            ("AVRO", wide, widened, "too complex"),
            ("AVRO", "", chain, "nested too deeply"),
            ("PROTOBUF", f"message A {{{fields}}}", f"message A {{{fields}}}", "compatible"),
            ("PROTOBUF", "", "; x " * 50_000, "InvalidSchemaError: line 1"),
        ]
    )


@pytest.mark.nightly
def test_protoc_is_stopped_at_its_limit(monkeypatch: pytest.MonkeyPatch) -> None:
    """A loop takes the place of a schema that keeps the compiler busy."""
    limits = protoc._PROGRAM.partition("sys.exit(")[0].replace("CPU, 5", "CPU, 1")
    monkeypatch.setattr(protoc, "_PROGRAM", limits + "while True: pass")
    with pytest.raises(SchemaTooLargeError, match="protoc cannot compile the schema in 5 seconds"):
        parse("PROTOBUF", "message A {}", {})


def test_the_steps_of_a_check_are_limited_for_each_version_and_in_all() -> None:
    budget = Budget()
    for _ in range(CHECK_STEPS_MAX // COMPARISON_STEPS_MAX):
        budget.begin_comparison()
        budget.spend(COMPARISON_STEPS_MAX)
    budget.begin_comparison()
    with pytest.raises(CheckTooLongError):
        budget.spend()


def test_references_count_towards_the_size() -> None:
    large = parse("JSON", json.dumps({"title": "x" * 900_000}), {})
    with pytest.raises(SchemaTooLargeError, match="and its references have 4,500,062 bytes"):
        parse("JSON", "{}", dict.fromkeys("abcde", large))


def test_protobuf_imports_no_file(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "there.proto").write_text("message There {}")
    monkeypatch.chdir(tmp_path)
    for name in (
        "there.proto",
        f"{tmp_path}/there.proto",
        f"../{tmp_path.name}/there.proto",
        "text",
    ):
        file = FileDescriptorProto(dependency=[name]).SerializeToString()
        for text in (f'import "{name}";', f"import/**/weak'{name}';", b64encode(file).decode()):
            with pytest.raises(InvalidSchemaError, match="not among its references"):
                parse("PROTOBUF", text, {})
    for text in ('import "there" ".proto";', r'import "ther\x65.proto";'):
        with pytest.raises(InvalidSchemaError, match="one string without escapes"):
            parse("PROTOBUF", text, {})


def test_json_schema_fetches_nothing(tmp_path: Path) -> None:
    (tmp_path / "there.json").write_text("{}")
    with socket.create_server(("127.0.0.1", 0)) as server:
        url = f"http://127.0.0.1:{server.getsockname()[1]}/there.json"
        for address in (url, (tmp_path / "there.json").as_uri()):
            parse("JSON", json.dumps({"$schema": address, "$id": address}), {})
            for document in (
                {"$ref": address},
                {"$id": address.replace("there", "here"), "not": {"$ref": "there.json"}},
                {"$schema": "https://json-schema.org/draft/2020-12/schema", "$dynamicRef": address},
            ):
                with pytest.raises(InvalidSchemaError, match="The registry fetches nothing"):
                    parse("JSON", json.dumps(document), {})
        assert select.select([server], [], [], 0)[0] == []


@pytest.mark.process
def test_a_library_is_imported_only_for_its_format() -> None:
    code = """
import sys
from pegel_addons.registry.server.formats.schemas import parse
def loaded(): print(*(n for n in ("avro", "referencing", "google.protobuf") if n in sys.modules))
parse("AVRO", '"int"', {}); loaded()
parse("JSON", "{}", {}); loaded()
"""
    found = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True)
    assert found.stdout == "\nreferencing\n"
