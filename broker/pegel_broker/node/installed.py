"""The add-ons of a node. To build Pegel without one, delete its folder and its lines here."""

from __future__ import annotations

from pegel_addons.backups.broker.addon import BACKUPS
from pegel_addons.locks.broker.addon import LOCKS
from pegel_addons.page.broker.addon import PAGE
from pegel_addons.queues.broker.addon import QUEUES
from pegel_broker.extension.addon import AddOn

ADDONS: list[AddOn] = [QUEUES, LOCKS, BACKUPS, PAGE]
