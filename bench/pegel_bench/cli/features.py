"""The commands that measure transactions, groups, queues and client libraries."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

import click

from pegel_bench.cli.arguments import command, option
from pegel_bench.cli.running import run
from pegel_bench.cli.shared import OneSize, Shared
from pegel_bench.cli.units import Seconds
from pegel_bench.shared.options import (
    check_drivers,
    choices,
    given,
    numbers,
)
from pegel_bench.shared.rates import Rate, check_rate
from pegel_tools.cli.shared.value_types import Number, WholeNumber

if TYPE_CHECKING:
    from pegel_bench.run.bench import Bench


class _Transactions(OneSize):
    records: str = option(default="1,10,100", help="Records in each transaction.")
    producers: str = option(
        default="1,100", help="Producers that write at the same time, each with its own id."
    )
    partitions: int = option(type=WholeNumber(min=1), default=3)
    megabytes: float = option(
        type=Number(min=0),
        default=50.0,
        help="Data to write in transactions and read with both isolation levels; 0: none.",
    )


@command(_Transactions, seconds=5.0)
def transactions(options: _Transactions) -> None:
    """Measure transactions one after another: commits per second, and the duration of each.

    Pegel's client writes them. The duration is that of the whole transaction, from its start until
    the coordinator has committed it. Then a topic that was written in transactions is read with
    both isolation levels.
    """
    records = numbers(options.records, "--records")
    producers = numbers(options.producers, "--producers")
    if options.processes > 1:
        raise click.BadParameter("this load supports only 1 process", param_hint="--processes")
    from pegel_bench.load.spec import TransactionLoad

    spec = replace(
        TransactionLoad.like(options.load(options.record_bytes)), partitions=options.partitions
    )

    def work(bench: Bench) -> None:
        from pegel_bench.workloads.transactions import read_transactions, transactions

        if not given("megabytes"):
            options.megabytes = bench.shrink_megabytes(spec, options.megabytes)
        transactions(bench, spec, records, producers)
        if options.megabytes:
            read_transactions(bench, spec, options.megabytes)

    run(options, work)


class _Rebalance(Shared):
    protocols: str = option(
        "--protocol", default="classic,consumer", help="Group protocol of the members."
    )
    members: int = option(
        type=WholeNumber(min=1),
        default=100,
        help="Size of the group before the new member joins.",
    )
    partitions: int = option(type=WholeNumber(min=1), default=1000)
    rate: float = option(
        type=Rate(min=1),
        default=500.0,
        help="Records per second, such as 500, 10k or 5MB/s, to all partitions in turn.",
    )
    seconds: float = option(
        type=Seconds(min=0.5), default=5.0, help="Time before the new member joins, for comparison."
    )
    warm_up: float = option(
        type=Seconds(min=0.0),
        default=3.0,
        help="Seconds of the same load before that, not counted.",
    )


@command(_Rebalance)
def rebalance(options: _Rebalance) -> None:
    """Measure how one more member joins a consumer group.

    All members are consumers of Pegel's client, with cooperative-sticky in the classic protocol.
    The longest wait is the time from when a record should be sent until a member has it. It is
    measured before the new member joins, and from then until the group is stable: separately for
    partitions that keep their member, and for partitions that move.
    """
    from pegel_bench.workloads.rebalance import PROTOCOLS, rebalance

    options.refuse_costs("rebalance")
    protocols = choices(options.protocols, PROTOCOLS, "--protocol")
    if options.partitions <= options.members:
        raise click.BadParameter("each member needs a partition", param_hint="--partitions")
    from pegel_bench.load.spec import RebalanceLoad

    options.rate = check_rate(options.rate, RebalanceLoad.record_bytes, least=1)
    spec = RebalanceLoad(
        seed=options.seed,
        seconds=options.seconds,
        warm_up=options.warm_up,
        members=options.members,
        partitions=options.partitions,
        rate=options.rate,
    )

    run(options, lambda bench: rebalance(bench, spec, protocols))


class _Queue(OneSize):
    workers: str = option(
        default="1000", metavar="N,…", help="Workers in the group, at most 1,000."
    )
    jobs: int = option(
        type=WholeNumber(min=1000),
        default=50_000,
        help="Jobs to write first, each a record of its own; a measurement ends early when "
        "all are done.",
    )


@command(_Queue, seconds=10.0)
def queue(options: _Queue) -> None:
    """Measure many workers of a share group that take jobs from the same partition.

    The jobs take no time, so the brokers are measured. Each worker has its own connections and
    works on one job at a time. One request acknowledges the job and asks for the next; its latency
    is the time until the worker has the next job.

    Brokers started here allow groups of 1,000 workers. In other clusters, you may have to raise
    group.share.max.size (200 by default).
    """
    from pegel_bench.workloads.queue import SETTINGS, queue

    workers = numbers(options.workers, "--workers")
    if options.processes > 1:
        raise click.BadParameter("this load supports only 1 process", param_hint="--processes")
    spec = options.load(options.record_bytes)
    options.allow(SETTINGS)

    run(options, lambda bench: queue(bench, spec, workers, options.jobs))


class _Clients(Shared):
    doings: str = option(
        "--doing",
        default="send_many,send_soon,on_delivery,send,batches,records,batches_in_group,"
        "records_in_group",
        help="Ways to write or read records.",
    )
    stored_bytes: int = option(
        type=WholeNumber(1, 1_000_000),
        default=500_000,
        help="Size of the batches in which the records to read were written.",
    )
    records: int = option(
        type=WholeNumber(min=20_000),
        default=500_000,
        help="Records per measurement; 1/200 of that if each one is waited for.",
    )
    compared: str = option(
        "--client",
        default="pegel,pegel-sync,librdkafka,aiokafka",
        help="Clients to compare; pegel is Pegel's client for asyncio.",
    )
    lines: bool = option(
        is_flag=True,
        help="Records are lines of the standard library, with their files as keys, instead "
        "of 100 bytes each.",
    )


@command(_Clients)
def clients(options: _Clients) -> None:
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

    options.refuse_costs("clients")
    doings = choices(options.doings, DOINGS, "--doing")
    compared = choices(options.compared, CLIENTS, "--client")
    check_drivers(compared)
    spec = LibraryLoad(seed=options.seed, lines=options.lines)
    spec.client_settings["fetch.queue.backoff.ms"] = "10"
    options.first_warm_up = 0.0
    has_no_effect = (options.replication or 1) > 1 or (options.min_insync or 1) > 1
    about = "--replication and --min-insync have no effect: the topics have one replica"
    options.replication = options.min_insync = 1

    from pegel_bench.workloads.clients import clients, goals

    def work(bench: Bench) -> None:
        bench.report.goals += goals(doings, compared)
        clients(bench, spec, doings, options.records, compared, options.stored_bytes)

    run(options, work, about if has_no_effect else "")
