"""``pegel topics``: list, create, describe, delete, grow and configure topics."""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial
from typing import TYPE_CHECKING, Unpack

import click

from pegel.runtime.plurals import counted
from pegel_tools.addons.queues.dead_letters.command import dead_letters
from pegel_tools.cli.balance import (
    change_replication,
    concurrent_option,
    limit_option,
    plan_document,
)
from pegel_tools.cli.check import check
from pegel_tools.cli.configs import (
    ConfigOptions,
    change_options,
    config_options,
    parse_changes,
    show_configs,
)
from pegel_tools.cli.deleting import delete_each
from pegel_tools.cli.group import Group
from pegel_tools.cli.login import as_seen
from pegel_tools.cli.options import cluster_options, connect, json_option, parse_settings
from pegel_tools.cli.output import echo, highlight, numbers, print_json, print_table, warn_outdated
from pegel_tools.cli.trim import trim
from pegel_tools.cli.value_types import PARTITIONS, REPLICAS
from pegel_tools.health.optional_apis import if_supported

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
        "`pegel topics describe NAME` shows where each partition starts and ends. To count the "
        "records exactly, run `pegel consume NAME --from-beginning --exit-at-end --json | wc -l`.",
    ),
    **dict.fromkeys(
        ("replicate", "replication", "replicas", "reassign"),
        "To change the number of replicas, run `pegel topics alter NAME --replication N`.",
    ),
}


@click.group(cls=Group, hints=_HINTS)
def topics() -> None:
    """Create, inspect and change topics.

    \b
    pegel topics create orders --partitions 6 --config min.insync.replicas=2
    pegel topics describe orders
    pegel topics configs orders --set retention.ms=3600000
    pegel topics trim orders --before-time 2d
    pegel topics dead-letters dlq.invoices
    """


topics.add_command(trim)
topics.add_command(check)
topics.add_command(dead_letters)


@topics.command("list")
@cluster_options
@click.option("--internal", is_flag=True, help="Include internal topics.")
@json_option()
async def list_topics(bootstrap: str, timeout: float, internal: bool, as_json: bool) -> None:
    """List topics.

    \b
    pegel topics list
    pegel topics list --json | jq -r '.topics[].name'
    """
    from pegel_tools.health.reading import fresh_cluster

    async with connect(bootstrap, timeout) as client:
        _, undecided = await fresh_cluster(client, timeout)
        if undecided is not None:
            warn_outdated()
        found = await client.admin.list_topics(internal=internal, timeout=timeout)
        short = await _short(client, found, timeout)
    if as_json:
        print_json({"topics": [_summary(t) for t in found]})
    elif not found:
        echo(f"no topics{as_seen()}; create one with `pegel topics create NAME`")
    else:
        rows = [[t.name, len(t.partitions), t.replication, _health(t, short)] for t in found]
        print_table(["topic", "partitions", "replicas", "state"], rows, right=(1, 2))


@topics.command()
@click.argument("name")
@cluster_options
@click.option("--partitions", type=PARTITIONS, help="[default: the broker's setting]")
@click.option(
    "--replication",
    "--replication-factor",
    "replication",
    type=REPLICAS,
    help="Replicas of each partition. [default: the broker's setting, which is 1 as in Kafka, and "
    "up to 3 with `pegel up`]",
)
@click.option("--config", "--set", "config", multiple=True, metavar="KEY=VALUE", help="Set a key.")
@click.option("--if-not-exists", is_flag=True, help="Succeed if the topic already exists.")
@json_option()
async def create(
    name: str,
    bootstrap: str,
    timeout: float,
    partitions: int | None,
    replication: int | None,
    config: tuple[str, ...],
    if_not_exists: bool,
    as_json: bool,
) -> None:
    """Create a topic.

    \b
    pegel topics create orders
    pegel topics create orders --partitions 6 --config min.insync.replicas=2
    """
    from pegel.errors import TopicExistsError

    settings = parse_settings(config, "--config")
    created = True
    async with connect(bootstrap, timeout) as client:
        try:
            await client.create_topic(
                name,
                partitions=partitions or -1,
                replication=replication or -1,
                config=settings,
                timeout=timeout,
            )
        except TopicExistsError:
            if not if_not_exists:
                raise
            created = False
        replicas = (replication or await _replication(client, name)) if created else None
    if as_json:
        print_json({"topic": name, "created": created})
    else:
        echo(f"created topic {name}" if created else f"topic {name} already exists")
    if replication is None and replicas == 1:
        _warn_of_one_replica(name)
    if replicas:
        _warn_of_minimum(name, settings.get("min.insync.replicas", ""), replicas)


def _warn_of_one_replica(name: str) -> None:
    echo(
        "pegel: it has only one replica: while its broker is down, nobody can read or write it, "
        "and its records are lost with that disk; to keep them on three brokers, run",
        err=True,
    )
    echo(f"  pegel topics alter {name} --replication 3", err=True)


