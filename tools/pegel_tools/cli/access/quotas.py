"""``pegel quotas``: limits for clients, and which clients are being throttled."""

from __future__ import annotations

import math
from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, TypeVar

import click

from pegel_tools.cli.shared.group import Group
from pegel_tools.cli.shared.options import cluster_options, connect, json_option
from pegel_tools.cli.shared.output import echo, print_json, print_table
from pegel_tools.cli.shared.value_types import RATE, Number, Typed
from pegel_tools.sizes import rate_text

if TYPE_CHECKING:
    from pegel.admin.types import ClientQuota, ThrottledClient
    from pegel.client import AsyncClient

F = TypeVar("F", bound=Callable[..., object])

# The option for each limit, and its key in Kafka.
KEYS = {
    "write": "producer_byte_rate",
    "read": "consumer_byte_rate",
    "time": "request_percentage",
    "changes": "controller_mutation_rate",
    "connections": "connection_creation_rate",
}
_BYTES = ("write", "read")
# The user name of unauthenticated clients.
_NOBODY = "ANONYMOUS"


def _percent(text: str) -> float:
    typed = text.strip()
    try:
        share = float(typed.removesuffix("%"))
    except ValueError:
        share = math.nan
    if not 0 <= share < math.inf:
        raise ValueError(f"{text!r:.80} is not a share of time, such as 25%")
    if 0 < share < 1 and not typed.endswith("%"):
        raise ValueError(f"{text!r:.80} may be a fraction: write {share * 100:g}% or {typed}%")
    return share


_SHARE = Typed("percent", _percent)


@click.group(cls=Group, short_help="Limit what clients may use, and see who is throttled.")
def quotas() -> None:
    """Limit what clients may use: bandwidth, brokers' time, partition changes, connections.

    Clients above their quota are throttled; others are not affected. By default, there are no
    quotas.

    \b
    pegel quotas set --user alice --write 10MB/s --read 50MB/s
    pegel quotas set --client-id report --time 25%   shared by all with this id
    pegel quotas set --each-user --write 1MB/s       the default for users
    pegel quotas list                                also shows who is throttled
    pegel quotas remove --user alice

    Limits apply on each broker separately, as in Apache Kafka: a client that writes to three
    brokers may write three times as much. Only the limit on changes applies to the whole cluster.

    If the cluster requires authentication, your own user is --as or PEGEL_USER; --user is the user
    whose quota you set.
    """


def _whose(function: F) -> F:
    for name, text in reversed(
        (
            ("--user", "All clients of a user; ANONYMOUS for those without authentication."),
            ("--client-id", "All clients with this client id; with --user, only that user's."),
            ("--address", "All clients at this IP address; for --connections."),
        )
    ):
        function = click.option(
            f"--each-{name[2:]}", is_flag=True, help=f"Every {name[2:]} without a quota of its own."
        )(function)
        function = click.option(name, metavar="NAME", help=text)(function)
    return function


def _names(given: dict[str, object]) -> dict[str, str | None]:
    """The entity of a quota: a name, "" for each one, None for a part that was not given."""
    names: dict[str, str | None] = {}
    for kind in ("user", "client_id", "address"):
        name, each = given.pop(kind), given.pop(f"each_{kind}")
        if each and name is not None:
            option = kind.replace("_", "-")
            raise click.UsageError(f"give --{option} or --each-{option}, not both")
        if name == "":
            raise click.UsageError(f"the {kind.replace('_', ' ')} must not be empty")
        names[kind] = "" if each else str(name) if name is not None else None
    if all(name is None for name in names.values()):
        raise click.UsageError("whose quota? Give --user, --client-id, --address or --each-user")
    return names


_asked_by = partial(cluster_options, login="--as")


@quotas.command("set")
@_whose
@click.option("--write", type=RATE, metavar="RATE", help="Bytes sent to each broker: 10MB/s.")
@click.option("--read", type=RATE, metavar="RATE", help="Bytes read from each broker: 50MB/s.")
@click.option(
    "--time",
    type=_SHARE,
    metavar="SHARE",
    help="Share of each broker's time: 25%.",
)
@click.option(
    "--changes", type=Number(), metavar="N", help="Partitions created or deleted a second."
)
@click.option("--connections", type=Number(), metavar="N", help="New connections a second.")
@_asked_by
async def set_quota(bootstrap: str, timeout: float, **given: object) -> None:
    """Set limits on each broker. The clients' other limits stay as they are."""
    names = _names(given)
    limits = {KEYS[name]: rate for name, rate in given.items() if isinstance(rate, float)}
    if not limits:
        options = ", ".join(f"--{name}" for name in KEYS)
        raise click.UsageError(f"how much? Give one or more of {options}")
    if names["address"] is None and KEYS["connections"] in limits:
        raise click.UsageError("--connections needs --address or --each-address")
    if names["address"] is not None and limits.keys() != {KEYS["connections"]}:
        raise click.UsageError("--connections is the only limit that an address can have")

    async with connect(bootstrap, timeout) as client:
        await client.admin.set_quota(limits, timeout=timeout, **names)
        in_vain = names["user"] not in {None, "", _NOBODY} and await _has_no_users(client, timeout)
    echo(f"{_described(**names)}: {', '.join(_set(key, limits[key]) for key in limits)}")
    if in_vain:
        echo(
            f"pegel: this cluster does not authenticate clients, so all are the user {_NOBODY} "
            f"and this limits none of them; use --user {_NOBODY} or --client-id",
            err=True,
        )


