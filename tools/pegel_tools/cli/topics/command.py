"""``pegel topics``: list, create, describe, delete, grow and configure topics."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import partial
from typing import TYPE_CHECKING, Unpack

import click

from pegel.text.plurals import counted
from pegel_tools.cli.cluster.balance import (
    change_replication,
    concurrent_option,
    limit_option,
    plan_document,
)
from pegel_tools.cli.shared.configs import (
    ConfigOptions,
    change_options,
    config_options,
    parse_changes,
    show_configs,
)
from pegel_tools.cli.shared.group import OpenGroup
from pegel_tools.cli.shared.login import as_seen
from pegel_tools.cli.shared.options import (
    cluster_options,
    connect,
    json_option,
)
from pegel_tools.cli.shared.output import (
    echo,
    highlight,
    numbers,
    print_json,
    print_table,
    warn_outdated,
    warn_unchecked,
)
from pegel_tools.cli.shared.replica_warnings import (
    check_minimum,
    warn_of_one_replica,
)
from pegel_tools.cli.shared.topic_patterns import expand_patterns
from pegel_tools.cli.shared.vocabulary import (
    checked_topics,
    explains_patterns,
    is_pattern,
    matching,
    preview_options,
)
from pegel_tools.cli.topics.check import check
from pegel_tools.cli.topics.create_topics import create
from pegel_tools.cli.topics.definitions import apply, export
from pegel_tools.cli.topics.delete_topics import delete
from pegel_tools.cli.topics.move_partition import move
from pegel_tools.cli.topics.options import ONE_PER_TOPIC, partitions_option, replication_option
from pegel_tools.cli.topics.trim import trim
from pegel_tools.health.collecting.optional_apis import if_supported
from pegel_tools.sizes import size_text

if TYPE_CHECKING:
    from pegel import AsyncClient
    from pegel.admin.types import PartitionDescription, TopicDescription
    from pegel.types import TopicPartition
    from pegel_tools.dry_run.topic_changes import Effect


_HINTS = {
    **dict.fromkeys(
        ("purge", "truncate", "clear", "empty"),
        "To delete all records and keep the topic, run `pegel topics trim NAME --all --execute`.",
    ),
    "add-partitions": "Run `pegel topics grow NAME --partitions TOTAL`.",
    "alter-config": "Run `pegel topics alter NAME --set KEY=VALUE`.",
    "trim-prefix": "`pegel topics trim` deletes the oldest records.",
    "apply -f": "Give the file without an option.",
    "import": "`pegel topics apply FILE` creates the topics of `pegel topics export`.",
    **dict.fromkeys(
        ("count", "size", "offsets"),
        "`pegel topics list` shows the sizes. "
        "`pegel topics describe NAME` shows where each partition starts and ends. To count the "
        "records exactly, run `pegel consume NAME --exit-at-end --json | wc -l`.",
    ),
    **dict.fromkeys(
        ("replicate", "replication", "replicas", "reassign"),
        "To change the number of replicas, run `pegel topics alter NAME --replication N`. "
        "To choose their brokers, run `pegel topics move`.",
    ),
    **dict.fromkeys(
        ("configs --dry-run", "configs --execute", "grow --dry-run", "grow --execute"),
        "This command makes its change at once. `pegel topics alter --dry-run` previews it.",
    ),
    **dict.fromkeys(
        (f"{command} --topic" for command in ("create", "describe", "alter", "delete")),
        "Give the names of the topics without an option.",
    ),
}


@click.group(cls=OpenGroup, prefix="topics.", hints=_HINTS)
def topics() -> None:
    """Create, inspect and change topics.

    \b
    pegel topics create orders --partitions 6 --set min.insync.replicas=2
    pegel topics describe orders
    pegel topics configs orders --set retention.ms=1h
    pegel topics trim orders --before-time 2d
    pegel topics dead-letters dlq.invoices
    """


topics.add_command(create)
topics.add_command(delete)
topics.add_command(export)
topics.add_command(apply)
topics.add_command(move)
topics.add_command(trim)
topics.add_command(check)


@topics.command("list")
@click.argument("names", nargs=-1, callback=checked_topics)
@cluster_options
@click.option("--internal", is_flag=True, help="Include internal topics.")
@json_option()
@explains_patterns
async def list_topics(
    names: tuple[str, ...], bootstrap: str, timeout: float, internal: bool, as_json: bool
) -> None:
    """List all topics, or those with these NAMES.

    The size is that of one copy on disk; each replica takes as much.

    \b
    pegel topics list
    pegel topics list '^orders-'
    pegel topics list --json | jq -r '.topics[].name'
    """
    from pegel_tools.health.collecting.gaps import Gaps
    from pegel_tools.health.collecting.requests import fresh_cluster
    from pegel_tools.health.collecting.topic_sizes import topic_sizes
    from pegel_tools.health.judging.checks.brokers import under_replicated

    gaps = Gaps()
    async with connect(bootstrap, timeout) as client:
        cluster, undecided = await fresh_cluster(client, timeout)
        if undecided is not None:
            warn_outdated()
        found = await client.admin.list_topics(internal=internal, timeout=timeout)
        if names:
            selected = set(matching(names, (t.name for t in found)))
            found = [t for t in found if t.name in selected]
        short = under_replicated(found, ())
        if undecided is None:
            short = await gaps.read("moves", _short(client, found, timeout), short)
        sizes = await topic_sizes(client.admin, cluster, found, timeout / 3, gaps)
    warn_unchecked(gaps)
    if as_json:
        listed = [{**_summary(t), **_state(t, short), "bytes": sizes.get(t.name)} for t in found]
        print_json({"topics": listed, "unchecked": gaps.document()})
    elif names and not found:
        echo(f"no topic{as_seen()} matches")
    elif not found:
        echo(f"no topics{as_seen()}; create one with `pegel topics create NAME`")
    else:
        shown = {name: size_text(size) for name, size in sizes.items()}
        rows = [
            [t.name, len(t.partitions), t.replication, _health(t, short), shown.get(t.name)]
            for t in found
        ]
        print_table(["topic", "partitions", "replicas", "state", "size"], rows, right=(1, 2, 4))


@topics.command()
@click.argument("names", nargs=-1, callback=checked_topics)
@cluster_options
@click.option(
    "--under-replicated",
    "only_short",
    is_flag=True,
    help="Only the partitions that lack an in-sync replica; without NAMES, of all topics.",
)
@json_option(ONE_PER_TOPIC)
@explains_patterns
async def describe(
    names: tuple[str, ...], bootstrap: str, timeout: float, only_short: bool, as_json: bool
) -> None:
    """Show the leaders, replicas, in-sync replicas, epochs and offsets of topics.

    \b
    pegel topics describe orders
    pegel topics describe --under-replicated
    """
    from pegel_tools.health.collecting.examination import describe_without_controller
    from pegel_tools.health.collecting.requests import fresh_cluster, read_damage
    from pegel_tools.health.judging.checks.brokers import under_replicated
    from pegel_tools.many_topics import ManyTopics

    if not names and not only_short:
        raise click.UsageError(
            "give the NAMES of topics (see `pegel topics list`), or --under-replicated"
        )

    async with connect(bootstrap, timeout) as client:
        _, undecided = await fresh_cluster(client, timeout)
        if undecided is not None:
            warn_outdated()
        names = tuple(await expand_patterns(client, names, timeout))
        if only_short:
            await _describe_short(client, names, timeout, as_json, has_controller=undecided is None)
            return
        if undecided is not None:  # only a controller knows about moves and damage
            for name in names:
                topic = await describe_without_controller(client, name, timeout)
                if as_json:
                    print_json(_details(topic, topic.partitions))
                else:
                    _print_topic(topic, under_replicated([topic], ()))
            return
        async for some in ManyTopics(client, timeout).describe(names):
            if as_json:
                for topic in some:
                    print_json(_details(topic, topic.partitions))
                continue
            short = await _short(client, some, timeout)
            damage = await read_damage(client, some, timeout)
            for topic in some:
                _print_topic(topic, short)
                _print_damage(topic, damage)


async def _describe_short(
    client: AsyncClient,
    names: Sequence[str],
    timeout: float,
    as_json: bool,
    *,
    has_controller: bool,
) -> None:
    """Offsets are left out: the leaders of these partitions may not respond."""
    from pegel_tools.health.judging.checks.brokers import under_replicated

    if names:
        found = [await client.admin.describe_topic(name, timeout=timeout) for name in names]
    else:
        found = await client.admin.list_topics(internal=True, timeout=timeout)
    short = await _short(client, found, timeout) if has_controller else under_replicated(found, ())
    rows = []
    for topic in sorted(found, key=lambda one: (one.is_internal, one.name)):
        chosen = [p for p in topic.partitions if p.leader < 0 or (topic.name, p.partition) in short]
        if as_json and chosen:
            print_json(_details(topic, chosen))
        rows += [
            [
                topic.name,
                p.partition,
                p.leader if p.leader >= 0 else highlight("none", "red"),
                numbers(p.replicas),
                _in_sync(p),
                highlight(numbers(r for r in p.replicas if r not in p.isr), "yellow"),
            ]
            for p in chosen
        ]
    if rows and not as_json:
        columns = ["topic", "partition", "leader", "replicas", "in sync", "missing"]
        print_table(columns, rows, right=(1, 2), keys=2)
    elif not as_json:
        echo(f"no partition{as_seen()} is under-replicated", err=True)


@topics.command()
@click.argument("name")
@cluster_options
@partitions_option(required=True, help="The new number of partitions.")
@json_option()
async def grow(name: str, bootstrap: str, timeout: float, partitions: int, as_json: bool) -> None:
    """Add partitions to a topic. From then on, keys are spread over all of them.

    \b
    pegel topics grow orders --partitions 12
    """
    async with connect(bootstrap, timeout) as client:
        await client.admin.grow_topic(name, partitions, timeout=timeout)
    if as_json:
        print_json({"topic": name, "partitions": partitions})
    else:
        echo(f"topic {name} has {counted(partitions, 'partition')}")


@topics.command()
@click.argument("names", nargs=-1, required=True)
@cluster_options
@partitions_option(help="The new number of partitions; it cannot be reduced.")
@replication_option(
    help="The new number of replicas of each partition. The command waits until new replicas are "
    "in sync; the topic can be written throughout.",
)
@change_options
@preview_options("Change the topics.", default=True)
@concurrent_option
@limit_option
@json_option(ONE_PER_TOPIC)
async def alter(
    names: tuple[str, ...],
    bootstrap: str,
    timeout: float,
    partitions: int | None,
    replication: int | None,
    execute: bool,
    concurrent: int,
    limit: float | None,
    to_set: tuple[str, ...],
    unset: tuple[str, ...],
    as_json: bool,
) -> None:
    """Change the configuration of topics, or their number of partitions or replicas.

    All changes are checked before the first is made.

    \b
    pegel topics alter orders --set retention.ms=1h --unset cleanup.policy
    pegel topics alter orders --partitions 12
    pegel topics alter orders --replication 3 --limit 20MB/s
    """
    from pegel_tools.dry_run.topic_changes import TopicPreviews

    if any(map(is_pattern, names)):
        raise click.UsageError("give names, not a pattern; `pegel topics list PATTERN` shows them")
    changes = parse_changes(to_set, unset)
    if not changes and partitions is None and replication is None:
        raise click.UsageError("give --set, --unset or --partitions, or --replication")
    if replication is None and limit is not None:
        raise click.UsageError("--limit needs --replication")

    async with connect(bootstrap, timeout) as client:
        replicate = partial(change_replication, client, concurrent=concurrent, limit=limit)
        previews = TopicPreviews(client, timeout)
        if replication is None:
            await _change_together(client, names, changes, partitions, timeout, execute=execute)
        else:
            for name in names:
                await _check_changes(client, name, changes, partitions, timeout)
            for name in names[1:]:  # the first topic's plan is made before any change anyway
                await replicate(name, replication, timeout, dry_run=True, quiet=True)
        for name in dict.fromkeys(names):
            done: dict[str, object] = {"topic": name, "partitions": partitions, "configs": changes}
            # The replicas come first: a higher min.insync.replicas may need them.
            if replication is not None:
                planned = await replicate(
                    name, replication, timeout, dry_run=not execute, quiet=as_json
                )
                done |= {"replication": replication, "plan": plan_document(planned)}
            if execute and replication is not None:
                await _make_changes(client, name, changes, partitions, timeout)
                if replication == 1:
                    await warn_of_one_replica(client, [name], timeout)
            await check_minimum(client, name, changes, replication, timeout)
            effect = await previews.effect(name, changes) if changes and not execute else None
            if effect is not None:
                done |= {"effective": effect.after, "would_delete": effect.loss._asdict()}
            if as_json:
                print_json({**done, "settings": changes, "executed": execute})
            else:
                _report_changes(name, changes, effect, partitions, replication, execute=execute)
    if not execute and not as_json:
        echo("nothing was changed; leave out --dry-run to carry out this plan")


async def _change_together(
    client: AsyncClient,
    names: Sequence[str],
    changes: Mapping[str, str | None],
    partitions: int | None,
    timeout: float,
    *,
    execute: bool,
) -> None:
    """Check the changes of all topics, and then make them. Raises the first refusal."""
    from pegel_tools.many_topics import ManyTopics

    many = ManyTopics(client, timeout)
    settings = dict.fromkeys(names, changes) if changes else {}
    counts = dict.fromkeys(names, partitions) if partitions else {}
    for validate_only in (True, False) if execute else (True,):
        for step in (
            many.configure(settings, validate_only=validate_only),
            many.grow(counts, validate_only=validate_only),
        ):
            if errors := [outcome.error async for outcome in step if outcome.error is not None]:
                if not validate_only and len(names) > 1:
                    errors[0].add_note("other topics may have been changed")
                raise errors[0]


async def _check_changes(
    client: AsyncClient,
    name: str,
    changes: Mapping[str, str | None],
    partitions: int | None,
    timeout: float,
) -> None:
    """Raise the error with which the cluster would refuse these changes beside new replicas."""
    from pegel.errors import BrokerError
    from pegel.protocol.errors import ErrorCode

    try:
        await _make_changes(client, name, changes, partitions, timeout, validate_only=True)
    except BrokerError as error:
        # New partitions will get the new number of replicas, for which the brokers may suffice.
        if error.code is not ErrorCode.INVALID_REPLICATION_FACTOR:
            raise


async def _make_changes(
    client: AsyncClient,
    name: str,
    changes: Mapping[str, str | None],
    partitions: int | None,
    timeout: float,
    *,
    validate_only: bool = False,
) -> None:
    admin = client.admin
    if changes:
        await admin.alter_config(
            "topic", name, changes, validate_only=validate_only, timeout=timeout
        )
    if partitions is not None:
        await admin.grow_topic(name, partitions, validate_only=validate_only, timeout=timeout)


def _report_changes(
    name: str,
    changes: Mapping[str, str | None],
    effect: Effect | None,
    partitions: int | None,
    replication: int | None,
    *,
    execute: bool,
) -> None:
    from pegel_tools.dry_run.topic_changes import default_text

    if not execute:
        if effect is not None:
            for key, value in changes.items():
                after = default_text(effect.after[key]) if value is None else value
                before = effect.before.get(key) or "empty"
                echo(f"would set {key} of {name} to {after}; it is {before} now")
            echo(f"in {name}, that would delete {effect.loss}")
        if partitions is not None:
            echo(f"would grow {name} to {counted(partitions, 'partition')}")
    elif replication is not None:
        echo(f"altered topic {name}: each partition has {counted(replication, 'replica')}")
    else:
        echo(f"altered topic {name}")


@topics.command()
@click.argument("name")
@config_options
async def configs(name: str, **options: Unpack[ConfigOptions]) -> None:
    """Show or change the configuration of a topic.

    \b
    pegel topics configs orders --all
    pegel topics configs orders --set retention.ms=1h --unset cleanup.policy
    """
    from pegel.admin.types import ConfigResourceType

    await show_configs(ConfigResourceType.TOPIC, name, **options)


def _summary(topic: TopicDescription) -> dict[str, object]:
    return {
        "name": topic.name,
        "topic": topic.name,
        "id": str(topic.topic_id),
        "partitions": len(topic.partitions),
        "partition_count": len(topic.partitions),
        "replication": topic.replication,
        "internal": topic.is_internal,
    }


def _details(topic: TopicDescription, chosen: Sequence[PartitionDescription]) -> dict[str, object]:
    partitions = [
        {
            "partition": p.partition,
            "leader": p.leader,
            "leader_epoch": p.leader_epoch,
            "replicas": list(p.replicas),
            "isr": list(p.isr),
            **({"async_replicas": list(p.async_replicas)} if topic.async_brokers else {}),
            "offline_replicas": list(p.offline_replicas),
            "start_offset": p.start_offset,
            "end_offset": p.end_offset,
        }
        for p in chosen
    ]
    named = {"async_brokers": list(topic.async_brokers)} if topic.async_brokers else {}
    return {**_summary(topic), **named, "partitions": partitions}


async def _short(
    client: AsyncClient, topics: list[TopicDescription], timeout: float
) -> frozenset[TopicPartition]:
    """The under-replicated partitions; ongoing moves are looked up only if they could matter."""
    from pegel_tools.health.judging.checks.brokers import under_replicated

    if not under_replicated(topics, ()):
        return frozenset()
    moves = await if_supported(client.admin.list_reassignments(timeout=timeout), [])
    return under_replicated(topics, moves)


def _state(topic: TopicDescription, short: frozenset[TopicPartition]) -> dict[str, int]:
    """Count the partitions that are not well."""
    return {
        "offline": sum(p.leader < 0 for p in topic.partitions),
        "under_replicated": sum((topic.name, p.partition) in short for p in topic.partitions),
    }


def _health(topic: TopicDescription, short: frozenset[TopicPartition]) -> str:
    state = _state(topic, short)
    offline, number = state["offline"], state["under_replicated"]
    if offline:
        return highlight(f"{offline} without a leader", "red")
    if number:
        return highlight(f"{number} under-replicated", "yellow")
    return highlight("ok", "green")


def _print_damage(topic: TopicDescription, damage: dict[tuple[str, int], dict[int, str]]) -> None:
    from pegel_tools.health.judging.checks.brokers import damaged_replicas

    for p, broker, why in damaged_replicas(topic, damage):
        text = f"the replica of {topic.name}-{p.partition} on broker {broker} is damaged: {why}"
        echo(f"{highlight(text, 'red')}: pegel explain {topic.name} {p.partition}")


def _in_sync(p: PartitionDescription) -> str:
    if not p.async_replicas:
        return numbers(p.isr)
    return f"{numbers(p.awaited)} (async: {numbers(p.async_replicas)})"


def _print_topic(topic: TopicDescription, short: frozenset[TopicPartition]) -> None:
    named = f"async.brokers={numbers(topic.async_brokers)}, " if topic.async_brokers else ""
    echo(
        f"{topic.name}: {counted(len(topic.partitions), 'partition')}, "
        f"{counted(topic.replication, 'replica')}, {named}"
        f"{_health(topic, short)}, id {topic.topic_id}"
    )
    rows = [
        [
            p.partition,
            p.leader if p.leader >= 0 else highlight("none", "red"),
            p.leader_epoch,
            numbers(p.replicas),
            highlight(_in_sync(p), "yellow") if (topic.name, p.partition) in short else _in_sync(p),
            p.start_offset,
            p.end_offset,
        ]
        for p in topic.partitions
    ]
    columns = ["partition", "leader", "epoch", "replicas", "in sync", "start", "end"]
    print_table(columns, rows, right=(0, 1, 2, 5, 6))
