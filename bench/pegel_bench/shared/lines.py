"""Progress on standard error: lines for events, and a status line below them."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import NamedTuple


class Lines(NamedTuple):
    """``say`` prints an event, and ``status`` shows the current activity."""

    say: Callable[[str], None]
    status: Callable[[str], None]


@contextmanager
def progress_lines() -> Iterator[Lines]:
    """The status line appears only on terminals; a file or a pipe gets the events."""
    from rich.console import Console
    from rich.live import Live
    from rich.text import Text

    console = Console(stderr=True, soft_wrap=True)
    with Live(console=console, transient=True, auto_refresh=False, redirect_stdout=False) as live:
        yield Lines(
            say=lambda text: console.print(Text(text)),
            status=lambda text: live.update(Text(f"{text} …"), refresh=True),
        )
