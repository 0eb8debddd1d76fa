"""``pegel groups``: consumer groups and share groups, their members, lag and offsets."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import partial
from typing import TYPE_CHECKING, Any, BinaryIO, Protocol, Unpack

import click

from pegel.monitoring.lag import total_lag
from pegel.runtime import addons
from pegel.text.plurals import counted
from pegel_tools.cli.groups import offset_reset
from pegel_tools.cli.groups.dead_members import despite_dead_members
from pegel_tools.cli.groups.delete_offsets import delete_offsets
from pegel_tools.cli.groups.offset_reset import spelt
from pegel_tools.cli.groups.saved_offsets import export_offsets, offsets_in, offsets_to_copy
from pegel_tools.cli.groups.wait import wait
from pegel_tools.cli.shared.configs import ConfigOptions, config_options, show_configs
from pegel_tools.cli.shared.deleting import each_by_itself, report_deletions
from pegel_tools.cli.shared.group import Group
from pegel_tools.cli.shared.login import as_seen
from pegel_tools.cli.shared.near_names import note_near_name
from pegel_tools.cli.shared.options import cluster_options, connect, fail, json_option
from pegel_tools.cli.shared.output import echo, highlight, print_json, print_table, warn_unchecked
from pegel_tools.cli.shared.times import show_seconds
from pegel_tools.cli.shared.vocabulary import (
    checked_topics,
    explains_patterns,
    matching,
    partition_option,
    preview_options,
    time_option,
)

if TYPE_CHECKING:
    from pegel.admin.types import GroupDescription, PartitionLag
    from pegel_tools.health.collecting.group_survey import SurveyedGroup

# Of Kafka's groups of all kinds.
_STATES = (
    "Stable",
    "Empty",
    "PreparingRebalance",
    "CompletingRebalance",
    "Dead",
    "Assigning",
    "Reconciling",
)
_COLORS = {"Stable": "green", "Empty": "yellow", "Dead": "red"}
_HINTS = {
    "wait --max-wait": "--timeout is the time limit.",
    "delete --dry-run": "`pegel groups describe NAME` shows what would be deleted, and "
    "`pegel groups export-offsets NAME` saves the offsets.",
    "configs --dry-run": "This command makes its change at once, and --unset takes it back.",
    "reset-offsets --export": "`pegel groups export-offsets NAME` writes the current offsets.",
    "reset-offsets --all-topics": "Leave it out: by default, all of the group's topics are reset.",
}
_topic_filter = partial(
    click.option, "--topic", "topics", multiple=True, metavar="NAME", callback=checked_topics
)


class GroupView(Protocol):
    """Prints the groups of a type that an add-on provides, such as share groups."""

    def describe_lag(self, records: int) -> str: ...
    def print_tables(self, group: GroupDescription, lags: Sequence[PartitionLag]) -> None: ...
    def partition_document(self, lag: PartitionLag) -> Mapping[str, object]: ...


def _view_of(group: GroupDescription) -> GroupView | None:
    for addon in addons.installed():
        if group.type in addon.group_views:
            view: GroupView = addon.group_views[group.type]()
            return view
    return None


def _known_states(
    _context: click.Context, _option: click.Parameter, given: Sequence[str]
) -> tuple[str, ...]:
    """Spell states as brokers do: for an unknown state they return no groups, not an error."""
    spelt = {state.lower(): state for state in _STATES}
    for state in given:
        if state.lower() not in spelt:
            raise click.BadParameter(f"{state!r} is not one of {', '.join(_STATES)}")
    return tuple(spelt[state.lower()] for state in given)


@click.group(cls=Group, hints=_HINTS)
def groups() -> None:
    """Inspect consumer groups and share groups, change their offsets and settings.

    \b
    pegel groups list
    pegel groups describe billing
    pegel groups wait billing --timeout 5m
    pegel groups configs billing --set consumer.session.timeout.ms=60000
    pegel groups reset-offsets billing --to-earliest    # shows what it would do
    pegel groups reset-offsets billing --to-earliest --execute
    pegel groups delete-offsets billing --topic refunds --execute
    """


groups.add_command(delete_offsets)
groups.add_command(export_offsets)
groups.add_command(wait)


@groups.command("list")
@cluster_options
@click.option(
    "--state",
    "states",
    multiple=True,
    metavar="STATE",
    callback=_known_states,
    help="Only groups in this state (Stable, Empty, …); may be repeated.",
)
@_topic_filter(
    help="Only groups that read this topic, and only their lag there; may be repeated.",
)
@json_option()
@explains_patterns
async def list_groups(
    bootstrap: str, timeout: float, states: tuple[str, ...], topics: tuple[str, ...], as_json: bool
) -> None:
    """List groups, with their topics and their lag in records.

    \b
    pegel groups list
    pegel groups list --topic orders
    pegel groups list --state Empty --json | jq -r '.groups[].group'
    """
    from pegel_tools.health.collecting.gaps import Gaps
    from pegel_tools.health.collecting.group_survey import GroupSurvey

    gaps = Gaps()
    async with connect(bootstrap, timeout) as client:
        survey = GroupSurvey(client._cluster, client.admin._group_kinds, timeout, gaps)
        rows = [_summary(group, topics) for group in await survey.groups(states)]
        if topics and not any(row["topics"] for row in rows):
            await note_near_name(client, "topic", topics[0])
    warn_unchecked(gaps)
    rows = [row for row in rows if row["topics"] or not topics]
    if as_json:
        documents = [{**row, "member_count": row["members"]} for row in rows]
        print_json({"groups": documents, "unchecked": gaps.document()})
    elif rows:
        shown = [_cells(row) for row in rows]
        print_table(list(shown[0]), [list(row.values()) for row in shown], right=(3, 5, 6))
    elif any(gap.what == "groups" for gap in gaps.found):
        echo("the other coordinators list none")
    elif gaps.found and topics:
        echo(f"no group is known to read {' or '.join(topics)}")
    elif states or topics:
        filters = {"is": states, "reads": topics}
        wanted = [f"{verb} {' or '.join(given)}" for verb, given in filters.items() if given]
        echo(f"no group{as_seen()} {' and '.join(wanted)}")
    else:
        echo(f"no groups{as_seen()}; `pegel consume TOPIC --group NAME` creates one")
    if survey.lacks_broker:
        fail("the list is incomplete; `pegel cluster health` shows why")


def _summary(group: SurveyedGroup, wanted: Sequence[str]) -> dict[str, Any]:
    topics = {tp.topic for tp in group.lags}
    if wanted:
        topics = set(matching(wanted, topics))
    described = group.description
    lags = [lag for tp, lag in group.lags.items() if tp.topic in topics]
    return {
        "group": group.listing.group,
        "state": group.listing.state,
        "type": group.listing.type,
        "members": None if described is None else len(described.members),
        "assignor": None if described is None else described.assignor,
        "coordinator": None if described is None else described.coordinator,
        "lag": total_lag(lags),
        "lag_is_partial": None in lags,
        "topics": sorted(topics),
    }


def _cells(summary: Mapping[str, Any]) -> dict[str, Any]:
    """A group's row in the table. A lag that lacks some partitions is marked as a lower bound."""
    cells = {**summary, "state": _state(summary["state"]), "topics": ",".join(summary["topics"])}
    if cells.pop("lag_is_partial") and cells["lag"] is not None:
        cells["lag"] = f"{cells['lag']}+"
    return cells


