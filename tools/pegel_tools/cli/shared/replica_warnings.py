"""Warns if a topic's replicas and its ``min.insync.replicas`` protect less than they seem to."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING

from pegel.text.plurals import counted
from pegel_tools.cli.shared.output import echo

if TYPE_CHECKING:
    from pegel import AsyncClient

MINIMUM = "min.insync.replicas"
_NAMES_SHOWN = 10


async def check_minimum(
    client: AsyncClient,
    name: str,
    changes: Mapping[str, str | None],
    replicas: int | None,
    timeout: float,
) -> None:
    """Check a topic whose settings have changed; ``replicas`` is its new number of them, if any."""
    from pegel.errors import PegelError

    if replicas is None and MINIMUM not in changes:
        return
    with suppress(PegelError):  # the change has succeeded, and only a warning needs these
        replicas = (
            replicas or (await client.admin.describe_topic(name, timeout=timeout)).replication
        )
        if (minimum := changes.get(MINIMUM)) is None:
            found = await client.admin.topic_settings(MINIMUM, [name], timeout=timeout)
            minimum = found.get(name, "")
            if minimum == "1" and replicas >= 3:
                _warn_of_low_minimum(name, replicas)
            elif minimum == str(replicas) and replicas > 1:
                _warn_of_no_spare_replica(name, replicas)
        warn_of_minimum(name, minimum, replicas)


def _warn_of_low_minimum(name: str, replicas: int) -> None:
    echo(
        f"pegel: {MINIMUM} is 1, so even with {replicas} replicas, acks=all may acknowledge a "
        "record that only the leader has; to require two copies, run",
        err=True,
    )
    echo(f"  pegel topics alter {name} --set {MINIMUM}=2", err=True)


def _warn_of_no_spare_replica(name: str, replicas: int) -> None:
    echo(
        f"pegel: {MINIMUM} is {replicas}, so with {replicas} replicas, the loss or restart of any "
        "of their brokers stops writes with acks=all; to keep writing then, run",
        err=True,
    )
    echo(f"  pegel topics alter {name} --set {MINIMUM}={replicas - 1}", err=True)


async def warn_of_one_replica(client: AsyncClient, names: Sequence[str], timeout: float) -> None:
    """Advise as many replicas as the cluster can have, up to three."""
    from pegel.errors import PegelError

    brokers = 3
    with suppress(PegelError):  # the change has succeeded, and only a warning needs this
        brokers = min(brokers, len((await client.admin.describe_cluster(timeout=timeout)).brokers))
    subject = "it has" if len(names) == 1 else "each topic has"
    if brokers == 1:
        echo(f"pegel: {subject} only one replica, as the cluster has only one broker", err=True)
        return
    echo(
        f"pegel: {subject} only one replica: while its broker is down, nobody can read or write "
        f"it, and its records are lost with that disk; to keep them on {brokers} brokers, run",
        err=True,
    )
    shown = " ".join(names) if len(names) <= _NAMES_SHOWN else "NAME…"
    echo(f"  pegel topics alter {shown} --replication {brokers}", err=True)


def warn_of_minimum(name: str, minimum: str, replicas: int) -> None:
    if remark := remark_on_minimum(minimum, replicas):
        echo(
            f"pegel: {remark}; to change the setting, run `pegel topics configs {name} --set "
            "min.insync.replicas=N`",
            err=True,
        )


def remark_on_minimum(minimum: str, replicas: int) -> str:
    """Say what a minimum above the number of replicas means; "" for any other."""
    if not minimum.strip().isdecimal() or int(minimum) <= replicas:
        return ""
    return (
        f"min.insync.replicas is {int(minimum)}, but the topic has only "
        f"{counted(replicas, 'replica')}: writes with acks=all need every replica in sync"
    )
