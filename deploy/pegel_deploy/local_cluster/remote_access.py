"""``pegel up --advertise``: a second listener on each broker, for other hosts and containers.

The first listener stays on loopback. Nodes and local commands go on using it, so the advertised
name need not be one that this machine can resolve.
"""

from __future__ import annotations

import re
import socket
from collections.abc import Mapping
from ipaddress import ip_address
from typing import TYPE_CHECKING

import click

from pegel.text.parsing.addresses import is_loopback
from pegel_deploy.local_cluster.layout import EVERYWHERE, REMOTE, Layout

if TYPE_CHECKING:
    from pegel_broker.config.node_config import NodeConfig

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


def listening_host(advertised: str) -> str:
    """The address of this machine that ``advertised`` stands for, or else all addresses.

    A name that resolves to loopback here, as a machine's own name often does, means another
    address to other hosts.
    """
    if is_loopback(advertised):
        return advertised
    try:
        found = socket.getaddrinfo(advertised, 0, type=socket.SOCK_STREAM)
    except (OSError, UnicodeError):
        return EVERYWHERE
    for family, _, _, _, address in sorted(found, key=lambda one: one[0] != socket.AF_INET):
        host = str(address[0])
        if not is_loopback(host) and _can_bind(family, host):
            return host
    return EVERYWHERE


def _can_bind(family: socket.AddressFamily, host: str) -> bool:
    try:
        with socket.socket(family) as probe:
            probe.bind((host, 0))
    except OSError:
        return False
    return True


def check_remote_login(layout: Layout, config: NodeConfig) -> None:
    """Refuse a listener on all networks that needs no login, unless the user has asked for one."""
    from pegel_broker.config.logins import is_open_on_request, open_setting

    for listener in config.further:
        if listener.name != REMOTE or listener.address[0] != EVERYWHERE:
            continue
        if not config.needs_login(listener) and not is_open_on_request(config, listener):
            raise click.UsageError(
                f"{layout.advertised} is not an address of this machine, so the brokers have to "
                "listen on all of its networks, and that needs a login: start a new cluster with "
                "--sasl, or give --advertise one of this machine's addresses. To let everybody on "
                f"all networks in, add --set {open_setting(listener)}="
            )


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
