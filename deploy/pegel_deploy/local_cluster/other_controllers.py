"""Asks the other controllers of a stopped node whether they have a leader."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping

from pegel.runtime import World
from pegel.runtime.scheduling.timeouts import time_limit
from pegel.runtime.version import NUMBER
from pegel_broker.config.node_config import NodeConfig
from pegel_broker.node.run import real_world
from pegel_broker.security.node_secrets import read_secrets
from pegel_broker.security.tls import NodeNetworks, NodeTls
from pegel_controller.config import value_now
from pegel_controller.metadata import MetadataImage
from pegel_controller.rpc.framing import (
    Frame,
    RpcClosedError,
    RpcConnection,
    RpcError,
    RpcRefusedError,
)
from pegel_controller.rpc.hello import ROLE_BROKER, HelloRequest, open_rpc

# Seconds. All controllers are asked at once.
TIMEOUT = 3.0


class _NoRequests:
    """The owner of a connection that is closed after the handshake."""

    def on_rpc_request(self, connection: RpcConnection, frame: Frame) -> None:
        pass

    def on_rpc_push(self, connection: RpcConnection, frame: Frame) -> None:
        pass

    def on_rpc_closed(self, connection: RpcConnection, reason: str) -> None:
        pass


async def ask_for_leaders(
    node_id: int, others: Mapping[int, tuple[str, int]], config: NodeConfig | None
) -> dict[int, int | None]:
    """The leader that each controller knows of, or -1; those that do not answer are left out.

    Without a ``config``, they are asked without TLS and without a secret. The leader is None for a
    controller that accepts the connection, but rejects the question.

    Raises:
        NodeConfigError: the node's secret cannot be read.
    """
    world = real_world()
    secrets = read_secrets(config, world) if config else None
    network = (_as_controller(world, config) if config else world).network
    # Without a log id, the call has no effect on a controller that is empty or has another log.
    cluster_id = config.cluster_id if config else ""
    hello = HelloRequest(node_id, ROLE_BROKER, cluster_id, version=NUMBER)
    leaders: dict[int, int | None] = {}

    async def ask(other: int, address: tuple[str, int]) -> None:
        try:
            async with time_limit(TIMEOUT):
                connection, response = await open_rpc(
                    network, _NoRequests(), address, hello, secrets
                )
        except (RpcRefusedError, RpcClosedError):
            leaders[other] = None
            return
        except (OSError, RpcError):
            return
        connection.drop("it has answered")
        leaders[other] = response.leader_id

    await asyncio.gather(*(ask(other, address) for other, address in others.items()))
    return dict(sorted(leaders.items()))


def _as_controller(world: World, config: NodeConfig) -> World:
    tls = NodeTls(
        world.disk.read_small,
        lambda name, listener: value_now(MetadataImage(), config.settings, name, listener=listener),
    )
    return NodeNetworks(world, tls).between_controllers(encrypted=config.encrypts_controllers)
