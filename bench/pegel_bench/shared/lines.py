"""Progress on standard error: lines for events, and a status line below them."""

from __future__ import annotations

import sys

import click

_CLEAR = "\r\x1b[K"


class Lines:
    """The status line appears only on terminals; a file or a pipe gets the events."""

    def __init__(self) -> None:
        self._on_terminal = sys.stderr.isatty()

    def say(self, text: str) -> None:
        """Print an event."""
        click.echo((_CLEAR if self._on_terminal else "") + text, err=True)

    def status(self, text: str) -> None:
        """Show the current activity, until the next call of either method."""
        if self._on_terminal:
            click.echo(f"{_CLEAR}{text} …", err=True, nl=False)

    def clear(self) -> None:
        if self._on_terminal:
            click.echo(_CLEAR, err=True, nl=False)
