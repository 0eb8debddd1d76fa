"""``pegel up``, with the options for a schema registry."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import click

from pegel.runtime.networks.free_ports import Ports
from pegel_addons.registry.cli.option import schema_registry_option
from pegel_addons.registry.local.process import ClusterAccess, RegistryProcess, reserve_port
from pegel_deploy.local_cluster.layout import (
    ADMIN,
    AUTHORITY_FILE,
    CERTIFICATE_FILE,
    PASSWORD_FILE,
    USERS_FILE,
    Layout,
)
from pegel_deploy.local_cluster.up import up as plain
from pegel_tools.cli.shared.login import read_password


@click.command(params=list(plain.params), help=plain.help, short_help=plain.short_help)
@click.option(
    "--registry",
    is_flag=True,
    help="Also run a schema registry, on port 8081. The live page decodes records with it.",
)
@click.option(
    "--registry-port",
    type=click.IntRange(0, 65_535),
    help="Another port for it; 0 picks a free one. Implies --registry.",
)
@schema_registry_option
def up(
    registry: bool,
    registry_port: int | None,
    schema_registry: str | None,
    settings: tuple[str, ...],
    **options: Any,
) -> None:
    from pegel_addons.registry.node_settings import registry_settings, with_registry

    def new_registry(
        directory: Path, layout: Layout, ports: Ports
    ) -> tuple[RegistryProcess, list[str]]:
        port = reserve_port(registry_port, ports)
        process = RegistryProcess(port, _access(directory, layout), directory / "registry.log")
        return process, [] if schema_registry else registry_settings(process.url, process.user_info)

    assert plain.callback is not None
    plain.callback(
        **options,
        settings=with_registry(settings, schema_registry),
        new_registry=new_registry if registry or registry_port is not None else None,
    )


def _access(directory: Path, layout: Layout) -> ClusterAccess:
    login, tls = None, None
    if (directory / USERS_FILE).exists():
        login = ADMIN, read_password(str(directory / PASSWORD_FILE))
    if (directory / AUTHORITY_FILE).exists():
        tls = directory / AUTHORITY_FILE, directory / f"node-{min(layout.nodes)}" / CERTIFICATE_FILE
    return ClusterAccess(layout.bootstrap, login, tls)
