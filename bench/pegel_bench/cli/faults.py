"""The commands that measure a cluster while something is wrong with it."""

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
from pegel_bench.cli.comparing import delay_option
from pegel_bench.cli.running import run
from pegel_bench.options import (
    DRIVERS,
    OutputFile,
    check_drivers,
    choices,
    common,
    load_options,
    numbers,
)
from pegel_tools.cli.value_types import Number


@click.command()
@click.option(
    "--how",
    "hows",
    default="kill",
    show_default=True,
    metavar="kill,stop,terminate",
    help="What happens to the leader: SIGKILL, SIGSTOP, SIGTERM.",
)
@click.option(
    "--leader",
    "whoms",
    default="any",
    show_default=True,
    metavar="any,controller",
    help="Which leader fails: any, or one that is the active controller.",
)
@click.option(
    "--client",
    "drivers",
    default=None,
    metavar="raw,pegel,librdkafka",
    help="Clients that measure: raw (asks every node), pegel, librdkafka.  "
    "[default: all that are installed]",
)
@click.option(
    "--acks",
    default="all",
    show_default=True,
    help="Values of acks to measure, separated by commas: 0,1,all measures all three. The raw "
    "client skips 0.",
)
@click.option(
    "--rate",
    type=Number(1, 1000),
    default=100.0,
    show_default=True,
    help="Records per second of each client.",
)
@click.option(
    "--seconds",
    type=Number(min=3.0),
    default=7.0,
    show_default=True,
    help="Length of each run; at least 20 with Apache Kafka.",
)
@click.option(
    "--picture",
    "picture_file",
    type=OutputFile(),
    metavar="FILE",
    help="Draw the first failure of all clusters on one time scale (SVG).",
)
@delay_option
@common
def failover(**options: Any) -> None:
    """Make a partition's leader fail, and measure how long nothing is acknowledged.

    Afterwards, the command checks that no acknowledged record is missing. With acks=1, a leader
    that dies may take some with it. With acks=0, a record counts as acknowledged once it is sent.
    On one machine, followers are hardly behind: --delay-ms 20 --rate 1000 shows such losses.
    """
    shared, setup = split_options(options)
    shared["picture_file"] = setup.pop("picture_file")
    refuse_costs(shared, "failover")
    hows = choices(setup["hows"], ("kill", "stop", "terminate"), "--how")
    whoms = choices(setup["whoms"], ("any", "controller"), "--leader")
    drivers = (
        _installed() if setup["drivers"] is None else choices(setup["drivers"], DRIVERS, "--client")
    )
    check_drivers(drivers)
    acks = choices(setup["acks"], ACKS, "--acks")
    if "0" in acks and set(drivers) == {"raw"}:
        raise click.UsageError("the raw client needs responses: for --acks 0, use --client pegel")
    from pegel_bench.load.spec import ProbeLoad

    spec = load_spec(
        setup, shared["seed"], ProbeLoad, rate=setup["rate"], delay_ms=setup["delay_ms"] or 0.0
    )
    setup["first_warm_up"] = 0.0

    from pegel_bench.workloads.failover import failover

    run(shared, setup, lambda bench: failover(bench, spec, hows, drivers, whoms, acks))


def _installed() -> list[str]:
    from importlib.util import find_spec

    return [d for d in DRIVERS if d != "librdkafka" or find_spec("confluent_kafka")]


@click.command()
@click.option(
    "--programs",
    default="0,3",
    show_default=True,
    metavar="N,…",
    help="Number of other programs that write and sync.",
)
@click.option(
    "--folder",
    type=click.Path(exists=True, file_okay=False),
    help="Directory for their files.  [default: next to the data of the brokers started here]",
)
@click.option(
    "--rate", type=Number(min=0.1), default=100.0, show_default=True, help="Requests per second."
)
@click.option("--partitions", type=click.IntRange(min=1), default=3, show_default=True)
@load_options(record_bytes=100, seconds=15.0)
@common
def pressure(**options: Any) -> None:
    """Measure the effect of other programs that write and sync on the same disk.

    Records are written with acks=all at a fixed rate, while topics are created and deleted one
    after another. The results are the latencies of both, the changes that failed, and how often the
    controllers got a new leader.
    """
    shared, setup = split_options(options)
    programs = numbers(setup["programs"], "--programs", least=0)
    check_processes(setup["processes"], setup["partitions"])
    spec = load_spec(setup, shared["seed"], rate=setup["rate"], partitions=setup["partitions"])

    from pegel_bench.workloads.pressure import pressure

    run(shared, setup, lambda bench: pressure(bench, spec, programs, setup["folder"]))


@click.command()
@click.option(
    "--fault",
    "faults",
    default="nothing,no-majority,slow-broker",
    show_default=True,
    help="no-majority: two of three controllers are stopped. slow-broker: one broker is stopped "
    "for 0.4 s of every 0.5 s, from 5 s before the measurement on.",
)
@click.option(
    "--rate", type=Number(min=0.1), default=100.0, show_default=True, help="Requests per second."
)
@click.option("--partitions", type=click.IntRange(min=1), default=3, show_default=True)
@load_options(record_bytes=100, seconds=10.0)
@common
def impaired(**options: Any) -> None:
    """Measure latencies while one broker is slow, or the controllers have no majority.

    Records are written with acks=all at a fixed rate. Two of the three controllers are not brokers,
    so that they can be stopped while all replicas go on.
    """
    from pegel_bench.workloads.impaired import FAULTS, impaired

    shared, setup = split_options(options)
    refuse_costs(shared, "impaired")
    faults = choices(setup["faults"], FAULTS, "--fault")
    check_processes(setup["processes"], setup["partitions"])
    spec = load_spec(setup, shared["seed"], rate=setup["rate"], partitions=setup["partitions"])
    shared["separate_roles"] = True

    run(shared, setup, lambda bench: impaired(bench, spec, faults))
