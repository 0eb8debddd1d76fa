"""Reads the values of a load from the user's file."""

from __future__ import annotations

from pathlib import Path

from pegel.errors import PegelError
from pegel.text.untrusted_text import Utf8Stream
from pegel_tools.line_files import compression_of

# The first line of indented JSON, and the filter with which jq prints one value in each line.
_JSON_OPENINGS = {b"{": ".", b"[": ".[]", b"[{": ".[]"}


def payloads_in(path: str) -> list[bytes]:
    """Return the lines that are not blank. Text with a byte order mark is converted to UTF-8.

    Raises:
        OSError: the file cannot be read.
        PegelError: the file does not have one value in each line.
    """
    if not Path(path).is_file():
        raise PegelError(f"{path} must be a regular file, because each measurement reads it again")
    data = Path(path).read_bytes()
    if kind := compression_of(data):
        raise PegelError(f"{path} is compressed with {kind}: give a plain file of lines")
    text = Utf8Stream()
    try:
        data = text.feed(data) + text.feed(b"")
    except UnicodeError as error:
        raise PegelError(f"{path} cannot be read as text ({error}): save it as UTF-8") from None
    lines = [line for line in data.splitlines() if line.strip()]
    if not lines:
        raise PegelError(f"{path} is empty: it needs one value in each line")
    if selection := _JSON_OPENINGS.get(lines[0].strip()):
        raise PegelError(
            f"{path} has JSON that spans several lines, but each line becomes a record: "
            f"convert the file with `jq -c '{selection}'`"
        )
    return lines
