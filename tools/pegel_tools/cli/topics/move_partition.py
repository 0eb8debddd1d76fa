"""``pegel topics move``: puts the replicas of a partition on chosen brokers."""

from __future__ import annotations

import click

from pegel.text.plurals import counted, no_partition
from pegel_tools.cli.cluster.balance import limit_option, plan_document, show_plan
from pegel_tools.cli.cluster.move_progress import apply
from pegel_tools.cli.shared.options import cluster_options, connect, fail, json_option
from pegel_tools.cli.shared.output import echo, numbers, print_json
from pegel_tools.cli.shared.value_types import NODE
from pegel_tools.cli.shared.vocabulary import partition_option, preview_options


def _brokers(context: click.Context, option: click.Parameter, text: str) -> tuple[int, ...]:
    brokers = tuple(NODE.convert(part, option, context) for part in text.split(","))
    if len(set(brokers)) < len(brokers):
        raise click.BadParameter("a broker can have only one replica of a partition")
    return brokers


@click.command()
@click.argument("name")
@cluster_options
@partition_option("The partition to move; may be repeated. [default: all]", "only", multiple=True)
@click.option(
    "--to",
    "brokers",
    required=True,
    metavar="ID,…",
    callback=_brokers,
    help="One broker for each replica. The first one will lead.",
)
@preview_options("Move the replicas, and wait until they are in sync.", default=False)
@limit_option
@json_option()
async def move(
    name: str,
    bootstrap: str,
    timeout: float,
    only: tuple[int, ...],
    brokers: tuple[int, ...],
    execute: bool,
    limit: float | None,
    as_json: bool,
) -> None:
    """Move partitions of a topic to the brokers that you choose.

    The topic can be written throughout. A later `pegel cluster balance` may move them again.

    \b
    pegel topics move orders -p 0 --to 2,3,4    # shows the plan
    pegel topics move orders -p 0 --to 2,3,4 --execute
    """
    from pegel.types import TopicPartition
    from pegel_tools.balance.chosen_brokers import plan_move
    from pegel_tools.balance.execution import CONCURRENT_MOVES, look
    from pegel_tools.dry_run.rights import check_move_rights

    async with connect(bootstrap, timeout) as client:
        count = len((await client.admin.describe_topic(name, timeout=timeout)).partitions)
        if only and max(only) >= count:
            fail(no_partition(name, count, max(only)))
        chosen = {TopicPartition(name, number) for number in only or range(count)}
        found = await look(client.admin, timeout)
        planned = plan_move(found.brokers, found.partitions, chosen, brokers)
        if planned.moves and not as_json:
            show_plan(planned, found, show_all=True, as_json=False)
        todo = found.with_moving(planned.moves, lambda one: one.partition in chosen)
        if todo and execute:
            failed = await apply(client, todo, timeout, CONCURRENT_MOVES, limit, quiet=as_json)
            if failed:
                fail(failed)
        elif todo:
            await check_move_rights(client, timeout)
    if as_json:
        print_json({"topic": name, "executed": execute, **plan_document(planned)})
    elif todo and not execute:
        echo("nothing was changed; add --execute to carry out this plan")
    else:
        echo(f"the replicas of {counted(len(chosen), 'partition')} are on {numbers(brokers)}")
