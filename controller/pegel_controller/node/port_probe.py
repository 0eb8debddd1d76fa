"""Checks whether a broker's process is dead: a refused connection to its listener proves it."""

from __future__ import annotations

import asyncio

from pegel.runtime import Network
from pegel.runtime.scheduling.timeouts import time_limit
from pegel.runtime.tls.encryption import unencrypted

# While a killed process is being torn down, its listener may accept a connection that then breaks.
ATTEMPTS = 6
PAUSE = 0.010
TIMEOUT = 0.200


class _Silent(asyncio.Protocol):
    """A connection that sends nothing."""


async def process_is_gone(network: Network, host: str, port: int) -> bool:
    """Whether the connection is refused. A time-out proves nothing: the process may be paused."""
    for _ in range(ATTEMPTS):
        try:
            async with time_limit(TIMEOUT):
                transport, _ = await unencrypted(network).connect(_Silent, host, port)
        except ConnectionRefusedError:
            return True
        except ConnectionResetError:
            pass  # it broke before this process learned that it was accepted
        except (OSError, TimeoutError):
            return False
        else:
            transport.abort()
        await asyncio.sleep(PAUSE)
    return False
