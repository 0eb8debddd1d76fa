"""The one set of options that describes a load. Each preset gives them defaults of its own."""

from __future__ import annotations

import re
from collections.abc import Callable
from typing import Any

import click

from pegel_bench.cli.arguments import option
from pegel_bench.cli.kafka_options import PRODUCER_SETTINGS
from pegel_bench.cli.shared import CODECS, RECORD_BYTES, ClientChoice, Delayed, Generated, Shared
from pegel_bench.cli.units import Bytes
from pegel_bench.shared.options import Amount, ListOf, numbers
from pegel_bench.shared.rates import Rate
from pegel_tools.cli.shared.command_config import ProducerConfig
from pegel_tools.cli.shared.value_types import WholeNumber

# A search takes about ten steps for each mode, so they are shorter than other measurements.
STEP_SECONDS, STEP_WARM_UP = 2.0, 0.5
UNLIMITED = 0.0
RATE_MIN = 0.1


class _Rate(Rate):
    def convert(
        self, value: Any, param: click.Parameter | None, ctx: click.Context | None
    ) -> float:
        return UNLIMITED if value in {"-1", "-1.0"} else super().convert(value, param, ctx)


class _RecordRate(Rate):
    def convert(
        self, value: Any, param: click.Parameter | None, ctx: click.Context | None
    ) -> float:
        return super().convert(re.sub(r"(?i)records/s\s*$", "", str(value)), param, ctx)


# Before Click 8.2, Choice takes no type argument.
class _Codecs(click.Choice):  # type: ignore[type-arg]
    """A list of codecs. It stays one text, as ``--acks`` does."""

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> str:
        one = super().convert
        return ",".join(dict.fromkeys(one(name.strip(), param, ctx) for name in value.split(",")))


class _Records(Shared, heading="Records and batches"):
    record_bytes: list[int] = option(
        type=ListOf(RECORD_BYTES, has_units=True),
        default=100,
        metavar="N,…",
        help="Sizes of the values.",
    )
    payload: str = option(
        type=click.Choice(["random", "json"]),
        default="random",
        help="Generated values: half random bytes and half text, or JSON events whose sizes vary "
        "by a quarter around --record-bytes.",
    )
    payload_file: str | None = option(
        type=click.Path(exists=True, dir_okay=False),
        help="Each value is a random record of this file, which is read as by `pegel produce`.",
    )
    keys: int = option(
        type=WholeNumber(0, 10**18),
        default=0,
        help="Number of different keys, chosen at random; 0: none.",
    )
    batch_bytes: int | None = option(
        type=Bytes(min=1),
        help="Size of each batch. At a fixed rate, this is only a limit: Pegel's client sends "
        "what has arrived within --linger-ms.",
    )
    batch_records: int | None = option(
        type=WholeNumber(min=1), help="Records that are sent together, instead of --batch-bytes."
    )
    linger_ms: list[float] = option(
        type=ListOf(Amount("ms", min=0, max=10_000), has_units=True),
        default=0.0,
        metavar="MS,…",
        help="How long a producer waits to fill a batch. For the throughput under full load, "
        "librdkafka's default is 5.",
    )


class _Clients(ClientChoice, heading="Clients"):
    producers: int = option(
        type=WholeNumber(1, 1000), default=1, help="Producers, each with its own connections."
    )
    connections: int = option(
        type=WholeNumber(1, 10_000),
        default=1,
        help="Connections to each leader. Pegel's client has one, and multiplies --in-flight.",
    )
    in_flight: int | None = option(
        type=WholeNumber(1, 1000), help="Requests in flight per connection, if pipelined."
    )
    groups: int = option(
        type=WholeNumber(0, 1000),
        default=0,
        help="Consumer groups, which all read and commit every record.",
    )
    members: int = option(type=WholeNumber(1, 1000), default=1, help="Consumers in each group.")

    @classmethod
    def add_untyped(cls, function: Callable[..., None]) -> Callable[..., None]:
        return click.option(
            "--producer-config",
            cls=ProducerConfig,
            options=PRODUCER_SETTINGS,
            alternatives={"batch_bytes": "batch_records"},
            help=f"Like --command-config, and also takes {', '.join(PRODUCER_SETTINGS)} from the "
            "file, which need not name a cluster.",
        )(super().add_untyped(function))


class _Limits(Shared, heading="Limits"):
    max_p99_ms: float | None = option(
        type=Amount("ms", min=0, min_open=True),
        metavar="MS",
        help="Exit with code 3 if the 99th percentile of a mode's latency is higher.",
    )
    find_rate: bool = option(
        is_flag=True,
        help="Find the highest rate that each mode sustains within --max-p99-ms. The search "
        f"begins at --rate, and each step lasts {STEP_SECONDS:g} s unless you give --seconds.",
    )
    min_mb_per_s: float | None = option(
        type=Amount("MB/s", min=0, min_open=True),
        metavar="MB/S",
        help="Exit with code 3 if a mode has a lower throughput.",
    )
    min_records_per_s: float | None = option(
        type=_RecordRate(min=0, min_open=True, without_bytes="use --min-mb-per-s"),
        metavar="N",
        help="Exit with code 3 if a mode writes fewer records.",
    )


class LoadOptions(Generated, _Records, _Clients, _Limits, Delayed):
    compares_brokers = True
    backlog: int | None = None

    acks: str = option(default="0,1,all", metavar="0,1,all", help="Values of acks to measure.")
    compression: str = option(
        type=_Codecs(CODECS, case_sensitive=False),
        default="none",
        metavar="CODEC,…",
        help="Codecs to measure: none, gzip, snappy, lz4 or zstd.",
    )
    partitions: str = option(type=str, default=3, metavar="N,…", help="Numbers of partitions.")
    rate: list[float] | None = option(
        type=ListOf(_Rate(min=RATE_MIN), has_units=True),
        metavar="RATE,…",
        help="Records per second of all producers together, such as 500 or 10k; `latency` counts "
        "requests. 5MB/s counts the bytes of the values. -1 is as fast as possible.",
    )
    modes: str = option(
        "--mode",
        default="open",
        metavar="MODE,…",
        help="open: send at --rate, whatever happens. one: send the next request after the "
        "response, to one partition. pipelined: keep --in-flight requests in flight.",
    )
    details: bool = option(is_flag=True, help="Always print tables with all figures, not bars.")
    records: int | None = option(
        type=WholeNumber(min=1),
        help="End after this many records, instead of --seconds. Only a fixed rate then has a "
        "warm-up.",
    )

    @property
    def partition_counts(self) -> list[int]:
        return numbers(self.partitions, "--partitions")


class EndToEndOptions(LoadOptions):
    backlog: int | None = option(
        type=Bytes(min=1),
        metavar="SIZE",
        help="First write this much history, such as 2GB. After --seconds, a new group reads it "
        "while the load goes on, until that group has caught up.",
    )
