"""The options that several commands have."""

from __future__ import annotations

import os
from collections.abc import Callable, Mapping
from functools import cached_property
from typing import TYPE_CHECKING, Any

import click

from pegel.config import parse_bootstrap
from pegel_bench.cli.arguments import Options, option
from pegel_bench.cli.units import Bytes, Seconds, Share
from pegel_bench.shared.options import (
    DRIVERS,
    METRICS_PORT,
    Amount,
    ListOf,
    OutputFile,
    bootstrap_source,
    choices,
    given,
    how_to_start_own,
    typed,
)
from pegel_tools.cli.shared.login import login_options
from pegel_tools.cli.shared.options import parse_settings, tls_options
from pegel_tools.cli.shared.value_types import SECONDS, Number, WholeNumber

if TYPE_CHECKING:
    from pegel_bench.load.spec import ProduceLoad
    from pegel_bench.results.result import Report

RECORD_BYTES = Bytes(1, 16_000_000)
CODECS = ["none", "gzip", "snappy", "lz4", "zstd"]
# As between continents; the brokers' default timeouts are not meant for more.
_DELAY_MS_MAX = 100
_DISTANT_BROKER = "pegel.bench.distant_broker"
# A setting with one of these in its name is the user's own choice of syncs.
_OF_SYNCS = ("flush.", "write.caching")
_KEYWORDS = ("kafka", "no-sync")  # of --compare
# These choose what is shown, so they are no part of a report's set-up.
_NOT_SETUP = {"client_set", "details", "listed", "markdown_file", "picture_file", "rows"}


class _Megabytes(Number):
    name = "number of megabytes"


class _Delay(Amount):
    """A delay, which may follow the id of the one broker that has it. The context keeps that id."""

    def convert(
        self, value: Any, param: click.Parameter | None, ctx: click.Context | None
    ) -> float:
        broker, equals, delay = str(value).rpartition("=")
        if equals and ctx is not None:
            ctx.meta[_DISTANT_BROKER] = WholeNumber(1).convert(broker, param, ctx)
        return super().convert(delay, param, ctx)


class _Clusters(Options, heading="Clusters"):
    bootstrap: str | None = option(
        "-b",
        "--bootstrap",
        envvar="PEGEL_BOOTSTRAP",
        metavar="HOST:PORT,…",
        help="Measure this cluster, Pegel or Kafka. Also from PEGEL_BOOTSTRAP. "
        "[default: start one]",
    )
    budget: float | None = option(
        type=_Megabytes(min=0.1),
        metavar="MB",
        help="Limit for the data of one measurement, before replication. The bench never takes "
        "more than half of the free disk space.  "
        "[default: a quarter of that space, divided by the replicas]",
    )
    compare: tuple[str, ...] = option(
        multiple=True,
        metavar="WHAT",
        help="Compare with a FILE that --json has saved, or take turns (A B B A …) with another "
        "cluster: no-sync is Pegel without syncs, kafka starts Apache Kafka, which needs java and "
        "mvn, and NAME=HOST:PORT is running already. May be repeated.",
    )
    broker_counts: list[int] = option(
        "--brokers",
        type=ListOf(WholeNumber(1, 99)),
        default=3,
        metavar="N,…",
        help="Number of brokers of each cluster started here. A list is for acks, throughput, "
        "latency and end-to-end.",
    )
    replication: int | None = option(
        type=WholeNumber(1, 99),
        help="Replicas per partition.  [default: 3, or the number of brokers if less]",
    )
    min_insync: int | None = option(
        type=WholeNumber(1, 99),
        help="min.insync.replicas of the topics.  [default: 2, or 1 with one replica]",
    )
    sync: bool | None = option(
        "--sync/--no-sync",
        default=None,
        help="--sync makes every system sync each write, even with acks=1 (flush.messages=1). With "
        "--no-sync, Pegel waits for no disk (write.caching=true).  [default: each system's own: "
        "Pegel syncs before it acknowledges acks=all, and Apache Kafka does not]",
    )
    topic_config: tuple[str, ...] = option(
        multiple=True,
        metavar="KEY=VALUE",
        help="Setting of the topics, such as segment.bytes=10000000.",
    )
    settings: tuple[str, ...] = option(
        "--set", multiple=True, metavar="KEY=VALUE", help="Setting of Pegel brokers started here."
    )
    kafka_settings: tuple[str, ...] = option(
        "--kafka-set",
        multiple=True,
        metavar="KEY=VALUE",
        help="Setting of Apache Kafka brokers started here.",
    )
    kafka_heap: str = option(default="1g", help="Heap of each JVM.")
    timeout: float = option(
        type=SECONDS, default=10.0, metavar="SECONDS", help="Maximum time to wait for the cluster."
    )


