"""Maximum throughput, by acks mode."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from itertools import product

from pegel_bench.load.spec import ProduceLoad
from pegel_bench.run.bench import Bench
from pegel_bench.run.warm_memory import warm_memory

ACKS = {"0": 0, "1": 1, "all": -1}
# Generous rates at which the leaders of one small machine accept records.
_BYTES_PER_SECOND, _BATCHES_PER_SECOND = 700_000_000, 15_000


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
    cases = [*product(drivers, partitions, acks)]
    size = _cached_bytes(bench, spec)
    with warm_memory(size, bench.watcher.say, lambda: bench.interrupt.asked) as fill_memory:
        for number, target, (driver, count, mode) in bench.turns(cases):
            case: dict[str, object] = {"acks": mode, "partitions": count}
            if len(drivers) > 1:
                case["client"] = driver
            load = replace(spec, partitions=count, acks=ACKS[mode], driver=driver)
            fill_memory()
            bench.run(target, load, case, "throughput", number)


def _cached_bytes(bench: Bench, spec: ProduceLoad) -> int:
    """About how much one measurement adds to the page cache, if the brokers were started here."""
    if spec.rate or all(target.cluster is None for target in bench.targets):
        return 0
    if spec.records:
        return spec.records * spec.record_bytes * bench.replication
    batch_bytes = spec.batch_records * spec.record_bytes
    rate = min(_BYTES_PER_SECOND, _BATCHES_PER_SECOND * batch_bytes)
    return int(rate * (spec.warm_up + spec.seconds)) * bench.replication
