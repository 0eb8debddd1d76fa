"""The id of the metadata log, which tells apart clusters that were formed with the same cluster id.

Operators configure the cluster id, so nodes that have lost their disks would use it again. This id
is chosen when a cluster is formed, and contains the time, so that the older of two logs can be
recognized. It is stored as a config of a dedicated resource, because every release keeps those in
its snapshots.
"""

from __future__ import annotations

import zlib
from random import Random

from pegel_controller.metadata.image import MetadataImage
from pegel_controller.metadata.records import ConfigRecord

RESOURCE_LOG = 102
_KEY = "id"
# An id has 32 hex digits: these, 12 for the time, 6 random ones, and 6 for a checksum. Up to 0.2.0,
# all were random.
_DATED = "70656731"
_CHECKSUM_AT = 26


def new_log_id(wall_ms: int, random: Random) -> str:
    return _with_checksum(f"{_DATED}{wall_ms % 2**48:012x}{random.getrandbits(48):012x}")


def _with_checksum(digits: str) -> str:
    """Replace the last digits by the checksum of the others."""
    head = digits[:_CHECKSUM_AT]
    return f"{head}{zlib.crc32(head.encode()) % 2**24:06x}"


def is_damaged(log_id: str) -> bool:
    """Whether an id with a time was altered. It may then look older, which would stop voters."""
    as_dated = _DATED + log_id[len(_DATED) :]
    has_checksum = _with_checksum(as_dated) == as_dated
    return has_checksum != log_id.startswith(_DATED)


def began_at_ms(log_id: str) -> int:
    """The time in an id; 0 if it has none."""
    return int(log_id[len(_DATED) :][:12], 16) if log_id.startswith(_DATED) else 0


def log_id_of(image: MetadataImage) -> str:
    """Empty until a controller of a release with such ids has been active."""
    values = image.configs.get((RESOURCE_LOG, ""))
    return values.get(_KEY, "") if values else ""


def log_id_record(log_id: str) -> ConfigRecord:
    return ConfigRecord(RESOURCE_LOG, "", _KEY, log_id)


def are_different(ours: str, theirs: str) -> bool:
    """Whether two nodes are known to belong to different metadata logs; "" is an unknown id."""
    return bool(ours and theirs) and ours != theirs


def is_older(theirs: str, ours: str) -> bool:
    """Whether the log ``theirs`` is known to have begun before the log ``ours``."""
    if not theirs or not ours.startswith(_DATED):
        return False
    return not theirs.startswith(_DATED) or theirs < ours
