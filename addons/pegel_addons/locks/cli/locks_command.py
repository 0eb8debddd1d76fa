"""``pegel locks``: who has which lock or leads which election, who waits, and how to end that."""

from __future__ import annotations

import asyncio
import sys
import time
from collections.abc import Sequence
from typing import TYPE_CHECKING

import click

from pegel_tools.cli.shared.group import Group
from pegel_tools.cli.shared.login import as_seen
from pegel_tools.cli.shared.options import (
    arguments_checked,
    cluster_options,
    connect,
    explain,
    json_option,
)
from pegel_tools.cli.shared.output import echo, highlight, print_json, print_table
from pegel_tools.cli.shared.times import show_seconds
from pegel_tools.cli.shared.value_types import SECONDS, WAIT, Typed
from pegel_tools.cli.shared.vocabulary import preview_options

if TYPE_CHECKING:
    from pegel.client import AsyncClient
    from pegel.locks.ownership import Ownership
    from pegel_addons.locks.cli.locked_command import LockedCommand
    from pegel_addons.locks.cli.waiting import LockQueue, Place

# `run --once` writes its label to a key that begins with the lock's name.
_DONE = "/done"


def _session_id(text: str) -> int:
    try:
        return int(text, 16)
    except ValueError:
        raise ValueError(
            f"{text!r:.80} is not a session, as the last column of `pegel locks list` shows them"
        ) from None


@click.group(cls=Group, short_help="Show who has which lock, and run a command while holding one.")
def locks() -> None:
    """Show who has which lock or leads which election, and who waits for it.

    Programs take locks with `client.lock("nightly-report")`. If a program dies, its session expires
    (after 10 s by default), and the next program gets its locks.

    \b
    pegel locks list
    pegel locks end 25a02dab6f28d47d   end the session of a program that hangs
    pegel locks run nightly -- ./write-report
    """


@locks.command("list")
@click.argument("names", metavar="[NAME]…", nargs=-1)
@cluster_options
@json_option()
async def list_locks(names: tuple[str, ...], bootstrap: str, timeout: float, as_json: bool) -> None:
    """List locks and elections: the owner of each, then those who wait, in order.

    A higher token means a later owner. The time shows for how long a program has had the lock, or
    has been waiting for it. For the leader of an election, it includes the time that it waited.

    \b
    pegel locks list
    pegel locks list nightly-report
    pegel locks list --json |
        jq -r '.locks[] | select(.queue | length > 1) | .name'
    """
    from pegel_addons.locks.cli.waiting import lock_queues

    async with connect(bootstrap, timeout) as client:
        found = await lock_queues(client, timeout)
    found = [queue for queue in found if not names or queue.name in names]
    if as_json:
        print_json({"locks": [_document(queue) for queue in found]})
    elif not found:
        none = "nobody has that" if names else "nobody has a lock or leads an election"
        echo(f"{none}{as_seen()}")
    else:
        rows = [
            _row(queue, number, place)
            for queue in found
            for number, place in enumerate(queue.places)
        ]
        columns = ["name", "kind", "place", "who", "for", "token", "session"]
        print_table(columns, rows, right=(5,))


@locks.command()
@click.argument("session", type=Typed("session", _session_id))
@preview_options("End the session.", default=False)
@cluster_options
async def end(session: int, execute: bool, bootstrap: str, timeout: float) -> None:
    """End a program's session, so that others get its locks and elections.

    Use this for a program that hangs but still renews its session. Stop the program first if you
    can: it notices the loss only after some seconds, while the next owner starts at once. Until
    then, only topics with fencing.lock reject its writes.

    \b
    pegel locks list                     the last column shows the sessions
    pegel locks end 25a02dab6f28d47d     shows the locks of the session
    pegel locks end 25a02dab6f28d47d --execute
    """
    from pegel.errors import PegelError
    from pegel_addons.locks.cli.waiting import end_session, lock_queues

    async with connect(bootstrap, timeout) as client:
        found = [
            (queue, number, place)
            for queue in await lock_queues(client, timeout)
            for number, place in enumerate(queue.places)
            if place.session_id == session
        ]
        if not found:
            raise PegelError(
                f"session {session:x} has no lock and waits for none: `pegel locks list` shows "
                "those that do, and their whole ids"
            )
        if execute:
            await end_session(client, session, timeout)
    for queue, number, place in found:
        does = "waits for" if number else "has"
        echo(f"{place.who} {does} the {_kind(queue)} {queue.name}")
    if execute:
        echo(f"session {session:x} has ended, which released the entries above")
    else:
        echo("nothing was changed; add --execute to end the session")


