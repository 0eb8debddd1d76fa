"""``pegel produce`` writes what Confluent's serializers do, and reads what ``consume`` prints."""

from __future__ import annotations

import json
from collections.abc import Iterator
from datetime import UTC, datetime
from decimal import Decimal
from pathlib import Path

import pytest
from click.testing import CliRunner

from dev.support.fake_broker import FakeCluster
from dev.support.schema_registry import SchemaRegistry, schema_registry
from pegel import AsyncClient
from pegel.producer.lines import JsonLines, PlainLines, WrongLineError
from pegel.schemas.registry import Registry, Source
from pegel_tools.cli.records.produce import produce
from pegel_tools.cli.schemas.copies import CopiedLines
from pegel_tools.cli.schemas.encoders import encoder
from pegel_tools.cli.schemas.lines import EncodedLines
from tests.client.schemas.written import ADDRESS, ORDER, Headers, avro, protobuf
from tests.tools.cli.harness import fake_cluster, pegel

VALUE = {
    "id": 7,
    "to": {"city": "Köln"},
    "note": "x",
    "mark": b"\x00\xff",
    "at": datetime(2026, 1, 2, 3, tzinfo=UTC),
    "price": Decimal("12.50"),
    "weight": float("inf"),
}
ID = b"\0\0\0\0\1"


@pytest.fixture
def registry() -> Iterator[SchemaRegistry]:
    with schema_registry() as running:
        yield running


async def _records(cluster: FakeCluster, topic: str, count: int) -> list[tuple[object, ...]]:
    async with (
        AsyncClient(cluster.bootstrap) as client,
        client.consumer(topic, offset_reset="earliest") as consumer,
    ):
        records = [await anext(consumer) for _ in range(count)]
    return [(record.key, record.value, list(record.headers)) for record in records]


@pytest.mark.process
async def test_a_copy_has_the_same_bytes_and_decoded_values_can_be_written_again(
    registry: SchemaRegistry,
) -> None:
    headers: Headers = []
    prefixed = avro(registry, ORDER, VALUE, ("shop.Address", ADDRESS))
    bare = avro(registry, ORDER, VALUE, ("shop.Address", ADDRESS), headers=headers)
    at = ("--schema-registry", registry.url)

    async with fake_cluster() as cluster:
        cluster.add_topic("orders")
        cluster.add_topic("copy")
        async with AsyncClient(cluster.bootstrap) as client:
            await client.send("orders", prefixed)
            await client.send("orders", bare, headers=headers)
        _, out, _ = await pegel(
            cluster, "consume", "orders", "--from-beginning", "-n2", "--json", *at
        )
        assert json.loads(out.splitlines()[0])["value"]["price"] == "12.50"
        command = ("produce", "--json-lines")
        code, printed, err = await pegel(cluster, *command, "copy", stdin=out.encode())
        assert (code, printed, err.count("\n")) == (0, "", 1)
        assert 'to write an edited "value", add --value-schema' in err
        again = ("orders", "--value-schema", "latest", *at)
        assert await pegel(cluster, *command, *again, stdin=out.encode()) == (0, "", "")
        assert await _records(cluster, "copy", 2) == [(None, prefixed, []), (None, bare, headers)]
        assert (await _records(cluster, "orders", 4))[2:] == [(None, prefixed, [])] * 2


def test_an_ignored_field_is_named_once() -> None:
    notes: list[str] = []
    split = CopiedLines(JsonLines(()), ["key", "value"], notes.append)
    split([b'{"value_base64": "/w==", "headers": [{"name": "a", "value": "1"}]}', b""], 0)
    split([b'{"value": {"value_base64": "/w=="}}', b'{"value": 1, "value_base64": null}'], 2)
    assert notes == []
    for before in 4, 5:
        assert split([b'{"key": 1, "key_base64": "/w=="}'], before).keys == [b"\xff"]
    assert len(notes) == 1
    assert notes[0].endswith("add --key-schema")