class _Results(Options, heading="Results"):
    rounds: int | None = option(
        type=WholeNumber(1, 1000), help="Number of rounds.  [default: 1; 3 with --compare]"
    )
    max_regression: float | None = option(
        type=Share(min=0),
        metavar="N%",
        help="With --compare FILE: exit with code 3 if a figure is worse by more than this, and by "
        "more than the spread of its rounds.",
    )
    seed: int = option(type=int, default=0, help="Seed of record values.")
    as_json: bool = option("--json", is_flag=True, help="Print one JSON document, not a table.")
    costs: bool = option(
        is_flag=True,
        help="Afterwards, repeat the load under perf and strace, if installed, to show the "
        "CPU time and the system calls of the brokers started here.",
    )
    csv_file: str | None = option(
        "--csv", type=OutputFile(), metavar="FILE", help="Write one line per measurement."
    )
    html_file: str | None = option(
        "--html", type=OutputFile(), metavar="FILE", help="Write a page with plots."
    )
    prometheus: int | None = option(
        type=WholeNumber(0, 65535),
        metavar="PORT",
        help="Serve the benchmark's metrics on this port while it runs (0 picks one).  "
        f"[default: {METRICS_PORT}, if it is free]",
    )


class _Defaults:
    """A command may set these, or declare them as options.

    This is no dataclass: inherited through one base, its fields would hide another base's options.
    """

    first_warm_up: float | None = None
    processes: int = 1
    delay_ms: float | None = None
    max_p99_ms: float | None = None
    min_mb_per_s: float | None = None
    min_records_per_s: float | None = None
    picture_file: str | None = None
    markdown_file: str | None = None
    at_a_glance: bool = False
    separate_roles: bool = False
    has_load: bool = False  # it measures how fast records are written
    compares_brokers: bool = False  # it takes a list for --brokers


class Shared(_Clusters, _Results, _Defaults):
    """What every run needs."""

    @classmethod
    def add_untyped(cls, function: Callable[..., None]) -> Callable[..., None]:
        return tls_options(login_options(function))

    def setup(self) -> dict[str, Any]:
        """The command's own options, for the report."""
        others = _NOT_SETUP | Shared.headings().keys()
        found = {name: getattr(self, name) for name in self.headings() if name not in others}
        return found | {"distant_broker": self.distant_broker}

    @cached_property
    def distant_broker(self) -> int | None:
        """The broker that ``--delay-ms`` names, if it does not delay all of them."""
        context = click.get_current_context(silent=True)
        return None if context is None else context.meta.get(_DISTANT_BROKER)

    @property
    def brokers(self) -> int:
        """The number of brokers; the smallest of a list."""
        return min(self.broker_counts)

    @property
    def compared_files(self) -> list[str]:
        return [text for text in self.compare if text not in _KEYWORDS and os.path.exists(text)]

    @property
    def compared_clusters(self) -> list[str]:
        """The values of --compare that have to name running clusters."""
        return [text for text in self.compare if text not in (*_KEYWORDS, *self.compared_files)]

    @cached_property
    def saved(self) -> Report | None:
        """The run of --compare FILE. Raises click.UsageError."""
        from pegel_bench.results.saved import read_saved
        from pegel_bench.shared.errors import WrongOptionError

        if len(self.compared_files) > 1:
            raise click.UsageError("--compare takes only one saved run")
        try:
            return next(map(read_saved, self.compared_files), None)
        except WrongOptionError as error:
            raise click.BadParameter(str(error), param_hint="--compare") from None

    @cached_property
    def topic_settings(self) -> dict[str, str]:
        """The settings of the topics. Raises click.UsageError if the options conflict."""
        config = parse_settings(self.topic_config, "--topic-config")
        if self.sync and config.setdefault("flush.messages", "1") != "1":
            raise click.UsageError("--sync means flush.messages=1: leave it or --topic-config out")
        if self.sync is False and config.get("flush.messages") == "1":
            raise click.UsageError("flush.messages=1 syncs each write: leave it or --no-sync out")
        for flag, chosen in (
            ("--topic-config", config),
            ("--set", parse_settings(self.settings, "--set")),
        ):
            if self.sync is False and chosen.get("write.caching", "true").lower() != "true":
                raise click.UsageError(
                    f"--no-sync means write.caching=true, but {flag} gives another value: "
                    "leave one of the two options out"
                )
        return config

    @property
    def chooses_syncs(self) -> bool:
        texts = (*self.topic_config, *self.settings, *self.kafka_settings)
        return self.sync is not None or any(word in t for t in texts for word in _OF_SYNCS)

    @property
    def wants_like_for_like(self) -> bool:
        """Whether a load meets Apache Kafka with defaults that differ in their syncs."""
        return self.has_load and "kafka" in self.compare and not self.chooses_syncs

    def allow(self, settings: Mapping[str, str]) -> None:
        """Let brokers that are started here have these settings, unless the user chose others."""
        texts = tuple(f"{key}={value}" for key, value in settings.items())
        self.settings, self.kafka_settings = texts + self.settings, texts + self.kafka_settings

    def refuse_costs(self, command: str) -> None:
        if self.costs:
            raise click.UsageError(f"--costs needs a load that can be repeated, unlike {command}")


