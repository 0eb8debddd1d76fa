"""Checks that a node whose only controller is given without an id is that controller itself.

Kafka's file for a single node names the node in ``controller.quorum.bootstrap.servers``, so such an
entry is read as the node's own. But further nodes name the first one in just the same way, and
would each begin a quorum of their own. Only the host tells the two cases apart.
"""

from __future__ import annotations

import logging
import re
from collections.abc import Mapping

from pegel.runtime.disks.disk import RealDisk
from pegel.runtime.networks.network import is_this_host
from pegel.text.parsing.addresses import write_address
from pegel_broker.config.node_config import NodeConfig, NodeConfigError
from pegel_broker.config.server_properties import BOOTSTRAP, CONTROLLERS

_log = logging.getLogger("pegel.broker")

_HOST = re.compile(r"://\[?([^,\s\]]*)\]?:\d")


def refuse_separate_cluster(config: NodeConfig, values: Mapping[str, str]) -> None:
    """``values``: the properties that ``config`` was read from.

    Raises:
        NodeConfigError: the entry is another host, and the node has not been a controller yet.
    """
    if values.get("controllers") or values.get(CONTROLLERS):
        return
    host, port = config.controllers[config.node_id]
    # An advertised name may lead here through a published port or a load balancer.
    if host in _HOST.findall(values.get("advertised.listeners", "")) or is_this_host(host):
        return
    address = write_address(host, port)
    problem = (
        f"{BOOTSTRAP} is {address}, which does not seem to be this host, but the node assumes that "
        "it is, and would form a cluster of its own. Give every node a list of all controllers "
        f"with their ids, such as {CONTROLLERS}=ID@{address},{config.node_id}@THIS-HOST:{port} "
        "(KAFKA_CONTROLLER_QUORUM_VOTERS in a container)"
    )
    if not RealDisk().exists(f"{config.data_dir}/raft"):
        raise NodeConfigError(problem)
    _log.warning("%s", problem)  # it has run like this before, and its records must stay readable
