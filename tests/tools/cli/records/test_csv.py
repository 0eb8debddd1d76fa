"""Tables as people and spreadsheets save them give their cells, or an error with a line."""

import csv
import io
import json
import random
from itertools import chain

import pytest

from pegel.producer.lines import PlainLines, WrongLineError
from pegel_tools.cli.records import csv_rows
from pegel_tools.cli.records.csv_input import (
    is_plain,
    refusing_long_rows,
    whole_rows,
    with_csv_keys,
    without_empty_rows,
)
from pegel_tools.cli.records.csv_table import table_lines
from pegel_tools.cli.records.key_field import KeyedJson

CLEAN = [{"id": "1", "name": "Shop, Inc."}, {"id": "2", "name": "Zoë"}]


def table(text, *, step=1000, is_tsv=False, key_field=None, first_line=1, notes=None):
    """Return the objects, from a file that arrives in chunks of ``step`` lines."""
    lines = (text if isinstance(text, bytes) else text.encode()).splitlines(keepends=True)
    chunks = [lines[start : start + step] for start in range(0, len(lines), step)]
    tell = ([] if notes is None else notes).append
    options = {"is_tsv": is_tsv, "key_field": key_field, "first_line": first_line, "tell": tell}
    found = list(chain.from_iterable(table_lines(chunks, **options)))
    assert len(found) == len(lines), "lines keep their numbers"
    return [json.loads(line) for line in found if line]


def rows(lines, separator=None, *, cut=0, is_tsv=False):
    chunks = filter(None, [lines[:cut], lines[cut:]])
    return [*chain(*whole_rows(chunks, separator=separator, is_tsv=is_tsv, first_line=1))]


@pytest.mark.parametrize("step", [1, 1000])
@pytest.mark.parametrize(
    "text",
    [
        'id,name\n1,"Shop, Inc."\n2,Zoë\n',
        'id,name\r1,"Shop, Inc."\r2,Zoë',
        'id,name\r\r\n1,"Shop, Inc."\r\r\n2,Zoë\r\r\n',
        "id;name\r\n1;Shop, Inc.\r\n2;Zoë\r\n",
        "id\tname\n1\tShop, Inc.\n2\tZoë\n",
        '"id";"name"\n"1";"Shop, Inc."\n"2";"Zoë"\n',
        "sep=|\nid|name\n1|Shop, Inc.\n2|Zoë\n",
        '"sep=;";\nid;name\n1;Shop, Inc.\n2;Zoë\n',
        "\n;\nid;name\n\n1;Shop, Inc.\n ; \n2;Zoë\n;\n",
        "id;name;;\n1;Shop, Inc.;;\n2;Zoë;;\n",
        'id, name\n1, "Shop, Inc."\n2, Zoë\n',
        "Customers, March\n\nid;name\n1;Shop, Inc.\n2;Zoë\n",
        'Customers,\nAs of today,\nid,name\n1,"Shop, Inc."\n2,Zoë\n',
        "id;name\n1;Shop, Inc.\nid;name\n2;Zoë\n",
    ],
)
def test_a_table_is_the_same_however_it_was_saved(text, step):
    assert table(text, step=step) == CLEAN


@pytest.mark.parametrize(
    ("text", "found"),
    [
        ("note\na;b\nc\n", [{"note": "a;b"}, {"note": "c"}]),
        (",price\n0,1.5\n", [{"": "0", "price": "1.5"}]),
        ("Name;Price, net\na;1,5\n", [{"Name": "a", "Price, net": "1,5"}]),
        ('a,"b\nc"\n12" disk,"x\r\ny"\n', [{"a": '12" disk', "b\nc": "x\r\ny"}]),
        (
            'a\tb\n"x\ny"\t"1"" z"\n"Til\t"q" r\n',
            [{"a": "x\ny", "b": '1" z'}, {"a": '"Til', "b": '"q" r'}],
        ),
        ('a\tb\n"Til\t12"\n', [{"a": '"Til', "b": '12"'}]),
        ("id;Name, first, last\n1;a, b, c\n", [{"id": "1", "Name, first, last": "a, b, c"}]),
        ("id\tSize (w,h,d)\n1\t1,2,3\n", [{"id": "1", "Size (w,h,d)": "1,2,3"}]),
        ("id,n,Tags; notes\n1,2,a; b\n", [{"id": "1", "n": "2", "Tags; notes": "a; b"}]),
        ("a,b\n", []),
    ],
)
def test_unusual_tables(text, found):
    assert table(text) == table(text, step=1) == found


