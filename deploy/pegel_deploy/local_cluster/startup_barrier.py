"""Makes brokers that start together wait for each other before they report that they are ready.

Each one is unfenced on its own, and learns about the others a moment later. Clients that connected
in between would see a smaller cluster.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Collection

from pegel_controller.metadata import MetadataImage

# Maximum wait for a broker that hangs, or has to read a long log first.
TIMEOUT = 2.0
_LOOK_INTERVAL = 0.002


async def wait_for_brokers(image: Callable[[], MetadataImage], others: Collection[int]) -> bool:
    """Wait until this broker sees ``others`` as live; False if it takes over ``TIMEOUT``."""
    for _ in range(round(TIMEOUT / _LOOK_INTERVAL)):
        if knows(image(), others):
            return True
        await asyncio.sleep(_LOOK_INTERVAL)
    return False


def knows(image: MetadataImage, others: Collection[int]) -> bool:
    """Whether all of them are registered and unfenced."""
    brokers = image.brokers
    return all(other in brokers and not brokers[other].fenced for other in others)
