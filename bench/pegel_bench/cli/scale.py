"""The commands that measure what a cluster needs as it grows."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

import click

from pegel_bench.cli.arguments import command, option
from pegel_bench.cli.running import run
from pegel_bench.cli.shared import OneSize, Shared
from pegel_bench.cli.units import Seconds
from pegel_bench.shared.options import (
    ACKS,
    check_processes,
    given,
    numbers,
)
from pegel_bench.shared.rates import BytesPerSecond, Rate, check_rate
from pegel_tools.cli.shared.value_types import AckChoice

if TYPE_CHECKING:
    from pegel_bench.run.bench import Bench

# Options for crowds, and what they count.
_CROWDS = {
    "clients": "producers with as many consumers",
    "groups": "groups",
    "partitions": "partitions",
}
# When the sweep varies something else.
_SWEPT_PARTITIONS = 3


class _Footprint(Shared):
    partitions: str = option(default="1,100,1000")
    connections: str = option(default="1,100,1000", help="Connections to each broker.")
    transactional_ids: str | None = option(
        metavar="NUMBERS",
        help="Numbers of idle transactional ids, such as 1000,10000. [default: none]",
    )
    seconds: float = option(
        type=Seconds(min=0.5), default=5.0, help="Time over which idle CPU is measured."
    )


@command(_Footprint)
def footprint(options: _Footprint) -> None:
    """Measure start time, memory and idle CPU, with partitions, with connections and after load.

    With --transactional-ids, also measure how long it takes until other brokers coordinate these
    ids.
    """
    options.refuse_costs("footprint")
    partitions = numbers(options.partitions, "--partitions")
    connections = numbers(options.connections, "--connections")
    chosen = options.transactional_ids
    identities = [] if chosen is None else numbers(chosen, "--transactional-ids")
    from pegel_bench.load.spec import ProduceLoad

    spec = ProduceLoad(seed=options.seed, seconds=options.seconds)
    options.first_warm_up = 0.0

    from pegel_bench.workloads.footprint import footprint

    run(options, lambda bench: footprint(bench, spec, partitions, connections, identities))


class _Crowd(Shared):
    clients: str = option(
        default="1000", metavar="N,…", help="Producers, and the same number of consumers; 0: none."
    )
    groups: str = option(
        default="1000", metavar="N,…", help="Consumer groups with one member each; 0: none."
    )
    partitions: str = option(
        default="10000", metavar="N,…", help="Partitions of one topic; 0: none."
    )
    rate: float = option(
        type=Rate(min=0.01),
        default=1.0,
        help="Records per second of each producer; commits, and heartbeats, of each group.",
    )
    seconds: float = option(
        type=Seconds(min=0.5), default=10.0, help="Time over which clients and groups are measured."
    )
    warm_up: float = option(
        type=Seconds(min=0.0),
        default=3.0,
        help="Seconds of the same load before that, not counted.",
    )


@command(_Crowd)
def crowd(options: _Crowd) -> None:
    """Measure what many clients, groups or partitions cost the brokers.

    \b
    pegel bench crowd                           all three, one after another
    pegel bench crowd --clients 100,1000,2000   clients only
    pegel bench crowd --compare kafka --rounds 1

    If you give only some of --clients, --groups and --partitions, only those are measured.

    All clients have their own connections. There is one partition per producer and consumer, and
    one member per group. CPU % is the sum of all brokers: 100 is one core.

    Each of the many partitions gets a record. Then one broker is killed, and then all of them. The
    longest gap is that of another load while the one broker is killed, from the scheduled time of a
    record to its acknowledgement. Apache Kafka takes about ten minutes for 10,000 partitions.
    """
    options.refuse_costs("crowd")
    texts = {"clients": options.clients, "groups": options.groups, "partitions": options.partitions}
    sizes = {name: [n for n in numbers(texts[name], f"--{name}", least=0) if n] for name in _CROWDS}
    if any(given(name) and sizes[name] for name in _CROWDS):
        for name in _CROWDS:
            if not given(name):
                texts[name], sizes[name] = "0", []
    options.clients, options.groups, options.partitions = texts.values()
    coming = [
        f"{', '.join(f'{n:,}' for n in sizes[name])} {what}"
        for name, what in _CROWDS.items()
        if sizes[name]
    ]
    from pegel_bench.load.spec import ProduceLoad

    options.rate = check_rate(options.rate, ProduceLoad.record_bytes, least=0.01)
    spec = ProduceLoad(
        seed=options.seed,
        seconds=options.seconds,
        warm_up=options.warm_up,
        acks=-1,
        rate=options.rate,
    )

    def work(bench: Bench) -> None:
        from pegel_bench.workloads import crowd

        crowd.clients(bench, spec, sizes["clients"])
        crowd.groups(bench, spec, sizes["groups"])
        if sizes["partitions"]:
            crowd.partitions(bench, spec, sizes["partitions"])

    run(options, work, f"to measure: {'; '.join(coming) or 'nothing'}")


class _Sweep(OneSize):
    over: str = option(
        type=click.Choice(
            [
                "partitions",
                "led-partitions",
                "idle-partitions",
                "connections",
                "record-bytes",
                "replicas",
            ]
        ),
        default="partitions",
        metavar="WHAT",
        help="What to increase: partitions, led-partitions, idle-partitions, connections, "
        "record-bytes or replicas.",
    )
    values: str | None = option(
        help="[default: 1,10,100,1000; replicas 1,2,3; record bytes 10 to 100,000]"
    )
    acks: str = option(type=AckChoice(ACKS[1:]), default="all")
    rate: float = option(
        type=Rate(min=1),
        default=500.0,
        help="Requests per second, such as 500, 10k or 5MB/s; the same for all values.",
    )


@command(_Sweep, seconds=4.0)
def sweep(options: _Sweep) -> None:
    """Measure the cost of a request as partitions, connections, record size or replicas grow.

    The rate of requests is the same for all values, and each request contains one batch of the same
    size for one partition. With "partitions", requests go to all partitions in turn, over one
    connection per broker, so that more partitions also mean more leaders, up to the number of
    brokers. With "led-partitions", one broker (the active controller's) leads all of them. With
    "idle-partitions", all requests go to one partition, and the others are idle. With
    "connections", requests for one partition use all connections in turn. Before the measurement,
    each partition and connection is used once, and the command waits until the brokers are idle.
    The values alternate, round by round.
    """
    defaults = {"replicas": "1,2,3", "record-bytes": "10,100,1000,10000,100000"}
    text = options.values or defaults.get(options.over, "1,10,100,1000")
    values = numbers(text, "--values")
    of_one = options.over in {"idle-partitions", "connections"}
    used = options.over in {"partitions", "led-partitions"}
    loaded = min(values) if used else 1 if of_one else _SWEPT_PARTITIONS
    check_processes(options.processes, loaded)
    if options.over == "record-bytes" and isinstance(options.rate, BytesPerSecond):
        raise click.UsageError(
            "--over record-bytes compares sizes at one rate of requests: give --rate without bytes"
        )
    options.rate = check_rate(options.rate, options.record_bytes, least=1)
    spec = replace(
        options.load(options.record_bytes),
        rate=options.rate,
        acks=-1 if options.acks == "all" else 1,
        partitions=_SWEPT_PARTITIONS,
    )

    from pegel_bench.workloads.sweep import sweep

    run(options, lambda bench: sweep(bench, spec, options.over, values))