@pytest.mark.process
async def test_schemas_from_files(registry: SchemaRegistry, tmp_path: Path) -> None:
    """The lines before an invalid one are written."""
    (tmp_path / "key.json").write_text('{"type": "string"}', encoding="utf-8-sig")
    (tmp_path / "value.AVSC").write_text(json.dumps(ADDRESS), encoding="utf-8-sig")
    schemas = [f"--key-schema={tmp_path}/key.json", f"--value-schema={tmp_path}/value.AVSC"]
    lines = 'al:{"city": "Köln"}\r\n\r\n42:{"city": ""}\r\nbo:{"city": 1}\r\n'.encode()

    async with fake_cluster() as cluster:
        cluster.add_topic("t")
        arguments = ["produce", "t", "-K:", "--schema-registry", registry.url, *schemas]
        code, _, err = await pegel(cluster, *arguments, stdin=lines)
        assert code == 1
        assert "line 4 has a value that does not match the schema: city must be of type" in err
        assert "continue with --from-line 4" in err
        assert await _records(cluster, "t", 2) == [
            (ID + b'"al"', b"\0\0\0\0\2\x0aK\xc3\xb6ln", []),
            (ID + b'"42"', b"\0\0\0\0\2\0", []),
        ]


def test_protobuf(registry: SchemaRegistry) -> None:
    theirs = protobuf(registry, "shop.Order.Line", count=3)
    number, _ = Registry(registry.url).latest("orders-value")
    source = Registry(registry.url).schema(number)
    assert encoder(number, source, "Order.Line")('{"count": 3}') == theirs
    assert encoder(number, source, None)('{"x": 1}') == protobuf(registry, "shop.Other", x=1)
    with pytest.raises(ValueError, match='no field named "count"'):
        encoder(number, source, "shop.Order")('{"count": 3}')
    with pytest.raises(ValueError, match=r"only shop\.Other, shop\.Order, shop\.Order\.Line$"):
        encoder(number, source, "Line")


def _lines(schema: object, *, json_lines: bool = False) -> EncodedLines:
    encode = encoder(1, Source("AVRO", json.dumps(schema)), None)
    return EncodedLines(JsonLines(()) if json_lines else PlainLines(None, ()), {"value": encode})


def test_json_lines_tell_strings_from_numbers_and_keep_tombstones() -> None:
    lines = [b'{"value": 1}', b'{"value": "1"}', b'{"key": "k", "value": null}']
    found = _lines(["int", "string"], json_lines=True)(lines, 0)
    assert found.values == [ID + b"\0\2", ID + b"\2\x021", None]


@pytest.mark.parametrize(
    ("schema", "line", "why"),
    [
        (ADDRESS, b"{}", "city is missing"),
        (ADDRESS, b'{"city": "", "zip": 1}', "shop.Address has no field 'zip'"),
        (ADDRESS, b'{"city": ', "not valid JSON"),
        (ADDRESS, b'{"city": "K\xf6ln"}', "is not UTF-8"),
        (["null", ADDRESS], b'{"city": true}', "city must be of type string, not true"),
        ("int", b"2147483648", "must be of type int"),
        ("int", b"true", "must be of type int"),
        ("long", b"1.5", "must be of type long, not 1.5"),
        ({"type": "int", "logicalType": "date"}, b'"soon"', "must be of type date"),
        ({"type": "fixed", "name": "F", "size": 2}, b'"AA=="', "must be 2 bytes in base64"),
        ({"type": "array", "items": ORDER["fields"][5]["type"]}, b"[0.001]", "[Ss]cale"),
    ],
)
def test_values_that_do_not_match(schema: object, line: bytes, why: str) -> None:
    with pytest.raises(WrongLineError, match=f"^line 8 .*{why}"):
        _lines(schema)([line], 7)


@pytest.mark.parametrize(
    ("arguments", "code", "why"),
    [
        ("--value-schema latest", 2, "add --schema-registry URL"),
        ("--schema-registry URL", 2, "needs --value-schema or --key-schema"),
        ("--schema-registry URL --key-schema latest", 2, "needs keys"),
        ("--value-message M", 2, "needs --value-schema"),
        ("--schema-registry URL --value-schema a.txt", 2, "ends in .avsc, .proto, .json"),
        ("--schema-registry URL --value-schema missing.avsc", 2, "No such file"),
        ("--schema-registry URL --value-schema latest", 1, "t-value: the schema registry has no"),
    ],
)
def test_mistakes(registry: SchemaRegistry, arguments: str, code: int, why: str) -> None:
    words = ["t", "-b", "127.0.0.1:1", *arguments.replace("URL", registry.url).split()]
    result = CliRunner().invoke(produce, words, env={"PEGEL_SCHEMA_REGISTRY": None})
    assert result.exit_code == code
    assert why in result.output