@locks.command("run")
@click.argument("name")
@click.argument("command", metavar="-- COMMAND…", nargs=-1, required=True)
@click.option(
    "--wait",
    type=WAIT,
    metavar="SECONDS",
    help="How long to wait while others have the lock; 0: not at all. [default: until it is free]",
)
@click.option(
    "--once",
    metavar="LABEL",
    help="Do nothing if the last run that succeeded had this LABEL, such as today's date. "
    "`pegel state` shows it as NAME/done.",
)
@click.option(
    "--busy-code",
    type=click.IntRange(0, 255),
    default=1,
    show_default=True,
    metavar="N",
    help="Exit code if others have the lock for too long.",
)
@click.option(
    "--ttl",
    type=SECONDS,
    default=30.0,
    show_default=True,
    metavar="SECONDS",
    help="How long others wait for the lock after this host has crashed.",
)
@cluster_options
async def run_command(
    name: str,
    command: Sequence[str],
    wait: float | None,
    once: str | None,
    busy_code: int,
    ttl: float,
    bootstrap: str,
    timeout: float,
) -> None:
    """Run COMMAND while this host has the lock NAME, like flock, but for all hosts.

    Exits with the command's exit code. The variable PEGEL_FENCING_TOKEN contains the lock's fencing
    token. If the lock is lost, the command and all processes that it has started get a SIGTERM, and
    a SIGKILL before anybody else can get the lock.

    \b
    pegel locks run nightly -- ./write-report
    # Started on all hosts, this runs on only one:
    pegel locks run nightly --once "$(date +%F)" -- ./write-report
    # Skip this run if the previous one has not ended:
    pegel locks run nightly --wait 0 --busy-code 0 -- ./write-report
    """
    from pegel_addons.locks.cli.locked_command import BY_SIGNAL, LockedCommand, check_command

    if once == "":  # as of an unset variable
        raise click.BadParameter(
            "the label is empty: the command would succeed once, and never run again",
            param_hint="--once",
        )
    check_command(command)
    locked = LockedCommand(command)
    try:
        async with connect(bootstrap, timeout) as client:
            lock = await _taken(client, name, ttl, wait, busy_code)
            code = await _run_once(client, lock, locked, once)
    except asyncio.CancelledError:
        if not locked.signal:
            raise
        code = BY_SIGNAL + locked.signal
    sys.exit(code)


async def _taken(
    client: AsyncClient, name: str, ttl: float, wait: float | None, busy_code: int
) -> Ownership:
    """Exits if others have the lock for too long."""
    from pegel.errors import LockTimeoutError

    try:
        with arguments_checked():
            lock = client.lock(name, ttl=ttl, timeout=wait)
        return await lock.acquire()
    except LockTimeoutError as error:
        if busy_code:
            echo(f"pegel: {explain(error)}", err=True)
        sys.exit(busy_code)


async def _run_once(
    client: AsyncClient, lock: Ownership, locked: LockedCommand, label: str | None
) -> int:
    """The exit code of the command, or 0 if it need not run."""
    if label is None:
        return await locked.run(lock)
    key, value = f"{lock.name}{_DONE}", label.encode(errors="surrogateescape")
    done = await client.state.get(key)
    if done is not None and done.value == value:
        return 0
    code = await locked.run(lock)
    if code == 0:
        await client.state.put(key, value, lock=lock)
    return code


def _kind(queue: LockQueue) -> str:
    from pegel.protocol.shared_state import LOCKS

    return "lock" if queue.kind == LOCKS else "election"


def _row(queue: LockQueue, number: int, place: Place) -> list[object]:
    position = highlight("owner", "green") if not number else f"waits, {number}."
    seconds = max(0.0, time.time() - place.since_ms / 1000)
    return [
        queue.name,
        _kind(queue),
        position,
        place.who,
        show_seconds(seconds) if place.since_ms else "?",
        None if number else place.token,
        f"{place.session_id:x}",
    ]


def _document(queue: LockQueue) -> dict[str, object]:
    return {
        "name": queue.name,
        "kind": _kind(queue),
        "queue": [
            {
                "who": place.who,
                "token": place.token,
                "since_ms": place.since_ms or None,
                "session": f"{place.session_id:x}",
                "user": place.principal or None,
            }
            for place in queue.places
        ],
    }
