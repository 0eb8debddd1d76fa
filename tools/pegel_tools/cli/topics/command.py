"""``pegel topics``: list, create, describe, delete, grow and configure topics."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import partial
from typing import TYPE_CHECKING, Unpack

import click

from pegel.runtime.plurals import counted
from pegel_tools.addons.queues.dead_letters.command import dead_letters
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
    set_option,
    show_configs,
)
from pegel_tools.cli.shared.group import Group
from pegel_tools.cli.shared.login import as_seen
from pegel_tools.cli.shared.options import (
    cluster_options,
    connect,
    fail,
    json_option,
    parse_settings,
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
    MINIMUM,
    check_minimum,
    warn_of_minimum,
    warn_of_one_replica,
)
from pegel_tools.cli.shared.topic_patterns import expand_patterns
from pegel_tools.cli.shared.value_types import PARTITIONS, REPLICAS
from pegel_tools.cli.shared.vocabulary import (
    aliased_option,
    checked_topics,
    explains_patterns,
    is_pattern,
    matching,
    preview_options,
)
from pegel_tools.cli.topics.check import check
from pegel_tools.cli.topics.delete_topics import delete
from pegel_tools.cli.topics.move_partition import move
from pegel_tools.cli.topics.trim import trim
from pegel_tools.health.optional_apis import if_supported
from pegel_tools.sizes import size_text

if TYPE_CHECKING:
    from pegel import AsyncClient
    from pegel.admin.types import PartitionDescription, TopicDescription
    from pegel.types import TopicPartition


_HINTS = {
    **dict.fromkeys(
        ("purge", "truncate", "clear", "empty"),
        "To delete all records and keep the topic, run `pegel topics trim NAME --all --execute`.",
    ),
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
_ONE_PER_TOPIC = "Print one JSON document, or one per line for several topics."
_partitions_option = partial(click.option, "-p", "--partitions", type=PARTITIONS)
_replication_option = partial(
    aliased_option,
    "-r",
    "--replication",
    also=["--replication-factor"],
    type=REPLICAS,
)


@click.group(cls=Group, hints=_HINTS)
def topics() -> None:
    """Create, inspect and change topics.

    \b
    pegel topics create orders --partitions 6 --set min.insync.replicas=2
    pegel topics describe orders
    pegel topics configs orders --set retention.ms=3600000
    pegel topics trim orders --before-time 2d
    pegel topics dead-letters dlq.invoices
    """


topics.add_command(delete)
topics.add_command(move)
topics.add_command(trim)
topics.add_command(check)
topics.add_command(dead_letters)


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
    from pegel_tools.health.health import under_replicated
    from pegel_tools.health.reading import fresh_cluster
    from pegel_tools.health.topic_sizes import topic_sizes
    from pegel_tools.health.unchecked import Gaps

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
@click.argument("names", nargs=-1, required=True)
@cluster_options
@_partitions_option(help="Number of partitions. [default: the broker's setting]")
@_replication_option(
    help="Replicas of each partition. [default: the broker's setting, which is 1 as in Kafka, and "
    "up to 3 with `pegel up`]",
)
@set_option
@click.option("--if-not-exists", is_flag=True, help="Succeed if the topic already exists.")
@preview_options("Create the topics.", default=True)
@json_option(_ONE_PER_TOPIC)
async def create(
    names: tuple[str, ...],
    bootstrap: str,
    timeout: float,
    partitions: int | None,
    replication: int | None,
    to_set: tuple[str, ...],
    if_not_exists: bool,
    execute: bool,
    as_json: bool,
) -> None:
    """Create topics. All of them are checked before the first is created.

    \b
    pegel topics create orders
    pegel topics create orders --partitions 6 --set min.insync.replicas=2
    pegel topics create prices stock -p 3 -r 3 -c cleanup.policy=compact
    """
    from pegel.errors import TopicExistsError

    if names[-1].isdigit() and not names[0].isdigit():
        raise click.UsageError(
            f"{names[-1]} would become a topic: for a number of partitions or replicas, use -p or "
            "-r; to create that topic, name it first"
        )
    _check_distinct(names)
    settings = parse_settings(to_set, "--set")

    async def create_one(name: str, *, validate_only: bool) -> bool:
        try:
            await client.admin.create_topic(
                name,
                partitions=partitions or -1,
                replication=replication or -1,
                config=settings,
                validate_only=validate_only,
                timeout=timeout,
            )
        except TopicExistsError:
            if if_not_exists:
                return False
            if validate_only and len(names) > 1:
                fail(f"topic {name} already exists, so none was created; --if-not-exists skips it")
            raise
        return True

    async with connect(bootstrap, timeout) as client:
        if execute and len(names) > 1:
            for name in names:
                await create_one(name, validate_only=True)
        for name in dict.fromkeys(names):
            is_new = await create_one(name, validate_only=not execute)
            _report_creation(name, is_new=is_new, execute=execute, as_json=as_json)
            if is_new and execute and (replicas := replication or await _replication(client, name)):
                if replication is None and replicas == 1:
                    warn_of_one_replica(name)
                warn_of_minimum(name, settings.get(MINIMUM, ""), replicas)


def _check_distinct(names: Sequence[str]) -> None:
    """Brokers check each name alone, so they would find a collision only after a creation."""
    seen: dict[str, str] = {}
    for name in names:
        if (other := seen.setdefault(name.replace(".", "_"), name)) != name:
            fail(f"{name} collides with {other}, as '.' and '_' count as the same")


def _report_creation(name: str, *, is_new: bool, execute: bool, as_json: bool) -> None:
    if as_json:
        preview = {"created": False, "executed": False, "would_create": is_new}
        print_json(
            {"topic": name, **({"created": is_new, "executed": True} if execute else preview)}
        )
    elif is_new:
        echo(f"{'created' if execute else 'would create'} topic {name}")
    else:
        echo(f"topic {name} already exists")


async def _replication(client: AsyncClient, name: str) -> int | None:
    from pegel.errors import PegelError

    try:
        return (await client.admin.describe_topic(name)).replication
    except PegelError:  # the topic was created, which is what the command is for
        return None


@topics.command()
@click.argument("names", nargs=-1, callback=checked_topics)
@cluster_options
@click.option(
    "--under-replicated",
    "only_short",
    is_flag=True,
    help="Only the partitions that lack an in-sync replica; without NAMES, of all topics.",
)
@json_option(_ONE_PER_TOPIC)
@explains_patterns
async def describe(
    names: tuple[str, ...], bootstrap: str, timeout: float, only_short: bool, as_json: bool
) -> None:
    """Show the leaders, replicas, in-sync replicas, epochs and offsets of topics.

    \b
    pegel topics describe orders
    pegel topics describe --under-replicated
    """
    from pegel_tools.health.diagnosis import describe_without_controller
    from pegel_tools.health.health import under_replicated
    from pegel_tools.health.reading import fresh_cluster, read_damage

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
        for name in names:
            if undecided is None:
                topic = await client.admin.describe_topic(name, offsets=True, timeout=timeout)
            else:
                topic = await describe_without_controller(client, name, timeout)
            if as_json:
                print_json(_details(topic, topic.partitions))
            elif undecided is not None:  # only a controller knows about moves and damage
                _print_topic(topic, under_replicated([topic], ()))
            else:
                _print_topic(topic, await _short(client, [topic], timeout))
                _print_damage(topic, await read_damage(client, [topic], timeout))


async def _describe_short(
    client: AsyncClient,
    names: Sequence[str],
    timeout: float,
    as_json: bool,
    *,
    has_controller: bool,
) -> None:
    """Offsets are left out: the leaders of these partitions may not respond."""
    from pegel_tools.health.health import under_replicated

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
                numbers(p.isr),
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
@_partitions_option(required=True, help="The new number of partitions.")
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
@_partitions_option(help="The new number of partitions; it cannot be reduced.")
@_replication_option(
    help="The new number of replicas of each partition. The command waits until new replicas are "
    "in sync; the topic can be written throughout.",
)
@change_options
@preview_options("Change the topics.", default=True)
@concurrent_option
@limit_option
@json_option(_ONE_PER_TOPIC)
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
    pegel topics alter orders --set retention.ms=3600000 --unset cleanup.policy
    pegel topics alter orders --partitions 12
    pegel topics alter orders --replication 3 --limit 20MB/s
    """

    if any(map(is_pattern, names)):
        raise click.UsageError("give names, not a pattern; `pegel topics list PATTERN` shows them")
    changes = parse_changes(to_set, unset)
    if not changes and partitions is None and replication is None:
        raise click.UsageError("give --set, --unset or --partitions, or --replication")
    if replication is None and limit is not None:
        raise click.UsageError("--limit needs --replication")

    async with connect(bootstrap, timeout) as client:
        replicate = partial(change_replication, client, concurrent=concurrent, limit=limit)
        for name in names:
            await _check_changes(client, name, changes, partitions, replication, timeout)
        if replication is not None:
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
            if execute:
                await _make_changes(client, name, changes, partitions, timeout)
                if replication == 1:
                    warn_of_one_replica(name)
            if execute or replication is not None:
                await check_minimum(client, name, changes, replication, timeout)
            if as_json:
                print_json({**done, "settings": changes, "executed": execute})
            else:
                _report_changes(name, changes, partitions, replication, execute=execute)
    if not execute and not as_json:
        echo("nothing was changed; leave out --dry-run to carry out this plan")


