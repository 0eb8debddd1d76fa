"""Options shared by all subcommands, and how they run, report results and fail."""

from __future__ import annotations

import contextlib
import os
import sys
from collections.abc import Callable, Mapping
from functools import partial
from importlib.util import find_spec
from typing import Any, TypeVar

import click
from click.core import ParameterSource

from pegel_tools.cli.login import chosen_login, login_options, with_options
from pegel_tools.cli.options import fail, parse_settings
from pegel_tools.cli.value_types import Number

F = TypeVar("F", bound=Callable[..., object])
# For tables written to a file or a pipe.
PLAIN_WIDTH = 160
DRIVERS = ("raw", "pegel", "librdkafka")
METRICS_PORT = 9310  # where Pegel's configuration of Prometheus looks for a benchmark
INTERRUPTED = 130  # exit code, as of a shell


class OutputFile(click.Path):
    """A file for results, checked for being writable before the run starts."""

    def __init__(self) -> None:
        super().__init__(dir_okay=False)

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> Any:
        path = os.fsdecode(super().convert(value, param, ctx))
        there = os.path.lexists(path)
        try:
            with open(path, "ab"):
                pass
            if not there:
                os.unlink(path)
        except OSError as error:
            self.fail(f"{path} cannot be written: {error.strerror}", param, ctx)
        return path


def write_results(path: str, write: Callable[[str], object]) -> bool:
    """Returns False after reporting an error: the other results still have to be shown."""
    try:
        write(path)
    except OSError as error:
        click.echo(f"pegel: {path} cannot be written: {error.strerror or error}", err=True)
        return False
    return True


_COMMON = [
    click.option(
        "-b",
        "--bootstrap",
        envvar="PEGEL_BOOTSTRAP",
        metavar="HOST:PORT,…",
        help="Measure this cluster, Pegel or Kafka. [default: start one]",
    ),
    click.option(
        "--compare",
        multiple=True,
        metavar="kafka|NAME=HOST:PORT",
        help="Alternate with this cluster (A B B A …). kafka starts Apache Kafka here, "
        "which needs java and mvn. May be repeated.",
    ),
    click.option(
        "--brokers",
        type=click.IntRange(1, 99),
        default=3,
        show_default=True,
        help="Number of brokers of each cluster started here.",
    ),
    click.option(
        "--replication",
        type=click.IntRange(1, 99),
        help="Replicas per partition.  [default: 3, or the number of brokers if less]",
    ),
    click.option(
        "--min-insync",
        type=click.IntRange(1, 99),
        help="min.insync.replicas of the topics.  [default: 2, or 1 with one replica]",
    ),
    click.option(
        "--topic-config",
        multiple=True,
        metavar="KEY=VALUE",
        help="Setting of the topics, such as flush.messages=1 (sync every batch).",
    ),
    click.option(
        "--set",
        "settings",
        multiple=True,
        metavar="KEY=VALUE",
        help="Setting of Pegel brokers started here.",
    ),
    click.option(
        "--kafka-set",
        "kafka_settings",
        multiple=True,
        metavar="KEY=VALUE",
        help="Setting of Apache Kafka brokers started here.",
    ),
    click.option("--tls", is_flag=True, help="Encrypt client connections to brokers started here."),
    click.option(
        "--tls-ca",
        type=click.Path(exists=True, dir_okay=False),
        metavar="FILE",
        help="Encrypt connections to the cluster of --bootstrap; CAs to trust (PEM).",
    ),
    click.option("--kafka-heap", default="1g", show_default=True, help="Heap of each JVM."),
    click.option(
        "--rounds",
        type=click.IntRange(1, 1000),
        default=None,
        help="Number of rounds.  [default: 1; 3 with --compare]",
    ),
    click.option("--seed", type=int, default=0, show_default=True, help="Seed of record values."),
    click.option("--json", "as_json", is_flag=True, help="Print one JSON document, not a table."),
    click.option(
        "--costs",
        is_flag=True,
        help="Afterwards, repeat the load under perf and strace, if installed: how do the "
        "brokers started here spend their CPU time, and which system calls does a "
        "request need?",
    ),
    click.option(
        "--csv",
        "csv_file",
        type=OutputFile(),
        metavar="FILE",
        help="Write one line per measurement.",
    ),
    click.option(
        "--html", "html_file", type=OutputFile(), metavar="FILE", help="Write a page with plots."
    ),
    click.option(
        "--prometheus",
        type=click.IntRange(0, 65535),
        metavar="PORT",
        help="Serve the benchmark's metrics on this port while it runs (0 picks one).  "
        f"[default: {METRICS_PORT}, if it is free]",
    ),
]


