"""How much shared state there can be, and how fast it may change. Pure.

Every change goes through the metadata log, where elections of partitions come first, and every node
keeps everything in memory.
"""

from dataclasses import dataclass

# Seconds in which clients repeat a change. The limits of the rate must be low enough for the
# controllers to remember all responses for that long (`EXTENSION_ANSWERS_MAX`).
REPEATED_WITHIN = 15


@dataclass(frozen=True, slots=True)
class StateLimits:
    """The limits of a cluster. Sizes are in bytes (keys in UTF-8), times in milliseconds.

    `changes_saved` and `bytes_saved`: the burst that is allowed after a while without changes.
    """

    key_max: int = 1_024
    value_max: int = 64 * 1024
    transaction_max: int = 1024 * 1024
    operations_max: int = 128
    keys_max: int = 10_000
    size_max: int = 16 * 1024 * 1024
    sessions_max: int = 10_000
    session_keys_max: int = 1_000
    name_max: int = 1_024
    ttl_min: int = 1_000
    ttl_max: int = 24 * 60 * 60 * 1000
    changes_per_second: int = 800
    changes_saved: int = 1_500
    bytes_per_second: int = 512 * 1024
    bytes_saved: int = 4 * 1024 * 1024
