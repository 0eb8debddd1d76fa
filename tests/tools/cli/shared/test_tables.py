"""No table cuts a number, or is wider than the terminal."""

import io
import random
from pathlib import Path

import pytest
from rich.console import Console

from dev.support.tiers import quick_first
from pegel_bench.report import table
from pegel_bench.results.result import Report, Row
from pegel_tools.cli.shared.output import print_table
from pegel_tools.cli.shared.tables import show_table


def _lines(show, width=80):
    console = Console(file=io.StringIO(), width=width)
    show(console)
    lines = console.file.getvalue().splitlines()
    lines = [line for line in lines if not line.startswith("FAILED")]  # sentences, not tables
    assert max(map(len, lines)) <= width
    return lines


@pytest.mark.parametrize("seed", quick_first(range(30), quick=2))
def test_every_number_stays_whole_and_beside_the_name_of_its_row(seed):
    rng = random.Random(seed)
    count = rng.randint(1, 12)
    headings = ["topic", *("some words " * rng.randint(1, 3) for _ in range(count)), "remark"]
    rows = [
        [f"row{n}", *(f"{rng.randrange(10 ** rng.randint(1, 18)):,}" for _ in range(count))]
        for n in range(3)
    ]
    remark = "a sentence that has to wrap " * rng.randint(0, 9) + "x" * rng.randint(0, 200)
    whole = [[*row, remark] for row in rows]
    lines = _lines(lambda console: show_table(console, headings, whole, right=range(1, count + 1)))
    for name, *numbers in rows:
        words = [word for line in lines if name in line for word in line.split()]
        assert [word for word in words if word[0].isdigit()] == numbers


def test_a_table_that_fits_is_printed_in_one_part_and_markup_stays_text():
    lines = _lines(lambda console: show_table(console, ["name", "n"], [["[red]a", "1"]], right=[1]))
    assert [line.split() for line in lines if line.strip(" ─")] == [["name", "n"], ["[red]a", "1"]]


@pytest.mark.ci
@pytest.mark.parametrize("workload", table.COLUMNS)
def test_the_tables_of_each_benchmark_fit_80_columns(workload):
    figures = dict.fromkeys((column[0] for column in table.COLUMNS[workload]), 1_234_567.0)
    case = {"mode": "open loop 600/s", "acks": "all"}
    rows = [
        Row(target=target, workload=workload, case=case, round=number, figures=figures)
        for target in ("pegel", "kafka")
        for number in (1, 2, 3)
    ]
    report = Report(command="", environment={}, setup={}, targets={}, rows=rows)
    text = "\n".join(_lines(lambda console: table.show(console, report)))
    assert "…" not in text
    assert text.count("1,234,567") == sum(2 if f.is_whole else 6 for f in table.COLUMNS[workload])
    of_rows = [line for line in text.splitlines() if "1,234,567" in line]
    verdict = table.checked(rows).split()  # a narrow table wraps it after the first word
    assert all(line.split()[-1] in verdict for line in of_rows)


def test_each_part_names_the_partition(capsys, monkeypatch):
    monkeypatch.setenv("COLUMNS", "80")
    monkeypatch.setattr("sys.stdout.isatty", lambda: True)
    rows = [["orders", 7, *[10**12] * 5]]
    print_table(["topic", "partition", *"abcde"], rows, right=range(1, 7), keys=2)
    parts = [line.split()[:2] for line in capsys.readouterr().out.splitlines() if "orders" in line]
    assert parts == [["orders", "7"]] * 2


def test_every_command_leaves_the_layout_of_its_tables_to_one_function():
    """So the tests above hold for all of them; rich alone would cut numbers."""
    root = Path(__file__).parents[4]
    folders = ("client", "tools", "controller", "broker", "bench", "deploy", "addons")
    sources = [path for folder in folders for path in (root / folder).rglob("*.py")]
    users = [path.name for path in sources if "rich.table" in path.read_text(encoding="utf-8")]
    assert users == ["tables.py", "glance.py"]  # the second draws the bars of `pegel bench`
