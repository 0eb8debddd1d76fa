"""Checks the options of a load against each other, and chooses its modes and its client."""

from __future__ import annotations

import math
from collections.abc import Iterator
from typing import Literal

import click

from pegel.errors import PegelError
from pegel_bench.cli.arguments import flag_of
from pegel_bench.cli.kafka_options import PRODUCER_SETTINGS
from pegel_bench.cli.load_options import (
    RATE_MIN,
    STEP_SECONDS,
    STEP_WARM_UP,
    UNLIMITED,
    LoadOptions,
)
from pegel_bench.load.payloads import payloads_in
from pegel_bench.load.spec import records_in
from pegel_bench.load.values import JSON_BYTES_MIN
from pegel_bench.shared.options import ACKS, check_drivers, check_processes, choices, given
from pegel_bench.shared.rates import BytesPerSecond, check_rate, per_second
from pegel_tools.cli.shared.command_config import chosen_properties

Preset = Literal["acks", "throughput", "latency", "end-to-end"]

_NOT_RAW = ("records", "producers", "keys", "groups", "linger_ms", "backlog")
_NOT_LIBRDKAFKA = ("producers", "keys", "groups", "backlog")
_BYTES_IN_FLIGHT = ("batch_bytes", "batch_records", "in_flight", "connections")
_ALTERNATIVES = (
    ("payload", "payload_file"),
    ("payload_file", "record_bytes"),
    ("batch_bytes", "batch_records"),
    ("find_rate", "records"),
    ("backlog", "records"),
    ("backlog", "find_rate"),
    ("backlog", "costs"),
)
# Where a search begins if the preset has no rate.
_FIRST_RATE = 200.0
_BACKLOG_BYTES_MIN = 1_000_000


