"""``pegel up --advertise``: a second listener on each broker, for other hosts and containers.

The first listener stays on loopback. Nodes and local commands go on using it, so the advertised
name need not be one that this machine can resolve.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from ipaddress import ip_address

import click

from pegel_broker.local_cluster.layout import Layout

_HOST_NAME = re.compile(r"(?![\d.]+$)[A-Za-z0-9_]([A-Za-z0-9_.-]*[A-Za-z0-9_])?")
_ADDRESS_SETTINGS = ("listeners", "advertised.listeners")


def advertised_host(_context: click.Context, _option: click.Parameter, text: str | None) -> str:
    """Check the value of ``--advertise``; "" if the option is missing."""
    if text is None:
        return ""
    host = text.strip().strip("[]")
    try:
        is_valid = not ip_address(host).is_unspecified
    except ValueError:
        is_valid = _HOST_NAME.fullmatch(host) is not None
    if not is_valid:
        raise click.BadParameter(
            f"clients cannot connect to {text!r}: give the name or address under which they reach "
            "this machine, without a port"
        )
    return host


def check_own_listeners(layout: Layout, settings: Mapping[str, str]) -> None:
    """Refuse a ``--set`` that gives all brokers one address, or that ``--advertise`` replaces."""
    brokers = sum(place.is_broker for place in layout.nodes.values())
    for key in _ADDRESS_SETTINGS:
        if key not in settings:
            continue
        if layout.advertised:
            raise click.UsageError(f"give either --advertise or --set {key}=…")
        if brokers > 1 and re.search(r":[1-9]\d*\s*(,|$)", settings[key]):
            raise click.UsageError(
                f"--set {key}=… would give all {brokers} brokers the same port. To reach them from "
                "another host or a container, use --advertise HOST; --base-port chooses their ports"
            )
