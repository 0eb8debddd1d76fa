"""The arguments that all commands of the mirror have: two sites, or a file of routes."""

from __future__ import annotations

import os
from collections.abc import Callable, Mapping
from dataclasses import replace
from typing import TYPE_CHECKING, Any, TypeVar

import click

from pegel_tools.cli.shared.command_config import warn_of_unused
from pegel_tools.cli.shared.login import (
    MECHANISM_NAMES,
    credentials_of,
    read_password,
    with_options,
)
from pegel_tools.cli.shared.value_types import SECONDS

if TYPE_CHECKING:
    from pegel.client import AsyncClient
    from pegel.config import ClientOptions
    from pegel_addons.mirror.routing.routes_file import Plan, Site

F = TypeVar("F", bound=Callable[..., object])

_LOGIN_OPTIONS = {
    "command_config": ("FILE", "A client.properties file with the SASL and TLS settings of {}."),
    "user": ("NAME", "User to authenticate as in {}."),
    "password_file": ("FILE", "File whose first line is that user's password."),
    "mechanism": ("NAME", "SASL mechanism. [default: SCRAM-SHA-512]"),
    "tls_ca": ("FILE", "Encrypt, and trust these CA certificates (PEM)."),
}
_ROUTE_KEYS = ("topics", "same_names", "both_ways", "limit")


def route_options(function: F) -> F:
    """Adds the arguments that ``chosen_plan`` takes."""
    logins = []
    for end in ("from", "to"):
        for key, (metavar, text) in _LOGIN_OPTIONS.items():
            name = f"--{end}-{key.replace('_', '-')}"
            logins.append(click.option(name, metavar=metavar, help=text.format(end.upper())))
        logins.append(
            click.option(f"--{end}-tls", is_flag=True, help="Encrypt, and trust the system's CAs.")
        )
    return with_options(
        function,
        click.argument("sites", nargs=-1, metavar="[FROM TO]"),
        click.option(
            "--routes",
            "routes_file",
            type=click.Path(exists=True, dir_okay=False),
            help="A file of sites and routes. FROM and TO are then names that choose one route.",
        ),
        click.option(
            "--topic",
            "topics",
            multiple=True,
            metavar="PATTERN",
            help="A topic, or a pattern such as 'logs-*' or '^logs-'; repeatable. [default: all]",
        ),
        click.option(
            "--same-names", is_flag=True, help="Copies keep the names of their topics, for a move."
        ),
        click.option("--both-ways", is_flag=True, help="Also the route from TO to FROM."),
        click.option(
            "--timeout",
            type=SECONDS,
            default=10.0,
            show_default=True,
            metavar="SECONDS",
            help="Maximum time to wait for a response.",
        ),
        *logins,
    )


def chosen_plan(options: Mapping[str, Any], *, or_reversed: bool = False) -> Plan:
    """With ``or_reversed``, names may choose a route of the file backwards. Raises UsageError."""
    from pegel_addons.mirror.routing.routes_file import plan_of

    given = {key: value for key, value in options.items() if value}
    sites, path = given.pop("sites", ()), given.pop("routes_file", None)
    if path is not None:
        if extra := sorted(given.keys() - {"timeout", "groups"}):
            raise click.UsageError(f"with --routes, put {', '.join(extra)} into the file")
        plan = _chosen_route(_read(path), sites, path, or_reversed)
        if "groups" in given:
            plan = plan._replace(routes=[replace(r, groups=given["groups"]) for r in plan.routes])
        return plan
    if len(sites) != 2 or not all("=" in site for site in sites):
        raise click.UsageError(
            "give two sites with names of your choice, such as edge=localhost:9092 "
            "centre=centre-1:9092, or --routes FILE"
        )
    route = {key: given[key] for key in (*_ROUTE_KEYS, "groups") if key in given}
    sections = {}
    for end, site in zip(("from", "to"), sites, strict=True):
        route[end], _, bootstrap = site.partition("=")
        keys = (key for key in (*_LOGIN_OPTIONS, "tls") if f"{end}_{key}" in given)
        sections[route[end]] = {"bootstrap": bootstrap} | {k: given[f"{end}_{k}"] for k in keys}
    try:
        return plan_of({"sites": sections, "routes": [route]})
    except ValueError as error:
        raise click.UsageError(str(error)) from None