@groups.command()
@click.argument("names", nargs=-1, required=True)
@cluster_options
@_topic_filter(help="Only the offsets and lag in this topic; may be repeated.")
@json_option("Print one JSON document, or one per line for several groups.")
@explains_patterns
async def describe(
    names: tuple[str, ...], bootstrap: str, timeout: float, topics: tuple[str, ...], as_json: bool
) -> None:
    """Show the members, offsets and lag of groups.

    Lag is shown as the number of unread records and the age of the oldest one, by its timestamp.
    For a share group, it shows the jobs that wait, run, wait for a retry or were given up, and the
    last error.

    \b
    pegel groups describe billing
    """
    async with connect(bootstrap, timeout) as client:
        for name in names:
            group = await client.admin.describe_group(name, timeout=timeout)
            lags = await client.admin.group_lag(
                name, seconds=True, missing_ok=True, timeout=timeout
            )
            if topics:
                selected = set(matching(topics, {lag.topic for lag in lags}))
                if not selected:  # a lag of 0 would be misread
                    fail(
                        f"group {name} reads no topic{as_seen()} that matches {' or '.join(topics)}"
                    )
                lags = [lag for lag in lags if lag.topic in selected]
            if as_json:
                print_json(_details(group, lags))
            else:
                _print_group(group, lags)


@groups.command()
@click.argument("name")
@config_options
async def configs(name: str, **options: Unpack[ConfigOptions]) -> None:
    """Show or change the settings of a group, which may not exist yet.

    \b
    pegel groups configs workers --all
    pegel groups configs workers --set share.auto.offset.reset=earliest
    """
    from pegel.admin.types import ConfigResourceType

    await show_configs(ConfigResourceType.GROUP, name, **options)