class LoadPlan:
    """What a command will measure. Its choices are also stored in the options, for the report.

    ``acks`` measures two loads: the batches, ``--in-flight`` and ``--records`` are those of its
    throughput, and the rates and modes are those of its latency.

    Attributes:
        about: lines that tell the user what was chosen.

    Raises:
        click.UsageError: the options contradict each other.
    """

    def __init__(self, preset: Preset, options: LoadOptions) -> None:
        self.preset, self.options = preset, options
        self.about: list[str] = []
        for one, other in _ALTERNATIVES:
            if given(one) and given(other):
                raise click.UsageError(f"give either {flag_of(one)} or {flag_of(other)}")
        if given("batch_bytes"):
            options.batch_records = None
        elif given("batch_records"):
            options.batch_bytes = None
        if options.find_rate:
            self._prepare_search()
        self.acks = choices(options.acks, ACKS, "--acks")
        self.has_two_loads = preset == "acks" and not options.find_rate
        self.is_compacted = "compact" in options.topic_settings.get("cleanup.policy", "")
        self.modes = self._choose_modes()
        self.rates = [rate for rate in options.rate or () if rate != UNLIMITED]
        self.longest_value_bytes = self._read_payloads()
        self.clients = self._choose_clients()
        self._check_modes()
        self._check_effects()
        self._check_counts()
        if options.backlog:
            self._check_backlog(options.backlog)
        self._check_byte_rates()
        self._check_pace()
        self.about += self._effects_on_batches()
        if options.delay_ms and "all" in self.acks:
            self.about += self._effects_of_delay()
        has_bars = options.find_rate or (preset == "acks" and self.modes == ["open"])
        options.at_a_glance = has_bars and not options.details

    # -- choosing

    def _prepare_search(self) -> None:
        options = self.options
        options.rate = options.rate or [_FIRST_RATE]
        if options.max_p99_ms is None:
            raise click.UsageError("--find-rate needs a limit, such as --max-p99-ms 50")
        if len(options.rate) > 1 or UNLIMITED in options.rate:
            raise click.UsageError(
                "--find-rate chooses the rates itself: give one --rate to begin at"
            )
        if options.costs:
            raise click.UsageError("--costs needs a fixed load: it cannot be used with --find-rate")
        if not given("seconds"):
            options.seconds = STEP_SECONDS
        if not given("warm_up"):
            options.warm_up = STEP_WARM_UP

    def _choose_modes(self) -> list[str]:
        options = self.options
        if not given("modes"):
            if self.preset == "end-to-end" and options.records and not given("rate"):
                options.rate = [UNLIMITED]
                self.about.append(
                    "without --rate, --records are sent at once, so latencies include the backlog"
                )
            rates = options.rate or [UNLIMITED]
            if UNLIMITED in rates:
                options.modes = "open,pipelined" if any(rates) else "pipelined"
            elif self.preset != "latency" or len(rates) > 1 or self._needs_open_loop:
                options.modes = "open"
            elif self._is_parallel:
                options.modes = "open,pipelined"
        return choices(options.modes, ("open", "one", "pipelined"), "--mode")

    @property
    def _needs_open_loop(self) -> str:
        """The option that adds a consumer to a fixed rate, or ""."""
        if self.options.find_rate:
            return "--find-rate"
        return "--acks 0" if self.preset == "latency" and "0" in self.acks else ""

    @property
    def _is_parallel(self) -> bool:
        options = self.options
        # A process without a partition stays idle with Pegel's client, unless it owes records.
        processes = 1 if options.drivers == "pegel" and not options.records else options.processes
        return max(options.producers, options.members, processes) > 1

    @property
    def has_consumers(self) -> bool:
        # Only a consumer can tell records that compaction has removed from lost ones.
        return self.preset == "end-to-end" or bool(self.options.groups) or self.is_compacted

    @property
    def times_full_load(self) -> bool:
        """Whether librdkafka needs a report for each record of a throughput, which slows it."""
        has_limit = self.preset == "throughput" and self.options.max_p99_ms is not None
        return has_limit or self.options.find_rate

    @property
    def client_forms_batches(self) -> bool:
        """Whether, in a load with a fixed rate, the client groups records into batches itself.

        The raw client sends only full batches. In a run that includes it, so do all clients.
        """
        return "raw" not in self.clients and not given("batch_records")

    def _read_payloads(self) -> int:
        """Take the size of the records from the payload file; return its longest line's, or 0."""
        options = self.options
        if options.payload == "json" and min(options.record_bytes) < JSON_BYTES_MIN:
            raise click.UsageError(
                f"--payload json needs --record-bytes of at least {JSON_BYTES_MIN}"
            )
        if not (path := options.payload_file):
            return 0
        try:
            sizes = [len(line) for line in payloads_in(path)]
        except (PegelError, OSError) as error:
            raise click.BadParameter(str(error), param_hint="--payload-file") from None
        mean = math.ceil(sum(sizes) / len(sizes))
        options.record_bytes = [mean]
        self.about.append(f"values from {path}: {len(sizes):,}, with {mean:,} bytes on average")
        return max(sizes)

    def _choose_clients(self) -> list[str]:
        options = self.options
        beyond_raw = [flag_of(name) for name in _NOT_RAW if given(name)]
        if self.preset == "end-to-end" and self.modes != ["open"]:
            beyond_raw.append("a consumer without a fixed rate")
        reasons = ["--client-set"] if options.client_set else [*beyond_raw, *self._prefer_pegel()]
        if reasons and not given("drivers"):
            options.drivers = "librdkafka" if options.client_set else "pegel"
            self.about.append(f"using --client {options.drivers}, because of {reasons[0]}")
        if beyond_raw and "raw" in options.clients:
            raise click.UsageError(
                f"{beyond_raw[0]} needs --client pegel: the raw client only repeats requests that "
                "it has encoded in advance"
            )
        if "librdkafka" in options.clients:
            self._check_librdkafka()
        check_drivers(options.clients, options.client_settings)
        return options.clients

    def _prefer_pegel(self) -> Iterator[str]:
        """Yield the options for which Pegel's client is the default, although raw would work."""
        if self.preset == "end-to-end" and self.options.payload_file:
            yield "--payload-file"
        if self.preset == "end-to-end" and "0" in self.acks:
            yield "--acks 0"
        if self.preset == "throughput" and self.rates and not self.options.find_rate:
            yield "--rate"
        # At a fixed rate, --batch-bytes is an upper limit, and a batch may be sent before it is
        # full. The raw client sends only full batches.
        is_paced = "open" in self.modes and not (self.has_two_loads or self.options.find_rate)
        if is_paced and given("batch_bytes"):
            yield "--batch-bytes"

    def _effects_on_batches(self) -> Iterator[str]:
        """Yield the reasons why the batches may not be those that the user expects."""
        if given("batch_records") and "pegel" in self.clients:
            yield "Pegel's client merges records that wait: only --batch-bytes limits its batches"
        if (file := chosen_properties()) and file.unused.keys() & PRODUCER_SETTINGS:
            yield f"to use the producer's settings too, give {file.path} to --producer-config"

    def _effects_of_delay(self) -> Iterator[str]:
        """Yield the limits of this load that a user could take for limits of the cluster."""
        if self.has_two_loads and not any(map(given, _BYTES_IN_FLIGHT)):
            yield "with a delay, small batches limit acks=all: also try --batch-bytes 1MB"
        if "kafka" in self.options.compare and "raw" in self.clients and "open" in self.modes:
            yield "with a delay, raw requests queue up in Kafka: --client pegel compares fairly"

    # -- checking

    def _check_librdkafka(self) -> None:
        options = self.options
        for name in options.client_settings.keys() & {"acks", "request.required.acks"}:
            # The setting would override the mode with which each row is labelled.
            if choices(options.client_settings[name], ACKS, "--acks") != self.acks:
                raise click.UsageError(f"--client-set {name} contradicts --acks: give only --acks")
        for name in filter(given, _NOT_LIBRDKAFKA):
            raise click.UsageError(
                f"{flag_of(name)} needs --client pegel: librdkafka runs as a single producer, "
                "which fills one partition after another"
            )
        is_untimed = self.preset in {"acks", "throughput"} and not self.times_full_load
        if options.clients == ["librdkafka"] and (
            given("connections") or (given("in_flight") and is_untimed)
        ):
            raise click.UsageError(
                "librdkafka uses one connection per broker and controls the requests in flight "
                "itself: use --client-set, such as max.in.flight=5"
            )

    def _check_modes(self) -> None:
        options, is_open = self.options, "open" in self.modes
        if (self._needs_open_loop and not is_open) or (options.find_rate and len(self.modes) > 1):
            raise click.UsageError(f"{self._needs_open_loop} needs --mode open, at a fixed --rate")
        if is_open and not self.rates:
            raise click.UsageError("--mode open needs a fixed --rate")
        if len(self.rates) > 1 and not is_open:
            raise click.UsageError(
                "a list of rates needs --mode open: the other modes have no rate"
            )
        if UNLIMITED in (options.rate or ()) and self.modes == ["open"]:
            raise click.UsageError(
                "--rate -1 needs --mode pipelined: an open loop has a fixed rate"
            )
        # The other two presets leave acks=0 out of this mode.
        if "one" in self.modes and "0" in self.acks and self.preset in {"throughput", "end-to-end"}:
            raise click.UsageError("--mode one waits for each response: give --acks 1,all")
        if "one" in self.modes and self._is_parallel:
            raise click.UsageError(
                "--mode one has a single producer, member and process: choose another --mode"
            )

    def _check_effects(self) -> None:
        """Refuse an option that none of the measurements would use."""
        options, modes = self.options, set(self.modes)
        has_latency = self.acks != ["0"]
        unused: dict[str, str] = {}
        if self.has_two_loads:
            modes = {"pipelined", *(modes if has_latency else ())}
        if "open" not in modes and self.rates:
            unused["rate"] = "--rate has no effect without --mode open"
        if "pipelined" not in modes:
            unused["in_flight"] = "--in-flight has no effect without --mode pipelined"
            if "open" not in modes or "raw" not in self.clients:
                unused["connections"] = "--connections has no effect with this --mode and --client"
        elif not options.in_flight:
            unused["connections"] = "--connections has no effect without --in-flight"
        if modes == {"one"} and options.partition_counts != [1]:
            unused["partitions"] = "--partitions has no effect: --mode one uses a single partition"
        if self.preset == "latency":  # scripts may give these, because releases accepted them
            self.about += [text for name, text in unused.items() if given(name)]
            unused.clear()
        if not has_latency and self.preset in {"acks", "throughput"} and not options.find_rate:
            text = "needs a latency, which acks=0 does not have"
            unused["max_p99_ms"] = f"--max-p99-ms {text}"
            if self.has_two_loads:
                unused |= {"rate": f"--rate {text}", "modes": f"--mode {text}"}
        if options.records and not (self.has_two_loads and has_latency):
            unused["seconds"] = "give either --records or --seconds"
            if "open" not in modes and options.warm_up:
                unused["warm_up"] = "with --records, --warm-up needs --rate"
        if not options.groups:
            unused["members"] = "--members needs --groups"
        for name in filter(given, unused):
            raise click.UsageError(unused[name])

    def _check_backlog(self, size: int) -> None:
        if self.modes != ["open"]:
            raise click.UsageError("--backlog needs --mode open, at a fixed --rate")
        if self.is_compacted:
            raise click.UsageError("--backlog needs a topic that keeps its history, uncompacted")
        if size < _BACKLOG_BYTES_MIN:
            raise click.UsageError("--backlog needs at least 1MB: give a unit, as in 2GB")

    def _check_byte_rates(self) -> None:
        options = self.options
        if len({isinstance(rate, BytesPerSecond) for rate in self.rates}) > 1:
            raise click.BadParameter(
                "give each rate of the list a unit, such as 1MB/s,5MB/s; a fraction is 1.5MB/s",
                param_hint="--rate",
            )
        for rate in self.rates:
            check_rate(rate, max(options.record_bytes), least=RATE_MIN)

    def _check_pace(self) -> None:
        """Refuse a rate that fills no batch: one request would stand for the whole measurement."""
        options = self.options
        is_timed = "open" in self.modes and not (options.find_rate or options.records)
        if self.preset in {"acks", "latency"} or not is_timed or self.client_forms_batches:
            return
        batch = options.batch_records or 1
        if options.batch_bytes:
            batch = records_in(options.batch_bytes, min(options.record_bytes))
        rate = per_second(min(self.rates), min(options.record_bytes))
        if batch > max(1, rate * options.seconds / options.processes):
            raise click.UsageError(
                f"--rate {rate:.10g} does not fill a batch of {batch:,} records within "
                f"{options.seconds:g} s: give smaller batches or more --seconds, or let --client "
                "pegel form batches of up to --batch-bytes"
            )

    def _check_counts(self) -> None:
        options = self.options
        size = options.backlog or (options.records or 0) * max(options.record_bytes)
        if options.budget and options.budget * 1e6 < size:
            raise click.UsageError(f"this load writes {size / 1e6:,.10g} MB: raise --budget")
        if self.is_compacted and not options.keys:
            raise click.UsageError("a compacted topic refuses records without a key: add --keys")
        if options.members > min(options.partition_counts):
            raise click.BadParameter(
                f"each member needs a partition: give at least {options.members}",
                param_hint="--partitions",
            )
        check_processes(options.processes, min(options.partition_counts))
        reads = "pegel" in self.clients and (self.has_consumers or self._needs_open_loop)
        if options.processes > 1 and (options.keys or reads):
            raise click.BadParameter(
                "this load supports only 1 process: each process has partitions of its own, but "
                "keys and the consumers of Pegel's client use all partitions",
                param_hint="--processes",
            )
        for name, count in (("records", options.records), ("producers", options.producers)):
            if given(name) and count and count < options.processes:
                raise click.UsageError(f"--processes must not exceed the number of {name}")
