"""Reads the values of a load from the user's file."""

from __future__ import annotations

import asyncio
import re
from pathlib import Path

from pegel.errors import PegelError

# The bench lacks the options that this advice names.
_ADVICE_OF_PRODUCE = re.compile(r"; (--one-record|give its encoding).*|, or give the encoding.*")


def payloads_in(path: str) -> list[bytes]:
    """Return the values that ``pegel produce`` would write without options, except blank ones.

    Raises:
        PegelError: the file cannot be read, or does not have one value in each line.
    """
    from pegel_tools.cli.records.input_formats import InputFormats
    from pegel_tools.cli.records.input_lines import InputLines

    async def read() -> list[bytes]:
        reading, _ = InputFormats().of(path, 1, lambda note: None)
        lines, values = InputLines(path, reading), []
        while chunk := await lines.next():
            values += [line for line in chunk if line.strip()]
        return values

    if not Path(path).is_file():
        raise PegelError(f"{path} must be a regular file, because each measurement reads it again")
    try:
        values = asyncio.run(read())
    except PegelError as error:
        raise PegelError(f"{path}: {_ADVICE_OF_PRODUCE.sub('', str(error))}") from None
    if not values:
        raise PegelError(f"{path} is empty: it needs one value in each line")
    return values