class Delayed(Shared, heading="Clusters"):
    delay_ms: float | None = option(
        type=_Delay("ms", min=0, max=_DELAY_MS_MAX),
        metavar="[ID=]MS",
        help="Delay each way between the brokers started here, such as 1 for zones or 20 for "
        "regions; 3=15 delays broker 3 alone. Proxies add it; 0 shows what they cost by "
        "themselves.",
    )


class Generated(Shared):
    """For commands that generate records for some time."""

    has_load = True

    seconds: float = option(type=Seconds(min=0.1), default=3.0, help="Length of each measurement.")
    warm_up: float = option(
        type=Seconds(min=0.0),
        default=1.0,
        help="Seconds of load before each measurement, not counted.",
    )
    first_warm_up: float | None = option(
        type=Seconds(min=0.0),
        help="Seconds of load before the first measurement of each cluster "
        "(Apache Kafka's JVMs go on until they stop compiling).  "
        "[default: 0; 8 with --compare]",
    )
    processes: int = option(
        type=WholeNumber(1, 64),
        default=1,
        help="Number of processes that generate load, if one core is not enough.",
    )
    compression: str = option(
        type=click.Choice(CODECS, case_sensitive=False),
        default="none",
    )

    def load(self, record_bytes: int) -> ProduceLoad:
        from pegel_bench.load.spec import ProduceLoad

        return ProduceLoad(
            seed=self.seed,
            record_bytes=record_bytes,
            compression=self.compression,
            seconds=self.seconds,
            warm_up=self.warm_up,
        )


class OneSize(Generated):
    record_bytes: int = option(type=RECORD_BYTES, default=100, help="Size of each value.")


class ClientChoice(Shared, heading="Clients"):
    drivers: str = option(
        "--client",
        default="raw",
        metavar=",".join(DRIVERS),
        help="Client that generates the load: raw (pre-encoded batches over plain sockets, so only "
        "the broker is measured), pegel, or librdkafka if confluent-kafka is installed.",
    )
    client_set: tuple[str, ...] = option(
        multiple=True,
        metavar="KEY=VALUE",
        help="Setting of librdkafka, such as fetch.queue.backoff.ms=10; may be repeated.",
    )

    @property
    def clients(self) -> list[str]:
        return choices(self.drivers, DRIVERS, "--client")

    @property
    def client_settings(self) -> dict[str, str]:
        return parse_settings(self.client_set, "--client-set")

    def setup(self) -> dict[str, Any]:
        settings = self.client_settings
        return super().setup() | ({"client_settings": settings} if settings else {})


