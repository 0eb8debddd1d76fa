"""The installed add-ons of a node. Importing them registers their handlers and metrics."""

from __future__ import annotations

from pegel.runtime import entry_points
from pegel_broker.extension.addon import AddOn

ADDONS: list[AddOn] = entry_points.load_all("pegel.node")
