"""``pegel topics export`` and ``apply``: the definitions of topics, kept in a file."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, BinaryIO, NoReturn

import click

from pegel.text.plurals import counted
from pegel_tools.cli.cluster.balance import change_replication, concurrent_option, limit_option
from pegel_tools.cli.shared.login import as_seen
from pegel_tools.cli.shared.options import cluster_options, connect, explain, fail, json_option
from pegel_tools.cli.shared.output import echo, highlight, print_json
from pegel_tools.cli.shared.replica_warnings import MINIMUM, warn_of_minimum
from pegel_tools.cli.shared.topic_patterns import expand_patterns
from pegel_tools.cli.shared.vocabulary import checked_topics, explains_patterns, preview_options
from pegel_tools.cli.topics.create_topics import check_distinct

if TYPE_CHECKING:
    from pegel_tools.cli.topics.definitions_plan import Change
    from pegel_tools.dry_run.topic_changes import Loss

_PROBLEMS_SHOWN = 20


@click.command()
@click.argument("names", nargs=-1, callback=checked_topics)
@cluster_options
@json_option()
@explains_patterns
async def export(names: tuple[str, ...], bootstrap: str, timeout: float, as_json: bool) -> None:
    """Print the definitions of all topics, or of those with these NAMES.

    A definition has the numbers of partitions and replicas, and the topic's own settings. The
    output is TOML, for `pegel topics apply`.

    \b
    pegel topics export > topics.toml
    pegel topics export '^orders-' --json
    """
    from pegel.errors import TopicNotFoundError
    from pegel_tools.cli.topics.definitions_cluster import read_existing
    from pegel_tools.cli.topics.definitions_file import document_of, toml_lines
    from pegel_tools.many_topics import Definition

    async with connect(bootstrap, timeout) as client:
        topics = await client.admin.list_topics(internal=bool(names), timeout=timeout)
        if names:
            chosen = set(await expand_patterns(client, names, timeout))
            topics = [topic for topic in topics if topic.name in chosen]
            if missing := chosen - {topic.name for topic in topics}:
                raise TopicNotFoundError(f"there is no topic {min(missing)!r}{as_seen()}")
        existing = await read_existing(client, topics, timeout)
    definitions = {
        name: Definition(topic.partitions, topic.replication, topic.settings.own)
        for name, topic in existing.items()
    }
    if as_json:
        print_json(document_of(definitions))
    else:
        for line in toml_lines(definitions):
            echo(line)


@click.command()
@click.argument("file", type=click.File("rb"))
@cluster_options
@preview_options("Make the changes.", default=False)
@concurrent_option
@limit_option
@json_option()
async def apply(
    file: BinaryIO,
    bootstrap: str,
    timeout: float,
    execute: bool,
    concurrent: int,
    limit: float | None,
    as_json: bool,
) -> None:
    """Create and change topics until they match their definitions in FILE.

    FILE is TOML or JSON, as `pegel topics export` writes it; - is standard input. A setting that a
    definition lacks is reset to its default. The command never removes a topic, a partition or a
    replica, and checks all changes before it makes the first.

    \b
    pegel topics apply topics.toml              # shows what would change
    pegel topics apply topics.toml --execute
    """
    from pegel_tools.cli.topics.definitions_cluster import (
        find_problems,
        make_changes,
        preview_changes,
        read_existing,
    )
    from pegel_tools.cli.topics.definitions_file import BYTES_MAX, read_definitions
    from pegel_tools.cli.topics.definitions_plan import plan_changes
    from pegel_tools.many_topics import ManyTopics

    try:
        wanted = read_definitions(file.read(BYTES_MAX + 1))
    except ValueError as error:
        raise click.BadParameter(str(error), param_hint=getattr(file, "name", "FILE")) from None
    check_distinct(list(wanted))

    async def replicate(*, dry_run: bool) -> None:
        for name, change in changes.items():
            if change.before is not None and change.replication is not None:
                await change_replication(
                    client,
                    name,
                    change.replication,
                    timeout,
                    concurrent=concurrent,
                    limit=limit,
                    dry_run=dry_run,
                    quiet=dry_run or as_json,
                )

    async with connect(bootstrap, timeout) as client:
        topics = await client.admin.list_topics(internal=True, timeout=timeout)
        existing = await read_existing(client, [t for t in topics if t.name in wanted], timeout)
        changes = plan_changes(wanted, existing)
        if problems := await find_problems(client, changes, timeout):
            _fail_with(problems, "nothing was changed")
        await replicate(dry_run=True)
        previews = await preview_changes(client, changes, timeout)
        if not as_json:
            _show_plan(changes, previews, execute=execute)
        if execute:
            # The replicas come first: a higher min.insync.replicas may need them.
            await replicate(dry_run=False)
            outcomes = make_changes(ManyTopics(client, timeout), changes, validate_only=False)
            if problems := [explain(one.error) async for one in outcomes if one.error is not None]:
                _fail_with(problems, "the other changes were made; run it again for the rest")
    for name, change in changes.items():
        if replicas := change.replication or (change.before and change.before.replication):
            warn_of_minimum(name, wanted[name].settings.get(MINIMUM, ""), replicas)
    others = [t.name for t in topics if t.name not in wanted and not t.is_internal]
    unchanged = [name for name in wanted if name not in changes]
    if as_json:
        listed = [
            _change_document(name, change, *previews[name]) for name, change in changes.items()
        ]
        print_json(
            {"executed": execute, "changes": listed, "unchanged": unchanged, "not_in_file": others}
        )
    else:
        _show_summary(len(changes), len(unchanged), len(others), execute=execute)


def _fail_with(problems: Sequence[str], conclusion: str) -> NoReturn:
    for problem in problems[:_PROBLEMS_SHOWN]:
        echo(f"pegel: {problem}", err=True)
    if (more := len(problems) - _PROBLEMS_SHOWN) > 0:
        echo(f"pegel: and {counted(more, 'more problem')}", err=True)
    fail(conclusion)


def _show_plan(
    changes: Mapping[str, Change], previews: Mapping[str, tuple[str, Loss]], *, execute: bool
) -> None:
    for name, change in changes.items():
        if change.before is None:
            verb = "creating" if execute else "would create"
        else:
            verb = "altering" if execute else "would alter"
        text, loss = previews[name]
        line = f"{verb} topic {name}: {text}"
        if any(loss):
            line += highlight(f" (this deletes {loss})", "yellow")
        echo(line)


def _show_summary(changes: int, unchanged: int, others: int, *, execute: bool) -> None:
    if others:
        echo(f"left alone: {counted(others, 'topic')} that the file does not define")
    if not changes:
        echo(f"nothing to change: the cluster matches the file ({counted(unchanged, 'topic')})")
    elif execute:
        echo(f"done: changed {counted(changes, 'topic')}; the cluster matches the file")
    else:
        echo("nothing was changed; add --execute to do it")


def _change_document(name: str, change: Change, text: str, loss: Loss) -> dict[str, object]:
    return {
        "topic": name,
        "action": "create" if change.before is None else "alter",
        "partitions": change.partitions,
        "replication": change.replication,
        "settings": dict(change.settings),
        "effective": text,
        "deletes": loss._asdict(),
    }