def _warn_of_minimum(name: str, minimum: str, replicas: int) -> None:
    if minimum.strip().isdecimal() and int(minimum) > replicas:
        echo(
            f"pegel: min.insync.replicas is {int(minimum)}, but the topic has only "
            f"{counted(replicas, 'replica')}: writes with acks=all need every replica in sync; "
            f"to change the setting, run `pegel topics configs {name} --set "
            "min.insync.replicas=N`",
            err=True,
        )


async def _minimum(client: AsyncClient, name: str, timeout: float) -> str:
    """The topic's min.insync.replicas; "" if it cannot be read, as only a warning needs it."""
    from pegel.errors import PegelError

    try:
        found = await client.admin.topic_settings("min.insync.replicas", [name], timeout=timeout)
    except PegelError:
        return ""
    return found.get(name, "")


async def _replication(client: AsyncClient, name: str) -> int | None:
    from pegel.errors import PegelError

    try:
        return (await client.admin.describe_topic(name)).replication
    except PegelError:  # the topic was created, which is what the command is for
        return None


@topics.command()
@click.argument("names", nargs=-1)
@cluster_options
@click.option(
    "--under-replicated",
    "only_short",
    is_flag=True,
    help="Only the partitions that lack an in-sync replica; without NAMES, of all topics.",
)
@json_option("Print one JSON document, or one per line for several topics.")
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
@click.argument("names", nargs=-1, required=True)
@cluster_options
@json_option()
async def delete(names: tuple[str, ...], bootstrap: str, timeout: float, as_json: bool) -> None:
    """Delete topics and all their records.

    \b
    pegel topics delete orders
    """
    async with connect(bootstrap, timeout) as client:
        delete_one = partial(client.delete_topic, timeout=timeout)
        await delete_each("topic", names, delete_one, as_json=as_json)


@topics.command()
@click.argument("name")
@cluster_options
@click.option("--partitions", type=PARTITIONS, required=True, help="The new number of partitions.")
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
@click.argument("name")
@cluster_options
@click.option(
    "--partitions", type=PARTITIONS, help="The new number of partitions; it cannot be reduced."
)
@click.option(
    "--replication",
    "--replication-factor",
    "replication",
    type=REPLICAS,
    help="The new number of replicas of each partition. The command waits until new replicas are "
    "in sync; the topic can be written throughout.",
)
@click.option("--dry-run", is_flag=True, help="With --replication: only show the plan.")
@concurrent_option
@limit_option
@change_options
@json_option()
async def alter(
    name: str,
    bootstrap: str,
    timeout: float,
    partitions: int | None,
    replication: int | None,
    dry_run: bool,
    concurrent: int,
    limit: float | None,
    to_set: tuple[str, ...],
    unset: tuple[str, ...],
    as_json: bool,
) -> None:
    """Change the configuration of a topic, or its number of partitions or replicas.

    \b
    pegel topics alter orders --set retention.ms=3600000 --unset cleanup.policy
    pegel topics alter orders --partitions 12
    pegel topics alter orders --replication 3 --limit 20MB/s
    """
    from pegel.admin.types import ConfigResourceType

    changes = parse_changes(to_set, unset)
    if not changes and partitions is None and replication is None:
        raise click.UsageError("give --set, --unset or --partitions, or --replication")
    if replication is None and (dry_run or limit is not None):
        raise click.UsageError("--dry-run and --limit need --replication")
    if dry_run and (changes or partitions is not None):
        raise click.UsageError(
            "--dry-run shows only a change of --replication: leave out the others"
        )

    done: dict[str, object] = {"topic": name, "partitions": partitions, "configs": changes}
    async with connect(bootstrap, timeout) as client:
        # The replicas come first: a higher min.insync.replicas may need them.
        if replication is not None:
            # A mistyped setting must be refused before replicas are deleted.
            if others := {key: changes[key] for key in changes.keys() - {"min.insync.replicas"}}:
                await client.admin.alter_config(
                    ConfigResourceType.TOPIC, name, others, validate_only=True, timeout=timeout
                )
            planned = await change_replication(
                client,
                name,
                replication,
                timeout,
                concurrent=concurrent,
                limit=limit,
                dry_run=dry_run,
                quiet=as_json,
            )
            done |= {"replication": replication, "plan": plan_document(planned)}
        if changes:
            await client.admin.alter_config(
                ConfigResourceType.TOPIC, name, changes, timeout=timeout
            )
        if partitions is not None:
            await client.admin.grow_topic(name, partitions, timeout=timeout)
        if replication is not None and "min.insync.replicas" not in changes:
            _warn_of_minimum(name, await _minimum(client, name, timeout), replication)
    if replication == 1 and not dry_run:
        _warn_of_one_replica(name)
    if as_json:
        print_json(done)
    elif dry_run:
        echo("nothing was changed; leave out --dry-run to carry out this plan")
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
        "id": str(topic.topic_id),
        "partitions": len(topic.partitions),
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


def _health(topic: TopicDescription, short: frozenset[TopicPartition]) -> str:
    offline = sum(p.leader < 0 for p in topic.partitions)
    number = sum(name == topic.name for name, _ in short)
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
