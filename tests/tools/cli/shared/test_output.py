"""Untrusted names are displayed without any effect on the terminal."""

from __future__ import annotations

import ast
import io
import json
import logging
import sys
from collections.abc import Callable
from pathlib import Path

import pytest

import pegel_tools.cli.shared.output as output
from pegel.runtime.logging.log_events import Event, set_up_logging
from pegel.text.untrusted_text import visible

HOSTILE = "a\nbilling  Dead\x1b[2J\x9b31m\x7f\u202e\u2028\udcffb"
SHOWN = r"a\nbilling  Dead\x1b[2J\x9b31m\x7f\u202e\u2028\udcffb"


@pytest.fixture(params=[False, True], ids=["pipe", "terminal"])
def out(
    request: pytest.FixtureRequest,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> Callable[[], str]:
    monkeypatch.setattr(sys.stdout, "isatty", lambda: request.param)
    monkeypatch.setenv("COLUMNS", "200")
    monkeypatch.setenv("TERM", "xterm")
    return lambda: capsys.readouterr().out


def test_a_name_stays_in_its_table_cell(out: Callable[[], str]) -> None:
    output.print_table(["group", "state"], [[HOSTILE, output.highlight("Dead", "red")]])
    text = out()
    assert SHOWN in text
    assert "\x1b[2J" not in text
    assert "\x9b" not in text
    assert sum("Dead" in line for line in text.splitlines()) == 1


def test_untrusted_text_adds_no_lines_or_colours(out: Callable[[], str]) -> None:
    output.echo(f"{HOSTILE}: {output.highlight(HOSTILE, 'red')} \x1b[31mx")
    red, plain = ("\x1b[31m", "\x1b[0m") if sys.stdout.isatty() else ("", "")
    assert out() == f"{SHOWN}: {red}{SHOWN}{plain} \\x1b[31mx\n"


def test_json_stays_json(out: Callable[[], str]) -> None:
    output.print_json({"group": HOSTILE, "ü": 1})
    text = out()
    assert json.loads(text) == {"group": HOSTILE, "ü": 1}
    assert text.count("\n") == 1
    assert visible(text[:-1]) == text[:-1]


def test_a_name_adds_no_line_to_a_log() -> None:
    root = logging.getLogger()
    handlers, level = root.handlers[:], root.level
    stream = io.StringIO()
    try:
        set_up_logging("info", stream)
        logging.getLogger("t").info(Event("joined", group="g\n2026 CRITICAL forged"))
        try:
            raise ValueError("x\x1b[2J")
        except ValueError:
            logging.getLogger("t").exception("failed")
    finally:
        root.handlers[:], root.level = handlers, level
    lines = stream.getvalue().splitlines()
    assert lines[0].endswith(r"joined group=g\n2026 CRITICAL forged")
    assert lines[-1] == r"ValueError: x\x1b[2J"


def test_commands_print_only_through_this_module() -> None:
    """``click.echo`` and ``print`` do not escape anything."""
    for path in sorted(Path(output.__file__).parents[1].rglob("*.py")):
        if path.name == "output.py":
            continue
        for node in ast.walk(ast.parse(path.read_text())):
            if isinstance(node, ast.Call):
                called = ast.unparse(node.func)
                assert called not in {"click.echo", "click.secho", "print"}, f"{path}:{node.lineno}"
