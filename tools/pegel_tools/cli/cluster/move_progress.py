"""Executes replica moves, showing what is left, the rate, and the estimated end."""

from __future__ import annotations

import asyncio
import sys
import time
from collections.abc import Callable, Coroutine
from contextlib import suppress
from typing import TYPE_CHECKING

from pegel.text.plurals import counted
from pegel_tools.cli.shared.output import echo
from pegel_tools.sizes import rate_text, size_text

if TYPE_CHECKING:
    from pegel.client import AsyncClient
    from pegel_tools.balance.execution import ExecutionResult, Progress
    from pegel_tools.balance.model import Move

# Between two lines if there is no terminal for a progress bar.
_LINE_INTERVAL = 30.0
_DAY = 24 * 60 * 60

Go = Callable[[Callable[["Progress"], None]], Coroutine[None, None, "ExecutionResult"]]


async def apply(
    client: AsyncClient,
    planned: tuple[Move, ...],
    timeout: float,
    concurrent: int,
    limit: float | None,
    *,
    quiet: bool,
    keep_defaults: bool = True,
) -> str:
    """Execute the moves and show their progress; returns what failed, in one line, or ""."""
    from pegel.runtime.clock import RealClock
    from pegel_tools.balance.execution import carry_out

    async def go(on_progress: Callable[[Progress], None]) -> ExecutionResult:
        awaited: set[int] = set()

        def report(now: Progress) -> None:
            for broker in sorted(set(now.awaited) - awaited):
                echo(
                    f"waiting for broker {broker}, which is down: start it again, or see what "
                    "else can be done with `pegel cluster health`",
                    err=True,
                )
            awaited.clear()
            awaited.update(now.awaited)
            on_progress(now)

        return await carry_out(
            client.admin,
            RealClock(),
            planned,
            timeout,
            report,
            concurrent=concurrent,
            limit=limit,
            keep_defaults=keep_defaults,
        )

    if not quiet:
        await _name_limit(client, limit, timeout)
    try:
        if quiet:
            outcome = await go(lambda _: None)
        elif sys.stderr.isatty():
            outcome = await _with_bar(go)
        else:
            outcome = await _with_lines(go)
    except asyncio.CancelledError:
        echo(
            "stopped; moves in progress will continue: `pegel cluster moves` shows them, "
            "`pegel cluster moves --cancel` cancels them",
            err=True,
        )
        raise
    if outcome.failed:
        partition, why = next(iter(outcome.failed.items()))
        return (
            f"{len(outcome.failed)} of {counted(len(planned), 'move')} failed, so run this command "
            f"again for a new plan; {partition}: {why}"
        )
    if not quiet:
        echo(f"moved {counted(len(planned), 'partition')}")
    return ""


async def _name_limit(client: AsyncClient, limit: float | None, timeout: float) -> None:
    """Say which limit applies. Without one of their own, moves inherit that of earlier moves."""
    from pegel.errors import PegelError
    from pegel_tools.balance.limit import read_limit

    if limit is None:
        with suppress(PegelError):  # other Kafka implementations have no such limit
            limit = await read_limit(client.admin, timeout)
    if limit is not None:
        echo(
            f"each broker copies at most {rate_text(max(limit, 1))}; "
            "`pegel cluster moves --no-limit` removes this limit",
            err=True,
        )


async def _with_bar(go: Go) -> ExecutionResult:
    # Imported here because loading rich takes longer than most commands take to run.
    from rich import progress
    from rich.console import Console
    from rich.progress import BarColumn, TextColumn

    bar = progress.Progress(
        TextColumn("moving"),
        BarColumn(),
        TextColumn("{task.fields[text]}"),
        console=Console(stderr=True),
    )
    with bar:
        task = bar.add_task("moving", total=1, text="")

        def show(now: Progress) -> None:
            share, text = bar_state(now)
            bar.update(task, completed=share, text=text)

        return await go(show)


def bar_state(now: Progress) -> tuple[float, str]:
    """How full the bar is, from 0 to 1, and the text beside it."""
    moves = f"{now.moves_done}/{now.moves_total} partitions"
    if not now.bytes_total:
        return now.moves_done / max(1, now.moves_total), moves
    share = now.bytes_done / now.bytes_total
    copied = f"{int(100 * share)}% of {size_text(now.bytes_total)}"
    return share, f"{moves}, {copied}, {pace_text(now.rate, now.seconds_left)}"


async def _with_lines(go: Go) -> ExecutionResult:
    """Print an occasional line, for logs; none for a short move."""
    next_at = time.monotonic() + _LINE_INTERVAL

    def show(now: Progress) -> None:
        nonlocal next_at
        if time.monotonic() < next_at:
            return
        next_at = time.monotonic() + _LINE_INTERVAL
        echo(
            f"{now.moves_done}/{now.moves_total} partitions moved, {size_text(now.bytes_done)} of "
            f"{size_text(now.bytes_total)} copied; {pace_text(now.rate, now.seconds_left)}",
            err=True,
        )

    return await go(show)


def pace_text(rate: float, seconds_left: float | None, now: float | None = None) -> str:
    """``45 MB/s, 1:24 left, until 14:32``; ``now`` is the wall-clock time."""
    if seconds_left is None:
        return "nothing copied recently"
    minutes, rest = divmod(round(seconds_left), 60)
    end = time.localtime((time.time() if now is None else now) + seconds_left)
    until = time.strftime("%H:%M" if seconds_left < _DAY else "%Y-%m-%d %H:%M", end)
    return f"{rate_text(round(rate))}, {minutes}:{rest:02} left, done at {until}"
