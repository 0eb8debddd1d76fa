"""Latency from the intended send time to the consumer."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from itertools import product

from pegel_bench.load.spec import EndToEndLoad, ProduceLoad, records_in
from pegel_bench.results.result import BACKLOG
from pegel_bench.run.bench import Bench
from pegel_bench.systems.targets import Target
from pegel_bench.workloads.consume import fill
from pegel_bench.workloads.throughput import ACKS

# The default of Kafka's producer.
_HISTORY_BATCH_BYTES = 16_384


def end_to_end(
    bench: Bench, spec: EndToEndLoad, acks: Sequence[str], drivers: Sequence[str]
) -> None:
    """A row for each driver and acknowledgement mode. Raises PegelError."""
    for target in bench.targets:
        first = replace(ProduceLoad.like(spec), connections=spec.producers, payload_file="")
        bench.warm(target, replace(first, bootstrap=target.bootstrap))
    rate = f"{spec.rate * spec.batch_records:,.10g}/s" if spec.rate else "unlimited"
    is_compacted = "compact" in bench.topic_config.get("cleanup.policy", "")
    for number, target, (driver, mode) in bench.turns([*product(drivers, acks)]):
        case: dict[str, object] = {"acks": mode, "rate": rate}
        if len(drivers) > 1:
            case["client"] = driver
        load = replace(spec, acks=ACKS[mode], driver=driver, is_compacted=is_compacted)
        if load.backlog_bytes:
            _with_backlog(bench, target, load, case, number)
        else:
            bench.run(target, load, case, "end-to-end", number)


def _with_backlog(
    bench: Bench, target: Target, spec: EndToEndLoad, case: dict[str, object], number: int
) -> None:
    records = records_in(spec.batch_bytes or _HISTORY_BATCH_BYTES, spec.record_bytes)
    history = replace(spec, batch_records=records, in_flight=5, connections=1, keys=0)
    with bench.topic(target, spec.partitions) as topic:
        fill(bench, target, history, topic, spec.backlog_bytes / 1e6)
        if not bench.interrupt.asked:
            placed = replace(spec, bootstrap=target.bootstrap, topic=topic)
            bench.add(bench.measure(target, placed, case, BACKLOG, number))
