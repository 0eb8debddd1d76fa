"""``pegel topics check``: have the brokers read a topic's replicas to find damage."""

from __future__ import annotations

import sys
import textwrap
from collections import Counter
from dataclasses import asdict
from typing import TYPE_CHECKING

import click

from pegel.text.plurals import counted, no_partition
from pegel_tools.cli.shared.options import cluster_options, connect, json_option
from pegel_tools.cli.shared.output import echo, print_json, show_progress
from pegel_tools.cli.shared.vocabulary import partition_option

if TYPE_CHECKING:
    from pegel.admin.types import PartitionDescription, ReplicaCheck
    from pegel.client import AsyncClient


@click.command()
@click.argument("name")
@cluster_options
@partition_option("Only this partition.", "only")
@json_option()
async def check(name: str, bootstrap: str, timeout: float, only: int | None, as_json: bool) -> None:
    """Read every replica of a topic now, to find damaged files.

    The brokers read at full speed, one partition at a time, and repair what they find from an
    intact replica. Exits with 1 unless every replica is intact.

    \b
    pegel topics check orders --partition 0
    """
    found: list[ReplicaCheck] = []
    async with connect(bootstrap, timeout) as client:
        partitions = (await client.admin.describe_topic(name, timeout=timeout)).partitions
        chosen = [p for p in partitions if only in {None, p.partition}]
        if not chosen:
            raise click.ClickException(no_partition(name, len(partitions), only))
        for partition in chosen:
            results = await _check_partition(client, name, partition, timeout)
            found += results
            for result in () if as_json else results:
                _show(result)
    states = Counter(result.state for result in found)
    if as_json:
        print_json({"replicas": [asdict(result) for result in found]})
    else:
        echo(
            f"{counted(len(found), 'replica')}: {', '.join(f'{n} {s}' for s, n in states.items())}"
        )
        if states["damaged"]:
            echo("`pegel cluster health` shows the progress of the repair.")
    if states["intact"] < len(found):
        raise click.exceptions.Exit(1)


async def _check_partition(
    client: AsyncClient, topic: str, partition: PartitionDescription, timeout: float
) -> list[ReplicaCheck]:
    import asyncio

    from pegel.admin.types import ReplicaCheck
    from pegel.errors import PegelError

    number, shares = partition.partition, dict[int, float]()

    async def check_on(broker: int) -> ReplicaCheck:
        def on_progress(share: float) -> None:
            shares[broker] = share
            if sys.stderr.isatty():
                show_progress(f"checking {topic}-{number}: {min(shares.values()):.0%}")

        try:
            return await client.admin.check_replica(
                topic, number, broker, progress=on_progress, timeout=timeout
            )
        except PegelError as error:
            return ReplicaCheck(topic, number, broker, "unchecked", str(error))
        finally:
            shares.pop(broker, None)

    results = await asyncio.gather(*map(check_on, sorted(partition.replicas)))
    if sys.stderr.isatty():
        show_progress("")
    return results


def _show(result: ReplicaCheck) -> None:
    echo(f"{result.topic}-{result.partition} on broker {result.broker}: {result.state}")
    for line in textwrap.wrap(result.detail, 78, break_long_words=False, break_on_hyphens=False):
        echo(f"  {line}")
