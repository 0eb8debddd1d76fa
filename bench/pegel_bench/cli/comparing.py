"""Options of the commands that compare ack modes: lists, the delay, limits and the search."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING, Any

import click

from pegel_bench.options import F, ListOf, bootstrap_source, given, how_to_start_own
from pegel_tools.cli.login import with_options
from pegel_tools.cli.value_types import Number

if TYPE_CHECKING:
    from pegel_bench.bench import Bench

LIMITS = ("max_p99_ms", "min_mb_per_s", "min_records_per_s")
# A search takes about ten steps for each mode, so they are shorter than other measurements.
_STEP_SECONDS, _STEP_WARM_UP = 2.0, 0.5
# As between continents; the brokers' default timeouts are not meant for more.
_DELAY_MS_MAX = 100


class _Amount(Number):
    """A number, which may end with the unit that the option's name has."""

    def __init__(self, unit: str, **limits: Any) -> None:
        super().__init__(**limits)
        self.name, self._unit = f"number of {unit}", unit.lower()

    def convert(
        self, value: Any, param: click.Parameter | None, ctx: click.Context | None
    ) -> float:
        return super().convert(str(value).lower().strip().removesuffix(self._unit), param, ctx)


def rates_option(default: float, about: str) -> Callable[[F], F]:
    return click.option(
        "--rate",
        type=ListOf(Number(min=0.1)),
        default=default,
        show_default=True,
        metavar="N,…",
        help=f"{about}; a list such as 200,2000 compares several rates.",
    )


def delay_option(function: F) -> F:
    return click.option(
        "--delay-ms",
        type=_Amount("ms", min=0, max=_DELAY_MS_MAX),
        metavar="MS",
        help="Delay each way between the brokers started here, such as 1 for zones or 20 for "
        "regions. Proxies add it; 0 shows what they cost by themselves.",
    )(function)


def throughput_limits(function: F) -> F:
    return with_options(
        function,
        click.option(
            "--min-mb-per-s",
            type=_Amount("MB/s", min=0, min_open=True),
            metavar="MB/S",
            help="Exit with code 3 if a mode has a lower throughput.",
        ),
        click.option(
            "--min-records-per-s",
            type=_Amount("records/s", min=0, min_open=True),
            metavar="N",
            help="Exit with code 3 if a mode writes fewer records.",
        ),
    )


def latency_limits(function: F) -> F:
    return with_options(
        function,
        click.option(
            "--max-p99-ms",
            type=_Amount("ms", min=0, min_open=True),
            metavar="MS",
            help="Exit with code 3 if the 99th percentile of a mode's latency is higher.",
        ),
        click.option(
            "--find-rate",
            is_flag=True,
            help="Find the highest rate that each mode sustains within --max-p99-ms. The search "
            f"begins at --rate, and each step lasts {_STEP_SECONDS:g} s unless you give --seconds.",
        ),
    )


def check_delay(shared: dict[str, Any], setup: dict[str, Any]) -> None:
    """Raises click.UsageError: the delay cannot be added, or would make a comparison unfair."""
    if setup.get("delay_ms") is None:
        return
    if shared["bootstrap"] is not None:
        raise click.UsageError(
            f"--delay-ms is for brokers that are started here, but {bootstrap_source()} names an "
            f"existing cluster: leave --delay-ms out, or {how_to_start_own()}"
        )
    if "kafka" in shared["compare"]:
        raise click.UsageError(
            "--delay-ms would delay only Pegel's brokers: it cannot be used with --compare kafka"
        )
    if shared["brokers"] < 2:
        raise click.UsageError("--delay-ms is the delay between brokers: it needs at least two")
    if shared["replication"] == 1:
        raise click.UsageError(
            "--delay-ms needs --replication 2 or more: with one replica, no record goes from "
            "broker to broker"
        )


class Lists:
    """The record sizes and rates of a run.

    Creating this leaves a single value in ``setup`` as a number, and several as a list.
    """

    def __init__(self, setup: dict[str, Any]) -> None:
        self.sizes: list[int] = setup["record_bytes"]
        self.rates: list[float] = setup.get("rate", [])
        for name in ("record_bytes", "rate"):
            if len(setup.get(name, ())) == 1:
                (setup[name],) = setup[name]

    def each_size(self, bench: Bench) -> Iterator[int]:
        """Yield the sizes. If there are several, each row is labelled with the current one."""
        for size in self.sizes:
            bench.context = {"record bytes": size} if len(self.sizes) > 1 else {}
            yield size


def prepare_search(shared: dict[str, Any], setup: dict[str, Any]) -> None:
    """Choose the defaults of ``--find-rate``, if it is given. Raises click.UsageError."""
    if not setup["find_rate"]:
        return
    if setup["max_p99_ms"] is None:
        raise click.UsageError("--find-rate needs a limit, such as --max-p99-ms 50")
    if isinstance(setup["rate"], list):
        raise click.UsageError("--find-rate chooses the rates itself: give one --rate to begin at")
    if shared["costs"]:
        raise click.UsageError("--costs needs a fixed load: it cannot be used with --find-rate")
    shared.setdefault("at_a_glance", True)
    defaults = {"seconds": _STEP_SECONDS, "warm_up": _STEP_WARM_UP}
    setup |= {name: seconds for name, seconds in defaults.items() if not given(name)}
