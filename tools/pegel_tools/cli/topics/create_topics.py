"""``pegel topics create``: checks all topics, and then creates them."""

from __future__ import annotations

import sys
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING

import click

from pegel_tools.cli.shared.configs import set_option
from pegel_tools.cli.shared.options import (
    cluster_options,
    connect,
    explain,
    fail,
    json_option,
    parse_settings,
)
from pegel_tools.cli.shared.output import echo, print_json
from pegel_tools.cli.shared.replica_warnings import MINIMUM, warn_of_minimum, warn_of_one_replica
from pegel_tools.cli.shared.vocabulary import preview_options
from pegel_tools.cli.topics.options import ONE_PER_TOPIC, partitions_option, replication_option

if TYPE_CHECKING:
    from pegel_tools.many_topics import Outcome


@click.command()
@click.argument("names", nargs=-1, required=True)
@cluster_options
@partitions_option(help="Number of partitions. [default: the broker's setting]")
@replication_option(
    help="Replicas of each partition. [default: the broker's setting, which is 3, or fewer "
    "while the cluster has fewer brokers]",
)
@set_option
@click.option("--if-not-exists", is_flag=True, help="Succeed if the topic already exists.")
@preview_options("Create the topics.", default=True)
@json_option(ONE_PER_TOPIC)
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
    from pegel.errors import PegelError, TopicExistsError
    from pegel_tools.many_topics import Definition, ManyTopics

    if names[-1].isdigit() and not names[0].isdigit():
        raise click.UsageError(
            f"{names[-1]} would become a topic: for a number of partitions or replicas, use -p or "
            "-r; to create that topic, name it first"
        )
    check_distinct(names)
    settings = parse_settings(to_set, "--set")
    wanted = dict.fromkeys(names, Definition(partitions, replication, settings))

    def refusal(outcome: Outcome) -> PegelError | None:
        is_skipped = if_not_exists and isinstance(outcome.error, TopicExistsError)
        return None if is_skipped else outcome.error

    created: list[Outcome] = []
    errors: list[PegelError] = []
    async with connect(bootstrap, timeout) as client:
        many = ManyTopics(client, timeout)
        if execute and len(wanted) > 1:
            async for outcome in many.create(wanted, validate_only=True):
                if isinstance(error := refusal(outcome), TopicExistsError):
                    fail(
                        f"topic {outcome.name} already exists, so none was created; "
                        "--if-not-exists skips it"
                    )
                if error is not None:
                    raise error
        async for outcome in many.create(wanted, validate_only=not execute):
            if (error := refusal(outcome)) is not None:
                errors.append(error)
                continue
            is_new = outcome.error is None
            _report_creation(outcome, settings, execute=execute, as_json=as_json)
            if is_new:
                created.append(outcome)
        if created and (replicas := replication or created[0].replication):
            if replication is None and replicas == 1 and execute:
                await warn_of_one_replica(client, [one.name for one in created], timeout)
            warn_of_minimum(created[0].name, settings.get(MINIMUM, ""), replicas)
    for error in errors:
        echo(f"pegel: {explain(error)}", err=True)
    if errors:
        sys.exit(1)


def check_distinct(names: Sequence[str]) -> None:
    """Brokers check each name alone, so they would find a collision only after a creation."""
    seen: dict[str, str] = {}
    for name in names:
        if (other := seen.setdefault(name.replace(".", "_"), name)) != name:
            fail(f"{name} collides with {other}, as '.' and '_' count as the same")


def _report_creation(
    outcome: Outcome, settings: Mapping[str, str], *, execute: bool, as_json: bool
) -> None:
    from pegel_tools.dry_run.topic_changes import new_topic_text

    name, is_new = outcome.name, outcome.error is None
    if as_json:
        preview: dict[str, object] = {"created": False, "executed": False, "would_create": is_new}
        if is_new:
            preview["effective"] = new_topic_text(outcome, settings)
        print_json(
            {"topic": name, **({"created": is_new, "executed": True} if execute else preview)}
        )
    elif is_new and execute:
        echo(f"created topic {name}")
    elif is_new:
        echo(f"would create topic {name}: {new_topic_text(outcome, settings)}")
    else:
        echo(f"topic {name} already exists")
