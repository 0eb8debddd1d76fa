"""``pegel groups delete-offsets``: a group forgets a topic that it no longer reads."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING

import click

from pegel.runtime.plurals import counted, joined
from pegel_tools.cli.login import as_seen
from pegel_tools.cli.options import cluster_options, connect, json_option
from pegel_tools.cli.output import echo, print_json, print_table

if TYPE_CHECKING:
    from pegel.admin.admin import Admin
    from pegel.types import TopicPartition


@click.command("delete-offsets")
@click.argument("name")
@cluster_options
@click.option("--topic", required=True, help="The topic that the group no longer reads.")
@click.option("--execute", is_flag=True, help="Delete the offsets. Without this, only show them.")
@json_option()
async def delete_offsets(
    name: str, bootstrap: str, timeout: float, topic: str, execute: bool, as_json: bool
) -> None:
    """Delete a group's offsets in one topic, which ends its lag and its alerts there.

    The members of a consumer group may go on reading other topics; those of a share group must be
    stopped. If the group reads the topic again, it begins as a new group would.

    \b
    pegel groups delete-offsets billing --topic refunds
    pegel groups delete-offsets billing --topic refunds --execute
    """
    async with connect(bootstrap, timeout) as client:
        known = await client.admin.group_offsets(name, timeout=timeout)
        offsets = {tp: known[tp].offset for tp in sorted(known) if tp.topic == topic}
        if not known:  # a mistyped group is an error
            await client.admin.describe_group(name, timeout=timeout)
        if execute and offsets:
            await _delete(client.admin, name, offsets, timeout)
    if as_json:
        rows = [{"topic": topic, "partition": n, "offset": at} for (_, n), at in offsets.items()]
        print_json({"group": name, "executed": execute, "offsets": rows})
    elif not offsets:
        echo(f"group {name} has no offsets in {topic}{as_seen()}")
        if known:
            echo(f"it has offsets in {joined(sorted({tp.topic for tp in known}))}")
    else:
        table = [[*tp, offset] for tp, offset in offsets.items()]
        print_table(["topic", "partition", "offset"], table, right=(1, 2), keys=2)
        if execute:
            echo(f"done: deleted {counted(len(offsets), 'offset')} of group {name}")
        else:
            echo("nothing was changed; add --execute to do it")


async def _delete(
    admin: Admin, group: str, offsets: Mapping[TopicPartition, int], timeout: float
) -> None:
    from pegel.errors import TopicNotFoundError

    try:
        await admin.delete_group_offsets(group, list(offsets), timeout=timeout)
    except TopicNotFoundError as error:
        # Coordinators delete the offsets of a deleted topic by themselves.
        if not offsets.keys().isdisjoint(await admin.group_offsets(group, timeout=timeout)):
            error.add_note("the topic was deleted, so the coordinator is deleting its offsets")
            raise
