"""Notices lines whose decoded key or value is not written, because they also have its bytes."""

from __future__ import annotations

from collections.abc import Callable, Collection

from pegel.producer.lines import Columns, Split
from pegel.text.parsing.typed_json import members


class CopiedLines:
    """Splits lines of JSON with ``split``, and calls ``tell`` once for each of the ``fields``.

    Without the schema, nobody can see whether a decoded field was edited.
    """

    def __init__(self, split: Split, fields: Collection[str], tell: Callable[[str], None]) -> None:
        self._split, self._untold, self._tell = split, list(fields), tell

    def __call__(self, lines: list[bytes], before: int) -> Columns:
        columns = self._split(lines, before)
        for field in list(self._untold):
            if _any_has_both(lines, field):
                self._untold.remove(field)
                self._tell(
                    f'pegel: where a line has "{field}_base64", these bytes are written and '
                    f'"{field}" is ignored; to write an edited "{field}", add --{field}-schema'
                )
        return columns


def _any_has_both(lines: list[bytes], field: str) -> bool:
    decoded, encoded = f'"{field}"'.encode(), f'"{field}_base64"'.encode()
    if encoded not in b"".join(lines):
        return False
    for line in lines:
        if encoded in line and decoded in line:  # parsing every line again would be slow
            try:
                record = dict(members(line.decode()))
            except (ValueError, RecursionError):
                continue
            if field in record and record.get(f"{field}_base64") is not None:
                return True
    return False
