"""What the live page adds: routes on each node, `pegel page`, and the page of `pegel up`."""

from __future__ import annotations

from typing import TYPE_CHECKING

from pegel.runtime.addons import AddOn

if TYPE_CHECKING:
    from collections.abc import Callable

    import click

    from pegel_broker.extension.addon import NodeAddOn
    from pegel_deploy.local_cluster.cluster_page import ClusterContext, ClusterPage


def _node() -> NodeAddOn:
    from pegel_addons.page.broker.on_demand import OnDemandPage
    from pegel_addons.page.broker.registry_settings import registry_problems
    from pegel_broker.extension.addon import NodeAddOn

    return NodeAddOn(page=OnDemandPage, setting_problems=registry_problems)


def _page() -> click.Command:
    from pegel_addons.page.cli.command import page

    return page


def _cluster_page() -> Callable[[ClusterContext], ClusterPage]:
    from pegel_addons.page.local.host import new_cluster_page

    return new_cluster_page


PAGE = AddOn(node=_node, commands={"page": _page}, cluster_page=_cluster_page)
