"""The live page: routes for browsers on each node."""

from __future__ import annotations

from pegel_addons.page.broker.on_demand import OnDemandPage
from pegel_addons.registry.node_settings import registry_problems
from pegel_broker.extension.addon import AddOn

PAGE = AddOn(page=OnDemandPage, setting_problems=registry_problems)
