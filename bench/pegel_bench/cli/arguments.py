"""Turns the options of a command into the description of its load."""

from __future__ import annotations

import math
from collections.abc import Callable
from typing import Any

import click

from pegel_bench.options import (
    DRIVERS,
    F,
    check_drivers,
    given,
)
from pegel_tools.cli.options import parse_settings

_SHARED = (
    "bootstrap", "compare", "brokers", "replication", "min_insync", "topic_config", "settings",
    "kafka_settings", "kafka_heap", "rounds", "seed", "as_json", "costs", "csv_file", "html_file",
    "prometheus", "budget", "timeout", "sync",
)  # fmt: skip
ACKS = ("0", "1", "all")
# librdkafka does not report the time of a single request, so latencies use the other two.
TIMED_DRIVERS = DRIVERS[:2]


def client_option(*drivers: str) -> Callable[[F], F]:
    about = (
        "Client that generates the load: raw (pre-encoded batches over plain sockets, so only "
        "the broker is measured), pegel"
    )
    if "librdkafka" in drivers:
        about += ", or librdkafka if confluent-kafka is installed"
    return click.option(
        "--client",
        "drivers",
        default="raw",
        show_default=True,
        metavar=",".join(drivers),
        help=about + ".",
    )


def split_options(options: dict[str, Any]) -> tuple[dict[str, Any], dict[str, Any]]:
    shared = {name: options.pop(name) for name in _SHARED}
    return shared, options


def load_spec(setup: dict[str, Any], seed: int, kind: Any = None, **more: Any) -> Any:
    from pegel_bench.load.spec import ProduceLoad

    names = ("record_bytes", "compression", "seconds", "warm_up")
    fields = {name: setup[name] for name in names if name in setup}
    return (kind or ProduceLoad)(seed=seed, **(fields | more))


def client_settings_of(
    setup: dict[str, Any], drivers: list[str], *, reads: bool = False
) -> dict[str, str]:
    """From ``--client-set``; also stored in ``setup``, for the report."""
    settings: dict[str, str] = parse_settings(setup.pop("client_set"), "--client-set")
    check_drivers(drivers, settings, reads=reads)
    if settings:
        setup["client_settings"] = settings
    return settings


def read_payloads(setup: dict[str, Any]) -> tuple[int, str]:
    """Take ``--record-bytes`` from the lines of ``--payload-file``, if that is given.

    Returns:
        The length of the longest line, and a description for the user; 0 and "" without a file.

    Raises:
        click.UsageError.
    """
    from pegel.errors import PegelError
    from pegel_bench.load.payloads import payloads_in

    if not (path := setup["payload_file"]):
        return 0, ""
    if given("record_bytes"):
        raise click.UsageError("give either --payload-file or --record-bytes")
    try:
        sizes = [len(line) for line in payloads_in(path)]
    except (PegelError, OSError) as error:
        raise click.BadParameter(str(error), param_hint="--payload-file") from None
    mean = math.ceil(sum(sizes) / len(sizes))
    setup["record_bytes"] = [mean]
    return max(sizes), f"values from {path}: {len(sizes):,}, with {mean:,} bytes on average"


def payload_file_option(function: F) -> F:
    return click.option(
        "--payload-file",
        type=click.Path(exists=True, dir_okay=False),
        help="Each value is a random line of this file.",
    )(function)


def refuse_costs(shared: dict[str, Any], command: str) -> None:
    if shared["costs"]:
        raise click.UsageError(f"--costs needs a load that can be repeated, unlike {command}")


def check_processes(processes: int, partitions: int) -> None:
    if processes > partitions:
        raise click.BadParameter(
            f"each load generator has partitions of its own: {processes} of them need as many "
            f"partitions, not {partitions}",
            param_hint="--processes",
        )