async def _has_no_users(client: AsyncClient, timeout: float) -> bool:
    """Whether all clients are the same user to the brokers, as far as one of them reveals."""
    from pegel.admin.types import ConfigResourceType
    from pegel.errors import PegelError
    from pegel_tools.health.judging.listener_auth import tells_users_apart

    try:
        brokers = (await client.admin.describe_cluster(timeout=timeout)).brokers
        live = next(str(broker.node_id) for broker in brokers if not broker.fenced)
        found = await client.admin.describe_config(ConfigResourceType.BROKER, live, timeout=timeout)
    except (PegelError, StopIteration):  # the quota is set regardless
        return False
    return not tells_users_apart({entry.name: entry.value for entry in found})


@quotas.command()
@_whose
@click.option(
    "--only",
    "kinds",
    type=click.Choice(list(KEYS)),
    multiple=True,
    help="Remove only this limit; may be repeated. [default: all limits]",
)
@_asked_by
async def remove(bootstrap: str, timeout: float, kinds: tuple[str, ...], **given: object) -> None:
    """Remove limits."""
    from pegel.security.acl.hosts import canonical

    names = _names(given)

    def whose(user: str | None, client_id: str | None, address: str | None) -> object:
        return user, client_id, address and canonical(address)

    async with connect(bootstrap, timeout) as client:
        known = await client.admin.describe_quotas(timeout=timeout)
        own = [
            quota
            for quota in known
            if whose(quota.user, quota.client_id, quota.address) == whose(**names)
        ]
        wanted = {KEYS[kind] for kind in kinds or KEYS}
        gone = sorted(wanted.intersection(*[quota.limits for quota in own])) if own else []
        if gone:
            await client.admin.set_quota(dict.fromkeys(gone), timeout=timeout, **names)
    left = f"removed {', '.join(gone)}" if gone else "there was no such quota"
    echo(f"{_described(**names)}: {left}")


@quotas.command("list")
@json_option()
@_asked_by
async def list_quotas(bootstrap: str, timeout: float, as_json: bool) -> None:
    """List quotas, and the clients that are throttled now."""
    from pegel.errors import UnsupportedFeatureError

    waiting: list[ThrottledClient] | None
    async with connect(bootstrap, timeout) as client:
        found = await client.admin.describe_quotas(timeout=timeout)
        try:
            waiting = await client.admin.describe_throttled(timeout=timeout) if found else []
        except UnsupportedFeatureError:  # Apache Kafka only has this in its metrics
            waiting = None
    if as_json:
        print_json(_document(found, waiting))
        return
    if not found:
        echo("there are no quotas; set one with `pegel quotas set`")
        return
    rows = [
        [_described(q.user, q.client_id, q.address), *(_figure(q, kind) for kind in KEYS)]
        for q in found
    ]
    print_table(["whose", *KEYS], rows, right=range(1, 6))
    echo("limits apply on each broker, but the limit on changes applies to the whole cluster")
    for one in waiting or ():
        echo(
            f"broker {one.node_id}: {_described(one.user, one.client_id)} is throttled for "
            f"{one.wait:.1f} s more: {_limit(one.key, one.rate)} is above its quota of "
            f"{_amount(one.key, one.quota)}"
        )
    if waiting == []:
        echo("nobody is throttled now")


def _described(
    user: str | None = None, client_id: str | None = None, address: str | None = None
) -> str:
    parts = (("user", user), ("client id", client_id), ("address", address))
    return ", ".join(
        f"each {kind}" if name == "" else f"{kind} {name}"
        for kind, name in parts
        if name is not None
    )


def _figure(quota: ClientQuota, kind: str) -> str:
    rate = quota.limits.get(KEYS[kind])
    return "" if rate is None else _amount(KEYS[kind], rate)


def _amount(key: str, rate: float) -> str:
    if key == KEYS["time"]:
        return f"{rate:.3g}%"
    if key not in {KEYS[kind] for kind in _BYTES}:
        return f"{rate:.6g}/s"
    return rate_text(rate)


def _limit(key: str, rate: float) -> str:
    words = {value: name for name, value in KEYS.items()}
    return f"{words.get(key, key)} {_amount(key, rate)}"


def _set(key: str, rate: float) -> str:
    where = "in the whole cluster" if key == KEYS["changes"] else "on each broker"
    return f"{_limit(key, rate)} {where}"


def _document(found: list[ClientQuota], waiting: list[ThrottledClient] | None) -> dict[str, object]:
    document: dict[str, object] = {
        "quotas": [
            {
                "user": q.user,
                "client_id": q.client_id,
                "address": q.address,
                "limits": q.limits,
            }
            for q in found
        ]
    }
    if waiting is not None:
        document["waiting"] = [
            {
                "broker": one.node_id,
                "user": one.user,
                "client_id": one.client_id,
                "limit": one.key,
                "rate": round(one.rate, 3),
                "quota": one.quota,
                "wait_seconds": one.wait,
            }
            for one in waiting
        ]
    return document
