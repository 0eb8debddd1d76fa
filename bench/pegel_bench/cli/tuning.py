"""The commands for work on Pegel's own speed."""

from __future__ import annotations

import signal

import click

from pegel_bench.cli.arguments import command, option
from pegel_bench.cli.running import run
from pegel_bench.cli.shared import Shared
from pegel_bench.cli.units import Seconds
from pegel_bench.shared.options import (
    ACKS,
    UNFINISHED,
    OutputFile,
    check_drivers,
    choices,
    write_results,
)
from pegel_tools.cli.shared.value_types import Number, WholeNumber


class _Baseline(Shared):
    rows: str | None = option(
        metavar="NAME,…", help="Measure only these rows; --list shows their names."
    )
    listed: bool = option("--list", is_flag=True, help="List the measurements and their goals.")
    seconds: float = option(type=Seconds(min=0.5), default=3.0, help="Length of each measurement.")
    warm_up: float = option(
        type=Seconds(min=0.0),
        default=1.0,
        help="Seconds of load before each measurement, not counted.",
    )
    first_warm_up: float | None = option(
        type=Seconds(min=0.0),
        help="Seconds of load before the first measurement of each cluster (Apache "
        "Kafka's JVMs go on until they stop compiling).  [default: 0; 8 with --compare]",
    )
    markdown_file: str | None = option(
        "--markdown",
        type=OutputFile(),
        metavar="FILE",
        help="Write the goals and all tables as Markdown.",
    )


@command(_Baseline)
def baseline(options: _Baseline) -> None:
    """Measure all of Pegel's performance goals in one run, with a verdict for each.

    \b
    pegel bench baseline --list
    pegel bench baseline --compare kafka    five rounds of all rows: an hour
    pegel bench baseline --compare kafka --rows fetch,open-600

    Most goals are relative to the cluster given with --compare; without it, only absolute goals are
    checked. Deleted topics leave the disk after a second, so that it does not fill up. The command
    fails if a record is lost, but not if a goal is missed.
    """
    from pegel_bench.report import goals as report_goals
    from pegel_bench.workloads import baseline as all_rows

    names = tuple(section.name for section in all_rows.SECTIONS)
    wanted = choices(options.rows or ",".join(names), names, "--rows")
    sections = [section for section in all_rows.SECTIONS if section.name in wanted]
    for section in sections:
        options.allow(section.settings)
    if options.listed:
        for section in sections:
            click.echo(f"{section.name}: {section.about}")
            for goal in section.goals:
                click.echo(f"    {report_goals.text(goal)}")
        return
    check_drivers([client for section in sections for client in section.clients])
    options.rounds = options.rounds or all_rows.ROUNDS
    options.topic_config = (
        *(f"{k}={v}" for k, v in all_rows.TOPIC_CONFIG.items()),
        *options.topic_config,
    )
    from pegel_bench.load.spec import ProduceLoad

    spec = ProduceLoad(seed=options.seed, seconds=options.seconds, warm_up=options.warm_up)

    run(options, lambda bench: all_rows.measure(bench, spec, sections))


@click.command()
@click.option("--acks", default="1,all", show_default=True, help="Values of acks to measure.")
@click.option(
    "--in-flight",
    type=WholeNumber(1, 1000),
    default=1,
    show_default=True,
    help="Requests in flight.",
)
@click.option(
    "--record-bytes",
    type=WholeNumber(min=1),
    default=100,
    show_default=True,
    help="Size of each record.",
)
@click.option(
    "--batch-bytes",
    type=WholeNumber(min=1),
    default=1,
    show_default="one record",
    help="Size of each request, in whole records.",
)
@click.option(
    "--seconds",
    type=Number(min=0.5),
    default=5.0,
    show_default=True,
    help="Length of each measurement.",
)
@click.option(
    "--svg",
    "svg_file",
    type=OutputFile(),
    metavar="FILE",
    help="Draw a flame graph, in which the width of a function is its time.",
)
def profile(
    acks: str,
    in_flight: int,
    record_bytes: int,
    batch_bytes: int,
    seconds: float,
    svg_file: str | None,
) -> None:
    """Show what brokers spend on one request, in microseconds of CPU time.

    \b
    pegel bench profile
    pegel bench profile --acks all --in-flight 16 --svg flames.svg
    pegel bench profile --batch-bytes 1000000 --in-flight 5

    The command starts three brokers and samples their stacks while they work. "The bytes alone" is
    the CPU time of three processes that only move the same bytes from a socket to a file and to
    each other: no broker can need less.
    """
    modes = choices(acks, ACKS, "--acks")
    from pegel.errors import PegelError
    from pegel.testing import ClusterError
    from pegel_bench.load.spec import ProduceLoad, records_in
    from pegel_bench.report.profile import write_flames, write_table
    from pegel_bench.workloads.profile import profile

    load = ProduceLoad(
        bootstrap="",
        topic="",
        record_bytes=record_bytes,
        seconds=seconds,
        in_flight=in_flight,
        batch_records=records_in(batch_bytes, record_bytes),
    )
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        found = profile(modes, load, lambda text: click.echo(text, err=True))
    except (PegelError, ClusterError, OSError) as error:
        raise click.ClickException(str(error)) from error
    except KeyboardInterrupt:
        raise SystemExit(130) from None
    write_table(found)
    if svg_file is not None and not write_results(svg_file, lambda p: write_flames(found, p)):
        raise SystemExit(UNFINISHED)
