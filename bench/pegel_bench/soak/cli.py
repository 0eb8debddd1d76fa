"""``pegel soak``: see over a long time that nothing grows and nothing is lost."""

from __future__ import annotations

import signal
import sys

import click

from pegel_bench.shared.lines import progress_lines
from pegel_bench.shared.options import INTERRUPTED
from pegel_bench.shared.rates import Rate, check_rate
from pegel_tools.cli.shared.options import fail, parse_settings
from pegel_tools.cli.shared.output import print_json, print_table
from pegel_tools.cli.shared.value_types import Directory, Number

_RATE_MIN, _RATE_MAX = 10, 100_000


@click.command(
    short_help="Run a cluster under load for a long time, and check for lost records and leaks."
)
@click.option("--minutes", default=10.0, show_default=True, type=Number(min=0.1))
@click.option("--brokers", default=3, show_default=True, type=click.IntRange(2, 15))
@click.option("--replication", default=3, show_default=True, type=click.IntRange(1, 15))
@click.option(
    "--rate",
    default=1000,
    show_default=True,
    type=Rate(min=_RATE_MIN, max=_RATE_MAX),
    metavar="RATE",
    help="Records per second, of half a kilobyte each, such as 500, 10k or 5MB/s.",
)
@click.option(
    "--keep-mib",
    "log_mib",
    default=8,
    show_default=True,
    type=click.IntRange(1, 1024),
    help="retention.bytes of the topic, per partition. Consumers that lag by more "
    "lose records, which counts as a finding.",
)
@click.option(
    "--restart-every",
    default=60.0,
    show_default=True,
    type=Number(min=1.0),
    metavar="SECONDS",
    help="Time between restarts. All nodes but the first take turns.",
)
@click.option(
    "--warm-up",
    default=90.0,
    show_default=True,
    type=Number(min=0.0),
    metavar="SECONDS",
    help="Time after a node's start in which growth does not count as a leak.",
)
@click.option(
    "--churn",
    default=0,
    type=click.IntRange(min=0),
    metavar="PARTITIONS",
    help="Also create and delete this many partitions, with a tenth as many short-lived "
    "consumers, beside 100 busy partitions, replays and an admin UI's requests. The run lasts "
    "until that is done. Growth counts in its second half, and a fenced broker is a finding.",
)
@click.option(
    "--set",
    "settings",
    multiple=True,
    metavar="KEY=VALUE",
    help="Broker setting, by Kafka's name; may be repeated.",
)
@click.option("--tls", is_flag=True, help="Encrypt all connections except those to HTTP pages.")
@click.option("--sasl", is_flag=True, help="Require authentication.")
@click.option("--data-dir", type=Directory(), help="Keep the cluster's data here.")
@click.option("--json", "as_json", is_flag=True, help="Print one JSON document, not a table.")
def soak(
    as_json: bool, minutes: float, rate: float, settings: tuple[str, ...], **chosen: object
) -> None:
    """Run a local cluster under load for a long time, with retention, compaction and restarts.

    A consumer reads a topic with short retention: each record must arrive once and in order. A
    group reads it too, another copies it in transactions, a compacted topic is compared with what
    was written to it, workers of a share group do jobs, and topics and clients are created and
    removed. The memory, open files and
    disk space of each node are sampled every second: after the warm-up, the last third of the time
    that a node runs must not need more than the first.

    \b
    pegel soak --minutes 60
    pegel soak --minutes 30 --churn 100000
    pegel soak --minutes 600 --restart-every 1800
    pegel soak --minutes 60 --set log.cleaner.backoff.ms=15000

    The command stops at the first finding. The longer it runs, the slower the growth that it can
    detect. The exit code is 1 if anything was found, and the cluster's data is kept; it is 130
    after Ctrl-C without findings.
    """
    from pegel.errors import PegelError
    from pegel.testing import ClusterError
    from pegel_bench.soak import report
    from pegel_bench.soak.run import Options, Soak
    from pegel_bench.soak.streams import value_of

    chosen["rate"] = round(check_rate(rate, len(value_of(0)), least=_RATE_MIN, most=_RATE_MAX))
    of_brokers = parse_settings(settings, "--set")
    options = Options(seconds=minutes * 60, settings=of_brokers, **chosen)  # type: ignore[arg-type]
    if options.replication > options.brokers:
        raise click.UsageError("--replication must not exceed --brokers")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    interrupted = False
    with progress_lines() as lines:
        run = Soak(options, lines.say, lines.status)
        try:
            run.run()
        except (ClusterError, PegelError) as error:
            if not run.outcome.findings:  # otherwise the findings mention it, and where the data is
                fail(str(error))
        except KeyboardInterrupt:
            interrupted = True
            lines.say("interrupted before everything that was written had been read")
    outcome = run.outcome
    if as_json:
        print_json(report.document(outcome))
    else:
        if rows := report.rows(outcome):
            print_table(report.COLUMNS, rows, right=(2, 3, 4))
        else:
            click.echo("no node ran long enough after its warm-up to reveal a leak")
        for text in outcome.findings:
            click.echo(text)
        if outcome.kept:
            click.echo(f"the data is kept in {outcome.kept}")
        click.echo(report.summary(outcome))
    sys.exit(1 if outcome.findings else INTERRUPTED if interrupted else 0)
