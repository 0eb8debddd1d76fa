"""Faults of several nodes at once; see ``faults``."""

from __future__ import annotations

import asyncio

import pegel
from pegel.errors import PegelError
from pegel_controller.raft.options import RaftOptions
from pegel_controller.raft.sole_voter import continue_alone
from pegel_controller.raft.wal import WriteAheadLog
from tests.simulation.cluster.cluster import CONTROLLER_PORT, Cluster
from tests.simulation.cluster.machine import DATA, NodeMachine


def recover_quorum(machine: NodeMachine) -> None:
    """What ``pegel cluster quorum recover --apply`` does on a stopped node."""
    log = WriteAheadLog(machine.disk, f"{DATA}/raft", RaftOptions().segment_bytes)
    continue_alone(log, log.recover(), machine.config.node_id, machine.random)
    log.close()


async def give_votes_back(cluster: Cluster, client: pegel.AsyncClient) -> None:
    """What ``pegel cluster quorum add`` does, for each controller that has no vote."""
    while missing := sorted(set(cluster.controllers) - set(cluster.voters())):
        for n in missing:
            try:
                await client.admin.add_controller(n, f"n{n}", CONTROLLER_PORT, timeout=5.0)
            except (PegelError, TimeoutError):
                await asyncio.sleep(0.3)
