"""The live page: routes for browsers on each node, and a process beside the nodes of `pegel up`."""

from __future__ import annotations

from pegel_addons.page.broker.on_demand import OnDemandPage
from pegel_addons.page.local.host import new_cluster_page
from pegel_addons.registry.node_settings import registry_problems
from pegel_broker.extension.addon import AddOn

PAGE = AddOn(page=OnDemandPage, cluster_page=new_cluster_page, setting_problems=registry_problems)
