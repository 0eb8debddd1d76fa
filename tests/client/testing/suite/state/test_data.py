"""Fixture data from files."""

from __future__ import annotations

from pathlib import Path

import pytest

from pegel.errors import PegelError
from pegel.testing.suite.kafka import Kafka
from pegel.testing.suite.state.data import by_partition, records


def test_each_kind_of_file() -> None:
    found = records("a.csv", b'customer,euros\nalice,10\n"bob, jr.",20\n', "customer")
    assert found.values[0] == b'{"customer": "alice", "euros": "10"}'
    assert found.keys == [b"alice", b"bob, jr."]
    assert records("a.txt", b"1\n2\n").values == [b"1", b"2"]
    dump = b'{"topic": "x", "partition": 1, "offset": 7, "value": "1"}\n{"value": {"a": 1.10}}\n'
    parts = by_partition(records("a.jsonl", dump))
    assert {p: c.values for p, c in parts.items()} == {1: [b"1"], None: [b'{"a":1.10}']}


def test_what_is_no_record_is_told() -> None:
    with pytest.raises(PegelError, match="line 2"):
        records("a.jsonl", b'{"value": 1}\nnonsense\n')
    with pytest.raises(ValueError, match="no column 'shop', only customer, euros"):
        records("a.csv", b"customer,euros\n", "shop")
    with pytest.raises(ValueError, match=r"only a \.csv file has columns"):
        records("a.jsonl", b"", "shop")


@pytest.mark.process
@pytest.mark.ci
def test_a_part_of_a_real_topic(kafka: Kafka, tmp_path: Path) -> None:
    dump = tmp_path / "orders.jsonl"
    dump.write_text('{"partition": 2, "key": "k", "value": "1"}\n{"partition": 0, "value": "2"}\n')
    kafka.load("orders", dump)
    found = kafka.read("orders")
    assert [(r.partition, r.key, r.value) for r in found] == [(0, None, b"2"), (2, b"k", b"1")]


def test_files_as_people_save_them() -> None:
    text = "Name;Stadt\r\nJürgen;Zürich\r\n\r\n"
    expected = '{"Name": "Jürgen", "Stadt": "Zürich"}'.encode()
    for encoding in ("utf-8", "utf-8-sig", "utf-16"):
        found = records("KUNDEN.CSV", text.encode(encoding), "Name")
        assert (found.keys, found.values) == (["Jürgen".encode()], [expected])
    for file, at in (("KUNDEN.CSV", text), ("a.txt", text), ("a.txt", text.replace("\r\n", "\r"))):
        with pytest.raises(ValueError, match=f'{file}: line 2 is not UTF-8; .* encoding="cp1252"'):
            records(file, at.encode("cp1252"))
    with pytest.raises(ValueError, match="line 1 is not UTF-8"):
        records("a.jsonl", '{"value": "Jürgen"}'.encode("cp1252"))
    assert records("a.txt", "Jürgen".encode("cp1252"), encoding="cp1252").values == [
        "Jürgen".encode()
    ]
    assert records("KUNDEN.CSV", text.encode("cp1252"), encoding="cp1252").values == [expected]
    with pytest.raises(ValueError, match="a row that ends before its key 'b'"):
        records("a.csv", b"a,b\n1,2\n3\n", "b")
    for lines in (b"1\r\n2\r\n", b"1\r2\r", b"\xef\xbb\xbf1\n2"):
        assert records("a.txt", lines).values == [b"1", b"2"]
