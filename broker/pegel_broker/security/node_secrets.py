"""The secrets with which nodes authenticate to each other (``node.secret.file``)."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable
from functools import partial

from pegel.runtime import World
from pegel.runtime.processes.threads import in_thread
from pegel.security.revocation import load_settled, remaining_lines
from pegel.text.untrusted_text import decode_text
from pegel_broker.config.logins import SECRET_FILE, SECRET_REQUIRED
from pegel_broker.config.node_config import NodeConfig, NodeConfigError
from pegel_controller.rpc.proof import NONCE_BYTES, NodeSecrets, parse_secrets

_log = logging.getLogger("pegel.node")

# Seconds between checks whether the file has changed.
REFRESH_INTERVAL = 5.0


def read_secrets(config: NodeConfig, world: World) -> NodeSecrets | None:
    """None if the node has no such file. Raises NodeConfigError if the file cannot be used."""
    path = str(config.value_at_start(SECRET_FILE))
    if not path:
        return None
    required = bool(config.value_at_start(SECRET_REQUIRED))
    return NodeSecrets(_read(path, world), required, partial(world.random.randbytes, NONCE_BYTES))


def _read(path: str, world: World) -> tuple[bytes, ...]:
    try:
        return parse_secrets(decode_text(world.disk.read_small(path), f"{SECRET_FILE}={path}"))
    except OSError as error:
        reason = error.strerror or error
        raise NodeConfigError(f"{SECRET_FILE}={path} cannot be read: {reason}") from None
    except UnicodeError as error:
        raise NodeConfigError(str(error)) from None
    except ValueError as error:
        raise NodeConfigError(f"{SECRET_FILE}={path}: {error}") from None


async def keep_secrets(
    secrets: NodeSecrets, config: NodeConfig, world: World, on_changed: Callable[[], None]
) -> None:
    """Reload the file when it changes. If it is invalid, keep the secrets that it still has."""
    path, said = str(config.value_at_start(SECRET_FILE)), ""
    while True:
        await asyncio.sleep(REFRESH_INTERVAL)
        try:
            known, said = await load_settled(partial(_read, path, world)), ""
        except NodeConfigError as error:
            lines = await in_thread(remaining_lines, world.disk.read_small, path)
            known = tuple(one for one in secrets.known if lines is None or one.decode() in lines)
            if said != str(error):
                _log.warning("%s; of its earlier secrets, %d stay valid", error, len(known))
            said = str(error)
        if known != secrets.known:
            secrets.replace(known)
            _log.info("%s has changed: it holds %d secrets", path, len(known))
            on_changed()
