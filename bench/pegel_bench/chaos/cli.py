"""``pegel chaos``: break a cluster of one's own settings, and see that nothing is lost."""

from __future__ import annotations

import json
import signal
import sys
from collections.abc import Sequence
from pathlib import Path

import click

from pegel.text.parsing.pairs import split_setting
from pegel.text.parsing.settings import plain_number
from pegel_bench.shared.lines import progress_lines
from pegel_bench.shared.options import INTERRUPTED, OutputFile, write_results
from pegel_tools.cli.shared.options import once_each
from pegel_tools.cli.shared.value_types import Directory


def _pairs(
    _context: click.Context, option: click.Parameter, texts: tuple[str, ...]
) -> dict[str, str]:
    try:
        pairs = ((key, plain_number(key, value)) for key, value in map(split_setting, texts))
        return once_each(pairs, option.opts[0])
    except ValueError as error:
        raise click.BadParameter(str(error)) from None


def _names(_context: click.Context, _option: click.Parameter, text: str | None) -> tuple[str, ...]:
    return tuple(filter(None, (n.strip() for n in (text or "").split(","))))


def _check(names: Sequence[str], *, hosts: bool) -> None:
    from pegel_bench.chaos.faults import FAULTS
    from pegel_bench.chaos.host_faults import HOST_FAULTS

    faults, others = (HOST_FAULTS, FAULTS) if hosts else (FAULTS, HOST_FAULTS)
    elsewhere = "without" if hosts else "with"
    for name in names:
        if name not in faults:
            hint = f"{elsewhere} --hosts it exists" if name in others else "see --list-faults"
            raise click.UsageError(f"--faults: there is no fault {name!r} here ({hint})")
        if faults[name].missing:
            raise click.UsageError(f"--faults {name}: {faults[name].missing}")


def _list(context: click.Context, _option: click.Parameter, wanted: bool) -> None:
    if not wanted:
        return
    from pegel_bench.chaos.faults import FAULTS
    from pegel_bench.chaos.host_faults import HOST_FAULTS

    width = max(map(len, (*FAULTS, *HOST_FAULTS)))
    for title, faults in (("", FAULTS), ("\nwith --hosts:", HOST_FAULTS)):
        if title:
            click.echo(title)
        for name, fault in sorted(faults.items()):
            missing = f" (not here: {fault.missing})" if fault.missing else ""
            click.echo(f"{name.ljust(width)}  {fault.what}{missing}")
    context.exit()


@click.command(short_help="Break a cluster on purpose, and check that nothing is lost.")
@click.option("--rounds", default=20, show_default=True, type=click.IntRange(1))
@click.option("--seed", default=0, show_default=True, help="Determines faults and targets.")
@click.option("--only", type=click.IntRange(0), metavar="ROUND", help="Run only this round.")
@click.option(
    "--faults", callback=_names, metavar="NAME,NAME", help="Choose from these. [default: all]"
)
@click.option(
    "--list-faults",
    is_flag=True,
    is_eager=True,
    expose_value=False,
    callback=_list,
    help="List every fault and exit.",
)
@click.option("--brokers", default=3, show_default=True, type=click.IntRange(3, 15))
@click.option("--partitions", default=3, show_default=True, type=click.IntRange(1, 100))
@click.option("--replication", default=3, show_default=True, type=click.IntRange(1, 15))
@click.option("--min-insync", default=2, show_default=True, type=click.IntRange(1, 15))
@click.option(
    "--set",
    "settings",
    multiple=True,
    callback=_pairs,
    metavar="KEY=VALUE",
    help="Broker setting, by Kafka's name; may be repeated.",
)
@click.option(
    "--topic-config",
    multiple=True,
    callback=_pairs,
    metavar="KEY=VALUE",
    help="Setting of the topics; may be repeated.",
)
@click.option(
    "--hosts",
    is_flag=True,
    help="Run each node on a host of its own: a network namespace (root on Linux).",
)
@click.option("--keep-going", is_flag=True, help="After a finding, continue with a new cluster.")
@click.option("--tls", is_flag=True, help="Encrypt all connections except those to HTTP pages.")
@click.option("--sasl", is_flag=True, help="Require authentication.")
@click.option("--data-dir", type=Directory(), help="Keep the cluster's data here.")
@click.option("--json", "as_json", is_flag=True, help="Print one JSON document, not a table.")
@click.option(
    "--html",
    "html_file",
    type=OutputFile(),
    metavar="FILE",
    help="Write a page with a timeline of faults, elections and unavailability.",
)
def chaos(as_json: bool, html_file: str | None, **chosen: object) -> None:
    """Break a local cluster on purpose, under load, and check what its clients saw.

    Brokers are killed, paused and shut down; proxies cut the links between nodes, in one direction
    or both; disks fail. Meanwhile, idempotent producers (Pegel's client, and librdkafka if it is
    installed) write with acks=all, and a consumer reads. After each round, all topics are read from
    the beginning: every acknowledged record must exist, once and in order, and so must everything
    that was read before. A group copies all records in transactions, of which consumers must see
    all or nothing. To the workers of a share group, each record is a job: it must be delivered
    until it is done, or as often as the limit says, and never again after that.

    \b
    pegel chaos --rounds 50 --html chaos.html
    pegel chaos --faults cut-off-leader,flapping
    pegel chaos --set broker.session.timeout.ms=5000
    pegel chaos --hosts --rounds 5

    With --hosts, each node runs on a host of its own. Cables are unplugged and links cut; hosts
    lose their power, their disk or their address; clocks are wrong; releases are upgraded. After
    the last repair, all replicas must soon be in sync again, and writes must not stall. Then the
    command removes a host that the cluster can lose according to `pegel cluster health`.

    The exit code is 1 if anything was found. Then the command to repeat that round is printed, and
    the cluster's data is kept. After Ctrl-C without findings, it is 130. The seed determines which
    nodes a fault hits and for how long. The rest depends on the timing of real processes, so a
    repeated round may go differently.
    """
    from pegel.testing import ClusterError
    from pegel_bench.chaos import page, report
    from pegel_bench.chaos.campaign import Campaign, Options
    from pegel_bench.chaos.lan import why_not

    options = Options(**chosen)  # type: ignore[arg-type]
    if options.hosts:
        if options.tls or options.sasl:
            raise click.UsageError("--hosts cannot be combined with --tls or --sasl")
        if reason := why_not():
            raise click.UsageError(f"--hosts {reason}")
    _check(options.faults, hosts=options.hosts)
    if not options.min_insync <= options.replication <= options.brokers:
        raise click.UsageError(
            "--min-insync must not exceed --replication, which must not exceed --brokers"
        )
    # Handle SIGTERM like Ctrl-C: stop the cluster and print the report before exiting.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    interrupted = False
    with progress_lines() as lines:
        campaign = Campaign(options, lines.say, lines.status)
        outcome = campaign.outcome
        try:
            campaign.run()
        except ClusterError as error:
            raise click.ClickException(str(error)) from None
        except KeyboardInterrupt:
            interrupted = True
            lines.say(f"interrupted after {len(outcome.rounds)} rounds")
    if as_json:
        click.echo(json.dumps(report.document(outcome)))
    elif outcome.rounds:
        click.echo("\n".join(report.words(outcome)))
    told = html_file is None or write_results(
        html_file, lambda path: Path(path).write_text(page.page(outcome), encoding="utf-8")
    )
    sys.exit(1 if outcome.findings or not told else INTERRUPTED if interrupted else 0)
