"""What a cluster offers of share groups, according to the level of their feature."""

from __future__ import annotations

from pegel.protocol import dead_letters
from pegel_controller.metadata import MetadataImage
from pegel_controller.metadata.features import SHARE_GROUPS, level_of


def share_groups_offered(image: MetadataImage) -> bool:
    """Whether there may be share groups (KIP-932): every broker knows them."""
    return level_of(image, SHARE_GROUPS) > 0


def dead_letters_offered(image: MetadataImage) -> bool:
    """Whether brokers write dead letters (KIP-1191): each knows the state of a job that waits."""
    return level_of(image, SHARE_GROUPS) >= dead_letters.SHARE_VERSION
