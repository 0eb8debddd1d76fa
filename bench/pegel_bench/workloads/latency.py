"""Latency to the acknowledgement: open loop at a fixed rate, one at a time, or pipelined."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from itertools import product
from typing import TypeVar

from pegel_bench.load.spec import EndToEndLoad, ProduceLoad
from pegel_bench.run.bench import Bench
from pegel_bench.workloads.throughput import ACKS

_Load = TypeVar("_Load", bound=ProduceLoad)


def latency(
    bench: Bench,
    spec: ProduceLoad,
    modes: Sequence[str],
    acks: Sequence[str],
    drivers: Sequence[str],
    *,
    more_rates: Sequence[float] = (),
) -> None:
    """A row for each driver, mode and acknowledgement mode. Raises PegelError.

    acks=0 has no acknowledgement, so only an open loop measures it, with a consumer. The other
    modes then get a consumer too, so that they can be compared. The open loop runs at
    ``spec.rate``, and then at each of ``more_rates``.
    """
    for target in bench.targets:
        bench.warm(target, replace(spec, driver="raw", acks=-1, bootstrap=target.bootstrap))
    loads = [
        (mode, rate)
        for mode in modes
        for rate in ((spec.rate, *more_rates) if mode == "open" else (0.0,))
    ]
    cases = [
        (driver, mode, rate, ack)
        for driver, (mode, rate), ack in product(drivers, loads, acks)
        if ack != "0" or mode == "open"
    ]
    for number, target, (driver, mode, rate, ack) in bench.turns(cases):
        case: dict[str, object] = {"mode": _text(mode, rate, spec), "acks": ack}
        if len(drivers) > 1:
            case["client"] = driver
        load = EndToEndLoad.like(spec) if mode == "open" and "0" in acks else spec
        load = replace(paced(load, mode, rate), acks=ACKS[ack], driver=driver)
        bench.run(target, load, case, "latency", number)


def paced(load: _Load, mode: str, rate: float) -> _Load:
    """The load in the mode "open", "one" or "pipelined"; only the first has a ``rate``."""
    if mode == "one":  # one request in total: a single partition has a single connection
        load = replace(load, partitions=1, connections=1)
    return replace(load, rate=rate, in_flight=load.in_flight if mode == "pipelined" else 1)


def _text(mode: str, rate: float, spec: ProduceLoad) -> str:
    if mode == "open":
        return f"open loop {rate:,.10g}/s"
    return "one at a time" if mode == "one" else f"{spec.in_flight} deep"
