"""What locks and shared state add to nodes and to the commands."""

from __future__ import annotations

from typing import TYPE_CHECKING

from pegel.runtime.addons import AddOn

if TYPE_CHECKING:
    import click

    from pegel_broker.extension.addon import NodeAddOn


def _node() -> NodeAddOn:
    from pegel_addons.locks.broker import metrics
    from pegel_addons.locks.broker.access import StateAccess
    from pegel_addons.locks.broker.etcd.gateway import new_gateway
    from pegel_addons.locks.broker.fenced_topics import FencedTopics
    from pegel_addons.locks.broker.handlers import shared_state, state_sessions, state_watch
    from pegel_addons.locks.controller.extension import LOCKS_EXTENSION
    from pegel_broker.extension.addon import NodeAddOn

    return NodeAddOn(
        handlers=[shared_state, state_sessions, state_watch],
        service=lambda broker: StateAccess(broker.controllers, broker.world.clock),
        append_check=FencedTopics,
        controller=LOCKS_EXTENSION,
        api=new_gateway,
        readings=metrics.readings,
    )


def _locks() -> click.Command:
    from pegel_addons.locks.cli.locks_command import locks

    return locks


def _state() -> click.Command:
    from pegel_addons.locks.cli.state_command import state

    return state


LOCKS = AddOn(node=_node, commands={"locks": _locks, "state": _state})
