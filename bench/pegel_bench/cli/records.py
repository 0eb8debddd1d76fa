"""The commands that measure plain writes and reads."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import click

from pegel_bench.cli.arguments import (
    ACKS,
    TIMED_DRIVERS,
    check_processes,
    client_option,
    client_settings_of,
    load_spec,
    payload_file_option,
    read_payloads,
    split_options,
)
from pegel_bench.cli.comparing import (
    Lists,
    delay_option,
    latency_limits,
    prepare_search,
    rates_option,
    throughput_limits,
)
from pegel_bench.cli.running import run
from pegel_bench.options import (
    DRIVERS,
    choices,
    client_set,
    common,
    given,
    load_options,
    numbers,
)
from pegel_tools.cli.value_types import Number

_connections_option = click.option(
    "--connections",
    type=click.IntRange(1, 10_000),
    default=1,
    show_default=True,
    help="Connections to each leader.",
)


@click.command("acks")
@click.option("--partitions", type=click.IntRange(min=1), default=3, show_default=True)
@click.option(
    "--batch-bytes",
    type=click.IntRange(min=1),
    default=16_384,
    show_default=True,
    help="Size of each batch while throughput is measured.",
)
@rates_option(200.0, "Records per second while latency is measured")
@click.option("--details", is_flag=True, help="Print tables with all figures instead of bars.")
@delay_option
@latency_limits
@throughput_limits
@load_options(record_bytes=100, seconds=5.0, sizes=True)
@common
def ack_modes(**options: Any) -> None:
    """Compare acks 0, 1 and all in under a minute; this is what `pegel bench` alone does.

    Throughput is measured with as much load as the brokers accept, and latency with single records
    at a fixed rate. With acks=0 there is no acknowledgement, and therefore no latency.

    With --find-rate, the command instead raises the rate of single records until the 99th
    percentile exceeds --max-p99-ms, which takes up to three minutes. A consumer reads them, and
    with acks=0 the limit applies to the time until it has a record.
    """
    shared, setup = split_options(options)
    shared["at_a_glance"] = not setup.pop("details")
    check_processes(setup["processes"], setup["partitions"])
    lists = Lists(setup)
    prepare_search(shared, setup)
    if setup["find_rate"] and given("batch_bytes"):
        raise click.UsageError(
            "--find-rate sends single records here: for batches, use "
            "`pegel bench latency --find-rate --batch-records N`"
        )
    from pegel_bench.load.spec import records_in
    from pegel_bench.workloads.acks import acks
    from pegel_bench.workloads.highest_rate import highest_rate

    def work(bench: Any) -> None:
        for size in lists.each_size(bench):
            spec = load_spec(
                setup, shared["seed"], partitions=setup["partitions"], record_bytes=size
            )
            if setup["find_rate"]:
                highest_rate(bench, replace(spec, rate=setup["rate"]), ACKS, setup["max_p99_ms"])
            else:
                spec.batch_bytes = setup["batch_bytes"]
                spec.batch_records = records_in(spec.batch_bytes, size)
                acks(bench, spec, lists.rates)

    run(shared, setup, work)


@click.command()
@click.option("--acks", default="0,1,all", show_default=True, help="Values of acks to measure.")
@click.option("--partitions", default="1,3", show_default=True, help="Numbers of partitions.")
@click.option(
    "--batch-bytes",
    type=click.IntRange(min=1),
    default=1_000_000,
    show_default=True,
    help="Size of each batch.",
)
@click.option(
    "--in-flight",
    type=click.IntRange(1, 1000),
    default=5,
    show_default=True,
    help="Requests in flight per connection.",
)
@_connections_option
@client_option(*DRIVERS)
@client_set
@click.option(
    "--payload",
    type=click.Choice(["random", "json"]),
    default="random",
    show_default=True,
    help="Generated values: half random bytes and half text, or JSON events whose sizes vary by a "
    "quarter around --record-bytes.",
)
@payload_file_option
@delay_option
@throughput_limits
@load_options(record_bytes=100, sizes=True)
@common
def throughput(**options: Any) -> None:
    """Measure the maximum throughput for each value of acks.

    With acks=0 there are no responses, so the clock runs until the log contains everything that was
    sent. With acks=1, rates count up to the last response, and "replicated" until the followers
    have everything too. That is the rate that can be sustained.
    """
    shared, setup = split_options(options)
    acks = choices(setup["acks"], ACKS, "--acks")
    partitions = numbers(setup["partitions"], "--partitions")
    drivers = choices(setup["drivers"], DRIVERS, "--client")
    client_settings = client_settings_of(setup, drivers)
    check_processes(setup["processes"], min(partitions))
    from pegel_bench.load.spec import records_in
    from pegel_bench.load.values import JSON_BYTES_MIN

    if drivers == ["librdkafka"] and (given("in_flight") or given("connections")):
        raise click.UsageError(
            "librdkafka uses one connection per broker and controls the requests in flight itself: "
            "use --client-set, such as max.in.flight=5"
        )
    if given("payload") and given("payload_file"):
        raise click.UsageError("give either --payload or --payload-file")
    longest, about = read_payloads(setup)
    lists = Lists(setup)
    if setup["payload"] == "json" and min(lists.sizes) < JSON_BYTES_MIN:
        raise click.UsageError(f"--payload json needs --record-bytes of at least {JSON_BYTES_MIN}")
    records = {size: records_in(setup["batch_bytes"], size) for size in lists.sizes}
    setup["batch_records"] = [*records.values()] if len(records) > 1 else records[lists.sizes[0]]

    from pegel_bench.workloads.throughput import throughput

    def work(bench: Any) -> None:
        for size in lists.each_size(bench):
            spec = load_spec(
                setup,
                shared["seed"],
                record_bytes=size,
                batch_records=records[size],
                in_flight=setup["in_flight"],
                connections=setup["connections"],
                batch_bytes=setup["batch_bytes"],
                client_settings=client_settings,
                json_values=setup["payload"] == "json",
                payload_file=setup["payload_file"] or "",
                longest_value_bytes=longest,
            )
            throughput(bench, spec, acks, partitions, drivers)

    run(shared, setup, work, about)


@click.command()
@click.option(
    "--mode",
    "modes",
    default="open,one,pipelined",
    show_default=True,
    help="open: send at --rate, whatever happens. one: send the next request after the "
    "response. pipelined: keep --in-flight requests in flight.",
)
@click.option("--acks", default="1,all", show_default=True, help="Values of acks to measure.")
@rates_option(600.0, "Requests per second of the open loop")
@click.option(
    "--batch-records",
    type=click.IntRange(min=1),
    default=1,
    show_default=True,
    help="Records in each request.",
)
@click.option("--partitions", type=click.IntRange(min=1), default=3, show_default=True)
@click.option(
    "--in-flight",
    type=click.IntRange(1, 1000),
    default=16,
    show_default=True,
    help="Requests in flight per connection, if pipelined.",
)
@_connections_option
@client_option(*TIMED_DRIVERS)
@delay_option
@latency_limits
@throughput_limits
@load_options(record_bytes=100, seconds=5.0, sizes=True)
@common
def latency(**options: Any) -> None:
    """Measure the time until a request is acknowledged.

    In the open loop, each request has a scheduled time, from which its latency is measured. So if a
    broker stalls for a second, that affects every request scheduled in that second.

    \b
    pegel bench latency --acks 0,1,all --rate 200,2000 --record-bytes 100,1000
    pegel bench latency --find-rate --max-p99-ms 50 --batch-records 100

    acks=0 has no acknowledgement. If you include it, all modes also show the time until a consumer
    has a record. With acks=0, several rates or --find-rate, the default --mode is open alone.
    """
    shared, setup = split_options(options)
    acks = choices(setup["acks"], ACKS, "--acks")
    drivers = choices(setup["drivers"], TIMED_DRIVERS, "--client")
    check_processes(setup["processes"], setup["partitions"])
    lists = Lists(setup)
    prepare_search(shared, setup)
    modes = _latency_modes(setup, acks, drivers)

    from pegel_bench.workloads.highest_rate import highest_rate
    from pegel_bench.workloads.latency import latency

    def work(bench: Any) -> None:
        for size in lists.each_size(bench):
            spec = load_spec(
                setup,
                shared["seed"],
                record_bytes=size,
                batch_records=setup["batch_records"],
                rate=lists.rates[0],
                in_flight=setup["in_flight"],
                connections=setup["connections"],
                partitions=setup["partitions"],
            )
            if setup["find_rate"]:
                highest_rate(bench, spec, acks, setup["max_p99_ms"])
            else:
                latency(bench, spec, modes, acks, drivers, more_rates=lists.rates[1:])

    run(shared, setup, work)


def _latency_modes(setup: dict[str, Any], acks: list[str], drivers: list[str]) -> list[str]:
    """Raises click.UsageError: the modes or clients cannot measure what was asked for."""
    needs_consumer = "--find-rate" if setup["find_rate"] else "--acks 0" if "0" in acks else ""
    if not given("modes") and (needs_consumer or isinstance(setup["rate"], list)):
        setup["modes"] = "open"
    modes = choices(setup["modes"], ("open", "one", "pipelined"), "--mode")
    if needs_consumer and drivers != ["raw"]:
        raise click.UsageError(
            f"{needs_consumer} needs --client raw here: for Pegel's client, use "
            "`pegel bench end-to-end`"
        )
    if (needs_consumer and "open" not in modes) or (setup["find_rate"] and len(modes) > 1):
        raise click.UsageError(f"{needs_consumer} needs --mode open")
    if isinstance(setup["rate"], list) and "open" not in modes:
        raise click.UsageError("a list of rates needs --mode open: the other modes have no rate")
    return modes


@click.command()
@click.option("--partitions", type=click.IntRange(min=1), default=3, show_default=True)
@click.option(
    "--megabytes",
    type=Number(min=1),
    default=300.0,
    show_default=True,
    help="Amount of data that is written first, and then read repeatedly.",
)
@click.option(
    "--fetch-bytes",
    type=click.IntRange(min=1024),
    default=1024 * 1024,
    show_default=True,
    help="Maximum bytes per partition in a fetch.",
)
@client_option(*DRIVERS)
@client_set
@load_options(record_bytes=1000)
@common
def consume(**options: Any) -> None:
    """Measure how fast a topic can be read from its beginning.

    The raw client only reads the headers of batches; the others decode every record.
    """
    shared, setup = split_options(options)
    drivers = choices(setup["drivers"], DRIVERS, "--client")
    client_settings = client_settings_of(setup, drivers, reads=True)
    check_processes(setup["processes"], setup["partitions"])
    from pegel_bench.load.spec import records_in

    spec = load_spec(
        setup,
        shared["seed"],
        partitions=setup["partitions"],
        batch_records=records_in(500_000, setup["record_bytes"]),
        client_settings=client_settings,
    )

    from pegel_bench.workloads.consume import consume

    def work(bench: Any) -> None:
        if not given("megabytes"):
            bench.shrink_megabytes(spec)
        consume(bench, spec, drivers, setup["megabytes"], setup["fetch_bytes"])

    run(shared, setup, work)
