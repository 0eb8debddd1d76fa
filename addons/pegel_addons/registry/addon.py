"""What the schema registry adds: `pegel registry`, and the process of `pegel up --registry`."""

from __future__ import annotations

from typing import TYPE_CHECKING

from pegel.runtime.addons import AddOn

if TYPE_CHECKING:
    import click

    from pegel_deploy.local_cluster.schema_registry import NewRegistry


def _registry() -> click.Command:
    from pegel_addons.registry.cli.command import registry

    return registry


def _local_registry() -> NewRegistry:
    from pegel_addons.registry.local.process import new_registry

    return new_registry


REGISTRY = AddOn(commands={"registry": _registry}, local_registry=_local_registry)
