"""Locks and shared state, as a node sees them."""

from __future__ import annotations

from functools import lru_cache, partial

from pegel_addons.locks.broker import metrics
from pegel_addons.locks.broker.access import StateAccess
from pegel_addons.locks.broker.etcd.access import state_refusal
from pegel_addons.locks.broker.etcd.gateway import EtcdGateway
from pegel_addons.locks.broker.fenced_topics import FencedTopics
from pegel_addons.locks.broker.handlers import shared_state, state_sessions, state_watch
from pegel_addons.locks.controller.extension import LOCKS_EXTENSION
from pegel_broker.extension.addon import AddOn, SiteContext


def _new_gateway(node: SiteContext) -> EtcdGateway:
    refusal = lru_cache(partial(state_refusal, node.config))  # these configs never change
    return EtcdGateway(
        lambda: node.components().listener, refusal, is_encrypted=node.config.encrypts_pages
    )


LOCKS = AddOn(
    handlers=[shared_state, state_sessions, state_watch],
    service=lambda broker: StateAccess(broker.controllers, broker.world.clock),
    append_check=FencedTopics,
    controller=LOCKS_EXTENSION,
    api=_new_gateway,
    readings=metrics.readings,
)
