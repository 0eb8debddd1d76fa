"""Whether this cluster supports transactions, and in which version (KIP-890). Pure."""

from __future__ import annotations

from pegel_controller.metadata import MetadataImage
from pegel_controller.metadata.features import NOT_OFFERED, SUPPORTED, TRANSACTIONS, level_of

# Whether this release supports transactions. (Tests simulate a release that does not.)
OFFERED = True


def supported_features() -> tuple[tuple[str, int], ...]:
    """Return the highest level of each feature that this broker supports."""
    return ((TRANSACTIONS, SUPPORTED[TRANSACTIONS].highest),) if OFFERED else ()


def transactions_offered(image: MetadataImage) -> bool:
    """Whether every broker supports transactions. If not, transactional ids are rejected."""
    return OFFERED and level_of(image, TRANSACTIONS) != NOT_OFFERED


def transaction_version(image: MetadataImage) -> int:
    """The finalized feature ``transaction.version``.

    From version 2 on, each transaction has its own epoch, and a partition is added to the
    transaction when the producer first writes to the partition.
    """
    return max(0, level_of(image, TRANSACTIONS))