@groups.command()
@click.argument("names", nargs=-1, required=True)
@cluster_options
@json_option()
async def delete(names: tuple[str, ...], bootstrap: str, timeout: float, as_json: bool) -> None:
    """Delete groups that have no members, and their offsets.

    \b
    pegel groups delete billing
    """

    async def delete_one(name: str) -> None:
        deletion = partial(client.admin.delete_group, name, timeout=timeout)
        await despite_dead_members(client, name, timeout, deletion)

    async with connect(bootstrap, timeout) as client:
        deletions = each_by_itself(list(dict.fromkeys(names)), delete_one)
        await report_deletions("group", deletions, as_json=as_json, client=client)


@groups.command("reset-offsets")
@click.argument("name")
@cluster_options
@click.option(
    "--topic",
    "topics",
    multiple=True,
    metavar="TOPIC[:P,…]",
    help="All partitions of this topic, or these. [default: all that have a committed offset]",
)
@partition_option("Only this partition; may be repeated.", "only", multiple=True)
@click.option("--to-earliest", is_flag=True, help="Go to the first record that still exists.")
@click.option("--to-latest", is_flag=True, help="Go to the end, skipping unread records.")
@time_option("--to-time", text="Go to this time.", past=True)
@click.option("--to-offset", type=click.IntRange(min=0), help="Go to this offset.")
@click.option("--shift-by", type=int, help="Skip this many records; go back if negative.")
@click.option(
    "--from-file",
    type=click.File("rb"),
    help="Restore the offsets in this CSV file, as `pegel groups export-offsets` writes it.",
)
@click.option("--from-group", metavar="GROUP", help="Copy the offsets of this group.")
@click.option(
    "--new-group", is_flag=True, help="Create the group although one with a similar name exists."
)
@preview_options("Change the offsets. Without this, only show them.", default=None)
@json_option()
async def reset_offsets(
    name: str,
    bootstrap: str,
    timeout: float,
    topics: tuple[str, ...],
    to_earliest: bool,
    to_latest: bool,
    to_time: int | None,
    to_offset: int | None,
    shift_by: int | None,
    only: tuple[int, ...],
    from_file: BinaryIO | None,
    from_group: str | None,
    new_group: bool,
    execute: bool | None,
    as_json: bool,
) -> None:
    """Change, restore or copy the offsets at which a group continues.

    Its members must be stopped: until then, --dry-run fails as --execute does. Members whose
    processes have died are removed.

    \b
    pegel groups reset-offsets billing --to-earliest
    pegel groups reset-offsets billing --topic orders:0,3 --to-time 2h --execute
    pegel groups reset-offsets billing --shift-by -100 --execute
    pegel groups reset-offsets billing --from-file billing.csv --execute
    pegel groups reset-offsets billing-v2 --from-group billing --execute
    """
    from pegel_tools.dry_run.reset_offsets import at_end, plan_reset
    from pegel_tools.dry_run.rights import check_offset_rights

    wanted = [
        to_earliest,
        to_latest,
        to_time is not None,
        to_offset is not None,
        shift_by is not None,
        from_file is not None,
        from_group is not None,
    ]
    if sum(wanted) != 1:
        raise click.UsageError(
            "give exactly one of --to-earliest, --to-latest, --to-time, --to-offset, --shift-by, "
            "--from-file and --from-group"
        )
    saved = None if from_file is None else offsets_in(from_file, name)
    async with connect(bootstrap, timeout) as client:
        before = await client.admin.group_offsets(name, missing_ok=True, timeout=timeout)
        if not (before or new_group or from_group):
            await offset_reset.refuse_mistyped(client, name, timeout)
        if from_group is not None:
            saved = await offsets_to_copy(client.admin, from_group, name, timeout)
        partitions = await offset_reset.choose_partitions(
            client, name, topics, only, before, saved, timeout
        )
        if shift_by is not None:
            offset_reset.check_shift([tp for tp in partitions if tp not in before], shift_by)
        after = await plan_reset(
            client,
            partitions,
            before,
            earliest=to_earliest,
            time=to_time,
            offset=to_offset,
            shift=shift_by,
            saved=saved,
        )
        too_old = [] if to_time is None or as_json else await at_end(client, after)
        if execute:
            reset = partial(client.admin.alter_group_offsets, name, after, timeout=timeout)
            await despite_dead_members(client, name, timeout, reset)
        elif execute is False:
            await check_offset_rights(client, name, "read", (tp.topic for tp in after), timeout)
        members = 0 if execute else await offset_reset.count_members(client, name, timeout)
        left_out = (
            []
            if topics or only or saved or as_json
            else await offset_reset.left_out(client, before, timeout)
        )
    offset_reset.report(name, before, after, bool(execute), members, as_json)
    unreached = [
        tp
        for tp, new in after.items()
        if (to_offset is not None and new != to_offset)
        or (saved is not None and new != saved[tp])
        or (shift_by is not None and tp in before and new != before[tp].offset + shift_by)
    ]
    if unreached:
        echo(f"{spelt(unreached)}: offset out of range, using the nearest one", err=as_json)
    if too_old:
        echo(f"{spelt(too_old)}: no record is that recent, using the end of the partition")
    if left_out:
        others = " ".join(f"--topic {topic}" for topic in dict.fromkeys(t for t, _ in left_out))
        echo(
            f"{spelt(left_out)}: skipped, as the group has no offsets there; {others} "
            "includes all partitions"
        )
    if members and execute is False:
        fail(f"group {name!r} has members; stop them first")


