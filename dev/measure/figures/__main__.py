"""``make figures``: measures the comparison with Apache Kafka, and publishes it in the manual."""

from __future__ import annotations

import shutil
import subprocess
import sys
import tempfile
import time
from dataclasses import replace
from pathlib import Path

import click
from rich.console import Console

from dev.measure.figures.catalogue import DEFAULTS
from dev.measure.figures.machine import IN_MEMORY, LoadMeter, OtherLoad, file_system_of
from dev.measure.figures.measuring import PARTS, Effort, measure
from dev.measure.figures.publish import publish
from dev.measure.figures.result import PEGEL, ROOT, IncompleteError, Result, Run, values_of
from dev.measure.figures.tables import table
from dev.support.command import INTERRUPTED
from pegel.errors import PegelError
from pegel.protocol.build import IS_FULL_BUILD
from pegel.testing import ClusterError
from pegel_bench.probes.flush_time import flush_ms
from pegel_bench.probes.interpreter import is_optimized
from pegel_bench.report import picture
from pegel_bench.report.screen import Screen
from pegel_bench.results.result import Report, Row
from pegel_bench.run.bench import Watcher
from pegel_bench.run.fleet import Interrupt
from pegel_bench.systems.kafka import missing_tools

TRIAL = Effort(rounds=1, seconds=0.5, first_warm_up=0.0)
_FAILOVER_PICTURE = ROOT / "docs" / "images" / "killed-leader.svg"
_FIRST_LOOK = 3.0  # seconds for which the machine is watched before anything starts
_LOOKS_MAX = 10


@click.command()
@click.option("--trial", is_flag=True, help="One short round without warm-up; publishes nothing.")
@click.argument("parts", nargs=-1, type=click.Choice(list(PARTS)))
def figures(trial: bool, parts: tuple[str, ...]) -> None:
    """Measure Pegel and Apache Kafka in turns: the named parts, or all in about four hours.

    After each part, this writes docs/reference/performance.json, and from it the tables of the
    README and of the performance page. A part is not written if the machine was busy, if a record
    is lost, or if a system still gets faster from round to round; the other parts go on.
    """
    parts = parts or tuple(PARTS)
    if missing := missing_tools():
        raise click.ClickException(f"Apache Kafka needs {' and '.join(missing)}: install that")
    for name in () if shutil.which("go") else parts:
        if any(figure.workload == "application" for figure in PARTS[name].figures):
            raise click.ClickException(f"the part {name} needs Go: install that")
    failed = []
    for name in parts:
        if not trial and (objection := _first_objection()):
            raise click.ClickException(objection)
        try:
            _measure_and_publish(name, trial=trial)
        except click.ClickException as error:
            error.show()
            failed.append(name)
    if failed:
        raise click.ClickException(f"measure these parts again: {' '.join(failed)}")


def _measure_and_publish(name: str, *, trial: bool) -> None:
    part, commit, meter = PARTS[name], _commit(), LoadMeter()
    effort = TRIAL if trial else Effort(part.rounds, seconds=3.0, first_warm_up=8.0)
    try:
        with Interrupt() as interrupt, Screen(Console()) as screen:

            def done(row: Row) -> None:
                screen.done(row)
                meter.look()

            report = measure(part, effort, Watcher(screen.say, screen.update, done), interrupt)
        other_load = meter.read()
        run = _run(name, report, effort, commit, other_load)
    except (PegelError, ClusterError, OSError, IncompleteError) as error:
        raise click.ClickException(f"this part was not published: {error}") from None
    except KeyboardInterrupt:
        click.echo("interrupted: this part was not published", err=True)
        sys.exit(INTERRUPTED)
    click.echo(table(part.figures, Result((run,))))
    if trial:
        return
    if objection := other_load.objection():
        raise click.ClickException(f"this part was not published, because {objection}")
    Result.read().with_run(run).write()
    if any(figure.workload == "failover" for figure in part.figures):
        picture.write(_with_defaults_alone(report), str(_FAILOVER_PICTURE))
    publish()


def _with_defaults_alone(report: Report) -> Report:
    """Of the two clusters of Pegel, a picture shows the one that users get."""
    rows = [
        replace(row, target=PEGEL) if row.target == DEFAULTS else row
        for row in report.rows
        if row.target != PEGEL
    ]
    return replace(report, rows=rows)


def _first_objection() -> str:
    """Why a run would not be published; empty if nothing speaks against it so far."""
    if not is_optimized():
        return (
            "the published figures are those of an optimized Python, and this one was built "
            "without --enable-optimizations: run `make clean`, and then `make figures "
            "PYTHON=/usr/bin/python3`, or name a Python from uv or conda"
        )
    if not IS_FULL_BUILD:
        return "the published figures are those of compiled modules: install a C compiler"
    if _git("status", "--porcelain", "--", "*.py", "*.go"):
        return "the result names a commit, so commit your changes to the code first"
    if _file_system() in IN_MEMORY:
        return f"{tempfile.gettempdir()} is in memory: set TMPDIR to a directory on a disk"
    return _wait_for_quiet()


def _wait_for_quiet() -> str:
    """Outlast a short burst of another program; return the objection if the machine stays busy."""
    for _ in range(_LOOKS_MAX):
        meter = LoadMeter()
        time.sleep(_FIRST_LOOK)
        if not (objection := meter.read().objection()):
            break
    return objection


def _run(name: str, report: Report, effort: Effort, commit: str, other_load: OtherLoad) -> Run:
    part, environment = PARTS[name], report.environment
    machine = {fact: str(environment[fact]) for fact in ("cpu", "cores", "memory_gib")}
    system = environment["system"].partition("-")[0]  # without the name of the kernel's build
    return Run(
        date=environment["at"][:10],
        commit=commit,
        machine=machine | {"system": system, "file_system": _file_system()},
        systems={label: target["version"] for label, target in report.targets.items()},
        rounds=effort.rounds,
        seconds=effort.seconds,
        other_programs=other_load.programs,
        other_programs_peak=other_load.peak,
        stolen=other_load.stolen,
        conditions=part.conditions.format(flush_ms=flush_ms(Path(tempfile.gettempdir()))),
        figures=values_of(report.rows, effort.rounds, part.figures),
        part=name,
        python_optimized=environment["python_optimized"],
    )


def _file_system() -> str:
    return file_system_of(Path(tempfile.gettempdir()).resolve())


def _commit() -> str:
    return _git("rev-parse", "--short=8", "HEAD")


def _git(*arguments: str) -> str:
    done = subprocess.run(
        ["git", *arguments], cwd=ROOT, capture_output=True, text=True, check=False
    )
    if done.returncode:
        raise click.ClickException(f"this needs a git checkout; git said: {done.stderr.strip()}")
    return done.stdout.strip()


if __name__ == "__main__":
    figures()