@pytest.mark.parametrize(
    ("text", "error"),
    [
        ("a,b\n1,2\n3\n", r"line 3 has 1 cell, but the header \(line 1\) has 2"),
        ('a,b\n"1\n",2\n3,4,5\n', "line 4 has 3 cells"),
        ('a,b\n1,"x\n2,y\n', "line 2 has a quote that is never closed"),
        ('a,b\n1,"x\n2,12" y\n', "line 2 has a quote that is closed within a cell of line 3"),
        ('a,b\n1,"x"y\n', "line 2 has text after the closing quote"),
        ('"a"x,b\n', "line 1 has text after the closing quote"),
        ('a,b\n1,"x\n' + "2,y\n" * 9 + '3,12"\n', "line 2 has a quote that is closed in line 12"),
        ('a\tb\n1\t"x\n2\t12"\n', "line 2 has a quote that is closed in line 3"),
        ("name\nSmith, John\nDoe, Jane\n", "line 2 has 2 cells.*title.*needs quotes"),
        ("amount\n1,5\n2,5\n", "line 2 has 2 cells"),
        ("a,b\n1,2,3\n4,5,6\n", "line 2 has 3 cells"),
        ("a,b;c\n1,2;3\n", "line 1 may be separated by semicolons or by commas"),
        ("id;Size (w,h,d)\n1;1,2,3\n", "line 1 may be separated by semicolons or by commas"),
        ("Exported:,today\n\nid,amount\n1,5\n", "line 1 seems to be a title .* in line 3"),
        ("a,b,a\n1,2,3\n", "line 1 .* has the name 'a' twice"),
        ("a,b,\n1,2,3\n", "line 2 has text in column 3, which has no name"),
        ("a|b\n1|2\n", r"sep=\|"),
        ("\n\n", "the input is empty"),
        ('{"a":1}\n', "leave out --csv"),
        (b"a,b\n1,2\n3,\xfc\n", "line 3 is not UTF-8"),
    ],
)
def test_a_wrong_row_is_refused_with_its_line(text, error):
    for step in (1, 1000):
        with pytest.raises(WrongLineError, match=error):
            table(text, step=step)


def test_what_is_not_written_is_told():
    table("Sales\n\na,b\n1,2\na,b\n", notes=(notes := []))
    table("1,Shop\n2,Bar\n", notes=notes)
    assert [note.split()[1] for note in notes] == ["title", "that", "1"]


@pytest.mark.parametrize(
    ("text", "line", "doubt"),
    [
        ("Sales, March\nid,name\n1,a\n2,b\n", 2, "a header"),
        ("name,weight\n,kg\na,1.5\nb,\n", 2, "units"),
        ("Customers\n\nemail\na@example.org\n", 1, "a title"),
        ("alice,5\nbob,6\n", 1, "like data"),
        ("id,amount\n1,5\n2,6\nTotal:,11\n\n", 4, "a total"),
        ("id,amount\n1,5\n2,6\n,11\n", 4, "a total"),
        ("id,name,amount\n1,a,5\n2,b,6\n\nSource: us,,\n", 5, "a footnote"),
    ],
)
def test_a_row_that_may_have_another_purpose_is_named(text, line, doubt):
    table(text, notes=(notes := []))
    assert [(note.split()[1], doubt in note) for note in notes] == [(str(line), True)]


@pytest.mark.parametrize(
    "text",
    [
        "country,2023,2024\na,1,2\nb,3,4\n",
        "id,score\n1,n/a\n2,5\n3,\n",
        "film,year\nAlien,1979\nTotal Recall,1990\n",
        "name,city\n\na,b\n\nc,d\n",
        "id,a,b\n1,,\n2,x,y\n3,,\n",
    ],
)
def test_ordinary_rows_get_no_note(text):
    table(text, notes=(notes := []))
    assert notes == []


def test_a_missing_column_is_refused_with_the_names_of_the_others():
    with pytest.raises(WrongLineError, match="has no column 'ID', only 'id', 'name'"):
        table("id,name\n", key_field="ID")


def test_an_import_continues_behind_wrong_rows():
    assert table('a,b\n1\n2,"x"y\n3,4\n', first_line=4) == [{"a": "3", "b": "4"}]


def test_an_open_quote_holds_back_a_bounded_part_of_the_file(monkeypatch):
    monkeypatch.setattr(csv_rows, "OPEN_ROW_MAX", 100)
    reader = csv_rows.RowReader("\t", 2)
    fed = [[*reader.feed([line], n)] for n, line in enumerate(['1\t"x\n', *["2\ty\n"] * 30])]
    assert fed[-1] == [(30, ["2\ty\n"], [["2", "y"]])]


def test_what_the_csv_module_writes_is_read_back():
    rng, refused = random.Random(1), 0
    for _ in range(600):
        separator, text = rng.choice(",;\t"), io.StringIO()
        letters = [*'aä ",;\t\n', "\r\n"]
        names = ["id", "name", "city"]
        cells = [["x" + "".join(rng.choices(letters, k=3)) for _ in names] for _ in range(4)]
        quoting = rng.choice([csv.QUOTE_MINIMAL, csv.QUOTE_ALL])
        csv.writer(text, delimiter=separator, quoting=quoting).writerows([names, *cells])
        try:
            found = table(text.getvalue(), step=rng.choice([1, 3, 1000]))
        except WrongLineError:
            assert separator == "\t", "only there may quotes be text"
            refused += 1
        else:
            assert found == [dict(zip(names, row, strict=True)) for row in cells]
    assert refused < 10


