"""The real environment for tests in one process, except for the disk threads."""

from __future__ import annotations

import random

from dev.support.disk_queue import LoopDiskQueues
from pegel.runtime import World
from pegel.runtime.clock import RealClock
from pegel.runtime.disks.disk import RealDisk
from pegel.runtime.networks.network import RealNetwork


def real_world(seed: int) -> World:
    return World(RealClock(), RealNetwork(), RealDisk(), LoopDiskQueues(), random.Random(seed))
