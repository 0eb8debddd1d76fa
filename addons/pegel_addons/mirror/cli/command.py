"""``pegel mirror``: copies topics and groups to another cluster."""

from __future__ import annotations

import asyncio
import logging
import os
import sys
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager
from typing import TYPE_CHECKING, Any

import click

from pegel.text.parsing.addresses import address_here, write_address
from pegel_addons.mirror.cli.arguments import chosen_plan, connector, route_options
from pegel_tools.cli.shared import options as cli
from pegel_tools.cli.shared.group import Group
from pegel_tools.cli.shared.output import echo, print_json, show_progress
from pegel_tools.cli.shared.signals import ending_signals
from pegel_tools.cli.shared.value_types import LISTENING, RATE, SECONDS, WAIT
from pegel_tools.sizes import size_text

if TYPE_CHECKING:
    from pegel_addons.mirror.checking.inspection import Inspection
    from pegel_addons.mirror.routing.routes import Route
    from pegel_addons.mirror.routing.routes_file import Plan

# A service manager must not restart after it: two mirrors would take turns for ever.
REPLACED = 3
_PROGRESS_BYTES = 16 << 20


@click.group(cls=Group)
def mirror() -> None:
    """Copy topics and groups to another cluster, each record exactly once.

    FROM and TO are NAME=HOST:PORT, with names of your choice. Copies are named after their origin:
    orders becomes edge.orders. Works with Apache Kafka on either side.

    \b
    pegel mirror run edge=localhost:9092 centre=centre-1:9092
    pegel mirror status edge=localhost:9092 centre=centre-1:9092
    pegel mirror run --routes mirror.toml
    """


@mirror.command("run", short_help="Copy until Ctrl-C, and wait out any outage.")
@route_options
@click.option(
    "--group",
    "groups",
    multiple=True,
    metavar="PATTERN",
    help="Keep the offsets of these groups ready in TO, in case FROM is lost; repeatable.",
)
@click.option("--limit", type=RATE, metavar="RATE", help="Copy at most this much, such as 20MB/s.")
@click.option(
    "--listen", type=LISTENING, metavar="HOST:PORT", help="Serve /metrics on this address."
)
def run_routes(listen: tuple[str, int] | None, **options: Any) -> None:
    """Copy until Ctrl-C, and continue where the last mirror of the route has stopped.

    Consumers of the copies need read_committed. If another mirror takes over a route, this one
    leaves it, and ends with exit code 3 if no other route is left.
    """
    import platform
    import secrets

    from pegel.runtime.clock import RealClock
    from pegel.runtime.logging.log_events import set_up_logging
    from pegel.runtime.networks.network import RealNetwork
    from pegel_addons.mirror.running.mirror import Mirror, ReplacedError
    from pegel_addons.mirror.running.service import metrics_server, serve

    plan = chosen_plan(options)
    connect, clock = connector(plan, options["timeout"]), RealClock()
    process = f"{platform.node()}/{os.getpid()}/{secrets.token_hex(4)}"
    mirrors = [Mirror(route, connect, clock, process) for route in plan.routes]
    set_up_logging("error", sys.stderr)  # the mirror reports outages itself
    logging.getLogger("pegel.mirror").setLevel(logging.INFO)

    async def work() -> None:
        stop, server = asyncio.Event(), metrics_server(mirrors, RealNetwork())
        for number in ending_signals():
            asyncio.get_running_loop().add_signal_handler(number, stop.set)
        try:
            if listen is not None:
                try:
                    host, port = await server.start(*listen)
                except OSError as error:
                    cli.fail(
                        f"cannot listen on {write_address(*listen)}: {error.strerror or error}"
                    )
                echo(f"serving http://{address_here(host, port)}/metrics", err=True)
            await serve(mirrors, stop, clock)
        except ReplacedError as error:
            echo(f"pegel: {error}", err=True)
            sys.exit(REPLACED)
        finally:
            await server.close()

    cli.run(work(), interrupt_code=0)


@asynccontextmanager
async def _inspection(plan: Plan, route: Route, timeout: float) -> AsyncIterator[Inspection]:
    from pegel.errors import PegelError
    from pegel.runtime.clock import RealClock
    from pegel_addons.mirror.checking.inspection import Inspection
    from pegel_addons.mirror.routing.routes import MirrorError

    connect = connector(plan, timeout)
    async with connect(route.source) as source, connect(route.destination) as destination:
        cluster_ids = set()
        for name, client in ((route.source, source), (route.destination, destination)):
            try:
                cluster_ids.add((await client.admin.describe_cluster()).cluster_id)
            except PegelError as error:
                raise MirrorError(f"cannot reach {name}: {error}") from error
        if len(cluster_ids) == 1:
            raise MirrorError(f"{route.source} and {route.destination} are the same cluster")
        yield Inspection(route, source, destination, RealClock())


