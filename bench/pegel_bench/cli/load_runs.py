"""Measures each combination of a plan's sizes, partitions, modes and rates."""

from __future__ import annotations

import math
from collections.abc import Iterator, Sequence
from dataclasses import replace
from itertools import product

from pegel_bench.cli.load_options import UNLIMITED
from pegel_bench.cli.load_plan import LoadPlan
from pegel_bench.load.spec import EndToEndLoad, ProduceLoad, records_in
from pegel_bench.run.bench import Bench
from pegel_bench.shared.options import given
from pegel_bench.shared.rates import BytesPerSecond, per_second
from pegel_bench.workloads.end_to_end import end_to_end
from pegel_bench.workloads.highest_rate import highest_rate
from pegel_bench.workloads.latency import latency, paced
from pegel_bench.workloads.throughput import throughput

# At higher rates, `throughput` hands Pegel's client several records in each call.
_CALLS_PER_SECOND_MAX = 1000


class LoadRuns:
    def __init__(self, plan: LoadPlan) -> None:
        self._plan, self._options = plan, plan.options
        # Those of the loads that are being measured.
        self._codec, self._linger_ms = "none", 0.0

    def setup(self) -> dict[str, object]:
        """The report's set-up, in which a list of one number is that number."""
        options = self._options
        setup = options.setup()
        lists: dict[str, Sequence[float]] = {"record_bytes": options.record_bytes}
        lists["linger_ms"] = options.linger_ms
        if any(isinstance(rate, BytesPerSecond) for rate in self._plan.rates):
            setup["rate"], lists["rate_bytes_per_s"] = None, self._plan.rates
        elif options.rate:
            lists["rate"] = options.rate
        if self._plan.preset != "throughput":
            lists["partitions"] = options.partition_counts
        is_open = "open" in self._plan.modes and not self._plan.has_two_loads
        lists["batch_records"] = [
            self._load(size, 1, is_open=is_open).batch_records for size in options.record_bytes
        ]
        if self._plan.preset != "throughput":
            lists["batch_records"] = list(dict.fromkeys(lists["batch_records"]))
        setup |= {name: each if len(each) > 1 else each[0] for name, each in lists.items()}
        return setup | {"preset": self._plan.preset}

    def measure(self, bench: Bench) -> None:
        """Raises PegelError."""
        options, counts = self._options, self._options.partition_counts
        codecs = options.compression.split(",")
        sizes, lingers = options.record_bytes, options.linger_ms
        for size, self._codec, self._linger_ms in product(sizes, codecs, lingers):
            of_size = _label("record bytes", size, sizes)
            of_size |= _label("compression", self._codec, codecs)
            of_size |= _label("linger ms", f"{self._linger_ms:g}", lingers)
            if self._plan.preset in {"acks", "throughput"} and not options.find_rate:
                self._throughput(bench, size, of_size)
            for count, modes in self._modes_by_partitions():
                labels = of_size | _label("partitions", count, counts)
                if options.find_rate:
                    self._search(bench, self._load(size, count, is_open=True), labels)
                elif self._plan.preset == "end-to-end":
                    self._end_to_end(bench, size, count, modes, labels)
                elif self._plan.preset != "throughput":
                    self._latency(bench, size, count, modes, labels)

    def _throughput(self, bench: Bench, size: int, labels: dict[str, object]) -> None:
        modes = ["pipelined"] if self._plan.has_two_loads else self._plan.modes
        for mode, rate in self._paces(modes, size):
            load = self._load(size, 1, is_open=bool(rate))
            if mode == "pipelined" and not self._plan.times_full_load:
                load.times_requests = False
            if rate and self._plan.client_forms_batches:
                load.batch_records = math.ceil(rate / _CALLS_PER_SECOND_MAX)
            bench.context = labels | _label("mode", mode, modes)
            if "open" in modes:
                bench.context["rate"] = f"{rate:,.10g}/s" if rate else "unlimited"
            load = paced(load, mode, rate / load.batch_records)
            counts = [1] if mode == "one" else self._options.partition_counts
            throughput(bench, load, self._plan.acks, counts, self._plan.clients)

    def _latency(
        self, bench: Bench, size: int, count: int, modes: list[str], labels: dict[str, object]
    ) -> None:
        load, acks = self._load(size, count, is_open="open" in modes), self._plan.acks
        closed = [mode for mode in modes if mode != "open"]
        full_batch = self._load(size, count, is_open=False).batch_records
        if self._plan.has_two_loads:
            load = replace(load, batch_records=1, records=0)
            acks = [mode for mode in acks if mode != "0"]
        elif closed and load.batch_records != full_batch:  # only the open loop leaves it unfilled
            for some in (["open"], closed):
                self._latency(bench, size, count, some, labels)
            return
        load.rate, *more_rates = self._rates(size * load.batch_records) or [UNLIMITED]
        if acks and modes:
            bench.context = labels
            latency(bench, load, modes, acks, self._plan.clients, more_rates=more_rates)

    def _end_to_end(
        self, bench: Bench, size: int, count: int, modes: list[str], labels: dict[str, object]
    ) -> None:
        for mode, rate in self._paces(modes, size):
            load = EndToEndLoad.like(self._load(size, count, is_open=bool(rate)))
            bench.context = labels | _label("mode", mode, self._plan.modes)
            load = paced(load, mode, rate / load.batch_records)
            load.backlog_bytes = self._options.backlog or 0
            end_to_end(bench, load, self._plan.acks, self._plan.clients)

    def _search(self, bench: Bench, load: ProduceLoad, labels: dict[str, object]) -> None:
        limit_ms, counts_requests = self._options.max_p99_ms, self._plan.preset == "latency"
        (load.rate,) = self._rates(
            load.record_bytes * (load.batch_records if counts_requests else 1)
        )
        assert limit_ms is not None
        if given("rate") and not counts_requests:
            load.rate /= load.batch_records
        to_consumer = self._plan.preset == "end-to-end"
        for client in self._plan.clients:
            bench.context = labels | _label("client", client, self._plan.clients)
            one = replace(load, driver=client)
            highest_rate(bench, one, self._plan.acks, limit_ms, to_consumer=to_consumer)

    def _modes_by_partitions(self) -> list[tuple[int, list[str]]]:
        counts = self._options.partition_counts
        if len(counts) == 1 or "one" not in self._plan.modes:
            return [(count, self._plan.modes) for count in counts]
        # The mode "one" always has a single partition.
        others = [mode for mode in self._plan.modes if mode != "one"]
        return [(1, ["one"]), *((count, others) for count in counts)]

    def _paces(self, modes: Sequence[str], size: int) -> Iterator[tuple[str, float]]:
        for mode in modes:
            yield from product([mode], self._rates(size) if mode == "open" else [UNLIMITED])

    def _rates(self, size: int) -> list[float]:
        """Convert the fixed rates to records or requests a second, each of ``size`` bytes."""
        return [per_second(rate, size) for rate in self._plan.rates]

    def _load(self, size: int, partitions: int, *, is_open: bool) -> ProduceLoad:
        options = self._options
        load = replace(
            options.load(size),
            partitions=partitions,
            compression=self._codec,
            batch_records=options.batch_records or 1,
            in_flight=options.in_flight or 0,
            connections=options.connections,
            producers=options.producers,
            records=options.records or 0,
            keys=options.keys,
            linger_ms=self._linger_ms,
            times_requests=True,
            json_values=options.payload == "json",
            payload_file=options.payload_file or "",
            longest_value_bytes=self._plan.longest_value_bytes,
        )
        if options.batch_bytes and (given("batch_bytes") or not options.find_rate):
            load.batch_bytes = options.batch_bytes
            if not (is_open and self._plan.client_forms_batches):
                load.batch_records = records_in(options.batch_bytes, size)
        if given("linger_ms"):
            load.client_settings["linger.ms"] = f"{self._linger_ms:g}"
        if given("batch_records"):
            load.client_settings["batch.num.messages"] = str(options.batch_records)
        load.client_settings |= options.client_settings
        if not self._plan.has_consumers:
            return load
        return replace(
            EndToEndLoad.like(load),
            groups=options.groups,
            members=options.members,
            is_compacted=self._plan.is_compacted,
        )


def _label(name: str, value: object, values: Sequence[object]) -> dict[str, object]:
    """Rows name a value only if the run compares several."""
    return {name: value} if len(values) > 1 else {}
