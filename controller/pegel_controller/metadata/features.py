"""Feature levels (KIP-584): which ones this release supports, and which one a cluster uses.

The image has the level of each feature by name. While a registered broker does not know a feature,
it has no level and is not offered, which is different from level 0.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

from pegel_controller.metadata.extension import SHARED_STATE
from pegel_controller.metadata.image import MetadataImage

TRANSACTIONS = "transaction.version"
GROUPS = "group.version"
SHARE_GROUPS = "share.version"
# Level 1 has replicas that writes do not wait for (async.brokers).
REPLICATION = "replication.version"
NOT_OFFERED = -1


class Levels(NamedTuple):
    lowest: int
    highest: int


# What this release supports. A release that knows a feature supports every level from the lowest.
SUPPORTED: Mapping[str, Levels] = {
    TRANSACTIONS: Levels(0, 2),
    GROUPS: Levels(0, 1),
    SHARE_GROUPS: Levels(0, 2),
    SHARED_STATE: Levels(0, 1),
    REPLICATION: Levels(0, 1),
}

# Features with records or fields of their own in the metadata log, which every controller must
# know.
OF_CONTROLLERS = frozenset({SHARED_STATE, REPLICATION})


def metadata_features(*, has_extension: bool) -> tuple[tuple[str, int], ...]:
    """The features in ``OF_CONTROLLERS`` that this node has, each with its highest level."""
    names = (SHARED_STATE, REPLICATION) if has_extension else (REPLICATION,)
    return tuple((name, SUPPORTED[name].highest) for name in names)


def level_of(image: MetadataImage, feature: str) -> int:
    """The level that the cluster uses, or ``NOT_OFFERED``."""
    return image.features.get(feature, NOT_OFFERED)
