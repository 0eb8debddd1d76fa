"""What is found in the bytes of a batch, and what is counted there."""

from __future__ import annotations

import json
from types import SimpleNamespace

import pytest

from pegel.protocol.record_batch import Codec, encode_batch
from pegel.types import ConsumerBatch
from pegel_addons.page.site.arguments import ArgumentError
from pegel_addons.page.site.search_filter import ScanResult, SearchFilter


def _batch(first: int, *values: bytes, key: bytes = b"k", codec: Codec = Codec.LZ4) -> bytes:
    keys = [key] * len(values)
    return bytes(encode_batch(values, keys=keys, timestamps=1, codec=codec, base_offset=first))


def _found(wanted: SearchFilter, sifted: ScanResult) -> list[int]:
    records = [r for batch in sifted.batches for r in ConsumerBatch("t", 0, batch)]
    return [r.offset for r in records if wanted.matches(r, ())]


def test_only_batches_that_have_the_key_are_read() -> None:
    log = (
        _batch(0, b"a", b"b", key=b"12")
        + _batch(2, b"of 12", b"key 12")
        + _batch(4, b"c", key=b"1")
    )
    wanted = SearchFilter(key=b"12")
    sifted = wanted.sift(log, None, 1, 5)
    assert (sifted.next_offset, sifted.scanned, len(sifted.batches)) == (5, 4, 1)
    assert _found(wanted, sifted) == [1]
    assert wanted.sift(log, None, 2, 4) == ScanResult(4, 2, [])


@pytest.mark.parametrize(
    ("value", "field"),
    [
        ({"who": {"id": 42}}, "who.id=42"),
        ({"who": {"id": "42"}}, "who.id=42"),
        ({"tags": ["red", "blue"]}, "tags.1=blue"),
        ({"ok": True, "none": None}, "none=null"),
        ({"café": "crème brûlée"}, "café=crème brûlée"),
        ({"path": "a/b"}, "path=a/b"),
        ({"sum": 1.50}, "sum=1.5"),
    ],
)
@pytest.mark.parametrize("options", [{}, {"ensure_ascii": False}, {"indent": 2}])
def test_a_field_is_found_however_the_json_is_written(
    value: object, field: str, options: dict[str, object]
) -> None:
    written = json.dumps(value, **options).encode()  # type: ignore[arg-type]
    log = _batch(0, b'{"id": 41}', written, b"no JSON")
    for wanted, found in ((SearchFilter(field=field), [1]), (SearchFilter(field=f"{field}x"), [])):
        assert _found(wanted, wanted.sift(log, None, 0, 3)) == found


@pytest.mark.parametrize(
    ("written", "typed", "is_found"),
    [
        ("19.90", "19.9", True),
        ("19.9", "19.90", True),
        ("1.99e1", "19.9", True),
        ("100", "1e2", True),
        ("100.0", "100", True),
        ("-0.0", "0", True),
        ("19.91", "19.9", False),
        ("-19.9", "19.9", False),
        ("12345678901234567891", "12345678901234567890", False),
        ("1e99999999999999999999", "1", False),
        ('"007"', "7", False),
        ('"007"', "007", True),
        ('"Bob"', '"Bob"', True),
        ('"Bobby"', '"Bob"', False),
        ("42", '"42"', False),
    ],
)
def test_a_field_is_compared_by_its_value(written, typed, is_found):
    wanted = SearchFilter(field=f"a={typed}")
    sifted = wanted.sift(_batch(0, b'{"a": %b}' % written.encode()), None, 0, 1)
    assert _found(wanted, sifted) == [0] * is_found


def test_a_text_is_found_as_it_was_typed() -> None:
    wanted = SearchFilter(text="Éclair A".encode().lower())
    log = _batch(0, "an Éclair a day".encode()) + _batch(1, b"nothing")
    sifted = wanted.sift(log, None, 0, 2)
    assert (sifted.scanned, len(sifted.batches), _found(wanted, sifted)) == (2, 1, [0])


def test_a_field_is_found_where_json_escapes_more_than_it_has_to() -> None:
    """System.Text.Json of .NET writes "+" like this, for example in telephone numbers."""
    wanted = SearchFilter(field="phone=+49 30")
    log = _batch(0, b'{"phone":"\\u002B49 30"}')
    assert _found(wanted, wanted.sift(log, None, 0, 1)) == [0]


def test_little_data_that_becomes_much_is_read_bit_by_bit() -> None:
    log = b"".join(_batch(n, bytes(10 << 20), codec=Codec.ZSTD) for n in range(5))
    wanted, position, steps = SearchFilter(text=b"x"), 0, []
    while position < 5:
        position, scanned, _ = wanted.sift(log, None, position, 5)
        steps.append(scanned)
    assert steps == [2, 2, 1]


@pytest.mark.parametrize("ensure_ascii", [True, False])
@pytest.mark.parametrize(
    ("wanted", "is_found"),
    [
        ({"text": "MÜLLER".encode()}, True),
        ({"text": "mu\u0308ller".encode()}, True),
        ({"text": "小明 😀".encode()}, True),
        ({"text": b'"quoted"'}, True),
        ({"text": "Möller".encode()}, False),
        ({"field": "a.b=1"}, True),
        ({"field": "$['a.b']=1"}, True),
        ({"field": "$.items[1].x.y=2"}, True),
        ({"field": "items.0.x.y=2"}, False),
        ({"field": "b=1"}, False),
    ],
)
def test_a_search_finds_what_a_reader_sees(wanted, is_found, ensure_ascii) -> None:
    document = {"name": 'Müller 王小明 😀 "quoted"', "a.b": 1, "items": [{}, {"x.y": 2}]}
    value = json.dumps(document, ensure_ascii=ensure_ascii).encode()
    search = SearchFilter(**wanted)
    is_sifted = bool(search.sift(_batch(0, value), None, 0, 1).batches)
    record = SimpleNamespace(key=None, value=value, headers=[])
    assert (is_sifted and search.matches(record, [])) == is_found


def test_a_wildcard_gets_a_hint() -> None:
    with pytest.raises(ArgumentError, match="only names and numbers"):
        SearchFilter(field="$.items[*].id=1")
