"""Compares Pegel's clients with confluent-kafka and aiokafka, for the same work and brokers."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace
from itertools import product

import pegel
from pegel_bench.load.access import access
from pegel_bench.load.clients import IN_GROUP, WRITING
from pegel_bench.load.libraries.meter import CALL, columns
from pegel_bench.load.spec import LibraryLoad, records_in
from pegel_bench.results.goals import Against, Goal
from pegel_bench.run.bench import Bench
from pegel_bench.workloads.consume import fill

_COMPARED = ("pegel", "librdkafka")
# Waiting for each record takes as long as writing hundreds without waiting.
_WAITED_FOR = 1 / 200
_PARTITIONS = 3


def clients(
    bench: Bench,
    spec: LibraryLoad,
    doings: Sequence[str],
    records: int,
    compared: Sequence[str] = _COMPARED,
    stored_bytes: int = 500_000,
) -> None:
    """A row for each way to write or read and each client, on the first target only.

    Topics have one replica, because it is the client that is measured. What is read has been
    written in batches of up to ``stored_bytes``.

    Raises:
        PegelError.
    """
    target = bench.targets[0]
    replication, min_insync = bench.replication, bench.min_insync
    bench.replication = bench.min_insync = 1
    spec = replace(
        spec,
        bootstrap=target.bootstrap,
        partitions=_PARTITIONS,
        batch_records=records_in(stored_bytes, spec.record_bytes),
    )
    try:
        for doing in doings:
            count = max(1, int(records * _WAITED_FOR)) if doing == "send" else records
            for number in range(1, bench.rounds + 1):
                for driver in compared if number % 2 else reversed(compared):
                    if bench.interrupt.asked:
                        return
                    with bench.topic(target, _PARTITIONS) as topic:
                        one = replace(
                            spec,
                            topic=topic,
                            driver=driver,
                            method=doing.removesuffix(IN_GROUP),
                            group=topic if doing.endswith(IN_GROUP) else None,
                            records=count,
                        )
                        if doing not in WRITING and spec.lines:
                            bench.fit(target, one)  # refuses records that exceed the budget
                            _fill_with_lines(one, stored_bytes)
                        elif doing not in WRITING:
                            fill(bench, target, one, topic, count * spec.record_bytes / 1e6)
                        case: dict[str, object] = {"doing": doing, "client": driver}
                        row = bench.measure(target, one, case, "clients", number)
                        row.figures["client_cpu_us_per_record"] = (
                            row.figures["client_cpu_s"] * 1e6 / row.figures["acknowledged"]
                        )
                        bench.add(row)
    finally:
        bench.replication, bench.min_insync = replication, min_insync


def goals(doings: Sequence[str], compared: Sequence[str]) -> Iterator[Goal]:
    """Pegel's clients write faster than aiokafka, read twice as fast, and block the loop less."""
    if "aiokafka" not in compared:
        return
    ours = [client for client in compared if client.startswith("pegel")]
    for doing, client in product(doings, ours):
        goal = Goal(
            workload="clients",
            where={"doing": doing, "client": client},
            figure="records_per_s",
            bound=1.0 if doing in WRITING else 2.0,
            less=False,
            against=Against.CASE,
            over={"client": "aiokafka"},
        )
        yield goal
        if client == "pegel" and doing != "send":
            yield replace(goal, figure="standstill_ms", bound=1.0, less=True)


def _fill_with_lines(spec: LibraryLoad, batch_bytes: int) -> None:
    """Write somewhat more records than will be read. Raises PegelError."""
    keys, values = columns(spec, CALL)
    with (
        pegel.Client(spec.bootstrap, **access()) as client,
        client.producer(batch_bytes=batch_bytes) as producer,
    ):
        for _ in range(spec.records // CALL + 1):
            producer.send_many(spec.topic, values, keys=keys)
