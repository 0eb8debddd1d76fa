"""``pegel groups wait``: tells a script when a group has caught up."""

from __future__ import annotations

import asyncio
import sys
from typing import TYPE_CHECKING, NamedTuple

import click

from pegel.text.plurals import counted, span
from pegel_tools.cli.shared.login import as_seen
from pegel_tools.cli.shared.near_names import note_near_name
from pegel_tools.cli.shared.options import (
    cluster_options,
    connect,
    explain,
    json_option,
    with_timeout,
)
from pegel_tools.cli.shared.output import echo, print_json, show_progress
from pegel_tools.cli.shared.value_types import WholeNumber

if TYPE_CHECKING:
    from pegel.client import AsyncClient

# In seconds. One measurement may not use up a long time limit: its broker may have been replaced.
_MEASUREMENT_TIMEOUT = 10.0
_INTERVAL = 0.25


class _Reading(NamedTuple):
    """A group's lag in records, and its description. The lag is None unless all of it is known."""

    lag: int | None
    text: str


@with_timeout(60.0, "Maximum time to wait for the group.")
@click.command()
@click.argument("name", metavar="GROUP")
@cluster_options
@click.option(
    "--max-lag",
    type=WholeNumber(min=0),
    default=0,
    show_default=True,
    metavar="RECORDS",
    help="The number of records that may be left, in all partitions together.",
)
@json_option()
async def wait(name: str, bootstrap: str, timeout: float, max_lag: int, as_json: bool) -> None:
    """Wait until a group has caught up.

    The exit code is 0 as soon as its lag is small enough, and 1 after --timeout. The command also
    waits for a group that has yet to start, and for partitions without a leader.

    \b
    pegel groups wait billing && ./check-invoices
    pegel groups wait billing --max-lag 100 --timeout 10m
    """
    from pegel.errors import PegelError

    async with connect(bootstrap, min(timeout, _MEASUREMENT_TIMEOUT)) as client:
        reading = await _watch(client, name, max_lag, timeout)
    has_caught_up = reading.lag is not None and reading.lag <= max_lag
    if as_json:
        print_json({"group": name, "lag": reading.lag, "caught_up": has_caught_up})
    elif has_caught_up:
        echo(reading.text)
    if not has_caught_up:
        raise PegelError(f"gave up after {span(timeout)}: {reading.text}")


async def _watch(client: AsyncClient, name: str, max_lag: int, timeout: float) -> _Reading:
    """Return the first reading that is good enough, or the last one."""
    clock = client._cluster.clock
    deadline = clock.monotonic() + timeout
    reading = await _read(client, name, min(timeout, _MEASUREMENT_TIMEOUT))
    if reading.text == _missing(name):
        await note_near_name(client, "group", name)
    try:
        while reading.lag is None or reading.lag > max_lag:
            if (left := deadline - clock.monotonic()) <= 0:
                break
            if sys.stderr.isatty():
                show_progress(f"waiting: {reading.text}"[:79])
            await asyncio.sleep(min(left, _INTERVAL))
            # The last measurement gets a second, so that its result is not a time-out of its own.
            reading = await _read(client, name, min(max(left, 1.0), _MEASUREMENT_TIMEOUT))
    finally:
        if sys.stderr.isatty():
            show_progress("")
    return reading


def _missing(name: str) -> str:
    return f"there is no group {name!r}{as_seen()}"


async def _read(client: AsyncClient, name: str, timeout: float) -> _Reading:
    """Raises only errors that waiting cannot cure, such as a missing right."""
    from pegel.errors import PegelError

    try:
        lags = await client.admin.group_lag(name, missing_ok=True, timeout=timeout)
        if not lags and not await client.admin.describe_groups([name], timeout=timeout):
            return _Reading(None, _missing(name))
    except PegelError as error:
        if not error.retriable:
            raise
        return _Reading(None, explain(error))
    if not lags:
        return _Reading(None, f"group {name} has neither partitions nor offsets{as_seen()}")
    if unknown := next((lag for lag in lags if lag.records is None), None):
        partition = f"{unknown.topic}-{unknown.partition}"
        return _Reading(None, f"the lag of group {name} is unknown: {partition} has no leader")
    total = sum(lag.records or 0 for lag in lags)
    state = f"is {counted(total, 'record')} behind" if total else "has caught up"
    return _Reading(total, f"group {name} {state}")
