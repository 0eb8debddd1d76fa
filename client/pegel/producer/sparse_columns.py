"""Helpers for columns that most records leave empty, such as headers.

Such a column ends with the last record that has a value in it, and is padded when a later record
has one, or when the batch is encoded.
"""

from __future__ import annotations

from typing import Any


def fit(column: list[Any], count: int, nothing: Any) -> list[Any]:
    """Give a column the length of ``count`` records; longer ones come from interrupted calls."""
    if len(column) != count:
        column[count:] = [nothing] * (count - len(column))
    return column


def put_at(column: list[Any], index: int, item: Any, nothing: Any) -> None:
    """Append the item of the record with this index."""
    if len(column) != index:
        fit(column, index, nothing)
    column.append(item)
