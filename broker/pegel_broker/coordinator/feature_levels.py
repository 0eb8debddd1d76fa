"""The feature levels that this broker supports, and what a cluster offers because of them."""

from __future__ import annotations

from pegel_broker.coordinator.transaction import level as transactions
from pegel_controller.metadata import MetadataImage
from pegel_controller.metadata.features import (
    GROUPS,
    SHARE_GROUPS,
    SUPPORTED,
    extension_abilities,
    level_of,
)

# The highest level of each feature that a broker supports.
Abilities = tuple[tuple[str, int], ...]


def supported_features(*, has_extension: bool = False) -> Abilities:
    """Return this broker's features. ``has_extension``: an add-on extends the metadata."""
    groups = ((name, SUPPORTED[name].highest) for name in (GROUPS, SHARE_GROUPS))
    return (*transactions.abilities(), *groups, *extension_abilities(has_extension=has_extension))


def consumer_groups_offered(image: MetadataImage) -> bool:
    """Whether groups may use the protocol of KIP-848: every broker can coordinate them."""
    return level_of(image, GROUPS) > 0
