"""``pegel consume --csv``: writes records as rows for a spreadsheet (RFC 4180)."""

from __future__ import annotations

import codecs
import re
from collections.abc import Sequence
from typing import TYPE_CHECKING

from pegel.text.untrusted_text import visible
from pegel_tools.cli.records.record_format import joined_headers, readable_time

if TYPE_CHECKING:
    from pegel.types import ConsumerBatch

_COLUMNS = b"topic,partition,offset,timestamp,key,value,headers\r\n"
# A spreadsheet reads these as the same numbers. It keeps 15 digits, which changes a long id, but
# no measurement. Programs write an exponent with a sign or after a fraction; 1e5 may be a hash.
_PLAIN_NUMBER = re.compile(
    r"-?(0|[1-9][0-9]{0,14})(\.[0-9]+)?|-?[1-9](\.[0-9]+[eE][-+]?|[eE][-+])[0-2]?[0-9]{1,2}"
)
# A spreadsheet would run a formula, and would turn 007, 1e5 or a long id into another number.
_NOT_TEXT = re.compile(r"\s*([-=+@＝＋－＠]|[0-9]+(\.[0-9]+)?([eE][-+]?[0-9]+)?\s*\Z)")
# A spreadsheet that separates at semicolons, as in much of Europe, ignores the quotes after a
# comma. It begins a new cell after each semicolon or line break in the text.
_BEFORE_FORMULA = re.compile(
    r'[;\n](?=(?:[^\S\n]|")*+[-=+@＝＋－＠])(?! *-[0-9.,]++(?:[;\r\n]|\Z))'
)
# The outer repetition must not be possessive: a bug in Python 3.11.2 would then let the match
# include the line break that should end it.
_WITHIN_LINES = re.compile(r"(?:[^\r\n\t]++|\r(?!\n))+")


def csv_heading(*, is_terminal: bool) -> bytes:
    """Excel reads a file as UTF-8 only if it has a byte order mark."""
    return _COLUMNS if is_terminal else codecs.BOM_UTF8 + _COLUMNS


def csv_rows(
    batch: ConsumerBatch, keys: Sequence[bytes | None], values: Sequence[bytes | None]
) -> bytes:
    """Return a row for each record of the batch, with these keys and values."""
    place = f"{_cell(batch.topic.encode())},{batch.partition}"
    columns = zip(batch.offsets, batch.timestamps, keys, values, batch.headers, strict=True)
    return "".join(
        f"{place},{offset},{readable_time(time)},{_cell(key)},{_cell(value)},"
        f"{_cell(joined_headers(headers)) if headers else ''}\r\n"
        for offset, time, key, value, headers in columns
    ).encode()


def _cell(data: bytes | None) -> str:
    """Null is an empty cell without quotes. An apostrophe tells a spreadsheet that text follows."""
    if data is None:
        return ""
    text = data.decode(errors="backslashreplace")
    if not text.isprintable():
        text = _WITHIN_LINES.sub(lambda found: visible(found[0]), text)
    if _NOT_TEXT.match(text) and not _PLAIN_NUMBER.fullmatch(text):
        text = f"'{text}"
    if ";" in text or "\n" in text:
        text = _BEFORE_FORMULA.sub(r"\g<0>'", text)
    return '"' + text.replace('"', '""') + '"'
