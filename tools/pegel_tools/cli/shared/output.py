"""All output of commands: tables and lines for people, JSON for machines.

Names of topics, groups and clients, and error messages, may come from untrusted users. Everything
that a terminal or a table would interpret is therefore printed as a readable escape.

If the reader of a pipe leaves, as ``head`` does, the remaining output is discarded. The command
still does its work, so that its exit code is true.
"""

from __future__ import annotations

import base64
import json
import os
import re
import shutil
import sys
import textwrap
from collections.abc import Iterable, Sequence
from typing import TYPE_CHECKING, TextIO

import click

from pegel.text.untrusted_text import visible, visible_json

if TYPE_CHECKING:
    from pegel_tools.health.collecting.gaps import Gaps

# Lone surrogates, which never occur in valid text: they mark where colours begin and end.
_COLOURS = {"red": "\ud801", "yellow": "\ud802", "green": "\ud803"}
_PLAIN = "\ud800"
_COLOURED = re.compile("([\ud801-\ud803])([^\ud800]*)\ud800")
_WORD = re.compile(r"( *)((?:`[^`]*`|[^ ])+)")
_closed_streams: set[TextIO] = set()


def echo(text: str, *, err: bool = False) -> None:
    """Print one line. On a terminal, a message on standard error is wrapped between words."""
    line = _shown(text, colours=sys.stdout.isatty() and not err)
    if err and sys.stderr.isatty():
        line = "\n".join(wrap_message(line, shutil.get_terminal_size().columns))
    _write(line, err=err)


def wrap_message(text: str, width: int) -> list[str]:
    """Break at spaces, but not within a command in backticks, which people copy."""
    lines = [""]
    for spaces, word in _WORD.findall(text):
        if lines[-1] and len(lines[-1] + spaces + word) > width:
            lines.append(f"  {word}")
        else:
            lines[-1] += spaces + word
    return lines


def _write(line: str, *, err: bool = False) -> None:
    try:
        click.echo(line, err=err)
    except BrokenPipeError:
        discard_output(sys.stderr if err else sys.stdout)


def discard_output(stream: TextIO) -> None:
    """Redirect the stream to /dev/null, so that later writes and the flush at exit succeed."""
    with open(os.devnull, "w") as nowhere:
        os.dup2(nowhere.fileno(), stream.fileno())
    _closed_streams.add(stream)


def is_output_closed() -> bool:
    """Whether standard output is a closed pipe. Commands with --follow or --watch then stop."""
    return sys.stdout in _closed_streams


def echo_wrapped(prefix: str, text: str, colour: str = "") -> None:
    """Print a list item. On a terminal, it is wrapped between words, below its own beginning."""
    lines = [text]
    if sys.stdout.isatty():
        width = max(20, shutil.get_terminal_size().columns - len(prefix))
        lines = textwrap.wrap(text, width, break_long_words=False, break_on_hyphens=False)
    for number, line in enumerate(lines):
        indent = " " * len(prefix) if number else prefix
        echo(indent + (highlight(line, colour) if colour else line))


def show_progress(text: str) -> None:
    """Replace the previous progress line on the terminal (standard error)."""
    click.echo(f"\r\x1b[K{visible(text)}", err=True, nl=False)


def highlight(text: str, colour: str) -> str:
    """Coloured on a terminal, plain elsewhere; for ``echo`` and ``print_table``."""
    return f"{_COLOURS[colour]}{text}{_PLAIN}"


def _shown(text: str, *, colours: bool) -> str:
    out, at = "", 0
    for found in _COLOURED.finditer(text):
        inside = visible(found[2])
        colour = next(name for name, mark in _COLOURS.items() if mark == found[1])
        out += visible(text[at : found.start()])
        out += click.style(inside, fg=colour) if colours else inside
        at = found.end()
    return out + visible(text[at:])


def print_json(document: object) -> None:
    """Print a JSON document on one line."""
    _write(visible_json(json.dumps(document, ensure_ascii=False)))


def put_bytes(document: dict[str, object], name: str, data: bytes | None) -> None:
    """Add text as it is, and other bytes in base64 under a name that says so."""
    if data is None:
        document[name] = None
        return
    try:
        document[name] = data.decode()
    except UnicodeDecodeError:
        document[f"{name}_base64"] = base64.b64encode(data).decode()


def print_table(
    columns: Sequence[str],
    rows: Iterable[Sequence[object]],
    *,
    title: str = "",
    right: Iterable[int] = (),
    keys: int = 1,
) -> None:
    """Print a table: with lines on a terminal, as plain columns elsewhere (for ``awk``).

    Args:
        right: indexes of right-aligned columns, for numbers.
        keys: how many of the first columns name a row; each part of a wide table repeats them.
    """
    on_terminal = sys.stdout.isatty()
    text = [
        ["" if cell is None else _shown(str(cell), colours=on_terminal) for cell in row]
        for row in rows
    ]
    if on_terminal:
        _print_rich(columns, text, title, set(right), keys)
        return
    widths = [max(map(len, column)) for column in zip(columns, *text, strict=True)]
    for row in ([name.upper() for name in columns], *text):
        cells = [
            cell.rjust(width) if i in right else cell.ljust(width)
            for i, (cell, width) in enumerate(zip(row, widths, strict=True))
        ]
        _write("  ".join(cells).rstrip())


def _print_rich(
    columns: Sequence[str], rows: Sequence[Sequence[str]], title: str, right: set[int], keys: int
) -> None:
    # Imported here because loading rich takes longer than most commands take to run.
    from rich.console import Console
    from rich.text import Text

    from pegel_tools.cli.shared.tables import show_table

    cells = [[Text.from_ansi(cell) for cell in row] for row in rows]
    show_table(Console(), columns, cells, title=title, right=right, keys=keys)


def numbers(values: Iterable[int]) -> str:
    """``1,2,3``."""
    return ",".join(map(str, values))


def warn_unchecked(gaps: Gaps) -> None:
    """Say what could not be checked, so that the output may lack it."""
    for one in gaps.found:
        echo(f"pegel: {one.text}", err=True)


def warn_outdated() -> None:
    """Say that brokers answer from metadata that no controller keeps up to date."""
    echo(
        "pegel: there is no active controller, so this may be out of date; "
        "`pegel cluster health` shows why",
        err=True,
    )
