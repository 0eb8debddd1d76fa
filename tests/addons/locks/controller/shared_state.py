"""Controllers that offer shared state, and a request that changes it."""

from __future__ import annotations

from dev.support.waiting import until
from pegel.protocol.shared_state import LOCKS, OperationKind, queue_key
from pegel_addons.locks.controller.messages import ChangeStateRequest
from pegel_addons.locks.controller.transaction import StateOperation
from pegel_controller.metadata.extension import SHARED_STATE
from pegel_controller.metadata.features import level_of
from pegel_controller.node.node import ControllerNode
from tests.controller.node.cluster import Cluster, FakeBroker

KEY = queue_key(LOCKS, "a", 1)
PUT = ChangeStateRequest((), (StateOperation(OperationKind.PUT, KEY, value=b"v"),), ())
FEATURES = ((SHARED_STATE, 1),)


async def offered(cluster: Cluster) -> tuple[ControllerNode, FakeBroker]:
    """The active controller, when a broker uses shared state."""
    broker = await cluster.broker(7, features=FEATURES)
    node = await cluster.active()
    await until(lambda: level_of(node.image, SHARED_STATE) > 0, "every controller was heard of")
    return node, broker
