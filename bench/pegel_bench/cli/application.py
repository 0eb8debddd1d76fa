"""``pegel bench end-to-end``: a load like that of the user's application."""

from __future__ import annotations

from typing import Any

import click

from pegel_bench.cli.arguments import (
    ACKS,
    TIMED_DRIVERS,
    client_option,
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
    choices,
    common,
    given,
    load_options,
)
from pegel_tools.cli.value_types import Number

_NOT_RAW = ("records", "producers", "keys", "groups", "linger_ms", "payload_file")


@click.command("end-to-end")
@click.option("--acks", default="1,all", show_default=True, help="Any of 0, 1 and all.")
@rates_option(500.0, "Records per second, of all producers together")
@click.option(
    "--records",
    type=click.IntRange(min=1),
    help="End after this many records, instead of --seconds. Without --rate, they are sent as "
    "fast as possible, and without a warm-up.",
)
@click.option("--partitions", type=click.IntRange(min=1), default=3, show_default=True)
@click.option(
    "--producers",
    type=click.IntRange(1, 1000),
    default=1,
    show_default=True,
    help="Producers, each with its own connections.",
)
@click.option(
    "--keys",
    type=click.IntRange(0, 10**18),
    default=0,
    metavar="INTEGER",
    help="Number of different keys, chosen at random.  [default: none]",
)
@click.option(
    "--groups",
    type=click.IntRange(0, 1000),
    default=0,
    help="Consumer groups, which all read and commit every record.  "
    "[default: one consumer without a group]",
)
@click.option(
    "--members",
    type=click.IntRange(1, 1000),
    default=1,
    show_default=True,
    help="Consumers in each group.",
)
@click.option(
    "--linger-ms",
    type=Number(0, 10_000),
    default=0.0,
    show_default=True,
    help="How long a producer waits to fill a batch.",
)
@payload_file_option
@client_option(*TIMED_DRIVERS)
@delay_option
@latency_limits
@throughput_limits
@load_options(record_bytes=100, seconds=5.0, sizes=True)
@common
def end_to_end(**options: Any) -> None:
    """Measure your own load, from the producers to the consumers.

    \b
    pegel bench end-to-end --acks 0,1,all --rate 1000 --partitions 12
    pegel bench end-to-end --producers 4 --keys 10000 --groups 2 --members 3
    pegel bench end-to-end --records 100000 --payload-file orders.jsonl
    pegel bench end-to-end --keys 1000 --find-rate --max-p99-ms 100

    A latency is the time from when a record should be sent until a consumer has it. The raw client
    is one producer and one consumer; every other load, and acks=0, uses Pegel's client.
    """
    shared, setup = split_options(options)
    acks = choices(setup["acks"], ACKS, "--acks")
    drivers = _drivers(setup, acks)
    _check_load(setup)
    if setup["records"] and not given("rate"):
        setup["rate"] = [0.0]
    _, about = read_payloads(setup)
    lists = Lists(setup)
    prepare_search(shared, setup)
    if setup["find_rate"] and (setup["records"] or len(drivers) > 1):
        raise click.UsageError("--find-rate takes one --client, and no --records")

    from pegel_bench.workloads.end_to_end import end_to_end
    from pegel_bench.workloads.highest_rate import highest_rate

    def work(bench: Any) -> None:
        for size in lists.each_size(bench):
            for rate in lists.rates:
                spec = _load(setup, shared["seed"], record_bytes=size, rate=rate, driver=drivers[0])
                if setup["find_rate"]:
                    highest_rate(bench, spec, acks, setup["max_p99_ms"], to_consumer=True)
                else:
                    end_to_end(bench, spec, acks, drivers)

    run(shared, setup, work, about)


def _load(setup: dict[str, Any], seed: int, **more: Any) -> Any:
    from pegel_bench.load.spec import EndToEndLoad

    return load_spec(
        setup,
        seed,
        EndToEndLoad,
        records=setup["records"] or 0,
        partitions=setup["partitions"],
        producers=setup["producers"],
        keys=setup["keys"],
        groups=setup["groups"],
        members=setup["members"],
        linger_ms=setup["linger_ms"],
        payload_file=setup["payload_file"] or "",
        **more,
    )


def _drivers(setup: dict[str, Any], acks: list[str]) -> list[str]:
    """Choose Pegel's client if the raw one cannot make this load. Raises click.UsageError."""
    beyond_raw = [f"--{name.replace('_', '-')}" for name in _NOT_RAW if given(name)]
    if "0" in acks:
        beyond_raw.append("--acks 0")
    if beyond_raw and not given("drivers"):
        setup["drivers"] = "pegel"
    drivers = choices(setup["drivers"], TIMED_DRIVERS, "--client")
    if beyond_raw and "raw" in drivers:
        raise click.UsageError(f"{beyond_raw[0]} needs --client pegel")
    return drivers


def _check_load(setup: dict[str, Any]) -> None:
    """Raises click.UsageError: options contradict each other."""
    if setup["processes"] > 1:
        raise click.BadParameter("this load supports only 1 process", param_hint="--processes")
    if given("records") and given("seconds"):
        raise click.UsageError("give either --records or --seconds")
    if given("records") and not given("rate") and given("warm_up") and setup["warm_up"]:
        raise click.UsageError("with --records, --warm-up needs --rate")
    if given("members") and not setup["groups"]:
        raise click.UsageError("--members needs --groups")
    if setup["members"] > setup["partitions"]:
        raise click.BadParameter(
            f"each member needs a partition: give at least {setup['members']}",
            param_hint="--partitions",
        )