def common(function: F) -> F:
    """Adds the options of every subcommand, as one keyword argument ``shared``."""
    function = login_options(function)
    for option in reversed(_COMMON):
        function = option(function)
    return function


def load_options(*, record_bytes: int, seconds: float = 3.0) -> Callable[[F], F]:
    """Options of subcommands that generate load."""
    options = [
        click.option(
            "--seconds",
            type=Number(min=0.1),
            default=seconds,
            show_default=True,
            help="Length of each measurement.",
        ),
        click.option(
            "--warm-up",
            type=Number(min=0.0),
            default=1.0,
            show_default=True,
            help="Seconds of load before each measurement, not counted.",
        ),
        click.option(
            "--first-warm-up",
            type=Number(min=0.0),
            default=None,
            help="Seconds of load before the first measurement of each cluster "
            "(Apache Kafka's JVMs get a minute more).  "
            "[default: 0; 8 with --compare]",
        ),
        click.option(
            "--processes",
            type=click.IntRange(1, 64),
            default=1,
            show_default=True,
            help="Load generators, if one core is not enough.",
        ),
        click.option(
            "--record-bytes",
            type=click.IntRange(1, 16_000_000),
            default=record_bytes,
            show_default=True,
            help="Size of a value.",
        ),
        click.option(
            "--compression",
            type=click.Choice(["none", "gzip", "snappy", "lz4", "zstd"]),
            default="none",
            show_default=True,
        ),
    ]

    return lambda function: with_options(function, *options)


def numbers(text: str, hint: str, *, least: int = 1) -> list[int]:
    """Parse ``1,3,100``. Raises click.BadParameter."""
    try:
        found = [int(part) for part in text.split(",")]
    except ValueError:
        found = []
    if not found or min(found) < least:
        raise click.BadParameter(f"{text!r} is not a list such as 1,3,100", param_hint=hint)
    return found


def choices(text: str, allowed: tuple[str, ...], hint: str) -> list[str]:
    """Parse a list of members of ``allowed``. Raises click.BadParameter."""
    found = list(dict.fromkeys(part.strip() for part in text.split(",")))
    for name in found:
        if name not in allowed:
            raise click.BadParameter(
                f"{name!r} is not one of {', '.join(allowed)}", param_hint=hint
            )
    return found


def check_drivers(
    drivers: list[str], client_settings: Mapping[str, str] | None = None, *, reads: bool = False
) -> None:
    """Raises click.BadParameter: a driver's package is missing, or librdkafka rejects a setting.

    ``reads``: the settings are those of a consumer, not of a producer.
    """
    if "aiokafka" in drivers and find_spec("aiokafka") is None:
        raise click.BadParameter(
            "the package aiokafka is missing: pip install aiokafka", param_hint="--client"
        )
    if "librdkafka" in drivers:
        try:
            import confluent_kafka
        except ImportError:
            raise click.BadParameter(
                "librdkafka needs the package confluent-kafka: pip install confluent-kafka",
                param_hint="--client",
            ) from None
        client = confluent_kafka.Consumer if reads else confluent_kafka.Producer
        try:
            # Without a connection, it would print complaints to the terminal.
            quiet = {"log_level": 0} | ({"group.id": "check"} if reads else {})
            client(quiet | dict(client_settings or {}))
        except confluent_kafka.KafkaException as error:
            raise click.BadParameter(
                f"librdkafka says: {error.args[0].str()}", param_hint="--client-set"
            ) from None
    elif client_settings:
        raise click.BadParameter(
            "these are settings of librdkafka: add --client librdkafka", param_hint="--client-set"
        )


def client_set(function: F) -> F:
    """``--client-set``, for the workloads that librdkafka supports."""
    return click.option(
        "--client-set",
        multiple=True,
        metavar="KEY=VALUE",
        help="Setting of librdkafka, such as fetch.queue.backoff.ms=10; may be repeated.",
    )(function)


