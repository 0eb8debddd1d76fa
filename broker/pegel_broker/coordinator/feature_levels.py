"""The feature levels that this broker supports, and the features that the cluster can offer."""

from __future__ import annotations

from pegel_broker.coordinator.transaction import level as transactions
from pegel_controller.metadata import MetadataImage
from pegel_controller.metadata.features import (
    GROUPS,
    SHARE_GROUPS,
    SUPPORTED,
    level_of,
    metadata_features,
)

# The highest level of each feature that a broker supports.
SupportedFeatures = tuple[tuple[str, int], ...]


def supported_features(*, has_extension: bool = False) -> SupportedFeatures:
    """Return the highest level of each feature that this broker supports.

    ``has_extension`` is true if an add-on extends the metadata.
    """
    groups = ((name, SUPPORTED[name].highest) for name in (GROUPS, SHARE_GROUPS))
    return (
        *transactions.supported_features(),
        *groups,
        *metadata_features(has_extension=has_extension),
    )


def consumer_groups_offered(image: MetadataImage) -> bool:
    """Whether the protocol of KIP-848 is enabled, which requires that every broker supports it."""
    return level_of(image, GROUPS) > 0