def _state(state: str) -> str:
    color = _COLORS.get(state)
    return highlight(state, color) if color else state


def _details(group: GroupDescription, lags: Sequence[PartitionLag]) -> dict[str, object]:
    view = _view_of(group)
    return {
        "group": group.group,
        "state": group.state,
        "type": group.type,
        "epoch": group.epoch,
        "assignor": group.assignor,
        "coordinator": group.coordinator,
        "member_count": len(group.members),
        "members": [
            {
                "member_id": m.member_id,
                "instance_id": m.instance_id,
                "client_id": m.client_id,
                "host": m.host,
                "type": m.type,
                "epoch": m.epoch,
                "partitions": [[tp.topic, tp.partition] for tp in m.partitions],
            }
            for m in group.members
        ],
        "partitions": [
            {
                "topic": lag.topic,
                "partition": lag.partition,
                "committed": None if lag.committed is None else lag.committed.offset,
                "start_offset": lag.start_offset,
                "end_offset": lag.end_offset,
                "lag": lag.records,
                "lost": lag.lost,
                "lag_seconds": None if lag.seconds is None else round(lag.seconds, 3),
                "waited_seconds": None if lag.waited is None else round(lag.waited, 3),
                **({} if view is None else view.partition_document(lag)),
            }
            for lag in lags
        ],
        "lag": total_lag([lag.records for lag in lags]),
        "lag_is_partial": any(lag.records is None for lag in lags),
    }


def _print_group(group: GroupDescription, lags: Sequence[PartitionLag]) -> None:
    from pegel_tools.health.judging.checks.groups import lost_records

    assignor = f", {group.assignor}" if group.assignor else ""
    epoch = "" if group.epoch is None else f" (epoch {group.epoch})"
    left = total_lag([lag.records for lag in lags])
    view = _view_of(group)
    if left is None:
        total = "lag unknown"
    else:
        total = f"{counted(left, 'record')} behind" if view is None else view.describe_lag(left)
        if any(lag.records is None for lag in lags):
            total = f"at least {total}"
    echo(
        f"{group.group}: {group.type} group, {_state(group.state)}{epoch}, "
        f"{counted(len(group.members), 'member')}{assignor}, "
        f"coordinator {group.coordinator}, {total}"
    )
    if view is not None:
        view.print_tables(group, lags)
        return
    for text in lost_records(lags):
        echo(highlight(f"the group has {text}", "red"))
    names = group.member_names()
    owner = {tuple(tp): m for m in group.members for tp in m.partitions}
    with_epochs = group.epoch is not None
    rows: list[list[object]] = []
    for lag in lags:
        member = owner.get((lag.topic, lag.partition))
        behind = "" if lag.seconds is None or not lag.records else show_seconds(lag.seconds)
        rows.append(
            [
                lag.topic,
                lag.partition,
                "none" if lag.committed is None else lag.committed.offset,
                lag.end_offset,
                highlight(str(lag.records), "yellow") if lag.records else lag.records,
                highlight("no leader", "red") if lag.end_offset is None else behind,
                "" if member is None else names[member.member_id],
                "" if member is None else member.host,
                *(["" if member is None else member.epoch] if with_epochs else []),
            ]
        )
    idle = [m for m in group.members if not m.partitions]
    columns = ["topic", "partition", "committed", "end", "lag", "behind", "member", "host"]
    if with_epochs:
        columns.append("epoch")
    if rows:
        right = (1, 2, 3, 4, 5, 8) if with_epochs else (1, 2, 3, 4, 5)
        print_table(columns, rows, right=right, keys=2)
    for m in idle:
        echo(f"{names[m.member_id]} at {m.host} has no partitions")
