"""Wraps help between words. Click also wraps at hyphens, which cuts options and names in two."""

from __future__ import annotations

from collections.abc import Iterable

import click

# Stands for a hyphen while a text is wrapped.
_NON_BREAKING = "\N{NON-BREAKING HYPHEN}"


class _Formatter(click.HelpFormatter):
    def write_text(self, text: str) -> None:
        super().write_text(text.replace("-", _NON_BREAKING))

    def write_dl(
        self, rows: Iterable[tuple[str, str]], col_max: int = 30, col_spacing: int = 2
    ) -> None:
        joined = [(term, text.replace("-", _NON_BREAKING)) for term, text in rows]
        super().write_dl(joined, col_max, col_spacing)

    def getvalue(self) -> str:
        return super().getvalue().replace(_NON_BREAKING, "-")


class Context(click.Context):
    """The ``context_class`` of all commands."""

    formatter_class = _Formatter
