"""The steps of ``pegel groups reset-offsets``: choosing partitions, and reporting the result."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING

import click

from pegel.text.plurals import counted, no_partition
from pegel_tools.cli.groups.dead_members import with_only_dead_members
from pegel_tools.cli.groups.saved_offsets import check_partitions
from pegel_tools.cli.shared.near_names import near_name
from pegel_tools.cli.shared.options import fail
from pegel_tools.cli.shared.output import echo, print_json, print_table

if TYPE_CHECKING:
    from pegel.client import AsyncClient
    from pegel.types import CommittedOffset, TopicPartition

_SPELT = 10  # partitions of a topic that are listed in a sentence


async def choose_partitions(
    client: AsyncClient,
    name: str,
    topics: Sequence[str],
    only: Sequence[int],
    before: Mapping[TopicPartition, CommittedOffset],
    saved: Mapping[TopicPartition, int] | None,
    timeout: float,
) -> list[TopicPartition]:
    """Select by --topic and --partition, among the ``saved`` offsets if the reset uses those."""
    if saved is not None and not topics:
        chosen = sorted(saved)
        await check_partitions(client.admin, chosen, timeout)
    else:
        chosen = await _chosen(client, topics, before, name, timeout)
    if missing := set(only) - {tp.partition for tp in chosen}:
        fail(f"partition {min(missing)} is not among {spelt(chosen)}")
    chosen = [tp for tp in chosen if not only or tp.partition in only]
    if saved is None:
        return chosen
    if saved.keys().isdisjoint(chosen):
        fail(f"the source has no offsets in {spelt(chosen)}")
    if unchanged := [tp for tp in (chosen if topics or only else before) if tp not in saved]:
        echo(f"pegel: {spelt(unchanged)}: unchanged, as the source has no offsets there", err=True)
    return [tp for tp in chosen if tp in saved]


async def refuse_mistyped(client: AsyncClient, name: str, timeout: float) -> None:
    """End the command if the group does not exist, but one with nearly the same name does."""
    names = [group.group for group in await client.admin.list_groups(timeout=timeout)]
    if near := near_name(name, names):
        fail(
            f"there is no group {name!r}; did you mean {near!r}? To create "
            f"{name!r} with these offsets, add --new-group"
        )


def check_shift(uncommitted: Sequence[TopicPartition], shift: int) -> None:
    """Without a commit, a shift counts from the end; a forward one would skip every record."""
    if not uncommitted:
        return
    problem = f"the group has no committed offset in {spelt(uncommitted)}"
    if shift >= 0:
        fail(
            f"{problem}, so there is nothing to shift: use --to-offset there; "
            "`pegel topics describe` shows where each partition starts"
        )
    echo(f"pegel: {problem}, so the shift counts back from the end", err=True)


async def left_out(
    client: AsyncClient, before: Mapping[TopicPartition, CommittedOffset], timeout: float
) -> list[TopicPartition]:
    """Partitions without a committed offset, in topics where the group has others."""
    from pegel.errors import TopicNotFoundError
    from pegel.types import TopicPartition

    found: list[TopicPartition] = []
    for topic in sorted({tp.topic for tp in before}):
        with suppress(TopicNotFoundError):
            known = await client.admin.describe_topic(topic, timeout=timeout)
            found += [TopicPartition(topic, p.partition) for p in known.partitions]
    return [tp for tp in found if tp not in before]


def spelt(partitions: Sequence[TopicPartition]) -> str:
    """``orders:0,3 refunds:1``, as accepted by --topic. A long list is cut short."""
    by_topic: dict[str, list[str]] = {}
    for topic, partition in sorted(partitions):
        by_topic.setdefault(topic, []).append(str(partition))
    return " ".join(
        f"{topic}:{','.join(numbers[:_SPELT])}{',…' if len(numbers) > _SPELT else ''}"
        for topic, numbers in by_topic.items()
    )


async def count_members(client: AsyncClient, name: str, timeout: float) -> int:
    """The number of members that block a reset; 0 if all are dead, or there is no such group."""
    from pegel.errors import GroupNotFoundError

    try:
        members = len((await client.admin.describe_group(name, timeout=timeout)).members)
    except GroupNotFoundError:
        return 0
    return members if members and not await with_only_dead_members(client, name, timeout) else 0


async def _chosen(
    client: AsyncClient,
    topics: Sequence[str],
    before: Mapping[TopicPartition, CommittedOffset],
    name: str,
    timeout: float,
) -> list[TopicPartition]:
    from pegel.errors import GroupNotFoundError
    from pegel.types import TopicPartition

    if not topics:
        if not before:
            try:
                await client.admin.describe_group(name, timeout=timeout)
            except GroupNotFoundError as error:
                error.add_note("to create it with offsets, name the topics with --topic")
                raise
            raise GroupNotFoundError(
                f"group {name!r} has no offsets; name the topics with --topic to set some"
            )
        return sorted(before)
    chosen: set[TopicPartition] = set()
    for text in topics:
        topic, colon, numbers = text.partition(":")
        known = await client.admin.describe_topic(topic, timeout=timeout)
        try:
            indexes = (
                [int(n) for n in numbers.split(",")] if colon else range(len(known.partitions))
            )
        except ValueError:
            raise click.BadParameter(
                f"{text!r:.200} is not TOPIC or TOPIC:0,3", param_hint="--topic"
            ) from None
        for index in indexes:
            if not 0 <= index < len(known.partitions):
                raise click.BadParameter(
                    no_partition(topic, len(known.partitions), index), param_hint="--topic"
                )
            chosen.add(TopicPartition(topic, index))
    return sorted(chosen)


def report(
    name: str,
    before: Mapping[TopicPartition, CommittedOffset],
    after: Mapping[TopicPartition, int],
    executed: bool,
    members: int,
    as_json: bool,
) -> None:
    old = {tp: before[tp].offset if tp in before else None for tp in after}
    if as_json:
        print_json(
            {
                "group": name,
                "executed": executed,
                "members": members,
                "offsets": [
                    {
                        "topic": tp.topic,
                        "partition": tp.partition,
                        "before": old[tp],
                        "after": offset,
                    }
                    for tp, offset in sorted(after.items())
                ],
            }
        )
        return
    rows: list[list[object]] = []
    for tp, offset in sorted(after.items()):
        known = old[tp]
        change = "" if known is None else f"{offset - known:+d}"
        rows.append([tp.topic, tp.partition, known, offset, change])
    columns = ["topic", "partition", "before", "after", "change"]
    print_table(columns, rows, right=(1, 2, 3, 4), keys=2)
    if not before:  # perhaps its name is mistyped
        echo(f"group {name} had no offsets so far")
    if executed:
        echo(f"done: group {name} will continue there, in {counted(len(after), 'partition')}")
    elif members:
        echo(
            f"nothing was changed; group {name} has {counted(members, 'member')}: stop them "
            "before you add --execute"
        )
    else:
        echo("nothing was changed; add --execute to do it")
