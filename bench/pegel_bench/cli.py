"""``pegel bench``: throughput, latency and failover of a cluster, alone or compared to another."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from typing import Any

import click

from pegel_bench.options import (
    DRIVERS,
    F,
    OutputFile,
    allow,
    check_drivers,
    choices,
    client_set,
    common,
    given,
    load_options,
    numbers,
    run,
    write_results,
)
from pegel_tools.cli.group import Group
from pegel_tools.cli.options import parse_settings
from pegel_tools.cli.value_types import Number

_SHARED = (
    "bootstrap", "compare", "brokers", "replication", "min_insync", "topic_config", "settings",
    "kafka_settings", "kafka_heap", "rounds", "seed", "as_json", "costs", "csv_file", "html_file",
    "prometheus", "tls", "tls_ca",
)  # fmt: skip
_ACKS = ("0", "1", "all")
# Options for crowds, and what they count.
_CROWDS = {
    "clients": "producers with as many consumers",
    "groups": "groups",
    "partitions": "partitions",
}
# When the sweep varies something else.
_SWEPT_PARTITIONS = 3
# librdkafka does not report the time of a single request, so latencies use the other two.
_TIMED_DRIVERS = DRIVERS[:2]


def _client(*drivers: str) -> Callable[[F], F]:
    about = (
        "Client that makes the load: raw (pre-encoded batches over plain sockets, so only "
        "the broker is measured), pegel"
    )
    if "librdkafka" in drivers:
        about += ", or librdkafka if confluent-kafka is installed"
    return click.option(
        "--client",
        "drivers",
        default="raw",
        show_default=True,
        metavar=",".join(drivers),
        help=about + ".",
    )


class _BenchGroup(Group):
    """Runs ``acks`` if no command is named."""

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        if not args or (args[0].startswith("-") and args[0] not in ctx.help_option_names):
            args = ["acks", *args]
            self._refuse_options_of_others(ctx, args)
        return super().parse_args(ctx, args)

    def _refuse_options_of_others(self, ctx: click.Context, args: list[str]) -> None:
        """Name the commands that have an option which ``acks`` lacks."""
        for option in (word.partition("=")[0] for word in args if word.startswith("--")):
            names = [
                name
                for name, command in sorted(self.commands.items())
                if any(option in parameter.opts for parameter in command.params)
            ]
            if names and "acks" not in names:
                commands = "".join(f"\n  pegel bench {name}" for name in names)
                raise click.UsageError(
                    "`pegel bench` alone compares all ack modes with one load.\n"
                    f"These commands have the option {option}:{commands}",
                    ctx,
                )


@click.group(cls=_BenchGroup)
def bench() -> None:
    """Measure a Kafka-compatible cluster.

    \b
    pegel bench                                 compares the ack modes
    pegel bench throughput                      more ways to measure throughput
    pegel bench latency --rate 600              open loop, so that stalls count
    pegel bench throughput --compare kafka      takes turns with Apache Kafka
    pegel bench failover --how kill             outage, timeline, lost records
    pegel bench baseline --compare kafka        all of Pegel's performance goals
    pegel bench profile                         where a broker spends its time
    pegel bench throughput -b host:9092 --html page.html

    Latencies are measured from the time at which a request was scheduled. After each run, the
    command checks that all acknowledged records are in the log, and fails if one is missing.
    """


def _split(options: dict[str, Any]) -> tuple[dict[str, Any], dict[str, Any]]:
    shared = {name: options.pop(name) for name in _SHARED}
    return shared, options


def _spec(setup: dict[str, Any], seed: int, **more: Any) -> Any:
    from pegel_bench.load.spec import LoadSpec

    names = ("record_bytes", "compression", "seconds", "warm_up")
    fields = {name: setup[name] for name in names if name in setup}
    return LoadSpec(bootstrap="", topic="", seed=seed, **(fields | more))


@bench.command("acks")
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

    Throughput is measured with as much load as the brokers take, and latency with single records at
    a fixed rate. With acks=0 there is no acknowledgement, and therefore no latency.
    """
    shared, setup = _split(options)
    shared["at_a_glance"] = not setup.pop("details")
    _check_processes(setup["processes"], setup["partitions"])
    from pegel_bench.load.spec import records_in
    from pegel_bench.workloads.acks import acks

    spec = _spec(
        setup,
        shared["seed"],
        partitions=setup["partitions"],
        batch_records=records_in(setup["batch_bytes"], setup["record_bytes"]),
        batch_bytes=setup["batch_bytes"],
        in_flight=5,
    )

    run(shared, setup, lambda bench: acks(bench, spec, setup["rate"]))


