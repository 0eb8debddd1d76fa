"""The add-ons of a node. To build Pegel without one, delete its folder and its lines here."""

from __future__ import annotations

from pegel_broker.addons.backups.addon import BACKUPS
from pegel_broker.addons.locks.addon import LOCKS
from pegel_broker.addons.page.addon import PAGE
from pegel_broker.addons.queues.addon import QUEUES
from pegel_broker.extension.addon import AddOn

ADDONS: list[AddOn] = [QUEUES, LOCKS, BACKUPS, PAGE]
