"""The schema registry of ``pegel up``: its own process, and the settings that name a registry."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from typing import Protocol

import click

from pegel.runtime import addons
from pegel.runtime.networks.free_ports import Ports
from pegel_controller.config.broker_keys import REGISTRY_URL, REGISTRY_USER
from pegel_deploy.local_cluster.layout import Layout
from pegel_tools.cli.schemas.option import chosen_registry


class LocalRegistry(Protocol):
    """The process of a schema registry, which is started once the nodes are ready."""

    @property
    def url(self) -> str: ...

    @property
    def user_info(self) -> str:
        """The login for the registry, as ``user:password``; "" if no login is needed."""
        ...

    def start(self, lifeline: int) -> str:
        """Returns "" when it serves, or why it does not. It exits when ``lifeline`` ends."""
        ...

    def reap(self) -> str:
        """A line that says that it has exited by itself, once; otherwise ""."""
        ...

    def stop(self) -> None: ...


# Takes the wanted port and the cluster's directory. Raises click.ClickException.
NewRegistry = Callable[[int | None, Path, Layout, Ports], LocalRegistry]


def installed_registry() -> NewRegistry:
    """Return the add-on's function that creates a registry. Raises click.UsageError."""
    for addon in addons.installed():
        if addon.local_registry:
            new: NewRegistry = addon.local_registry()
            return new
    raise click.UsageError("--registry needs the add-on for the schema registry")


def with_registry(settings: tuple[str, ...], option: str | None) -> tuple[str, ...]:
    """Add what ``--schema-registry`` stands for to a list of ``KEY=VALUE``.

    Raises:
        click.BadParameter: the URL is invalid, or would expose the password.
    """
    if not option:
        return settings
    url, *login = registry_settings(*chosen_registry(option))
    return (url, *settings, *login)


def registry_settings(url: str, login: str) -> list[str]:
    """Return the nodes' settings for a registry, each as ``KEY=VALUE``.

    ``login`` is ``user:password``, or "" if the registry needs no login.
    """
    return [f"{REGISTRY_URL}={url}", *([f"{REGISTRY_USER}={login}"] if login else [])]