@bench.command()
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
@click.option(
    "--connections",
    type=click.IntRange(1, 10_000),
    default=1,
    show_default=True,
    help="Connections to each leader.",
)
@_client(*DRIVERS)
@client_set
@load_options(record_bytes=100)
@common
def throughput(**options: Any) -> None:
    """Measure the maximum throughput for each value of acks.

    With acks=0 there are no responses, so the clock runs until the log contains everything that was
    sent. With acks=1, rates count up to the last response, and "replicated" until the followers
    have everything too. That is the rate that can be sustained.
    """
    shared, setup = _split(options)
    acks = choices(setup["acks"], _ACKS, "--acks")
    partitions = numbers(setup["partitions"], "--partitions")
    drivers = choices(setup["drivers"], DRIVERS, "--client")
    client_settings = _client_settings(setup, drivers)
    _check_processes(setup["processes"], min(partitions))
    from pegel_bench.load.spec import records_in

    if drivers == ["librdkafka"] and (given("in_flight") or given("connections")):
        raise click.UsageError(
            "librdkafka uses one connection per broker and controls the requests in flight itself: "
            "use --client-set, such as max.in.flight=5"
        )
    setup["batch_records"] = records_in(setup["batch_bytes"], setup["record_bytes"])
    spec = _spec(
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


@bench.command()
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
@click.option(
    "--connections",
    type=click.IntRange(1, 10_000),
    default=1,
    show_default=True,
    help="Connections to each leader.",
)
@_client(*_TIMED_DRIVERS)
@load_options(record_bytes=100, seconds=5.0)
@common
def latency(**options: Any) -> None:
    """Measure the time until a request is acknowledged.

    In the open loop, each request has a scheduled time, from which its latency is measured. So if a
    broker stalls for a second, that affects every request scheduled in that second.
    """
    shared, setup = _split(options)
    modes = choices(setup["modes"], ("open", "one", "pipelined"), "--mode")
    acks = choices(setup["acks"], ("1", "all"), "--acks")
    drivers = choices(setup["drivers"], _TIMED_DRIVERS, "--client")
    _check_processes(setup["processes"], setup["partitions"])
    spec = _spec(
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


@bench.command()
@click.option("--partitions", type=click.IntRange(min=1), default=3, show_default=True)
@click.option(
    "--megabytes",
    type=Number(min=1),
    default=300.0,
    show_default=True,
    help="Data to write first, which is then read repeatedly.",
)
@click.option(
    "--fetch-bytes",
    type=click.IntRange(min=1024),
    default=1024 * 1024,
    show_default=True,
    help="Maximum bytes per partition in a fetch.",
)
@_client(*DRIVERS)
@client_set
@load_options(record_bytes=1000)
@common
def consume(**options: Any) -> None:
    """Measure how fast a topic can be read from its beginning.

    The raw client only reads the headers of batches; the others decode every record.
    """
    shared, setup = _split(options)
    drivers = choices(setup["drivers"], DRIVERS, "--client")
    client_settings = _client_settings(setup, drivers, reads=True)
    _check_processes(setup["processes"], setup["partitions"])
    from pegel_bench.load.spec import records_in

    spec = _spec(
        setup,
        shared["seed"],
        partitions=setup["partitions"],
        fetch_bytes=setup["fetch_bytes"],
        batch_records=records_in(500_000, setup["record_bytes"]),
        client_settings=client_settings,
    )

    from pegel_bench.workloads.consume import consume

    run(shared, setup, lambda bench: consume(bench, spec, drivers, setup["megabytes"]))


@bench.command("end-to-end")
@click.option("--acks", default="1,all", show_default=True, help="Values of acks to measure.")
@click.option(
    "--rate", type=Number(min=0.1), default=500.0, show_default=True, help="Records per second."
)
@click.option("--partitions", type=click.IntRange(min=1), default=3, show_default=True)
@_client(*_TIMED_DRIVERS)
@load_options(record_bytes=100, seconds=5.0)
@common
def end_to_end(**options: Any) -> None:
    """Measure the time from when a record should be sent until a consumer has it."""
    shared, setup = _split(options)
    acks = choices(setup["acks"], ("1", "all"), "--acks")
    drivers = choices(setup["drivers"], _TIMED_DRIVERS, "--client")
    if setup["processes"] > 1:
        raise click.BadParameter("this load needs a single process", param_hint="--processes")
    spec = _spec(
        setup,
        shared["seed"],
        rate=setup["rate"],
        partitions=setup["partitions"],
        batch_records=1,
    )

    from pegel_bench.workloads.end_to_end import end_to_end

    run(shared, setup, lambda bench: end_to_end(bench, spec, acks, drivers))


@bench.command()
@click.option(
    "--records", default="1,10,100", show_default=True, help="Records in each transaction."
)
@click.option(
    "--producers",
    default="1,100",
    show_default=True,
    help="Producers that write at the same time, each with its own id.",
)
@click.option("--partitions", type=click.IntRange(min=1), default=3, show_default=True)
@click.option(
    "--megabytes",
    type=Number(min=0),
    default=50.0,
    show_default=True,
    help="Data to write in transactions and read with both isolation levels; 0: none.",
)
@load_options(record_bytes=100, seconds=5.0)
@common
def transactions(**options: Any) -> None:
    """Measure transactions one after another: commits per second, and the duration of each.

    Pegel's client writes them. The duration is that of the whole transaction, from its begin until
    the coordinator has committed it. Then a topic that was written in transactions is read with
    both isolation levels.
    """
    shared, setup = _split(options)
    records = numbers(setup["records"], "--records")
    producers = numbers(setup["producers"], "--producers")
    if setup["processes"] > 1:
        raise click.BadParameter("this load needs a single process", param_hint="--processes")
    spec = _spec(
        setup,
        shared["seed"],
        kind="transactions",
        driver="pegel",
        partitions=setup["partitions"],
    )

    def work(bench: Any) -> None:
        from pegel_bench.workloads.transactions import read_transactions, transactions

        transactions(bench, spec, records, producers)
        if setup["megabytes"]:
            read_transactions(bench, spec, setup["megabytes"])

    run(shared, setup, work)


@bench.command()
@click.option(
    "--protocol",
    "protocols",
    default="classic,consumer",
    show_default=True,
    help="What the members speak.",
)
@click.option(
    "--members",
    type=click.IntRange(min=1),
    default=100,
    show_default=True,
    help="Members before another one joins.",
)
@click.option("--partitions", type=click.IntRange(min=1), default=1000, show_default=True)
@click.option(
    "--rate",
    type=Number(min=1),
    default=500.0,
    show_default=True,
    help="Records per second, to all partitions in turn.",
)
@click.option(
    "--seconds",
    type=Number(min=0.5),
    default=5.0,
    show_default=True,
    help="Time before the new member joins, for comparison.",
)
@click.option(
    "--warm-up",
    type=Number(min=0.0),
    default=3.0,
    show_default=True,
    help="Seconds of the same load before that, not counted.",
)
@common
def rebalance(**options: Any) -> None:
    """Measure how one more member joins a consumer group.

    All members are consumers of Pegel's client, with cooperative-sticky in the classic protocol.
    The longest wait is the time from when a record should be sent until a member has it. It is
    measured before the new member joins, and from then until the group is stable: separately for
    partitions that keep their member, and for partitions that move.
    """
    from pegel_bench.workloads.rebalance import PROTOCOLS, rebalance

    shared, setup = _split(options)
    _refuse_costs(shared, "rebalance")
    protocols = choices(setup["protocols"], PROTOCOLS, "--protocol")
    if setup["partitions"] <= setup["members"]:
        raise click.BadParameter("each member needs a partition", param_hint="--partitions")
    spec = _spec(
        setup,
        shared["seed"],
        connections=setup["members"],
        partitions=setup["partitions"],
        rate=setup["rate"],
    )

    run(shared, setup, lambda bench: rebalance(bench, spec, protocols))


@bench.command()
@click.option(
    "--workers",
    default="1000",
    show_default=True,
    metavar="N,…",
    help="Workers in the group, at most 1,000.",
)
@click.option(
    "--jobs",
    type=click.IntRange(min=1000),
    default=50_000,
    show_default=True,
    help="Jobs to write first, each a record of its own; a measurement ends early when "
    "all are done.",
)
@load_options(record_bytes=100, seconds=10.0)
@common
def queue(**options: Any) -> None:
    """Measure many workers of a share group that take jobs from the same partition.

    The jobs take no time, so the brokers are measured. Each worker has its own connections and
    works on one job at a time. One request acknowledges the job and asks for the next; its latency
    is the time until the worker has the next job.

    Brokers started here allow groups of 1,000 workers. In other clusters, you may have to raise
    group.share.max.size (200 by default).
    """
    from pegel_bench.workloads.queue import SETTINGS, queue

    shared, setup = _split(options)
    workers = numbers(setup["workers"], "--workers")
    if setup["processes"] > 1:
        raise click.BadParameter("this load needs a single process", param_hint="--processes")
    spec = _spec(setup, shared["seed"])
    allow(shared, SETTINGS)

    run(shared, setup, lambda bench: queue(bench, spec, workers, setup["jobs"]))


@bench.command()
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
@common
def failover(**options: Any) -> None:
    """Make a partition's leader fail, and measure how long nothing is acknowledged.

    Afterwards, the command checks that no acknowledged record is missing.
    """
    shared, setup = _split(options)
    shared["picture_file"] = setup.pop("picture_file")
    _refuse_costs(shared, "failover")
    hows = choices(setup["hows"], ("kill", "stop", "terminate"), "--how")
    whoms = choices(setup["whoms"], ("any", "controller"), "--leader")
    drivers = (
        _installed() if setup["drivers"] is None else choices(setup["drivers"], DRIVERS, "--client")
    )
    check_drivers(drivers)
    spec = _spec(setup, shared["seed"], rate=setup["rate"])
    setup["first_warm_up"] = 0.0

    from pegel_bench.workloads.failover import failover

    run(shared, setup, lambda bench: failover(bench, spec, hows, drivers, whoms))


@bench.command()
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
    help="Directory in which they write.  [default: next to the data of the brokers started here]",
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
    shared, setup = _split(options)
    programs = numbers(setup["programs"], "--programs", least=0)
    _check_processes(setup["processes"], setup["partitions"])
    spec = _spec(setup, shared["seed"], rate=setup["rate"], partitions=setup["partitions"])

    from pegel_bench.workloads.pressure import pressure

    run(shared, setup, lambda bench: pressure(bench, spec, programs, setup["folder"]))


@bench.command()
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

    shared, setup = _split(options)
    _refuse_costs(shared, "impaired")
    faults = choices(setup["faults"], FAULTS, "--fault")
    _check_processes(setup["processes"], setup["partitions"])
    spec = _spec(setup, shared["seed"], rate=setup["rate"], partitions=setup["partitions"])
    shared["separate_roles"] = True

    run(shared, setup, lambda bench: impaired(bench, spec, faults))


def _client_settings(
    setup: dict[str, Any], drivers: list[str], *, reads: bool = False
) -> dict[str, str]:
    """From ``--client-set``; also stored in ``setup``, for the report."""
    settings: dict[str, str] = parse_settings(setup.pop("client_set"), "--client-set")
    check_drivers(drivers, settings, reads=reads)
    if settings:
        setup["client_settings"] = settings
    return settings


def _refuse_costs(shared: dict[str, Any], command: str) -> None:
    if shared["costs"]:
        raise click.UsageError(f"--costs needs a load that can be repeated, unlike {command}")


def _installed() -> list[str]:
    from importlib.util import find_spec

    return [d for d in DRIVERS if d != "librdkafka" or find_spec("confluent_kafka")]


@bench.command()
@click.option("--partitions", default="1,100,1000", show_default=True)
@click.option(
    "--connections", default="1,100,1000", show_default=True, help="Connections to each broker."
)
@click.option(
    "--transactional-ids",
    default=None,
    metavar="NUMBERS",
    help="Ids to give to producers, which write nothing: such as 1000,10000. [default: none]",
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
    shared, setup = _split(options)
    _refuse_costs(shared, "footprint")
    partitions = numbers(setup["partitions"], "--partitions")
    connections = numbers(setup["connections"], "--connections")
    chosen = setup["transactional_ids"]
    identities = [] if chosen is None else numbers(chosen, "--transactional-ids")
    spec = _spec(setup, shared["seed"])
    setup["first_warm_up"] = 0.0

    from pegel_bench.workloads.footprint import footprint

    run(shared, setup, lambda bench: footprint(bench, spec, partitions, connections, identities))


@bench.command("clients")
@click.option(
    "--doing",
    "doings",
    show_default=True,
    default="send_many,send_soon,on_delivery,send,batches,records,batches_in_group,"
    "records_in_group",
    help="Ways to write or read records.",
)
@click.option(
    "--stored-bytes",
    type=click.IntRange(1, 1_000_000),
    default=500_000,
    show_default=True,
    help="Size of the batches in which the records to read were written.",
)
@click.option(
    "--records",
    type=click.IntRange(min=20_000),
    default=500_000,
    show_default=True,
    help="Records per measurement; 1/200 of that if each one is waited for.",
)
@click.option(
    "--client",
    "compared",
    default="pegel,pegel-sync,librdkafka,aiokafka",
    show_default=True,
    help="pegel is the one for asyncio.",
)
@click.option(
    "--lines",
    is_flag=True,
    help="Records are lines of the standard library, with their files as keys, instead "
    "of 100 bytes each.",
)
@common
def clients(**options: Any) -> None:
    """Compare Pegel's clients with confluent-kafka and aiokafka, on the same brokers.

    Each is used as its users would: producer.send_many, and send_soon in a loop (on_delivery: with
    a callback), against produce; an awaited send against produce and flush; batches against
    consume; single records against poll. In a group, the consumer is the only member, and commits
    automatically.

    librdkafka is tuned: it has a larger queue for producing, and fetch.queue.backoff.ms=10, without
    which it stops fetching for a second whenever its queue is full.
    """
    from pegel_bench.load.clients import CLIENTS, DOINGS

    shared, setup = _split(options)
    _refuse_costs(shared, "clients")
    doings = choices(setup["doings"], DOINGS, "--doing")
    compared = choices(setup["compared"], CLIENTS, "--client")
    check_drivers(compared)
    spec = replace(_spec(setup, shared["seed"]), lines=setup["lines"])
    spec.client_settings["fetch.queue.backoff.ms"] = "10"
    setup["first_warm_up"] = 0.0

    from pegel_bench.workloads.clients import clients, goals

    def work(bench: Any) -> None:
        bench.report.goals += goals(doings, compared)
        clients(bench, spec, doings, setup["records"], compared, setup["stored_bytes"])

    run(shared, setup, work)


@bench.command()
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
    shared, setup = _split(options)
    _refuse_costs(shared, "crowd")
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
    spec = _spec(setup, shared["seed"], acks=-1, rate=setup["rate"])

    def work(bench: Any) -> None:
        from pegel_bench.workloads import crowd

        crowd.clients(bench, spec, sizes["clients"])
        crowd.groups(bench, spec, sizes["groups"])
        if sizes["partitions"]:
            crowd.partitions(bench, spec, sizes["partitions"])

    run(shared, setup, work, f"to measure: {'; '.join(coming) or 'nothing'}")


@bench.command()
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
@click.option("--acks", type=click.Choice(_ACKS[1:]), default="all", show_default=True)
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
    shared, setup = _split(options)
    defaults = {"replicas": "1,2,3", "record-bytes": "10,100,1000,10000,100000"}
    text = setup["values"] or defaults.get(setup["over"], "1,10,100,1000")
    values = numbers(text, "--values")
    of_one = setup["over"] in {"idle-partitions", "connections"}
    used = setup["over"] in {"partitions", "led-partitions"}
    loaded = min(values) if used else 1 if of_one else _SWEPT_PARTITIONS
    _check_processes(setup["processes"], loaded)
    spec = _spec(
        setup,
        shared["seed"],
        rate=setup["rate"],
        acks=-1 if setup["acks"] == "all" else 1,
        partitions=_SWEPT_PARTITIONS,
    )

    from pegel_bench.workloads.sweep import sweep

    run(shared, setup, lambda bench: sweep(bench, spec, setup["over"], values))


@bench.command()
@click.option("--rows", metavar="NAME,…", help="Measure only these rows; --list shows their names.")
@click.option("--list", "listed", is_flag=True, help="List the measurements and their goals.")
@click.option(
    "--seconds",
    type=Number(min=0.5),
    default=3.0,
    show_default=True,
    help="Length of each measurement.",
)
@click.option(
    "--warm-up",
    type=Number(min=0.0),
    default=1.0,
    show_default=True,
    help="Seconds of load before each measurement, not counted.",
)
@click.option(
    "--first-warm-up",
    type=Number(min=0.0),
    default=None,
    help="Seconds of load before the first measurement of each cluster (Apache "
    "Kafka's JVMs get a minute more).  [default: 0; 8 with --compare]",
)
@click.option(
    "--markdown",
    "markdown_file",
    type=OutputFile(),
    metavar="FILE",
    help="Write the goals and all tables as Markdown.",
)
@common
def baseline(**options: Any) -> None:
    """Measure all of Pegel's performance goals in one run, with a verdict for each.

    \b
    pegel bench baseline --list
    pegel bench baseline --compare kafka    five rounds of all rows: an hour
    pegel bench baseline --compare kafka --rows fetch,open-600

    Most goals are relative to the cluster given with --compare; without it, only absolute goals are
    checked. Deleted topics leave the disk after a second, so that it does not fill up. The command
    fails if a record is lost, but not if a goal is missed.
    """
    from pegel_bench import baseline as all_rows
    from pegel_bench.report import goals as report_goals

    shared, setup = _split(options)
    names = tuple(section.name for section in all_rows.SECTIONS)
    wanted = choices(setup.pop("rows") or ",".join(names), names, "--rows")
    sections = [section for section in all_rows.SECTIONS if section.name in wanted]
    for section in sections:
        allow(shared, section.settings)
    if setup.pop("listed"):
        for section in sections:
            click.echo(f"{section.name}: {section.about}")
            for goal in section.goals:
                click.echo(f"    {report_goals.text(goal)}")
        return
    check_drivers([client for section in sections for client in section.clients])
    shared["rounds"] = shared["rounds"] or all_rows.ROUNDS
    shared["topic_config"] = (
        *(f"{k}={v}" for k, v in all_rows.TOPIC_CONFIG.items()),
        *shared["topic_config"],
    )
    spec = _spec(setup, shared["seed"])
    shared["markdown_file"] = setup.pop("markdown_file")

    run(shared, setup, lambda bench: all_rows.measure(bench, spec, sections))


@bench.command()
@click.option("--acks", default="1,all", show_default=True, help="Values of acks to measure.")
@click.option(
    "--in-flight",
    type=click.IntRange(1, 1000),
    default=1,
    show_default=True,
    help="Requests in flight.",
)
@click.option(
    "--record-bytes",
    type=click.IntRange(min=1),
    default=100,
    show_default=True,
    help="Size of each record.",
)
@click.option(
    "--batch-bytes",
    type=click.IntRange(min=1),
    default=1,
    show_default="one record",
    help="Size of each request, in whole records.",
)
@click.option(
    "--seconds",
    type=Number(min=0.5),
    default=5.0,
    show_default=True,
    help="Length of each measurement.",
)
@click.option(
    "--svg",
    "svg_file",
    type=OutputFile(),
    metavar="FILE",
    help="Draw a flame graph, in which the width of a function is its time.",
)
def profile(
    acks: str,
    in_flight: int,
    record_bytes: int,
    batch_bytes: int,
    seconds: float,
    svg_file: str | None,
) -> None:
    """Show what brokers spend on one request, in microseconds of CPU time.

    \b
    pegel bench profile
    pegel bench profile --acks all --in-flight 16 --svg flames.svg
    pegel bench profile --batch-bytes 1000000 --in-flight 5

    The command starts three brokers and samples their stacks while they work. "The bytes alone" is
    the CPU time of three processes that only move the same bytes from a socket to a file and to
    each other: no broker can need less.
    """
    modes = choices(acks, _ACKS, "--acks")
    from pegel.errors import PegelError
    from pegel.testing import ClusterError
    from pegel_bench.load.spec import LoadSpec, records_in
    from pegel_bench.report.profile import write_flames, write_table
    from pegel_bench.workloads.profile import profile

    load = LoadSpec(
        bootstrap="",
        topic="",
        record_bytes=record_bytes,
        seconds=seconds,
        in_flight=in_flight,
        batch_records=records_in(batch_bytes, record_bytes),
    )
    try:
        found = profile(modes, load, lambda text: click.echo(text, err=True))
    except (PegelError, ClusterError, OSError) as error:
        raise click.ClickException(str(error)) from error
    except KeyboardInterrupt:
        raise SystemExit(130) from None
    write_table(found)
    if svg_file is not None and not write_results(svg_file, lambda p: write_flames(found, p)):
        raise SystemExit(1)


def _check_processes(processes: int, partitions: int) -> None:
    if processes > partitions:
        raise click.BadParameter(
            f"each load generator has partitions of its own: {processes} of them need as many "
            f"partitions, not {partitions}",
            param_hint="--processes",
        )
