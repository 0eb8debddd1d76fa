"""The id of the metadata log, which tells apart clusters that were formed with the same cluster id.

Operators configure the cluster id, so nodes that have lost their disks would use it again. This id
is chosen at random when a cluster is formed. It is stored as a config of a dedicated resource,
because every release keeps those in its snapshots.
"""

from __future__ import annotations

from pegel_controller.metadata.image import MetadataImage
from pegel_controller.metadata.records import ConfigRecord

RESOURCE_LOG = 102
_KEY = "id"


def log_id_of(image: MetadataImage) -> str:
    """Empty until a controller of a release with such ids has been active."""
    values = image.configs.get((RESOURCE_LOG, ""))
    return values.get(_KEY, "") if values else ""


def log_id_record(log_id: str) -> ConfigRecord:
    return ConfigRecord(RESOURCE_LOG, "", _KEY, log_id)


def are_different(ours: str, theirs: str) -> bool:
    """Whether two nodes are known to belong to different metadata logs; "" is an unknown id."""
    return bool(ours and theirs) and ours != theirs
