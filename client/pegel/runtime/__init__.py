"""The three interfaces to the outside world: clock, network, disk.

A running node reaches the outside world through them, so the simulation can run the same code.
Commands, the start of a process and the client's timeouts also use files and clocks directly.
"""

from __future__ import annotations

import random
from collections.abc import Callable
from dataclasses import dataclass

from pegel.runtime.clock import Clock
from pegel.runtime.disks.disk import Disk, DiskQueue
from pegel.runtime.networks.network import Network

__all__ = ["Clock", "Disk", "DiskQueue", "Network", "World"]


@dataclass(frozen=True, slots=True)
class World:
    """Everything outside its own memory that a node uses.

    ``new_disk_queue(name)`` creates a FIFO worker for blocking disk calls. A node has one for each
    log directory and one for its Raft log, so that a slow device delays only itself.

    ``thread_time()`` is the processor time that the calling thread has used, in seconds. Background
    work paces itself by it. ``thread_wait_time()`` is the time that the calling thread has waited
    for a processor. By default, work takes no time.
    """

    clock: Clock
    network: Network
    disk: Disk
    new_disk_queue: Callable[[str], DiskQueue]
    random: random.Random
    thread_time: Callable[[], float] = lambda: 0.0
    thread_wait_time: Callable[[], float] = lambda: 0.0
