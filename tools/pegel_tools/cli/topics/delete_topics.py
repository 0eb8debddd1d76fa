"""``pegel topics delete``: by name at once, and by pattern after a preview."""

from __future__ import annotations

from collections.abc import AsyncIterator
from functools import partial
from typing import TYPE_CHECKING

import click

from pegel_tools.cli.shared.deleting import Deletion, each_by_itself, report_deletions
from pegel_tools.cli.shared.options import cluster_options, connect, json_option
from pegel_tools.cli.shared.output import echo
from pegel_tools.cli.shared.topic_patterns import expand_patterns
from pegel_tools.cli.shared.vocabulary import (
    checked_topics,
    explains_patterns,
    is_pattern,
    preview_options,
)

if TYPE_CHECKING:
    from pegel.admin.admin import Admin
    from pegel.client import AsyncClient
    from pegel_tools.dry_run.topic_changes import Loss


@click.command()
@click.argument("names", nargs=-1, required=True, callback=checked_topics)
@cluster_options
@click.option("--if-exists", is_flag=True, help="Succeed if there is no such topic.")
@preview_options("Delete the topics. This is the default unless a name is a pattern.", default=None)
@json_option()
@explains_patterns
async def delete(
    names: tuple[str, ...],
    bootstrap: str,
    timeout: float,
    if_exists: bool,
    execute: bool | None,
    as_json: bool,
) -> None:
    """Delete topics and all their records.

    \b
    pegel topics delete orders refunds --if-exists
    pegel topics delete '^test-'              # shows what would be deleted
    pegel topics delete '^test-' --execute
    """
    from pegel.errors import TopicNotFoundError
    from pegel_tools.dry_run.topic_changes import check_deletions_enabled
    from pegel_tools.many_topics import ManyTopics

    counts: dict[str, Loss] = {}
    if execute is None:
        execute = not any(map(is_pattern, names))
    async with connect(bootstrap, timeout) as client:
        chosen = await expand_patterns(client, names, timeout, must_match=not if_exists)
        if execute:
            outcomes = ManyTopics(client, timeout).delete(chosen)
            deletions: AsyncIterator[Deletion] = ((one.name, one.error) async for one in outcomes)
        else:
            await check_deletions_enabled(client, timeout)
            await _warn_of_rights(client, chosen, timeout)
            deletions = each_by_itself(
                chosen, partial(_check_topic, client.admin, counts, timeout=timeout)
            )
        await report_deletions(
            "topic",
            deletions,
            as_json=as_json,
            client=client,
            execute=execute,
            losses=counts,
            absent=(TopicNotFoundError,) if if_exists else (),
        )


async def _warn_of_rights(client: AsyncClient, names: list[str], timeout: float) -> None:
    """Only warn, because brokers do not report Delete on the cluster, which would also do."""
    from pegel.errors import AuthorizationError
    from pegel_tools.dry_run.rights import check_topic_rights

    try:
        await check_topic_rights(client, names, "delete", timeout)
    except AuthorizationError as error:
        echo(f"pegel: this will fail unless you have Delete on the cluster: {error}", err=True)


async def _check_topic(admin: Admin, counts: dict[str, Loss], name: str, *, timeout: float) -> None:
    """Note in ``counts`` how many records would be deleted with the topic."""
    from pegel_tools.dry_run.topic_changes import Loss, check_deletable, offset_count

    topic = await admin.describe_topic(name, offsets=True, timeout=timeout)
    check_deletable(topic)
    is_partial = any(p.leader < 0 for p in topic.partitions)
    counts[name] = Loss(offset_count(topic.partitions), is_partial=is_partial)
