"""The commands that measure plain writes and reads."""

from __future__ import annotations

from typing import Any

import click

from pegel_bench.cli.arguments import (
    ACKS,
    TIMED_DRIVERS,
    check_processes,
    client_option,
    client_settings_of,
    load_spec,
    split_options,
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
@click.option(
    "--rate",
    type=Number(min=0.1),
    default=200.0,
    show_default=True,
    help="Records per second while latency is measured.",
)
@click.option("--details", is_flag=True, help="Print tables with all figures instead of bars.")
@load_options(record_bytes=100, seconds=5.0)
@common
def ack_modes(**options: Any) -> None:
    """Compare acks 0, 1 and all in under a minute; this is what `pegel bench` alone does.

    Throughput is measured with as much load as the brokers accept, and latency with single records
    at a fixed rate. With acks=0 there is no acknowledgement, and therefore no latency.
    """
    shared, setup = split_options(options)
    shared["at_a_glance"] = not setup.pop("details")
    check_processes(setup["processes"], setup["partitions"])
    from pegel_bench.load.spec import records_in
    from pegel_bench.workloads.acks import acks

    spec = load_spec(
        setup,
        shared["seed"],
        partitions=setup["partitions"],
        batch_records=records_in(setup["batch_bytes"], setup["record_bytes"]),
        batch_bytes=setup["batch_bytes"],
        in_flight=5,
    )

    run(shared, setup, lambda bench: acks(bench, spec, setup["rate"]))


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
@load_options(record_bytes=100)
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

    if drivers == ["librdkafka"] and (given("in_flight") or given("connections")):
        raise click.UsageError(
            "librdkafka uses one connection per broker and controls the requests in flight itself: "
            "use --client-set, such as max.in.flight=5"
        )
    setup["batch_records"] = records_in(setup["batch_bytes"], setup["record_bytes"])
    spec = load_spec(
        setup,
        shared["seed"],
        batch_records=setup["batch_records"],
        in_flight=setup["in_flight"],
        connections=setup["connections"],
        batch_bytes=setup["batch_bytes"],
        client_settings=client_settings,
    )

    from pegel_bench.workloads.throughput import throughput

    run(shared, setup, lambda bench: throughput(bench, spec, acks, partitions, drivers))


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
@click.option(
    "--rate",
    type=Number(min=0.1),
    default=600.0,
    show_default=True,
    help="Requests per second of the open loop.",
)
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
@load_options(record_bytes=100, seconds=5.0)
@common
def latency(**options: Any) -> None:
    """Measure the time until a request is acknowledged.

    In the open loop, each request has a scheduled time, from which its latency is measured. So if a
    broker stalls for a second, that affects every request scheduled in that second.
    """
    shared, setup = split_options(options)
    modes = choices(setup["modes"], ("open", "one", "pipelined"), "--mode")
    acks = choices(setup["acks"], ("1", "all"), "--acks")
    drivers = choices(setup["drivers"], TIMED_DRIVERS, "--client")
    check_processes(setup["processes"], setup["partitions"])
    spec = load_spec(
        setup,
        shared["seed"],
        batch_records=setup["batch_records"],
        rate=setup["rate"],
        in_flight=setup["in_flight"],
        connections=setup["connections"],
        partitions=setup["partitions"],
    )

    from pegel_bench.workloads.latency import latency

    run(shared, setup, lambda bench: latency(bench, spec, modes, acks, drivers))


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
        fetch_bytes=setup["fetch_bytes"],
        batch_records=records_in(500_000, setup["record_bytes"]),
        client_settings=client_settings,
    )

    from pegel_bench.workloads.consume import consume

    def work(bench: Any) -> None:
        if not given("megabytes"):
            bench.shrink_megabytes(spec)
        consume(bench, spec, drivers, setup["megabytes"])

    run(shared, setup, work)