def check_shared(options: Shared) -> None:
    """Raises click.UsageError: an option would be silently ignored."""
    for name in ("tls_ca", "tls_certificate", "tls_key"):
        if typed(name) and options.bootstrap is None:
            option = f"--{name.replace('_', '-')}"
            raise click.UsageError(
                f"{option} is for existing clusters (--bootstrap); use --tls here"
            )
    if (typed("login_user") or typed("token_file")) and options.bootstrap is None:
        raise click.UsageError(
            "a user is only needed for existing clusters (--bootstrap): brokers that are started "
            "here do not use authentication"
        )
    if options.bootstrap is not None:
        for name, option in (("broker_counts", "--brokers"), ("settings", "--set")):
            of_kafka = name == "broker_counts" and "kafka" in options.compare
            if given(name) and not of_kafka:
                raise click.UsageError(
                    f"{option} is for brokers that are started here, but {bootstrap_source()} "
                    f"names an existing cluster: leave {option} out, or {how_to_start_own()}"
                )
    if "kafka" not in options.compare:
        for name, option in (("kafka_settings", "--kafka-set"), ("kafka_heap", "--kafka-heap")):
            if given(name):
                raise click.UsageError(f"{option} needs --compare kafka")
        if options.costs and options.bootstrap is not None:
            raise click.UsageError(
                f"--costs needs brokers that are started here: {how_to_start_own()}"
            )


def check_comparisons(options: Shared) -> None:
    """Raises click.UsageError: --compare, --max-regression or a list of --brokers cannot work."""
    names = ["pegel" if options.bootstrap is None else "target"]
    names += [text for text in options.compare if text in _KEYWORDS]
    for text in options.compared_clusters:
        name, equals, bootstrap = text.partition("=")
        try:
            if not equals or not name:
                raise ValueError(f"{text!r} is not kafka, no-sync, NAME=HOST:PORT or a file")
            parse_bootstrap(bootstrap)
        except ValueError as error:
            raise click.BadParameter(str(error), param_hint="--compare") from None
        names.append(name)
    if len(set(names)) < len(names):
        raise click.UsageError(f"each target needs a name of its own, not {', '.join(names)}")
    if "no-sync" in options.compare and options.chooses_syncs:
        raise click.UsageError(
            "--compare no-sync compares the default syncs with none: leave out --sync, --no-sync, "
            "and the settings write.caching and flush.*"
        )
    if options.broker_counts[1:] and not options.compares_brokers:
        raise click.UsageError("this command takes one number for --brokers, not a list")
    if options.broker_counts[1:] and (options.bootstrap or options.compared_clusters):
        raise click.UsageError("a list of --brokers cannot be compared with an existing cluster")
    saved = options.saved
    if options.max_regression is None:
        return
    if saved is None:
        raise click.UsageError("--max-regression needs --compare FILE, a run that --json has saved")
    if options.rounds == 1 or all(row.round == 1 for row in saved.rows):
        raise click.UsageError(
            "a single round gets no verdict, so --max-regression needs more in both runs: give "
            "--rounds 5, also when you save a run"
        )


def check_delay(options: Shared) -> None:
    """Raises click.UsageError: the delay cannot be added, or would make a comparison unfair."""
    if options.delay_ms is None:
        return
    if options.bootstrap is not None:
        raise click.UsageError(
            f"--delay-ms is for brokers that are started here, but {bootstrap_source()} names an "
            f"existing cluster: leave --delay-ms out, or {how_to_start_own()}"
        )
    if options.brokers < 2:
        raise click.UsageError("--delay-ms is the delay between brokers: it needs at least two")
    if (distant := options.distant_broker) is not None and distant > options.brokers:
        raise click.UsageError(f"--delay-ms: the brokers are 1 to {options.brokers}, not {distant}")
    if distant is not None and typed("tls"):
        raise click.UsageError(
            "--delay-ms cannot delay one broker with --tls, which hides from the proxies who "
            "connects: leave one of the two out"
        )
    if options.replication == 1:
        raise click.UsageError(
            "--delay-ms needs --replication 2 or more: with one replica, no record goes from "
            "broker to broker"
        )
