"""One more member joins a consumer group: what moves, who has to wait, and for how long."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from pegel_bench.load.spec import ProduceLoad, RebalanceLoad
from pegel_bench.run.bench import Bench
from pegel_bench.workloads.consume import write_to_each

PROTOCOLS = ("classic", "consumer")
_FIRST_RECORDS_TIMEOUT = 300.0


def rebalance(bench: Bench, spec: RebalanceLoad, protocols: Sequence[str]) -> None:
    """A row for each protocol. Raises PegelError."""
    first = replace(ProduceLoad.like(spec), connections=spec.members)
    for target in bench.targets:
        bench.warm(target, replace(first, bootstrap=target.bootstrap))
    for number, target, protocol in bench.turns(protocols):
        case: dict[str, object] = {"protocol": protocol}
        with bench.topic(target, spec.partitions) as topic:
            one = replace(
                spec,
                bootstrap=target.bootstrap,
                topic=topic,
                protocol="consumer" if protocol == "consumer" else "classic",
            )
            write_to_each(bench, target, one, _FIRST_RECORDS_TIMEOUT)
            bench.add(bench.measure(target, one, case, "rebalance", number))
