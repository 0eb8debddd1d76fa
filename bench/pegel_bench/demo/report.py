"""The demo's progress bar, and the tables at its end."""

from __future__ import annotations

from rich.console import Console
from rich.progress import (
    BarColumn,
    MofNCompleteColumn,
    Progress,
    TaskProgressColumn,
    TextColumn,
    TimeElapsedColumn,
)
from rich.text import Text

from pegel_bench.demo.run import DemoResult
from pegel_tools.cli.shared.tables import show_table

_PHASES = {"write": "written and acknowledged", "read": "read back and compared"}


class Screen:
    """Shows the progress; on anything but a terminal, as plain lines without a bar."""

    def __init__(self, console: Console) -> None:
        self.console = console
        self._bar = Progress(
            TextColumn("{task.description:>24}"),
            BarColumn(bar_width=36),
            TaskProgressColumn(),
            MofNCompleteColumn(),
            TextColumn("lines"),
            TimeElapsedColumn(),
            console=console,
            disable=not console.is_terminal,
        )
        self._tasks = {
            name: self._bar.add_task(text, total=None, start=False)
            for name, text in _PHASES.items()
        }

    def __enter__(self) -> Screen:
        self._bar.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._bar.stop()

    def say(self, text: str) -> None:
        self._bar.console.print(f"  {text}", highlight=False, soft_wrap=True)

    def progress(self, phase: str, done: int, total: int) -> None:
        task = self._tasks[phase]
        if not self._bar.tasks[task].started:
            self._bar.start_task(task)
        self._bar.update(task, completed=done, total=total)


def show(console: Console, outcome: DemoResult) -> None:
    """Print lines, failover, throughput, memory, and the verdict."""
    verdict = outcome.verdict
    totals = outcome.sent, outcome.acknowledged, verdict.read
    faults = verdict.lost, verdict.doubled, verdict.out_of_order
    counts = [Text(f"{n:,}") for n in totals]
    counts += [Text(f"{n:,}", "bold red" if n else "green") for n in faults]
    headings = "sent", "acknowledged", "read", "lost", "doubled", "out of order"
    show_table(console, headings, [counts], title="Lines", right=range(len(headings)))

    start = outcome.timeline[0].at_ms if outcome.timeline else None
    moments = []
    for moment in outcome.timeline:
        after = "?" if moment.at_ms is None or start is None else f"{moment.at_ms - start:,}"
        moments.append((moment.name, after, moment.meaning))
    title = f"Failover of partition 0 from broker {outcome.killed_broker}"
    show_table(console, ("moment", "ms", "what happened"), moments, title=title, right=[1])

    megabytes = outcome.sent_bytes / 1e6
    figures = [("three brokers ready after", f"{outcome.start_seconds:.2f} s")]
    for name, seconds in (("written", outcome.write_seconds), ("read", outcome.read_seconds)):
        if seconds > 0:
            rate = f"{outcome.sent / seconds:,.0f} lines/s, {megabytes / seconds:.1f} MB/s"
            figures.append((f"{name} in {seconds:.1f} s", rate))
    for memory in outcome.memory:
        change = f"{memory.idle_mb:.0f} → {memory.after_mb:.0f} MB"
        figures.append((f"memory of broker {memory.node_id}, idle → now", change))
    show_table(console, ("", ""), figures, title="Figures", right=[1])

    if outcome.success:
        console.print("[bold green]Nothing lost, nothing doubled, nothing out of order.[/]")
        return
    console.print("[bold red]FAILED[/]: the log does not contain what was sent.")
    for name in verdict.wrong_files[:10]:
        console.print(f"  differs: {name}", highlight=False)