def given(name: str) -> bool:
    """Whether the user set this parameter, on the command line or through the environment."""
    source = click.get_current_context().get_parameter_source(name)
    return source is not None and source is not click.core.ParameterSource.DEFAULT


def allow(shared: dict[str, Any], settings: Mapping[str, str]) -> None:
    """Let brokers that are started here have these settings, unless the user chose others."""
    texts = tuple(f"{key}={value}" for key, value in settings.items())
    for name in ("settings", "kafka_settings"):
        shared[name] = (*texts, *shared[name])


def check_shared(shared: dict[str, Any]) -> None:
    """Raises click.UsageError: an option would be silently ignored."""
    if shared["tls_ca"] is not None and shared["bootstrap"] is None:
        raise click.UsageError("--tls-ca is for existing clusters (--bootstrap); use --tls here")
    source = click.get_current_context().get_parameter_source
    typed = any(
        source(name) is ParameterSource.COMMANDLINE for name in ("login_user", "token_file")
    )
    if typed and shared["bootstrap"] is None:
        raise click.UsageError(
            "a user is only needed for existing clusters (--bootstrap): brokers that are started "
            "here do not use authentication"
        )
    if shared["bootstrap"] is not None:
        for name, option in (("brokers", "--brokers"), ("settings", "--set"), ("tls", "--tls")):
            of_kafka = name == "brokers" and "kafka" in shared["compare"]
            if given(name) and not of_kafka:
                raise click.UsageError(
                    f"{option} is for brokers that are started here, but --bootstrap names an "
                    "existing cluster"
                )
    if "kafka" not in shared["compare"]:
        for name, option in (("kafka_settings", "--kafka-set"), ("kafka_heap", "--kafka-heap")):
            if given(name):
                raise click.UsageError(f"{option} needs --compare kafka")
        if shared["costs"] and shared["bootstrap"] is not None:
            raise click.UsageError(
                "--costs needs brokers that are started here: leave --bootstrap out"
            )


def run(
    shared: dict[str, Any], setup: dict[str, Any], work: Callable[[Any], None], about: str = ""
) -> None:
    """Start the targets, run ``work`` with a ``Bench``, and report; errors become one line.

    ``about`` is printed first, to announce what will be measured.

    Exit codes: 0 done, 1 failed or records lost, 130 interrupted (after the partial results).
    """
    from rich.console import Console

    from pegel.errors import PegelError
    from pegel.testing import ClusterError
    from pegel_bench import costs
    from pegel_bench.bench import Bench, Watcher
    from pegel_bench.fleet import Interrupt
    from pegel_bench.report.metrics import Metrics
    from pegel_bench.report.screen import Screen
    from pegel_bench.targets import Target, kill_own, targets

    as_json = shared["as_json"]
    check_shared(shared)
    console = Console(stderr=as_json)
    if not console.is_terminal:
        console = Console(stderr=as_json, width=PLAIN_WIDTH)
    plan = _plan(shared)
    bench: Bench | None = None
    found: list[Target] = []
    problem = ""
    if about:
        console.print(about, highlight=False, soft_wrap=True)
    with contextlib.ExitStack() as stack:
        interrupt = stack.enter_context(Interrupt())
        screen = stack.enter_context(Screen(console))
        metrics = Metrics()
        try:
            if shared["prometheus"] is not None:
                port = stack.enter_context(metrics.serving(shared["prometheus"]))
                console.print(f"metrics on http://127.0.0.1:{port}/metrics", highlight=False)
            else:
                try:
                    stack.enter_context(metrics.serving(METRICS_PORT))
                except PegelError as error:  # another benchmark may have the port
                    if console.is_terminal:
                        console.print(f"{error}; Grafana will not show this run", highlight=False)
            with interrupt.at_once():
                found = stack.enter_context(targets(plan, screen.say))
            replication, min_insync = _replication(shared, found)
            if setup.get("first_warm_up") is None:
                setup["first_warm_up"] = 8.0 if len(found) > 1 else 0.0

            def update(text: str, phase: str, figures: list[dict[str, Any]]) -> None:
                screen.update(text, phase, figures)
                metrics.update(text, phase, figures)

            def done(row: Any) -> None:
                screen.done(row)
                metrics.done(row)

            bench = Bench(
                found,
                Watcher(screen.say, update, done, metrics.begin),
                interrupt,
                setup,
                rounds=shared["rounds"] or (3 if len(found) > 1 else 1),
                processes=setup.get("processes", 1),
                replication=replication,
                min_insync=min_insync,
                seed=shared["seed"],
                topic_config=parse_settings(shared["topic_config"], "--topic-config"),
            )
            if shared["costs"]:
                costs.check()
                bench.costs = True
            work(bench)
        except (PegelError, ClusterError, OSError) as error:
            problem = _explain(error)
        except KeyboardInterrupt:
            interrupt.asked = True
        interrupt.end()
        if interrupt.asked:
            kill_own(found, screen.say)
    told = True
    if bench is not None and (bench.report.rows or not problem):
        told = _report(shared, console, bench)
    if problem:
        fail(problem)
    if interrupt.asked:
        measured = bench is not None and bench.report.rows
        left = "the results above are partial" if measured else "nothing was measured"
        click.echo(f"pegel: interrupted: {left}", err=True)
        sys.exit(INTERRUPTED)
    sys.exit(0 if told and bench is not None and bench.report.ok else 1)


