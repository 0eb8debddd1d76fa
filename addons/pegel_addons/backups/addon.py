"""Declares the add-on for backups: its request handlers, its command and its health check."""

from __future__ import annotations

from typing import TYPE_CHECKING

from pegel.runtime.addons import AddOn

if TYPE_CHECKING:
    import click

    from pegel_broker.extension.addon import NodeAddOn
    from pegel_tools.health.collecting.extensions import TopicCheck


def _node() -> NodeAddOn:
    from pegel_addons.backups.broker import pause, restore
    from pegel_addons.backups.broker.commit_gate import CommitGate
    from pegel_broker.extension.addon import NodeAddOn

    return NodeAddOn(handlers=[pause, restore], service=lambda _broker: CommitGate())


def _backup() -> click.Command:
    from pegel_addons.backups.cli.command import backup

    return backup


def _topic_check() -> TopicCheck:
    from pegel_addons.backups.health import find_unfinished_restores

    return find_unfinished_restores


BACKUPS = AddOn(node=_node, commands={"backup": _backup}, topic_check=_topic_check)
