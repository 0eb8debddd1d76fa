"""Decides how many bytes each load may write, so that a run never fills a disk."""

from __future__ import annotations

import shutil
import tempfile
from collections.abc import Callable

from pegel.errors import PegelError
from pegel_bench.targets import Target, administer

# For each load, if the brokers do not tell their free space and the user has named no budget.
BLIND_BUDGET = 250_000_000
# Shares of the space that was free at first: what one load may take, and what always stays free.
_LOAD_SHARE = 0.25
_KEPT_SHARE = 0.5
# Brokers refuse writes before a disk is entirely full, so this much does not count as free.
_RESERVE_SHARE, _RESERVE_BYTES_MAX = 0.05, 1024**3


def free_bytes(target: Target) -> int | None:
    """The free space of the target's fullest disk; None if the brokers do not tell."""
    if target.cluster is not None:
        usage = shutil.disk_usage(tempfile.gettempdir())
        return _without_reserve(usage.total, usage.free)
    try:
        folders = administer(target, lambda c: c.admin.describe_log_dirs(timeout=target.timeout))
    except PegelError:
        return None
    known = [folder for folder in folders if not folder.error and folder.total_bytes > 0]
    return min((_without_reserve(f.total_bytes, f.usable_bytes) for f in known), default=None)


def _without_reserve(total: int, free: int) -> int:
    return max(0, free - min(int(_RESERVE_SHARE * total), _RESERVE_BYTES_MAX))


class DiskSpace:
    """The budgets on one target, in bytes of one replica.

    A client cannot see which brokers share a disk, so all replicas count against the fullest one.

    Attributes:
        at_first: the free space before the first load; None if it is unknown.
    """

    def __init__(self, free: Callable[[], int | None], chosen: int | None) -> None:
        self._free, self._chosen = free, chosen
        self.at_first = free()

    def usual(self, replication: int) -> int:
        """The budget of a load, once the topics of earlier loads have left the disks."""
        if self.at_first is None:
            return self._chosen or BLIND_BUDGET
        if self._chosen:
            return min(self._chosen, int((1 - _KEPT_SHARE) * self.at_first / replication))
        return int(_LOAD_SHARE * self.at_first / replication)

    def now(self, replication: int) -> int:
        """The budget of a load that begins now; 0 if the brokers no longer tell their space."""
        if self.at_first is None:
            return self.usual(replication)
        room = max(0.0, (self._free() or 0) - _KEPT_SHARE * self.at_first)
        return min(self.usual(replication), int(room / replication))