def _read(path: str) -> Plan:
    """The files that it names are relative to its own folder."""
    from pegel.runtime.disks.disk import RealDisk
    from pegel_addons.mirror.routing.routes_file import FILE_KEYS, read_plan

    try:
        plan = read_plan(RealDisk().read_small(path))
    except OSError as error:
        raise click.UsageError(f"{path} cannot be read: {error.strerror or error}") from None
    except ValueError as error:
        raise click.UsageError(f"{path}: {error}") from None

    def resolved(site: Site) -> Site:
        files = {
            key: os.path.join(os.path.dirname(path), os.path.expanduser(value))
            for key, value in site.login.items()
            if key in FILE_KEYS
        }
        return site._replace(login={**site.login, **files})

    return plan._replace(sites={name: resolved(site) for name, site in plan.sites.items()})


def _chosen_route(plan: Plan, names: tuple[str, ...], path: str, or_reversed: bool) -> Plan:
    if not names:
        return plan
    routes = [route for route in plan.routes if (route.source, route.destination) == names]
    if not routes and or_reversed:
        routes = [r.reversed() for r in plan.routes if (r.destination, r.source) == names]
    if not routes:
        known = ", ".join(map(str, plan.routes))
        raise click.UsageError(f"{path} has no route {' -> '.join(names)}, only {known}")
    return plan._replace(routes=routes)


def connector(plan: Plan, timeout: float) -> Callable[[str], AsyncClient]:
    """A function that makes a client for a site. Raises click.UsageError for unusable files."""
    from pegel.client import AsyncClient

    used = {name for route in plan.routes for name in (route.source, route.destination)}
    options = {}
    for name in sorted(used):
        try:
            options[name] = _client_options(plan.sites[name], timeout)
        except (click.UsageError, ValueError) as error:
            raise click.UsageError(f"site {name}: {error}") from None
    return lambda name: AsyncClient(plan.sites[name].bootstrap, options=options[name])


def _with_properties(options: ClientOptions, path: str) -> ClientOptions:
    from pegel.security.tls import client_contexts
    from pegel_tools.cli.shared.client_properties import read_client_properties

    try:
        file = read_client_properties(path)
        if file.tls:
            client_contexts(file.tls)
    except (OSError, ValueError) as error:
        raise ValueError(f"{path}: {error}") from None
    warn_of_unused(file)
    return replace(
        options,
        client_id=file.client_id or options.client_id,
        credentials=credentials_of(file.login),
        tls=file.tls,
    )


def _client_options(site: Site, timeout: float) -> ClientOptions:
    from pegel.config import ClientOptions
    from pegel.security.tls import Tls, client_contexts

    options = ClientOptions(
        client_id="pegel-mirror", request_timeout=timeout, connect_timeout=timeout
    )
    if path := site.login.get("command_config"):
        if len(site.login) > 1 or site.tls:
            raise ValueError(f"put all settings for SASL and TLS into {path}, or none")
        return _with_properties(options, path)
    login = {key: value for key, value in site.login.items() if not key.startswith("tls_")}
    if "token_file" in login and len(login) > 1:
        raise ValueError("a token file needs no other credentials: leave out the other login keys")
    if login and "token_file" not in login:
        if not {"user", "password_file"} <= login.keys():
            raise ValueError("a login needs both a user and a password file")
        login["password"] = read_password(login["password_file"])
        login["mechanism"] = login.get("mechanism", MECHANISM_NAMES[0]).upper()
        if login["mechanism"] not in MECHANISM_NAMES:
            raise ValueError(f"the mechanism must be one of {', '.join(MECHANISM_NAMES)}")
    tls = None
    if site.tls:
        files = [site.login.get(f"tls_{key}") for key in ("ca", "certificate", "key")]
        tls = Tls(ca=files[0], certificate=files[1], key=files[2])
        client_contexts(tls)
    return replace(options, credentials=credentials_of(login), tls=tls)