def _plan(shared: dict[str, Any]) -> Any:
    from pegel.config import parse_bootstrap
    from pegel_bench.load.access import log_in_all
    from pegel_bench.load.encryption import encrypt_all
    from pegel_bench.targets import Plan

    if shared["tls_ca"] is not None:
        encrypt_all(shared["tls_ca"])
    if shared["bootstrap"] is not None:
        if chosen := chosen_login():
            if "kafka" in shared["compare"]:
                raise click.UsageError(
                    "--compare kafka starts brokers without authentication: name an existing "
                    "cluster with the same user (--compare NAME=HOST:PORT)"
                )
            log_in_all(chosen)
        try:
            parse_bootstrap(shared["bootstrap"])
        except ValueError as error:
            raise click.BadParameter(str(error), param_hint="--bootstrap") from None
    return Plan(
        bootstrap=shared["bootstrap"],
        compare=shared["compare"],
        brokers=shared["brokers"],
        settings=parse_settings(shared["settings"], "--set"),
        kafka_settings=parse_settings(shared["kafka_settings"], "--kafka-set"),
        kafka_heap=shared["kafka_heap"],
        tls=shared["tls"],
        separate_roles=shared.get("separate_roles", False),
    )


def _replication(shared: dict[str, Any], found: list[Any]) -> tuple[int, int]:
    """As requested, or what every target supports. Raises PegelError: unreachable."""
    from pegel_bench.load.blocking_client import BlockingClient

    brokers = []
    for target in found:
        asker = BlockingClient(target.bootstrap, timeout=5.0)
        brokers.append(asker.broker_count())
        asker.close()
    replication = shared["replication"] or min(3, *brokers)
    if replication > min(brokers):
        raise click.BadParameter(
            f"{replication} replicas need {replication} brokers; there are {min(brokers)}",
            param_hint="--replication",
        )
    min_insync = shared["min_insync"] or min(2, replication)
    if min_insync > replication:
        raise click.BadParameter(
            f"{min_insync} is more than the {replication} replicas", param_hint="--min-insync"
        )
    return replication, min_insync


def _explain(error: Exception) -> str:
    from pegel.errors import ConnectionFailedError, RequestTimeoutError

    text = " ".join(str(error).split()) or type(error).__name__
    if isinstance(error, ConnectionFailedError | RequestTimeoutError):
        text += "; give a running cluster with --bootstrap, or leave that out to start one"
    return text


def _report(shared: dict[str, Any], console: Any, bench: Any) -> bool:
    """Write all reports; returns False if a file could not be written."""
    from pegel_bench.report import costs, files, glance, goals, markdown, page, picture, table
    from pegel_tools.cli.output import print_json

    report = bench.report
    if shared["as_json"]:
        print_json(files.document(report))
    else:
        at_a_glance = shared.get("at_a_glance") and report.rows
        (glance if at_a_glance else table).show(console, report)
        costs.show(console, report)
        goals.show(console, report)
    told = True
    for name, write in (
        ("csv_file", files.write_csv),
        ("markdown_file", markdown.write),
        ("html_file", page.write),
        ("picture_file", picture.write),
    ):
        if path := shared.get(name):
            if write_results(path, partial(write, report)):
                console.print(f"wrote {path}", highlight=False)
            else:
                told = False
    return told
