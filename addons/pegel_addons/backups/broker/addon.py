"""Backups, as a node sees them: brokers pause commits, and accept the records of a restore."""

from __future__ import annotations

from pegel_addons.backups.broker import pause, restore
from pegel_addons.backups.broker.commit_gate import CommitGate
from pegel_broker.extension.addon import AddOn

BACKUPS = AddOn(handlers=[pause, restore], service=lambda _broker: CommitGate())
