"""Transactions: commits per second, latency, and the speed of reading their records."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import ExitStack
from dataclasses import replace
from itertools import product

from pegel_bench.load.spec import ConsumeLoad, TransactionLoad
from pegel_bench.run.bench import Bench
from pegel_bench.workloads.consume import check_filled

# For the topic that is read: each partition has a marker after this many records.
_FILLED_BY, _RECORDS_EACH = 10, 500


def transactions(
    bench: Bench, spec: TransactionLoad, records: Sequence[int], producers: Sequence[int]
) -> None:
    """A row for each number of records per transaction, and of producers. Raises PegelError."""
    for target in bench.targets:
        bench.warm(target, replace(spec, bootstrap=target.bootstrap, batch_records=records[0]))
    for number, target, (count, size) in bench.turns([*product(producers, records)]):
        case = {"producers": count, "records each": size}
        load = replace(spec, batch_records=size, producers=count)
        bench.run(target, load, case, "transactions", number)


def read_transactions(bench: Bench, spec: TransactionLoad, megabytes: float) -> None:
    """Fill a topic in transactions, then read it with and without read_committed.

    Raises:
        PegelError.
    """
    with ExitStack() as stack:
        topics: dict[str, str] = {}
        for target in bench.targets:
            topic = topics[target.name] = stack.enter_context(bench.topic(target, spec.partitions))
            one = replace(
                spec,
                bootstrap=target.bootstrap,
                topic=topic,
                batch_records=_RECORDS_EACH,
                producers=_FILLED_BY,
                warm_up=0.0,
                seconds=120.0,
                max_bytes=int(megabytes * 1e6),
            )
            doing = f"filling the topic with {megabytes:g} MB in transactions"
            check_filled(target, bench.load(target, one, doing, measured=False))
        for number, target, committed in bench.turns((False, True)):
            case: dict[str, object] = {"isolation": f"read_{'un' * (not committed)}committed"}
            reading = replace(
                ConsumeLoad.like(spec),
                bootstrap=target.bootstrap,
                topic=topics[target.name],
                committed=committed,
            )
            bench.add(bench.measure(target, reading, case, "consume", number))
