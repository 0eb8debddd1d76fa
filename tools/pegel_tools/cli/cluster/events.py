"""``pegel cluster events`` and ``pegel cluster health``."""

from __future__ import annotations

import sys
from collections.abc import Sequence
from dataclasses import asdict
from typing import TYPE_CHECKING

import click

from pegel_tools.cli.monitoring.explain import clock_time
from pegel_tools.cli.shared.options import cluster_options, connect, json_option, run
from pegel_tools.cli.shared.options import explain as one_line
from pegel_tools.cli.shared.output import (
    echo,
    echo_wrapped,
    highlight,
    is_output_closed,
    print_json,
)

if TYPE_CHECKING:
    from pegel.admin.events import ClusterEvent
    from pegel_tools.health.judging.incidents import Incident
    from pegel_tools.health.judging.problem import Problem

_FOLLOW_WAIT = 5.0
# Exit code, in addition to those of ``Health``.
_UNKNOWN = 3


@click.command()
@cluster_options
@click.option("-f", "--follow", is_flag=True, help="Keep printing new events until Ctrl-C.")
@click.option("--topic", default="", help="Only events of this topic, and of brokers.")
@click.option(
    "--last",
    type=click.IntRange(min=0),
    default=50,
    show_default=True,
    help="Number of past events to show.",
)
@json_option("Print one JSON document per event.")
def events(
    bootstrap: str, timeout: float, follow: bool, topic: str, last: int, as_json: bool
) -> None:
    """Show what happened to brokers and partitions, from the metadata log.

    Many partitions that change for one reason count as one event. --topic and --json show each.

    \b
    pegel cluster events --last 20
    pegel cluster events --follow --topic orders
    """

    async def work() -> None:
        async with connect(bootstrap, timeout) as client:
            past: list[ClusterEvent] = []
            after = 0
            while True:
                page = await client.admin.events(after=after, topic=topic, timeout=timeout)
                past += page.events
                if page.last == after or not page.events:
                    break
                after = page.last
            _print(past, last, as_json, folded=not topic)
            while follow and not is_output_closed():
                page = await client.admin.events(
                    after=after, topic=topic, max_wait=_FOLLOW_WAIT, timeout=timeout
                )
                _print(page.events, len(page.events), as_json, folded=not topic)
                after = page.last

    run(work(), interrupt_code=0 if follow else 1)


def _print(found: Sequence[ClusterEvent], last: int, as_json: bool, *, folded: bool) -> None:
    from pegel_tools.health.wording.events import event_lines
    from pegel_tools.health.wording.partitions import describe_event

    if not last:
        return
    if as_json:
        for event in found[-last:]:
            print_json({**asdict(event), "text": describe_event(event)})
    else:
        for at_ms, text in event_lines(found, folded=folded)[-last:]:
            echo(f"{clock_time(at_ms)}  {text}")


