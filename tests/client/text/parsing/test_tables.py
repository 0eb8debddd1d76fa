"""Tables as spreadsheets save them."""

from __future__ import annotations

import csv
import io

import pytest
from hypothesis import given
from hypothesis import strategies as st

from pegel.text.parsing.tables import read_table

ROWS = [{"id": "1", "text": "a, b"}, {"id": "2", "text": 'two\r\n"lines"'}]


@pytest.mark.parametrize(
    "text",
    [
        'id,text\r\n1,"a, b"\r\n2,"two\r\n""lines"""\r\n',
        'id;text\n1;a, b\n2;"two\r\n""lines"""\n',
        'id\ttext\n1\ta, b\n2\t"two\r\n""lines"""\n',
        'SEP=|\nid|text\n1|a, b\n2|"two\r\n""lines"""',
        '\r\n"id", text ,,\r\n1,"a, b",,\r\n, ,,\r\n\r\n2,"two\r\n""lines"""\r\n,,\r\n',
    ],
)
def test_the_same_table_in_different_formats(text: str) -> None:
    assert read_table(text) == (["id", "text"], ROWS)


def test_a_short_row_and_a_long_cell() -> None:
    assert read_table("id,a,b\n1\n2,x\n").rows == [
        {"id": "1", "a": None, "b": None},
        {"id": "2", "a": "x", "b": None},
    ]
    long = "x" * 1_000_000
    assert read_table(f'id,text\n1,"{long}"\n').rows == [{"id": "1", "text": long}]
    assert csv.field_size_limit() == 131_072, "nobody else notices"
    assert read_table("") == ([], [])


@pytest.mark.parametrize(
    ("text", "why"),
    [
        ("id,a,a\n1,2,3\n", "'a' names 2 columns"),
        ("id,,a\n1,2,3\n", "column 2 has no name"),
        ("Orders\n\nid,a\n1,2\n", "line 3 has 2 cells, but the header in line 1 has 1"),
        ('id,a\n1,"x\ny"\n2,3,4\n', "line 4 has 3 cells"),
        ('id,a\n1,2\n2,"no end\n3,4\n', "line 3 is not a row of a CSV file"),
        ("id;a,b\n1;2,3\n", "names the separator, such as sep=,"),
    ],
)
def test_invalid_tables_are_rejected(text: str, why: str) -> None:
    with pytest.raises(ValueError, match=why):
        read_table(text)


_CELLS = st.text(st.characters(exclude_categories=["Cs"], exclude_characters="\0"), min_size=1)


@given(
    st.lists(st.lists(_CELLS, min_size=3, max_size=3), min_size=1, max_size=5),
    st.sampled_from(",;\t"),
)
def test_what_python_writes_is_read_again(rows: list[list[str]], separator: str) -> None:
    file = io.StringIO(newline="")
    csv.writer(file, delimiter=separator).writerows([["a", "b", "c"], *rows])
    not_blank = [dict(zip("abc", row, strict=True)) for row in rows if "".join(row).strip()]
    assert read_table(file.getvalue()).rows == not_blank