@mirror.command(short_help="Show lag, time left and losses.")
@route_options
@click.option(
    "--group",
    "groups",
    multiple=True,
    metavar="PATTERN",
    help="Also check that these groups could continue in TO; repeatable.",
)
@cli.json_option()
def status(as_json: bool, **options: Any) -> None:
    """Show each topic's lag, and the time left until retention deletes what is not copied.

    Compares the end of each partition on both sides. Exit code 1 if they differ, a mirror is not
    running, a partition is stopped or has no copy, time is short, records were lost in the last 24
    hours, a named topic or group is missing, or a group would miss or repeat records in TO.
    """
    from pegel.errors import PegelError
    from pegel_addons.mirror.running.reports import print_status, status_document

    plan = chosen_plan(options)

    async def work() -> None:
        documents: list[Mapping[str, object]] = []
        for route in plan.routes:
            try:
                async with _inspection(plan, route, options["timeout"]) as seen:
                    verdict = await seen.status()
            except PegelError as error:  # the other routes may work
                ends = {"from": route.source, "to": route.destination}
                documents.append({**ends, "findings": [str(error)], "notes": [], "topics": []})
                if not as_json:
                    echo(f"{route}: {error}")
                continue
            documents.append(status_document(route, verdict))
            if not as_json:
                print_status(route, verdict)
        if as_json:
            print_json(documents)
        if any(document["findings"] for document in documents):
            sys.exit(1)

    cli.run(work())


@mirror.command(short_help="Compare the copies with their originals.")
@route_options
def check(**options: Any) -> None:
    """Wait until all that FROM has now is copied, then read both sides and compare them.

    Exit code 0 if keys, values, headers, timestamps and order are equal, and no records were lost
    in the last 24 hours. In compacted topics, it compares the last record of each key.
    """
    from pegel.errors import PegelError
    from pegel_addons.mirror.running.reports import print_check

    plan, read = chosen_plan(options), 0

    def on_read(size: int) -> None:
        nonlocal read
        if sys.stderr.isatty() and read // _PROGRESS_BYTES < (read + size) // _PROGRESS_BYTES:
            show_progress(f"{size_text(read + size)} read")
        read += size

    def clear_progress() -> None:
        if sys.stderr.isatty():
            show_progress("")

    async def work() -> None:
        is_equal = True
        for route in plan.routes:
            try:
                async with _inspection(plan, route, options["timeout"]) as seen:
                    verdict, found = await seen.check(3 * options["timeout"], on_read)
            except PegelError as error:  # the other routes may work
                clear_progress()
                echo(f"{route}: {error}", err=True)
                is_equal = False
                continue
            clear_progress()
            is_equal &= print_check(route, verdict, found)
        if not is_equal:
            sys.exit(1)

    cli.run(work())


@mirror.command(short_help="Move groups, or everything, to the other cluster.")
@route_options
@click.option(
    "--group",
    "groups",
    multiple=True,
    metavar="PATTERN",
    help="Move only these groups, while producers go on; repeatable.",
)
@click.option(
    "--wait",
    type=WAIT,
    default=300.0,
    show_default=True,
    metavar="SECONDS",
    help="How long to wait for each step.",
)
@click.option(
    "--quiet-for",
    type=SECONDS,
    default=3.0,
    show_default=True,
    metavar="SECONDS",
    help="Producers count as stopped after so long without a record, and consumers after twice "
    "as long without a commit.",
)
@click.option(
    "--force",
    is_flag=True,
    help="Switch even if records were lost, a pattern matches nothing, groups are offline, or a "
    "group would repeat or miss records.",
)
def switch(wait: float, quiet_for: float, force: bool, **options: Any) -> None:
    """Move groups from FROM to TO, so that each continues with its next record.

    It says what to stop, and waits for it. Without --group, it waits for the producers to stop and
    for the mirror to copy the rest, compares the ends of all partitions, moves all groups, and
    lists what is left to do.
    """
    from dataclasses import replace

    from pegel_addons.mirror.checking.switching import Switch

    plan = chosen_plan(options, or_reversed=True)  # from the copies back to their originals
    if len(plan.routes) != 1:
        raise click.UsageError("a switch has one direction: give FROM and TO, without --both-ways")
    route = replace(plan.routes[0], groups=tuple(options["groups"]))

    async def work() -> None:
        async with _inspection(plan, route, options["timeout"]) as seen:
            await Switch(seen, wait=wait, quiet=quiet_for, force=force, say=echo).run()

    cli.run(work())
