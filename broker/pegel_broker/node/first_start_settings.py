"""Settings that apply only when a cluster is formed; later starts log that they have no effect."""

from __future__ import annotations

import logging
from collections.abc import Collection

from pegel_broker.config.node_config import NodeConfig
from pegel_broker.handlers.context import Broker
from pegel_broker.network.authentication import USERS_FILE_KEY
from pegel_controller.control.topics import MIN_ISR
from pegel_controller.metadata.image import RESOURCE_BROKER, MetadataImage
from pegel_controller.rpc.framing import RpcError
from pegel_controller.rpc.messages import (
    AlterConfigsRequest,
    AlterConfigsResponse,
    ConfigOperation,
    ConfigResource,
)

_log = logging.getLogger("pegel.broker")

_RPC_TIMEOUT = 10.0


def ignored(config: NodeConfig, image: MetadataImage, voters: Collection[int]) -> list[str]:
    """One sentence for each setting that no longer has an effect, with what to do instead.

    Args:
        voters: the voting controllers; empty if this node does not know them.
    """
    found = []
    if config.mechanisms and config.value_at_start(USERS_FILE_KEY) and image.credentials:
        found.append(
            f"{USERS_FILE_KEY} is ignored: the cluster already has users; change them with `pegel "
            "users`"
        )
    wanted, is_set = config.settings.get(MIN_ISR, "").strip(), minimum_of(image)
    if wanted and wanted != is_set:
        found.append(
            f"{MIN_ISR}={wanted} is ignored: the cluster has {is_set}, which you can change with "
            "`kafka-configs --entity-type brokers --entity-default`"
        )
    more = sorted(set(config.controllers) - set(voters)) if voters else []
    if more:
        ids = ", ".join(map(str, more))
        found.append(
            f"--controllers lists controllers that are not voters: {ids}; add them with `pegel "
            "cluster quorum add`"
        )
    return found


def log_ignored(config: NodeConfig, image: MetadataImage, voters: Collection[int]) -> None:
    for sentence in ignored(config, image, voters):
        _log.info("%s", sentence)


def minimum_of(image: MetadataImage) -> str:
    """min.insync.replicas of topics without their own; "" if there is no cluster yet."""
    return image.configs.get((RESOURCE_BROKER, ""), {}).get(MIN_ISR, "")


async def set_minimum(broker: Broker, wanted: str) -> None:
    """Set min.insync.replicas for the whole cluster; for callers that run all of its nodes."""
    if minimum_of(broker.image) == wanted:
        return
    change = ConfigResource(RESOURCE_BROKER, "", (ConfigOperation(MIN_ISR, value=wanted),))
    try:
        answer = await broker.controllers.call(
            "alter_configs", AlterConfigsRequest((change,)), _RPC_TIMEOUT
        )
    except RpcError as error:
        _log.warning("%s stays %s: %s", MIN_ISR, minimum_of(broker.image), error)
        return
    assert isinstance(answer, AlterConfigsResponse)
    for result in answer.resources:
        if result.error:
            _log.warning("%s stays %s: %s", MIN_ISR, minimum_of(broker.image), result.message)
