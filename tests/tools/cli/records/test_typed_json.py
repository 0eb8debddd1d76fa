"""`produce --json-lines` writes values as they were typed."""

from __future__ import annotations

import json
import random

import pytest

from pegel.errors import PegelError
from pegel.producer.lines import JsonLines, PlainLines


def _values(*lines: str) -> list[bytes | None]:
    return JsonLines(())([line.encode() for line in lines], 0).values


@pytest.mark.parametrize(
    "typed",
    [
        "1234567890123456.78", "1.10", "1e400", "-0", "1E+2", "9" * 5000, "true",
        '{"a":1,"a":2}', '{"a":{"b":[1.0,"x  y\\"  ",{"c":"\\u00fc"}]}}', "[]",
    ],
)  # fmt: skip
def test_a_value_is_written_as_it_was_typed(typed: str) -> None:
    as_value, as_header = f'{{"value":{typed}}}', f'{{"value":"v","headers":{{"h":{typed}}}}}'
    listed = f'{{"value":"v","headers":[{{"name":"h","value":{typed}}}]}}'
    assert _values(as_value) == [typed.encode()]
    columns = JsonLines(())([as_header.encode(), listed.encode()], 0)
    assert columns.headers == [(("h", typed.encode()),)] * 2


def test_whitespace_is_removed_outside_of_strings_only() -> None:
    assert _values(' { "value" : { "a" : [ 1.0 , " b  \\" c " ] } } ') == [
        b'{"a":[1.0," b  \\" c "]}'
    ]


def test_repeated_headers_keep_their_order() -> None:
    line = b'{"value": "v", "headers": {"b": "1", "a": null, "b": "2"}}'
    assert JsonLines(())([line], 0).headers == [(("b", b"1"), ("a", None), ("b", b"2"))]


def test_empty_lines_are_skipped() -> None:
    assert _values("", '{"value":"a"}', " ", '{"value":"b"}', "") == [b"a", b"b"]
    keyed = PlainLines(b":", (("h", b"1"),))([b"k:v", b"", b" "], 0)
    assert (keyed.keys, keyed.values, keyed.headers) == ([b"k"], [b"v"], [(("h", b"1"),)])
    assert PlainLines(None, ())([b"a", b""], 0).values == [b"a", b""]


@pytest.mark.parametrize(
    ("line", "why"),
    [
        (b'{"value":1,"value":2}', "'value' occurs twice"),
        (b'{"value":"a","value":"b"}', "'value' occurs twice"),
        (b'{"value":1} x', "unexpected text"),
        (b'{"value":1', "expected a comma or }"),
        (b"{value:1}", "at character 2"),
        (b'{"value" 1}', "expected a colon"),
        (b"[1]", "it is an array; `jq"),
        (b"1", "it is not an object"),
        (b'{"value":"Z\xfcrich"}', "byte 12 is not UTF-8; give its encoding"),
        (b'{"value":"\\ud800"}', "half of a character"),
        (b'{"value":' + b"[" * 100_000, "too deep"),
    ],
)
def test_invalid_lines_are_reported(line: bytes, why: str) -> None:
    with pytest.raises(PegelError, match="line 2 is not a record in JSON: ") as caught:
        JsonLines(())([b'{"value":"fine"}', line], 0)
    assert why in str(caught.value)


def test_any_json_means_the_same_afterwards() -> None:
    rng = random.Random(11)

    def any_value(depth: int) -> object:
        kind = rng.randrange(7 if depth else 5)
        if kind == 5:
            return [any_value(depth - 1) for _ in range(rng.randrange(4))]
        if kind == 6:
            return {any_text(): any_value(depth - 1) for _ in range(rng.randrange(4))}
        return (None, rng.random() * 1e20, rng.randrange(-9, 9), True, any_text())[kind]

    def any_text() -> str:
        return "".join(rng.choice('a ü{}[]:,"\\\n\t\x01中') for _ in range(rng.randrange(6)))

    for _ in range(500):
        value = [any_value(3)]
        line = json.dumps(
            {"value": value}, ensure_ascii=rng.random() < 0.5, indent=rng.choice([None, 1])
        )
        (written,) = _values(line)
        assert written is not None
        assert json.loads(written) == value
