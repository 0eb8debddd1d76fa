"""Latency from the intended send time to the consumer."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from itertools import product

from pegel_bench.load.spec import EndToEndLoad, ProduceLoad
from pegel_bench.run.bench import Bench
from pegel_bench.workloads.throughput import ACKS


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
        bench.run(target, load, case, "end-to-end", number)
