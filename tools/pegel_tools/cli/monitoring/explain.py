"""``pegel explain``: why a partition or a group is in its current state."""

from __future__ import annotations

from datetime import datetime
from typing import TYPE_CHECKING

import click

from pegel_tools.cli.shared.options import cluster_options, connect, json_option
from pegel_tools.cli.shared.output import echo, highlight, print_json, print_table, warn_unchecked
from pegel_tools.cli.shared.vocabulary import partition_argument

if TYPE_CHECKING:
    from pegel_tools.health.wording.partitions import Explanation, Obstacle


@click.command()
@click.argument("topic", required=False)
@partition_argument()
@cluster_options
@click.option("--group", metavar="GROUP", help="Explain instead why this group makes no progress.")
@click.option(
    "--last",
    type=click.IntRange(min=1),
    default=20,
    show_default=True,
    help="Number of events to show in the timeline.",
)
@json_option()
async def explain(
    topic: str | None,
    partition: int | None,
    bootstrap: str,
    timeout: float,
    group: str | None,
    last: int,
    as_json: bool,
) -> None:
    """Explain who leads each partition and why, who left the ISR and when, and what comes next.

    \b
    pegel explain orders            # every partition, in one line each
    pegel explain orders 0          # one partition, with its timeline
    pegel explain orders 0 --json
    pegel explain --group billing   # why it makes no progress
    """
    if (topic is None) == (group is None):
        raise click.UsageError("give a TOPIC or --group GROUP")
    if topic is None:
        await _explain_group(group or "", bootstrap, timeout, as_json)
    else:
        await _explain_topic(topic, partition, bootstrap, timeout, last, as_json)


async def _explain_group(name: str, bootstrap: str, timeout: float, as_json: bool) -> None:
    from pegel_tools.health.collecting.examination import diagnose_group
    from pegel_tools.health.collecting.gaps import Gaps

    gaps = Gaps()
    async with connect(bootstrap, timeout) as client:
        group, found = await diagnose_group(client, name, timeout, gaps)
    if as_json:
        told = [{"text": one.text, "is_problem": one.is_problem} for one in found]
        about = {"group": name, "state": group.state, "type": group.type}
        print_json({**about, "findings": told, "unchecked": gaps.document()})
        return
    for one in found:
        is_well = not (one.is_problem or gaps.found)
        echo(highlight(_sentence(one.text), "green" if is_well else "yellow"))
    warn_unchecked(gaps)


async def _explain_topic(
    topic: str, partition: int | None, bootstrap: str, timeout: float, last: int, as_json: bool
) -> None:
    from pegel.errors import TopicNotFoundError
    from pegel_tools.health.collecting.examination import explain_partitions, find_obstacles
    from pegel_tools.health.collecting.gaps import Gaps
    from pegel_tools.health.wording.partitions import document

    gaps = Gaps()
    async with connect(bootstrap, timeout) as client:
        try:
            found = await explain_partitions(client, topic, partition, timeout, gaps=gaps)
        except TopicNotFoundError as error:
            name, _, number = topic.rpartition("-")  # Messages name partitions as orders-0.
            if partition is None and name and number.isdecimal():
                error.add_note(f"if you mean a partition, run `pegel explain {name} {number}`")
            raise
        obstacles = await find_obstacles(client, found, timeout, gaps)
    if as_json:
        documents = [document(e, obstacles.get(e.partition)) for e in found]
        print_json({"topic": topic, "partitions": documents, "unchecked": gaps.document()})
        return
    if partition is None:
        _print_all(found, obstacles)
    else:
        _print_one(found[0], obstacles.get(partition), last)
    warn_unchecked(gaps)


def clock_time(at_ms: int, today: datetime | None = None) -> str:
    """``12:03:11.482``, with the date if it is not today's; ``?`` if unknown."""
    if at_ms < 0:
        return "?"
    at = datetime.fromtimestamp(at_ms / 1000).astimezone()
    time = at.strftime("%H:%M:%S.") + f"{at_ms % 1000:03}"
    today = today or datetime.now().astimezone()
    return time if at.date() == today.date() else f"{at:%Y-%m-%d} {time}"


def _colour(e: Explanation) -> str:
    if e.outlook.failures_to_no_writes == 0:
        return "red"
    return "yellow" if e.outlook.missing else "green"


def _print_all(found: list[Explanation], obstacles: dict[int, Obstacle]) -> None:
    rows = []
    for e in found:
        told = [e.why, *e.outlook.sentences]
        leader = e.outlook.leader if e.outlook.leader >= 0 else "none"
        rows.append([e.partition, leader, highlight("; ".join(told), _colour(e))])
    print_table(["partition", "leader", "why, and what comes next"], rows, right=(0, 1))
    # These lines have commands, which a cell of the table would break.
    for partition, obstacle in obstacles.items():
        echo(highlight(f"Partition {partition}: {_in_words(obstacle)}", "yellow"))
    _print_rebuilds(found)


def _print_rebuilds(found: list[Explanation]) -> None:
    for rebuild in {one.broker: one for e in found for one in e.rebuilds}.values():
        for line in rebuild.lines():
            echo(highlight(_sentence(line), "yellow"))


def _in_words(obstacle: Obstacle) -> str:
    from pegel_tools.health.wording.partitions import ENGINE_MAY_COMMIT

    since = f" (since {clock_time(obstacle.since_ms)})" if obstacle.since_ms >= 0 else ""
    return f"{obstacle.text}{since}. `{obstacle.command}` ends it now, {ENGINE_MAY_COMMIT}"


def _print_one(e: Explanation, obstacle: Obstacle | None, last: int) -> None:
    since = "" if e.leader_since_ms < 0 else f" (since {clock_time(e.leader_since_ms)})"
    echo(_sentence(e.why) + since)
    for sentence in e.outlook.sentences:
        echo(highlight(_sentence(sentence), _colour(e)))
    _print_rebuilds([e])
    if obstacle is not None:
        echo(highlight(_sentence(_in_words(obstacle)), "yellow"))
    shown = e.timeline[-last:]
    if len(shown) < len(e.timeline):
        echo(f"{len(e.timeline) - len(shown)} earlier events; --last {len(e.timeline)} shows all")
    if shown:
        print_table(["when", "what happened"], [[clock_time(at), text] for at, text in shown])


def _sentence(text: str) -> str:
    """Capitalize the text, unless it begins with the name of a partition, such as orders-0."""
    is_word = text.partition(" ")[0].rstrip(":,").isalpha()
    return text[:1].upper() + text[1:] if is_word else text
