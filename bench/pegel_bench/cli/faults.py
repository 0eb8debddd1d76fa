"""The commands that measure a cluster while something is wrong with it."""

from __future__ import annotations

from dataclasses import replace

import click

from pegel_bench.cli.arguments import command, option
from pegel_bench.cli.running import run
from pegel_bench.cli.shared import Delayed, OneSize
from pegel_bench.cli.units import Seconds
from pegel_bench.shared.options import (
    ACKS,
    DRIVERS,
    OutputFile,
    check_drivers,
    check_processes,
    choices,
    numbers,
)
from pegel_bench.shared.rates import Rate, check_rate
from pegel_tools.cli.shared.value_types import WholeNumber


class _Failover(Delayed):
    hows: str = option(
        "--how",
        default="kill",
        metavar="kill,stop,terminate",
        help="What happens to the leader: SIGKILL, SIGSTOP, SIGTERM.",
    )
    whoms: str = option(
        "--leader",
        default="any",
        metavar="any,controller",
        help="Which leader fails: any, or one that is the active controller.",
    )
    drivers: str | None = option(
        "--client",
        metavar="raw,pegel,librdkafka",
        help="Clients that measure: raw (asks every node; its rows say prober), pegel, "
        "librdkafka.  [default: all that are installed]",
    )
    acks: str = option(
        default="all",
        help="Values of acks to measure, separated by commas: 0,1,all measures all three. The raw "
        "client skips 0.",
    )
    rate: float = option(
        type=Rate(min=1, max=1000, without_bytes="each record is only a number"),
        default=100.0,
        help="Records per second of each client.",
    )
    seconds: float = option(
        type=Seconds(min=3.0),
        default=7.0,
        help="Length of each run; at least 20 with Apache Kafka.",
    )
    picture_file: str | None = option(
        "--picture",
        type=OutputFile(),
        metavar="FILE",
        help="Draw the first failure of all clusters on one time scale (SVG).",
    )


@command(_Failover)
def failover(options: _Failover) -> None:
    """Make a partition's leader fail, and measure how long nothing is acknowledged.

    Afterwards, the command checks that no acknowledged record is missing. With acks=1, a leader
    that dies may take some with it. With acks=0, a record counts as acknowledged once it is sent.
    On one machine, followers are hardly behind: --delay-ms 20 --rate 1000 shows such losses.
    They are counted, and only a loss with acks=all makes the command fail.
    """
    options.refuse_costs("failover")
    hows = choices(options.hows, ("kill", "stop", "terminate"), "--how")
    whoms = choices(options.whoms, ("any", "controller"), "--leader")
    drivers = (
        _installed() if options.drivers is None else choices(options.drivers, DRIVERS, "--client")
    )
    check_drivers(drivers)
    acks = choices(options.acks, ACKS, "--acks")
    if "0" in acks and set(drivers) == {"raw"}:
        raise click.UsageError("the raw client needs responses: for --acks 0, use --client pegel")
    from pegel_bench.load.spec import ProbeLoad

    spec = ProbeLoad(
        seed=options.seed,
        seconds=options.seconds,
        rate=options.rate,
        delay_ms=options.delay_ms or 0.0,
    )
    options.first_warm_up = 0.0

    from pegel_bench.workloads.failover import failover

    run(options, lambda bench: failover(bench, spec, hows, drivers, whoms, acks))


def _installed() -> list[str]:
    from importlib.util import find_spec

    return [d for d in DRIVERS if d != "librdkafka" or find_spec("confluent_kafka")]


class _Pressure(OneSize):
    programs: str = option(
        default="0,3", metavar="N,…", help="Number of other programs that write and sync."
    )
    folder: str | None = option(
        type=click.Path(exists=True, file_okay=False),
        help="Directory for their files.  [default: next to the data of the brokers started here]",
    )
    rate: float = option(
        type=Rate(min=0.1), default=100.0, help="Requests per second, such as 500, 10k or 5MB/s."
    )
    partitions: int = option(type=WholeNumber(min=1), default=3)


@command(_Pressure, seconds=15.0)
def pressure(options: _Pressure) -> None:
    """Measure the effect of other programs that write and sync on the same disk.

    Records are written with acks=all at a fixed rate, while topics are created and deleted one
    after another. The results are the latencies of both, the changes that failed, and how often the
    controllers got a new leader.
    """
    programs = numbers(options.programs, "--programs", least=0)
    check_processes(options.processes, options.partitions)
    options.rate = check_rate(options.rate, options.record_bytes, least=0.1)
    spec = replace(
        options.load(options.record_bytes), rate=options.rate, partitions=options.partitions
    )

    from pegel_bench.workloads.pressure import pressure

    run(options, lambda bench: pressure(bench, spec, programs, options.folder))


class _Impaired(OneSize):
    faults: str = option(
        "--fault",
        default="nothing,no-majority,slow-broker",
        help="no-majority: two of three controllers are stopped. slow-broker: one broker is "
        "stopped for 0.4 s of every 0.5 s, from 5 s before the measurement on.",
    )
    rate: float = option(
        type=Rate(min=0.1), default=100.0, help="Requests per second, such as 500, 10k or 5MB/s."
    )
    partitions: int = option(type=WholeNumber(min=1), default=3)


@command(_Impaired, seconds=10.0)
def impaired(options: _Impaired) -> None:
    """Measure latencies while one broker is slow, or the controllers have no majority.

    Records are written with acks=all at a fixed rate. Two of the three controllers are not brokers,
    so that they can be stopped while all replicas go on.
    """
    from pegel_bench.workloads.impaired import FAULTS, impaired

    options.refuse_costs("impaired")
    faults = choices(options.faults, FAULTS, "--fault")
    check_processes(options.processes, options.partitions)
    options.rate = check_rate(options.rate, options.record_bytes, least=0.1)
    spec = replace(
        options.load(options.record_bytes), rate=options.rate, partitions=options.partitions
    )
    options.separate_roles = True

    run(options, lambda bench: impaired(bench, spec, faults))
