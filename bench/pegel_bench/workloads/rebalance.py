"""One more member joins a consumer group: what moves, who has to wait, and for how long."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from pegel_bench.bench import Bench
from pegel_bench.load.spec import LoadSpec
from pegel_bench.workloads.consume import check_filled

PROTOCOLS = ("classic", "consumer")


def rebalance(bench: Bench, spec: LoadSpec, protocols: Sequence[str]) -> None:
    """A row for each protocol. Raises PegelError."""
    for target in bench.targets:
        bench.warm(target, replace(spec, bootstrap=target.bootstrap))
    for protocol in protocols:
        case: dict[str, object] = {"protocol": protocol}
        for number, target in bench.turns():
            with bench.topic(target, spec.partitions) as topic:
                one = replace(
                    spec,
                    kind="rebalance",
                    driver="pegel",
                    bootstrap=target.bootstrap,
                    topic=topic,
                    group=topic,
                    doing=protocol,
                )
                # The first record of a partition creates its files.
                first = replace(
                    one,
                    kind="produce",
                    driver="raw",
                    connections=1,
                    warm_up=0.0,
                    drain=300.0,
                    rate=1_000_000.0,
                    seconds=spec.partitions / 1_000_000.0,
                )
                check_filled(
                    target, bench.load(target, first, "a record to each partition", measured=False)
                )
                bench.add(bench.measure(target, one, dict(case), "rebalance", number))
