"""Payload files as editors, shells and other tools save them."""

import gzip

import pytest

from pegel.errors import PegelError
from pegel_bench.load.payloads import payloads_in

TEXT = '{"name": "Müller"}\r\n  \r\n2\r\n'


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_marks_and_blank_lines_are_not_sent(tmp_path, encoding):
    (tmp_path / "values").write_bytes(TEXT.encode(encoding))
    assert payloads_in(f"{tmp_path}/values") == ['{"name": "Müller"}'.encode(), b"2"]


def test_other_bytes_are_sent_unchanged(tmp_path):
    (tmp_path / "values").write_bytes(b" M\xfcller")
    assert payloads_in(f"{tmp_path}/values") == [b" M\xfcller"]


def test_a_packed_table_has_a_value_for_each_row(tmp_path):
    (tmp_path / "values.csv.gz").write_bytes(gzip.compress(b'1,"two\nlines"\n2,one\n'))
    assert payloads_in(f"{tmp_path}/values.csv.gz") == [b'1,"two\nlines"', b"2,one"]


@pytest.mark.parametrize(
    ("data", "advice"),
    [
        pytest.param(gzip.compress(b"1"), "a name that ends in .gz$", id="gzip"),
        pytest.param(TEXT.encode("utf-16")[:-1], "cannot be read as text", id="cut"),
        pytest.param(b'[\n  {"a": 1}\n]', "jq -c", id="indented"),
    ],
)
def test_a_file_whose_lines_are_not_values_is_refused(tmp_path, data, advice):
    (tmp_path / "values").write_bytes(data)
    with pytest.raises(PegelError, match=advice):
        payloads_in(f"{tmp_path}/values")
