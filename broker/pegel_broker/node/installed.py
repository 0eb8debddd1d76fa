"""The installed add-ons of a node. Importing them registers their handlers and metrics."""

from __future__ import annotations

from pegel.runtime import addons
from pegel_broker.extension.addon import NodeAddOn

ADDONS: list[NodeAddOn] = [addon.node() for addon in addons.installed() if addon.node]
