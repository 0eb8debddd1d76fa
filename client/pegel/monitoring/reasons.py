"""Why the controller has fenced a broker or changed a partition.

The values are stored in the metadata log and sent to tools, so they never change. Fields that hold
them are strings, because a later release may add values.
"""

from __future__ import annotations

from enum import StrEnum


class Reason(StrEnum):
    """The cause of a change. ``pegel explain`` has a sentence for each."""

    KILLED = "killed"
    HUNG = "hung"
    RESTARTED = "restarted"
    SHUTDOWN = "shutdown"
    UNREGISTERED = "unregistered"
    FENCED = "fenced"
    DISK_STALLED = "disk stalled"
    QUORUM_RECOVERED = "quorum recovered"
    PAGE_CACHE_LOST = "page cache lost"
    LOG_DIRECTORY_FAILED = "log directory failed"
    REPLICA_FAILED = "replica failed"
    TOO_SLOW = "too slow"
    LEADER_IS_SLOW = "the leader is slow"
    LEADER_IS_FULL = "the disk of the leader is full"
    LEADER_IS_ASYNC = "the leader is asynchronous"
    STEPPED_IN = "stepped in"
    STEPPED_BACK = "stepped back"
    CAUGHT_UP = "caught up"
    PREFERRED = "preferred"
    PREFERRED_IS_GONE_AGAIN = "preferred is gone again"
    CALLED_OFF = "hand-over called off"
    RETURNED = "returned"
    FEWER_ARE_ENOUGH = "fewer are enough"
    MORE_ARE_NEEDED = "more are needed"
    ORDERED_UNCLEAN = "ordered unclean"
    LOG_ENDS_COMPARED = "log ends compared"
    SYNCED_REPLICA_RETURNED = "synced replica returned"
    UNCLEAN_ALLOWED = "unclean allowed"
    REASSIGNED = "reassigned"
    REPLACED = "replaced"
    RACK_IS_BACK = "rack is back"
    GROWN = "grown"
    MOVED = "moved"
    LEADER_MOVES_AWAY = "the leader moves away"
    REASSIGNMENT_CANCELLED = "reassignment cancelled"


class Election(StrEnum):
    """Where a partition's new leader came from."""

    CLEAN = "clean"  # from the ISR
    PREFERRED = "preferred"  # from the ISR, because it is the first replica
    ELIGIBLE = "eligible"  # from the ELR, or with the records of a replica that has synced them
    UNCLEAN = "unclean"  # from neither, so it may lack committed records
    OFFLINE = "offline"  # there is no new leader