def test_rows_stay_whole_or_are_refused_without_the_option():
    rng = random.Random(1)
    for _ in range(500):
        separator, text = rng.choice(",;"), io.StringIO()
        letters = ["a", '"', separator, "\n"]
        cells = [["b" + "".join(rng.choices(letters, k=3)) for _ in range(3)] for _ in range(3)]
        csv.writer(text, delimiter=separator, lineterminator="\n").writerows(cells)
        lines = text.getvalue().encode().splitlines()
        cut = rng.randrange(len(lines))
        joined = rows(lines, separator, cut=cut)
        assert len(joined) == len(lines)
        assert [*csv.reader([row.decode() for row in joined if row], delimiter=separator)] == cells
        if len(lines) > len(cells):
            with pytest.raises(WrongLineError, match="line break in a cell"):
                list(refusing_long_rows([lines[:cut], lines[cut:]], first_line=1))


@pytest.mark.parametrize("closing", [b'The 12" mixes', b'The 12"'])
def test_stray_quotes_join_no_rows_of_a_tsv_file(closing):
    lines = [b"%d\tRecord\t1999" % number for number in range(20)]
    lines[3], lines[15] = b'3\t"Til the morning\t1999', b"15\t%b\t1999" % closing
    assert rows(lines, cut=10, is_tsv=True) == lines


def test_a_semicolon_in_each_row_does_not_make_later_quotes_wrong():
    lines = [b"1,a,x;y"] * 50 + [b'"2",b,x;y']
    assert rows(lines) == lines


def test_json_in_a_cell_joins_no_rows():
    lines = [b'a,{"sql":"stop,"}', b'b,["x,"]', b'c,{"a":1,"b":2}']
    assert rows(lines, ",") == lines
    assert rows([b'a,"{""b"":', b'1}"']) == [b'a,"{""b"":\n1}"', b""]


def test_open_quotes_of_other_text_are_written():
    lines = [b'a 5" disk', b'He said, "yes', b'and no", twice', b'{"a":"\\""}', b'{"b":"\\""}']
    assert list(refusing_long_rows([lines], first_line=1)) == [lines]


def test_a_key_and_a_value_of_one_cell_lose_their_quotes():
    lines = [b'1,"a, b",c', b'2,"a, ""b"""', b'"3,""x""",a,"b"', b",,", b"4,a,b"]
    columns = with_csv_keys(PlainLines(b",", ()), ",", is_csv=True)(lines, 0)
    assert columns.keys == [b"1", b"2", b'3,"x"', b"4"]
    assert columns.values == [b'"a, b",c', b'a, "b"', b'a,"b"', b"a,b"]
    with pytest.raises(WrongLineError, match=r"line 2 has the quotes .* use --csv"):
        with_csv_keys(PlainLines(b",", ()), ",", is_csv=False)(lines, 0)


def test_an_error_names_its_line_after_empty_rows():
    split = without_empty_rows(PlainLines(b",", ()))
    with pytest.raises(WrongLineError, match="line 14 has no ','"):
        split([b"a,1", b"", b"", b"wrong"], 10)


@pytest.mark.parametrize("lines", [[b"name;euros", b"a;1"], [b"a;1,5", b"b;2,5"]])
def test_a_file_with_semicolons_is_not_cut_at_commas(lines):
    split = with_csv_keys(PlainLines(b",", ()), ",", is_csv=False)
    with pytest.raises(WrongLineError, match="line 1 is separated by semicolons"):
        split(lines, 0)
    assert split([b"a;b,1", b"c,2;3"], 0).keys == [b"a;b", b"c"]


def test_the_quick_check_passes_no_wrong_line():
    rng, passed = random.Random(1), 0
    for _ in range(5000):
        lines = [bytes(rng.choices(b'aa,,"', k=rng.randrange(7))) for _ in range(2)]
        if is_plain(b"\n".join([*lines, b""]), b","):
            passed += 1
            list(refusing_long_rows([rows(lines, ",")], first_line=1))
            with_csv_keys(PlainLines(b",", ()), ",", is_csv=False)(lines, 1)
    assert passed > 100


def test_a_field_is_the_key_and_the_line_stays_as_it_is():
    lines = [
        b'{"id": "a\\u00e4",  "n": 1.50}',
        b" ",
        b'{"x": {"id": 1}, "id": 12345678901234567890}',
    ]
    for some, keys in (
        (lines, ["aä".encode(), b"12345678901234567890"]),
        (lines[:1], ["aä".encode()]),
    ):
        assert KeyedJson("id", ())(some, 0)[:2] == ([line for line in some if line != b" "], keys)


@pytest.mark.parametrize(
    ("line", "error"),
    [
        (b'{"ID": 1}', "has no field 'id', only 'ID'"),
        (b'{"id": null}', "has no key"),
        (b'{"id": ""}', "has no key"),
        (b'{"id": "a"', "is not a JSON object"),
        (b'[{"id": "a"}]', "jq -c"),
        (b"id,name", "add --csv"),
    ],
)
def test_a_line_without_a_key_is_refused(line, error):
    with pytest.raises(WrongLineError, match=f"line 8 .*{error}"):
        KeyedJson("id", ())([b'{"id": "a"}', b"", line], 5)
