"""``pegel topics trim``: delete the oldest records of a topic."""

from __future__ import annotations

from typing import TYPE_CHECKING

import click

from pegel.text.plurals import counted
from pegel_tools.cli.shared.options import cluster_options, connect, json_option
from pegel_tools.cli.shared.output import echo, print_json, print_table
from pegel_tools.cli.shared.vocabulary import partition_option, preview_options, time_option
from pegel_tools.health.collecting.optional_apis import if_supported

if TYPE_CHECKING:
    from pegel.admin.types import PartitionDescription
    from pegel.client import AsyncClient
    from pegel.types import TopicPartition


@click.command()
@click.argument("name")
@cluster_options
@partition_option("Only this partition.", "only")
@click.option(
    "--before-offset",
    type=click.IntRange(min=0),
    metavar="N",
    help="Delete records before offset N; needs --partition.",
)
@time_option("--before-time", text="Delete older records.", past=True)
@click.option("--all", "everything", is_flag=True, help="Delete all records that exist now.")
@preview_options("Delete the records. Without this, only show them.", default=None)
@json_option()
async def trim(
    name: str,
    bootstrap: str,
    timeout: float,
    only: int | None,
    before_offset: int | None,
    before_time: int | None,
    everything: bool,
    execute: bool | None,
    as_json: bool,
) -> None:
    """Delete the oldest records of a topic, on every replica. This cannot be undone.

    Whole segments are deleted from disk at once. In the first segment that remains, the deleted
    records are only hidden.

    \b
    pegel topics trim orders --before-time 2d    # shows what would be deleted
    pegel topics trim orders --before-time 2d --execute
    pegel topics trim orders --partition 0 --before-offset 1200 --execute
    """
    from pegel_tools.dry_run.rights import check_topic_rights
    from pegel_tools.dry_run.trim import check_policy, delete_records, partitions_to_trim

    given = [before_offset is not None, before_time is not None, everything]
    if sum(given) != 1:
        raise click.UsageError("give exactly one of --before-offset, --before-time and --all")
    if before_offset is not None and only is None:
        raise click.UsageError(
            "--before-offset needs --partition: offsets differ between partitions"
        )

    async with connect(bootstrap, timeout) as client:
        found = await partitions_to_trim(client, name, only, timeout)
        targets = await _targets(client, name, found, before_offset, before_time, timeout)
        starts = {p.partition: p.start_offset or 0 for p in found}
        if execute:
            targets = await delete_records(client, name, targets, timeout)
        else:
            await check_policy(client, name, timeout)
        if execute is False:
            await check_topic_rights(client, [name], "delete", timeout)
    rows = [
        (tp.partition, starts[tp.partition], max(offset, starts[tp.partition]))
        for tp, offset in sorted(targets.items())
    ]
    _show(name, rows, execute=bool(execute), as_json=as_json)


async def _targets(
    client: AsyncClient,
    name: str,
    partitions: list[PartitionDescription],
    before_offset: int | None,
    at_ms: int | None,
    timeout: float,
) -> dict[TopicPartition, int]:
    """The new log start offset of each partition."""
    from pegel.errors import PegelError
    from pegel.types import TopicPartition

    ends = {TopicPartition(name, p.partition): p.end_offset or 0 for p in partitions}
    if before_offset is not None:
        for tp, end in ends.items():
            if before_offset > end:
                raise PegelError(f"{tp} ends at offset {end}: choose one up to there")
        return dict.fromkeys(ends, before_offset)
    if at_ms is None:
        return ends
    found = await client.admin.list_offsets(dict.fromkeys(ends, at_ms), timeout=timeout)
    whole = [p for p in partitions if found[TopicPartition(name, p.partition)].offset < 0]
    await _check_dated(client, name, [p for p in whole if p.end_offset != p.start_offset], timeout)
    # No record is that recent: delete everything.
    return {tp: found[tp].offset if found[tp].offset >= 0 else end for tp, end in ends.items()}


async def _check_dated(
    client: AsyncClient, name: str, partitions: list[PartitionDescription], timeout: float
) -> None:
    """Raises PegelError: no record has a timestamp, so none is known to be old."""
    from pegel.cluster.list_offsets import MAX_TIMESTAMP
    from pegel.errors import PegelError
    from pegel.types import TopicPartition

    times = {TopicPartition(name, p.partition): MAX_TIMESTAMP for p in partitions}
    youngest = await if_supported(client.admin.list_offsets(times, timeout=timeout), {})
    undated = [tp for tp, found in youngest.items() if found.timestamp < 0]
    if undated:
        raise PegelError(
            f"the records of {undated[0]} have no timestamps: use --before-offset or --all"
        )


def _show(name: str, rows: list[tuple[int, int, int]], *, execute: bool, as_json: bool) -> None:
    from pegel_tools.dry_run.topic_changes import AS_OFFSETS

    if as_json:
        partitions = [
            {"partition": p, "start_offset": start, "new_start_offset": new, "records": new - start}
            for p, start, new in rows
        ]
        print_json({"topic": name, "executed": execute, "partitions": partitions})
        return
    columns = ["partition", "start", "new start", "records"]
    print_table(columns, [[p, s, n, n - s] for p, s, n in rows], right=range(4))
    echo(f"records are {AS_OFFSETS}")
    total = sum(new - start for _, start, new in rows)
    if execute:
        echo(f"deleted {counted(total, 'record')}")
    else:
        echo(f"would delete {counted(total, 'record')}: add --execute to do it")
