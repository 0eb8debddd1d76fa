"""Tables that fit the terminal without cutting a number.

Text wraps. If the numbers of a row do not fit side by side, the table is printed in several parts,
each of which repeats the columns that name the rows.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass

from rich import box
from rich.cells import cell_len
from rich.console import Console
from rich.table import Table
from rich.text import Text

_BETWEEN_COLUMNS = 3
_MARGINS = 2
# A longer word, such as a generated name, may be broken across lines.
_WORD_MAX = 16
# The same for a word without letters, such as a long list of partitions.
_DIGITS_MAX = 32


@dataclass(frozen=True, slots=True)
class _Width:
    """What a column cannot do without, and what it needs for its cells and for everything."""

    least: int
    cells: int
    whole: int


def show_table(
    console: Console,
    headings: Sequence[str],
    rows: Iterable[Sequence[str | Text]],
    *,
    title: str = "",
    right: Collection[int] = (),
    keys: int = 1,
    verdict: bool = False,
) -> None:
    """Print a table. Strings are plain text; use ``Text`` for colours.

    Args:
        right: the indexes of the columns with numbers, which are aligned right and never wrap.
        keys: how many of the first columns name a row.
        verdict: the last column judges the whole row, so each part repeats it too.
    """
    lines = [[Text(cell) if isinstance(cell, str) else cell for cell in row] for row in rows]
    widths = [
        _measure(heading, [line[i].plain for line in lines], is_number=i in right)
        for i, heading in enumerate(headings)
    ]
    for number, part in enumerate(_parts(widths, keys, console.width, verdict=verdict)):
        table = Table(
            title=Text(title, "table.title") if title and not number else None,
            title_justify="left",
            box=box.SIMPLE_HEAD,
            pad_edge=False,
            show_header=any(headings),
        )
        granted = _share([widths[i] for i in part], console.width)
        for i, width in zip(part, granted, strict=True):
            table.add_column(
                Text(headings[i]),
                justify="right" if i in right else "left",
                overflow="fold",
                width=width,
            )
        for line in lines:
            table.add_row(*(line[i] for i in part))
        console.print(table)


def _measure(heading: str, cells: Sequence[str], *, is_number: bool) -> _Width:
    longest = max(map(cell_len, cells), default=0)
    words = [word for text in (heading, *cells) for word in text.split()]
    least = max(map(_unbroken, words), default=1)
    if is_number:
        least = max(least, longest)
    return _Width(least, max(least, longest), max(least, longest, cell_len(heading)))


def _unbroken(word: str) -> int:
    has_letters = any(character.isalpha() for character in word)
    return min(cell_len(word), _WORD_MAX if has_letters else _DIGITS_MAX)


def _total(widths: Sequence[int]) -> int:
    return sum(widths) + _BETWEEN_COLUMNS * (len(widths) - 1) + _MARGINS


def _parts(widths: Sequence[_Width], keys: int, room: int, *, verdict: bool) -> list[list[int]]:
    """The indexes of the columns of each part."""
    parts = [list(range(keys))]
    last = [len(widths) - 1] if verdict else []
    for i in range(keys, len(widths) - len(last)):
        is_full = _total([widths[column].least for column in (*parts[-1], i, *last)]) > room
        if is_full and len(parts[-1]) > keys:
            parts.append(list(range(keys)))
        parts[-1].append(i)
    return [part + last for part in parts]


def _share(widths: Sequence[_Width], room: int) -> list[int]:
    """Give the spare room to the cells first, and then to the headings, in equal shares."""
    granted = [width.least for width in widths]
    for wanted in ([width.cells for width in widths], [width.whole for width in widths]):
        lacking = sorted((wanted[i] - has, i) for i, has in enumerate(granted) if has < wanted[i])
        for served, (lack, i) in enumerate(lacking):
            spare = max(0, room - _total(granted))
            granted[i] += min(lack, spare // (len(lacking) - served))
    return granted
