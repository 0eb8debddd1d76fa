"""Maximum throughput, by acks mode."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from itertools import product

from pegel_bench.load.spec import ProduceLoad
from pegel_bench.run.bench import Bench

ACKS = {"0": 0, "1": 1, "all": -1}


def throughput(
    bench: Bench,
    spec: ProduceLoad,
    acks: Sequence[str],
    partitions: Sequence[int],
    drivers: Sequence[str],
) -> None:
    """A row for each driver, number of partitions and acks mode. Raises PegelError."""
    for target in bench.targets:
        first = replace(
            spec, driver="raw", acks=-1, partitions=max(partitions), bootstrap=target.bootstrap
        )
        bench.warm(target, first)
    for number, target, (driver, count, mode) in bench.turns([*product(drivers, partitions, acks)]):
        case: dict[str, object] = {"acks": mode, "partitions": count}
        if len(drivers) > 1:
            case["client"] = driver
        load = replace(spec, partitions=count, acks=ACKS[mode], driver=driver)
        bench.run(target, load, case, "throughput", number)
