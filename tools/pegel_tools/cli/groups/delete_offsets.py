"""``pegel groups delete-offsets``: a group forgets a topic that it no longer reads."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from functools import partial
from typing import TYPE_CHECKING

import click

from pegel.text.plurals import counted, joined
from pegel_tools.cli.groups.dead_members import despite_dead_members, with_only_dead_members
from pegel_tools.cli.shared.login import as_seen
from pegel_tools.cli.shared.options import cluster_options, connect, json_option
from pegel_tools.cli.shared.output import echo, print_json, print_table
from pegel_tools.cli.shared.vocabulary import preview_options

if TYPE_CHECKING:
    from pegel.admin.admin import Admin
    from pegel.types import TopicPartition


@click.command("delete-offsets")
@click.argument("name")
@cluster_options
@click.option(
    "--topic",
    "topics",
    required=True,
    multiple=True,
    help="A topic that the group no longer reads; may be repeated.",
)
@preview_options("Delete the offsets. Without this, only show them.", default=None)
@json_option()
async def delete_offsets(
    name: str,
    bootstrap: str,
    timeout: float,
    topics: tuple[str, ...],
    execute: bool | None,
    as_json: bool,
) -> None:
    """Delete a group's offsets in a topic, which ends its lag and its alerts there.

    The members of a consumer group may go on reading other topics; those of a share group must be
    stopped. If the group reads the topic again, it begins as a new group would. Exits with 1, and
    deletes nothing, if the group has no offsets in one of the topics.

    \b
    pegel groups delete-offsets billing --topic refunds
    pegel groups delete-offsets billing --topic refunds --execute
    """
    from pegel_tools.dry_run.rights import check_offset_rights

    async with connect(bootstrap, timeout) as client:
        known = await client.admin.group_offsets(name, missing_ok=True, timeout=timeout)
        if not known:  # a mistyped group is an error of its own
            await client.admin.describe_group(name, timeout=timeout)
        _check_topics(name, topics, {tp.topic for tp in known})
        offsets = {tp: known[tp].offset for tp in sorted(known) if tp.topic in topics}
        if execute:
            deletion = partial(_delete, client.admin, name, offsets, timeout)
            await despite_dead_members(client, name, timeout, deletion)
        elif execute is False:
            await check_offset_rights(client, name, "delete", topics, timeout)
            if not await with_only_dead_members(client, name, timeout):
                await _check_members(client.admin, name, topics, timeout)
    if as_json:
        rows = [{"topic": t, "partition": n, "offset": at} for (t, n), at in offsets.items()]
        print_json({"group": name, "executed": bool(execute), "offsets": rows})
        return
    table = [[*tp, offset] for tp, offset in offsets.items()]
    print_table(["topic", "partition", "offset"], table, right=(1, 2), keys=2)
    if execute:
        echo(f"done: deleted {counted(len(offsets), 'offset')} of group {name}")
    else:
        echo("nothing was changed; add --execute once no member subscribes to these topics")


def _check_topics(group: str, wanted: Iterable[str], known: set[str]) -> None:
    if missing := sorted(set(wanted) - known):
        others = f"; it has offsets in {joined(sorted(known))}" if known else ""
        raise click.ClickException(
            f"group {group} has no offsets in {joined(missing)}{as_seen()}{others}"
        )


async def _check_members(admin: Admin, name: str, topics: tuple[str, ...], timeout: float) -> None:
    """Make --dry-run fail where the coordinator would refuse."""
    group = await admin.describe_group(name, timeout=timeout)
    for member in group.members:
        if group.type == "share" or any(tp.topic in topics for tp in member.partitions):
            raise click.ClickException(
                f"group {name} has members that need these offsets; stop them first"
            )


async def _delete(
    admin: Admin, group: str, offsets: Mapping[TopicPartition, int], timeout: float
) -> None:
    from pegel.errors import TopicNotFoundError

    try:
        await admin.delete_group_offsets(group, list(offsets), timeout=timeout)
    except TopicNotFoundError as error:
        # Coordinators delete the offsets of a deleted topic by themselves.
        if not offsets.keys().isdisjoint(
            await admin.group_offsets(group, missing_ok=True, timeout=timeout)
        ):
            error.add_note("the topic was deleted, so the coordinator is deleting its offsets")
            raise
