"""JSON that is read and written field by field equals JSON that is handled record by record."""

import json
import random
from base64 import b64encode

import pytest

from pegel.producer.lines import JsonLines, WrongLineError
from pegel.protocol.record_batch.columns import RecordColumns
from pegel.text.untrusted_text import visible_json
from pegel.types import ConsumerBatch
from pegel_tools.cli.records.json_input import BulkJsonLines
from pegel_tools.cli.records.printing import format_batch

_DATA = ['"a b"', '""', '"\\u00e4\\n\\"ß"', "null", "1.10", "1E5", '{"a" : [1.0, "x y"], "a": 2}']
_USUAL = {
    "key": _DATA,
    "value": _DATA,
    "value_base64": ['"/w=="', '""', "null"],
    "offset": ["7"],
    "partition": ["0", "2", "null"],
    "timestamp": ["1700000000123", '"2026-01-05T10:00:00.9999999+01:00"', '"2026-01-05"', "null"],
    "headers": [
        '{"a": "b"}',
        '{"a": "1", "a": 2.50}',
        '[{"name": "a", "value": "b"}]',
        '[{"name": "a", "value": "b", "value_base64": "/w=="}]',
        "[]",
        "null",
    ],
}
_ODD = ["-1", "1.0", "true", "NaN", "1700000000", '"\\ud800"', '"2026-13-01T10:00:00Z"', "{}"]


def _line(rng):
    names = ["value", *(name for name in _USUAL if name != "value" and rng.random() < 0.5)]
    return ("{" + ", ".join(f'"{n}": {rng.choice(_USUAL[n])}' for n in names) + "}").encode()


def _spoilt(rng, line):
    at = rng.randrange(len(line))
    member = f',"{rng.choice([*_USUAL, "other"])}":{rng.choice(_ODD)}}}'.encode()
    byte = bytes([rng.choice(b'\xff\x01\t\r "\\,:{}[]0-e.')])
    return rng.choice(
        [line[:-1] + member, line[:at] + byte + line[at:], line[:at] + line[at + 1 :], b"{}", b" "]
    )


def _outcome(split, lines):
    try:
        return split(lines, 0)
    except WrongLineError as error:
        return str(error)


@pytest.mark.parametrize("headers", [(), (("all", b"x"),)])
def test_lines_give_the_same_records_and_errors(headers):
    rng = random.Random(1)
    bulk, exact = BulkJsonLines(headers), JsonLines(headers)
    for _ in range(3000):
        lines = [_line(rng) for _ in range(rng.randint(2, 3))]
        assert bulk._usual([*lines, b""]) == exact(lines, 0)
        lines[-1] = _spoilt(rng, lines[-1])
        assert _outcome(bulk, lines) == _outcome(exact, lines), lines


def _member(name, data):
    if data == b"\xff":
        return {f"{name}_base64": b64encode(data).decode()}
    return {name: None if data is None else data.decode()}


def test_records_are_printed_as_python_would_and_read_back():
    rng = random.Random(2)
    data = [None, b"", b"%d", b"\xff", '\x1b\x7f\x9b\u2028"\\\n\rä'.encode(), b"\x7f"]
    for _ in range(300):
        keys, values = rng.choices(data, k=3), rng.choices(data, k=3)
        headers = [
            tuple((rng.choice("a%ä"), rng.choice(data)) for _ in range(rng.randrange(3)))
            for _ in keys
        ]
        columns = RecordColumns(None, [4, 5, 9], [1700000000000] * 3, keys, values, headers)
        lines = format_batch(ConsumerBatch("t", 1, columns), 3, "json").splitlines()
        for line, record in zip(lines, columns.records(), strict=True):
            wanted = {"topic": "t", "partition": 1, "offset": record.offset}
            wanted |= {"timestamp": record.timestamp, **_member("key", record.key)}
            wanted |= _member("value", record.value)
            if record.headers:
                wanted["headers"] = [{"name": n, **_member("value", v)} for n, v in record.headers]
            assert line.decode() == visible_json(json.dumps(wanted, ensure_ascii=False))
        assert BulkJsonLines(())(lines, 0).values == values