@click.command()
@cluster_options
@json_option()
def health(bootstrap: str, timeout: float, as_json: bool) -> None:
    """Check the cluster's health; the exit code is for scripts.

    While the cluster is healthy, any one node may fail: the others continue, and no acknowledged
    record is lost. So a topic with one replica makes a cluster of several brokers degraded. Two
    losses can still stop a healthy cluster: that of the only voter, which is named, and that of a
    broker whose topic has a min.insync.replicas that requires all replicas. In every state, --json
    lists the nodes and the racks that could fail now, one at a time, without stopping anything
    ("can_lose", "can_lose_racks"), and says
    whether each node runs, and may be stopped for a restart ("spare"). Events of the last five
    seconds may be missing. If a node is only a controller, a disk that hangs is noticed only when
    the metadata changes. Whatever could not be checked is named, in --json under "unchecked".

    \b
    0  healthy
    1  degraded: everything works, but something needs attention: a node
       or a replica is missing, a broker is slow or has set records aside,
       replicas share a rack, or brokers differ in retention
    2  unavailable: a partition cannot be written, no controller leads (even
       if writes go on), or no broker responds
    3  unknown: nothing is known to be wrong, but a check failed or timed
       out, or this user may not see the cluster's state

    \b
    pegel cluster health || pegel cluster events --last 20
    """
    from pegel.errors import AuthenticationError, AuthorizationError, PegelError, is_shut_out
    from pegel_tools.health.collecting.examination import Examination, examine
    from pegel_tools.health.judging.incidents import find_incidents
    from pegel_tools.health.judging.problem import Health, Problem, document, worst

    found = Examination([])
    refused = ""

    async def work() -> None:
        nonlocal found, refused
        try:
            async with connect(bootstrap, timeout) as client:
                found = await examine(client, timeout, ask_fenced=as_json)
        except PegelError as error:
            if isinstance(error, AuthorizationError | AuthenticationError) or is_shut_out(error):
                refused = one_line(error)
                return
            why, command = one_line(error), "pegel up"
            if not bootstrap.startswith(("localhost", "127.")):
                why = str(error)  # without the advice to start a local cluster
                command = "check the address, the network, and on the hosts: systemctl status pegel"
            text = f"the cluster does not respond: {why}"
            found = Examination([Problem(Health.UNAVAILABLE, text, command)])

    run(work())
    if refused:
        _print_unknown(refused, as_json)
        sys.exit(_UNKNOWN)
    problems = found.problems
    rebuilds = {} if found.verdict is None else found.verdict.rebuilds
    state = worst(problems)
    if as_json:
        print_json(
            {
                "health": state.name.lower(),
                "problems": [document(problem) for problem in problems],
                "rebuilds": [rebuild.document() for rebuild in rebuilds.values()],
                "unchecked": found.unchecked,
                "can_lose": found.can_lose,
                "can_lose_racks": found.can_lose_racks,
                "spare": None if found.spare is None else [asdict(one) for one in found.spare],
                "writes": None
                if found.verdict is None
                else {
                    "text": found.verdict.headline.text,
                    **asdict(found.verdict.writes),
                },
            }
        )
    else:
        colours = {Health.HEALTHY: "green", Health.UNAVAILABLE: "red"}
        echo(highlight(state.name.lower(), colours.get(state, "yellow")))
        if state in {Health.DEGRADED, Health.UNAVAILABLE} and found.verdict is not None:
            echo(f"  {found.verdict.headline.text}")
        for incident in find_incidents(problems, rebuilds):
            _print_incident(incident)
        if state is Health.HEALTHY and all(one.kind != "no spare replica" for one in problems):
            for one in found.spare or ():
                if not one.can_spare:
                    echo(f"  cannot spare node {one.node}: {one.why}; {one.remedy}")
        if state is Health.DEGRADED and found.can_lose is not None:
            echo(f"  {_can_lose('node', found.can_lose)}")
            if found.can_lose_racks is not None:
                echo(f"  {_can_lose('rack', found.can_lose_racks)}")
    sys.exit(int(state))


def _print_incident(incident: Incident) -> None:
    """Print the causes, their effects, and then the remedies, each command on a line of its own."""
    from pegel_tools.health.judging.rebuilds import purpose_of

    first, *others = incident.causes
    if not (others or incident.effects or incident.outlook):
        is_new = first.command and f"`{first.command}`" not in first.text
        echo(f"  {_coloured(first)}: {first.command}" if is_new else f"  {_coloured(first)}")
        return
    for cause in incident.causes:
        echo(f"  {_coloured(cause)}")
        for step in incident.outlook_of(cause):
            echo_wrapped("    - ", step.text)
    if others and incident.effects:
        echo("  as a result:")
    for effect in incident.effects:
        echo_wrapped("    - ", effect.text, _colour(effect))
    for cause in incident.causes:
        whose = f" for broker {cause.about['broker']}" if others else ""
        echo(f"    remedy{whose}: {cause.command}")
        for step in incident.outlook_of(cause):
            if step.command:
                echo(f"    or, {purpose_of(step)}: {step.command}")


def _coloured(problem: Problem) -> str:
    return highlight(problem.text, _colour(problem))


def _colour(problem: Problem) -> str:
    """A problem of a healthy cluster is no good news."""
    from pegel_tools.health.judging.problem import Health

    return "red" if problem.health is Health.UNAVAILABLE else "yellow"


def _can_lose(what: str, safe: Sequence[object]) -> str:
    if len(safe) == 1:
        return f"can tolerate the loss of {what} {safe[0]}, but of no other"
    listed = ", ".join(map(str, safe))
    return f"can lose any one of the {what}s {listed}" if safe else f"can lose no {what} now"


def _print_unknown(refused: str, as_json: bool) -> None:
    """The cluster may be healthy: it is this user that it rejects."""
    from pegel_tools.health.judging.unchecked import Cause, Unchecked

    if as_json:
        unchecked = [Unchecked("cluster", refused, Cause.DENIED).document()]
        print_json(
            {"health": "unknown", "problems": [], "unchecked": unchecked, "refused": refused}
        )
    else:
        echo(highlight("unknown", "yellow"))
        echo(f"  {refused}")
