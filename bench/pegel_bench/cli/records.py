"""The commands that measure plain writes and reads."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from pegel_bench.cli.arguments import command, option
from pegel_bench.cli.load_options import EndToEndOptions, LoadOptions
from pegel_bench.cli.running import run
from pegel_bench.cli.shared import ClientChoice, OneSize
from pegel_bench.cli.units import Bytes
from pegel_bench.shared.options import (
    check_drivers,
    check_processes,
    given,
)
from pegel_tools.cli.shared.value_types import Number, WholeNumber

if TYPE_CHECKING:
    from pegel_bench.cli.load_plan import Preset
    from pegel_bench.run.bench import Bench


def _measure(preset: Preset, options: LoadOptions) -> None:
    from pegel_bench.cli.load_plan import LoadPlan
    from pegel_bench.cli.load_runs import LoadRuns

    plan = LoadPlan(preset, options)
    runs = LoadRuns(plan)
    run(options, runs.measure, "\n".join(plan.about), runs.setup())


@command(LoadOptions, "acks", batch_bytes=16_384, in_flight=5, rate=200.0, seconds=5.0)
def ack_modes(options: LoadOptions) -> None:
    """Compare acks 0, 1 and all in under a minute; this is what `pegel bench` alone does.

    Throughput is measured with as much load as the brokers accept; the size of the batches and
    --records apply to that part. Latency is measured with single records, at --rate. With acks=0
    there is no acknowledgement, and therefore no latency.

    With --find-rate, the command instead raises the rate until the 99th percentile exceeds
    --max-p99-ms, which takes up to three minutes. It sends single records, unless you give the size
    of a batch. A consumer reads them, and with acks=0 the limit applies to the time until it has a
    record.
    """
    _measure("acks", options)


@command(LoadOptions, partitions="1,3", batch_bytes=1_000_000, in_flight=5, modes="pipelined")
def throughput(options: LoadOptions) -> None:
    """Measure the maximum throughput for each value of acks.

    \b
    pegel bench throughput --partitions 1,12 --record-bytes 100,1000
    pegel bench throughput --records 1000000 --batch-bytes 16384 --linger-ms 5

    In every ack mode, the clock runs until the replicas have all records, so the rates are those
    that can be sustained. With --rate, the default --mode is open.
    """
    _measure("throughput", options)


@command(
    LoadOptions,
    acks="1,all",
    modes="open,one,pipelined",
    rate=600.0,
    batch_records=1,
    in_flight=16,
    seconds=5.0,
)
def latency(options: LoadOptions) -> None:
    """Measure the time until a request is acknowledged.

    In the open loop, each request has a scheduled time, from which its latency is measured. So if a
    broker stalls for a second, that affects every request scheduled in that second.

    \b
    pegel bench latency --acks 0,1,all --rate 200,2000 --record-bytes 100,1000
    pegel bench latency --find-rate --max-p99-ms 50 --batch-records 100

    acks=0 has no acknowledgement. If you include it, all modes also show the time until a consumer
    has a record. With acks=0, several rates or --find-rate, the default --mode is open alone.
    """
    _measure("latency", options)


@command(EndToEndOptions, "end-to-end", acks="1,all", rate=500.0, seconds=5.0)
def end_to_end(options: EndToEndOptions) -> None:
    """Measure your own load, from the producers to the consumers.

    \b
    pegel bench end-to-end --acks 0,1,all --rate 1000 --partitions 12
    pegel bench end-to-end --producers 4 --keys 10000 --groups 2 --members 3
    pegel bench end-to-end --records 100000 --payload-file orders.jsonl
    pegel bench end-to-end --keys 1000 --find-rate --max-p99-ms 100
    pegel bench end-to-end --acks 0,1,all --backlog 2GB

    A latency is the time from when a record should be sent until a consumer has it. Without
    --groups, there is one consumer. Without --rate, --records are sent as fast as possible.
    """
    _measure("end-to-end", options)


class _Consume(OneSize, ClientChoice):
    partitions: int = option(type=WholeNumber(min=1), default=3)
    megabytes: float = option(
        type=Number(min=1),
        default=300.0,
        help="Amount of data that is written first, and then read repeatedly.",
    )
    fetch_bytes: int = option(
        type=Bytes(min=1024),
        default=1024 * 1024,
        help="Maximum bytes per partition in a fetch.",
    )


@command(_Consume, record_bytes=1000)
def consume(options: _Consume) -> None:
    """Measure how fast a topic can be read from its beginning.

    The raw client only reads the headers of batches; the others decode every record.
    """
    check_drivers(options.clients, options.client_settings, reads=True)
    check_processes(options.processes, options.partitions)
    from pegel_bench.load.spec import records_in

    spec = replace(
        options.load(options.record_bytes),
        partitions=options.partitions,
        batch_records=records_in(500_000, options.record_bytes),
        client_settings=options.client_settings,
    )

    from pegel_bench.workloads.consume import consume

    def work(bench: Bench) -> None:
        if not given("megabytes"):
            options.megabytes = bench.shrink_megabytes(spec, options.megabytes)
        consume(bench, spec, options.clients, options.megabytes, options.fetch_bytes)

    run(options, work)
