"""The commands that measure transactions, groups, queues and client libraries."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import click

from pegel_bench.cli.arguments import (
    load_spec,
    refuse_costs,
    split_options,
)
from pegel_bench.cli.running import run
from pegel_bench.options import (
    allow,
    check_drivers,
    choices,
    common,
    given,
    load_options,
    numbers,
)
from pegel_tools.cli.value_types import Number


@click.command()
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

    Pegel's client writes them. The duration is that of the whole transaction, from its start until
    the coordinator has committed it. Then a topic that was written in transactions is read with
    both isolation levels.
    """
    shared, setup = split_options(options)
    records = numbers(setup["records"], "--records")
    producers = numbers(setup["producers"], "--producers")
    if setup["processes"] > 1:
        raise click.BadParameter("this load supports only 1 process", param_hint="--processes")
    from pegel_bench.load.spec import TransactionLoad

    spec = load_spec(
        setup,
        shared["seed"],
        TransactionLoad,
        partitions=setup["partitions"],
    )

    def work(bench: Any) -> None:
        from pegel_bench.workloads.transactions import read_transactions, transactions

        if not given("megabytes"):
            bench.shrink_megabytes(spec)
        transactions(bench, spec, records, producers)
        if setup["megabytes"]:
            read_transactions(bench, spec, setup["megabytes"])

    run(shared, setup, work)


@click.command()
@click.option(
    "--protocol",
    "protocols",
    default="classic,consumer",
    show_default=True,
    help="Group protocol of the members.",
)
@click.option(
    "--members",
    type=click.IntRange(min=1),
    default=100,
    show_default=True,
    help="Size of the group before the new member joins.",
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

    shared, setup = split_options(options)
    refuse_costs(shared, "rebalance")
    protocols = choices(setup["protocols"], PROTOCOLS, "--protocol")
    if setup["partitions"] <= setup["members"]:
        raise click.BadParameter("each member needs a partition", param_hint="--partitions")
    from pegel_bench.load.spec import RebalanceLoad

    spec = load_spec(
        setup,
        shared["seed"],
        RebalanceLoad,
        members=setup["members"],
        partitions=setup["partitions"],
        rate=setup["rate"],
    )

    run(shared, setup, lambda bench: rebalance(bench, spec, protocols))


@click.command()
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

    shared, setup = split_options(options)
    workers = numbers(setup["workers"], "--workers")
    if setup["processes"] > 1:
        raise click.BadParameter("this load supports only 1 process", param_hint="--processes")
    spec = load_spec(setup, shared["seed"])
    allow(shared, SETTINGS)

    run(shared, setup, lambda bench: queue(bench, spec, workers, setup["jobs"]))


@click.command("clients")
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
    help="Clients to compare; pegel is Pegel's client for asyncio.",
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
    from pegel_bench.load.spec import LibraryLoad

    shared, setup = split_options(options)
    refuse_costs(shared, "clients")
    doings = choices(setup["doings"], DOINGS, "--doing")
    compared = choices(setup["compared"], CLIENTS, "--client")
    check_drivers(compared)
    spec = replace(load_spec(setup, shared["seed"], LibraryLoad), lines=setup["lines"])
    spec.client_settings["fetch.queue.backoff.ms"] = "10"
    setup["first_warm_up"] = 0.0

    from pegel_bench.workloads.clients import clients, goals

    def work(bench: Any) -> None:
        bench.report.goals += goals(doings, compared)
        clients(bench, spec, doings, setup["records"], compared, setup["stored_bytes"])

    run(shared, setup, work)
