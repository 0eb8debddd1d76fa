"""Logs the settings of a node that have no effect, because the cluster has stored its own."""

from __future__ import annotations

import logging
from collections.abc import Collection

from pegel_broker.config.node_config import NodeConfig
from pegel_broker.network.authentication import USERS_FILE_KEY
from pegel_controller.metadata.image import RESOURCE_BROKER, MetadataImage
from pegel_controller.metadata.replication_defaults import MIN_ISR

_log = logging.getLogger("pegel.broker")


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
            f"{MIN_ISR}={wanted} is overruled: an operator or another node has given the cluster "
            f"{is_set}; change that with `pegel cluster configs --set {MIN_ISR}={wanted}`"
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
