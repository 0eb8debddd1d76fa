"""Tells the operator what keeps a node from joining its cluster."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable

from pegel_controller.node.node import ControllerNode
from pegel_controller.node.obstacles import left_out, other_log
from pegel_controller.rpc.channel import ControllerChannel

_log = logging.getLogger("pegel.node")

# Seconds. Nodes that are started together have found each other before the first check.
CHECK_INTERVAL = 3.0
# A lasting obstacle is logged again after this many checks, to stay among the log's last lines.
REPEAT_AFTER = 20


def obstacle(
    controller: ControllerNode | None, channel: ControllerChannel | None, *, is_answered: bool
) -> str:
    """What the node has found and what to do about it; empty if nothing is known to be wrong.

    Args:
        is_answered: whether an active controller answers this node's broker. Then the quorum must
            not be recovered, whatever this node's controller believes.
    """
    if channel is not None and channel.foreign is not None:
        return other_log(channel.log_id(), *channel.foreign)
    if controller is None:
        return ""
    found = controller.obstacle()
    return left_out(controller.status().node_id) if found and is_answered else found


async def log_obstacles(find: Callable[[], str]) -> None:
    """Runs until it is cancelled."""
    logged, checks = "", 0
    while True:
        await asyncio.sleep(CHECK_INTERVAL)
        found, checks = find(), checks + 1
        if found and (found != logged or checks >= REPEAT_AFTER):
            _log.warning("%s", found)
            checks = 0
        logged = found
