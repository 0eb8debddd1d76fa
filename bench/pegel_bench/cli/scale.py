"""The commands that measure what a cluster needs as it grows."""

from __future__ import annotations

from typing import Any

import click

from pegel_bench.cli.arguments import (
    ACKS,
    check_processes,
    load_spec,
    refuse_costs,
    split_options,
)
from pegel_bench.cli.running import run
from pegel_bench.options import (
    common,
    given,
    load_options,
    numbers,
)
from pegel_tools.cli.value_types import AckChoice, Number

# Options for crowds, and what they count.
_CROWDS = {
    "clients": "producers with as many consumers",
    "groups": "groups",
    "partitions": "partitions",
}
# When the sweep varies something else.
_SWEPT_PARTITIONS = 3


@click.command()
@click.option("--partitions", default="1,100,1000", show_default=True)
@click.option(
    "--connections", default="1,100,1000", show_default=True, help="Connections to each broker."
)
@click.option(
    "--transactional-ids",
    default=None,
    metavar="NUMBERS",
    help="Numbers of idle transactional ids, such as 1000,10000. [default: none]",
)
@click.option(
    "--seconds",
    type=Number(min=0.5),
    default=5.0,
    show_default=True,
    help="Time over which idle CPU is measured.",
)
@common
def footprint(**options: Any) -> None:
    """Measure start time, memory and idle CPU, with partitions, with connections and after load.

    With --transactional-ids, also measure how long it takes until other brokers coordinate these
    ids.
    """
    shared, setup = split_options(options)
    refuse_costs(shared, "footprint")
    partitions = numbers(setup["partitions"], "--partitions")
    connections = numbers(setup["connections"], "--connections")
    chosen = setup["transactional_ids"]
    identities = [] if chosen is None else numbers(chosen, "--transactional-ids")
    spec = load_spec(setup, shared["seed"])
    setup["first_warm_up"] = 0.0

    from pegel_bench.workloads.footprint import footprint

    run(shared, setup, lambda bench: footprint(bench, spec, partitions, connections, identities))


@click.command()
@click.option(
    "--clients",
    default="1000",
    show_default=True,
    metavar="N,…",
    help="Producers, and the same number of consumers; 0: none.",
)
@click.option(
    "--groups",
    default="1000",
    show_default=True,
    metavar="N,…",
    help="Consumer groups with one member each; 0: none.",
)
@click.option(
    "--partitions",
    default="10000",
    show_default=True,
    metavar="N,…",
    help="Partitions of one topic; 0: none.",
)
@click.option(
    "--rate",
    type=Number(min=0.01),
    default=1.0,
    show_default=True,
    help="Records per second of each producer; commits, and heartbeats, of each group.",
)
@click.option(
    "--seconds",
    type=Number(min=0.5),
    default=10.0,
    show_default=True,
    help="Time over which clients and groups are measured.",
)
@click.option(
    "--warm-up",
    type=Number(min=0.0),
    default=3.0,
    show_default=True,
    help="Seconds of the same load before that, not counted.",
)
@common
def crowd(**options: Any) -> None:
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
    shared, setup = split_options(options)
    refuse_costs(shared, "crowd")
    sizes = {name: [n for n in numbers(setup[name], f"--{name}", least=0) if n] for name in _CROWDS}
    if any(given(name) and sizes[name] for name in _CROWDS):
        for name in _CROWDS:
            if not given(name):
                setup[name], sizes[name] = "0", []
    coming = [
        f"{', '.join(f'{n:,}' for n in sizes[name])} {what}"
        for name, what in _CROWDS.items()
        if sizes[name]
    ]
    spec = load_spec(setup, shared["seed"], acks=-1, rate=setup["rate"])

    def work(bench: Any) -> None:
        from pegel_bench.workloads import crowd

        crowd.clients(bench, spec, sizes["clients"])
        crowd.groups(bench, spec, sizes["groups"])
        if sizes["partitions"]:
            crowd.partitions(bench, spec, sizes["partitions"])

    run(shared, setup, work, f"to measure: {'; '.join(coming) or 'nothing'}")


@click.command()
@click.option(
    "--over",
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
    show_default=True,
    metavar="WHAT",
    help="What to increase: partitions, led-partitions, idle-partitions, connections, "
    "record-bytes or replicas.",
)
@click.option(
    "--values",
    default=None,
    help="[default: 1,10,100,1000; replicas 1,2,3; record bytes 10 to 100,000]",
)
@click.option("--acks", type=AckChoice(ACKS[1:]), default="all", show_default=True)
@click.option(
    "--rate",
    type=Number(min=1),
    default=500.0,
    show_default=True,
    help="Requests per second, the same for all values.",
)
@load_options(record_bytes=100, seconds=4.0)
@common
def sweep(**options: Any) -> None:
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
    shared, setup = split_options(options)
    defaults = {"replicas": "1,2,3", "record-bytes": "10,100,1000,10000,100000"}
    text = setup["values"] or defaults.get(setup["over"], "1,10,100,1000")
    values = numbers(text, "--values")
    of_one = setup["over"] in {"idle-partitions", "connections"}
    used = setup["over"] in {"partitions", "led-partitions"}
    loaded = min(values) if used else 1 if of_one else _SWEPT_PARTITIONS
    check_processes(setup["processes"], loaded)
    spec = load_spec(
        setup,
        shared["seed"],
        rate=setup["rate"],
        acks=-1 if setup["acks"] == "all" else 1,
        partitions=_SWEPT_PARTITIONS,
    )

    from pegel_bench.workloads.sweep import sweep

    run(shared, setup, lambda bench: sweep(bench, spec, setup["over"], values))
