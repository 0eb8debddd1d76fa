"""The feature levels that this broker supports, and what a cluster offers because of them."""

from __future__ import annotations

from pegel_broker.coordinator.transaction import level as transactions
from pegel_controller.metadata import MetadataImage
from pegel_controller.metadata.features import GROUPS, SHARE_GROUPS, SUPPORTED, level_of
from pegel_controller.metadata.image import SHARED_STATE


def abilities() -> tuple[tuple[str, int], ...]:
    """The highest level of each feature that this broker supports, for the controller."""
    further = ((name, SUPPORTED[name].highest) for name in (GROUPS, SHARE_GROUPS, SHARED_STATE))
    return (*transactions.abilities(), *further)


def consumer_groups_offered(image: MetadataImage) -> bool:
    """Whether groups may use the protocol of KIP-848: every broker can coordinate them."""
    return level_of(image, GROUPS) > 0