async def _check_changes(
    client: AsyncClient,
    name: str,
    changes: Mapping[str, str | None],
    partitions: int | None,
    replication: int | None,
    timeout: float,
) -> None:
    """Raise the error with which the cluster would refuse these settings or partitions."""
    from pegel.errors import BrokerError
    from pegel.protocol.errors import ErrorCode

    try:
        await _make_changes(client, name, changes, partitions, timeout, validate_only=True)
    except BrokerError as error:
        # New partitions will get the new number of replicas, for which the brokers may suffice.
        if replication is None or error.code is not ErrorCode.INVALID_REPLICATION_FACTOR:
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
    partitions: int | None,
    replication: int | None,
    *,
    execute: bool,
) -> None:
    if not execute:
        for key, value in changes.items():
            echo(f"would set {key} of {name} to {'its default' if value is None else value}")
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
    pegel topics configs orders --set retention.ms=3600000 --unset cleanup.policy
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
            "offline_replicas": list(p.offline_replicas),
            "start_offset": p.start_offset,
            "end_offset": p.end_offset,
        }
        for p in chosen
    ]
    return {**_summary(topic), "partitions": partitions}


async def _short(
    client: AsyncClient, topics: list[TopicDescription], timeout: float
) -> frozenset[TopicPartition]:
    """The under-replicated partitions; ongoing moves are looked up only if they could matter."""
    from pegel_tools.health.health import under_replicated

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
    from pegel_tools.health.health import damaged_replicas

    for p, broker, why in damaged_replicas(topic, damage):
        text = f"the replica of {topic.name}-{p.partition} on broker {broker} is damaged: {why}"
        echo(f"{highlight(text, 'red')}: pegel explain {topic.name} {p.partition}")


def _print_topic(topic: TopicDescription, short: frozenset[TopicPartition]) -> None:
    echo(
        f"{topic.name}: {counted(len(topic.partitions), 'partition')}, "
        f"{counted(topic.replication, 'replica')}, "
        f"{_health(topic, short)}, id {topic.topic_id}"
    )
    rows = [
        [
            p.partition,
            p.leader if p.leader >= 0 else highlight("none", "red"),
            p.leader_epoch,
            numbers(p.replicas),
            highlight(numbers(p.isr), "yellow")
            if (topic.name, p.partition) in short
            else numbers(p.isr),
            p.start_offset,
            p.end_offset,
        ]
        for p in topic.partitions
    ]
    columns = ["partition", "leader", "epoch", "replicas", "in sync", "start", "end"]
    print_table(columns, rows, right=(0, 1, 2, 5, 6))
