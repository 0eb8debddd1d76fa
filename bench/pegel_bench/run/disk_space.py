"""Decides how many bytes each load may write, so that a run never fills a disk."""

from __future__ import annotations

import asyncio
import contextlib
import shutil
import tempfile
from collections.abc import Callable
from functools import partial

import pegel
from pegel.errors import BrokerError, PegelError
from pegel_bench.systems.targets import Target, administer
from pegel_tools.sizes import size_text

# For each load, if the brokers do not tell their free space and the user has named no budget.
BLIND_BUDGET = 250_000_000
# Shares of the space that was free at first: what one load may take, and what always stays free.
_LOAD_SHARE = 0.25
_KEPT_SHARE = 0.5
# With less than this share, others must be filling the disk too, so a running load is ended.
_ALARM_SHARE = 0.4
# A load waits for disk space while it would get less than this share of the expected budget.
_ENOUGH_SHARE = 0.9
# Brokers refuse writes before a disk is entirely full, so this much does not count as free.
_RESERVE_SHARE, _RESERVE_BYTES_MAX = 0.05, 1024**3
_RESERVE_SETTING = "log.dir.reserved.bytes"


def free_bytes(target: Target) -> int | None:
    """The free space of the target's fullest disk; None if the brokers do not tell.

    Raises:
        PegelError: no broker responds.
    """
    if target.cluster is not None:
        usage = shutil.disk_usage(tempfile.gettempdir())
        return _without_reserve(usage.total, usage.free, target.settings.get(_RESERVE_SETTING))
    return administer(target, partial(_ask_brokers, timeout=target.timeout))


async def _ask_brokers(client: pegel.AsyncClient, timeout: float) -> int | None:
    """Ask each broker by itself, so that one that hangs does not hide the disks of the others."""
    known: list[int] = []
    failures: list[PegelError] = []

    async def ask(broker: int) -> None:
        try:
            known.extend(await _free_on(client, broker, timeout))
        except PegelError as error:
            failures.append(error)

    cluster = await client.admin.describe_cluster(timeout=timeout)
    await asyncio.gather(*(ask(b.node_id) for b in cluster.brokers if not b.fenced))
    if not known and failures and all(error.retriable for error in failures):
        raise PegelError(f"no broker has reported its free disk space: {failures[0]}")
    return min(known, default=None)


async def _free_on(client: pegel.AsyncClient, broker: int, timeout: float) -> list[int]:
    """The free space of each of the broker's disks. Raises PegelError."""
    folders = await client.admin.describe_log_dirs(brokers=[broker], timeout=timeout)
    reserve = None
    with contextlib.suppress(BrokerError):  # the user may lack the right to see settings
        settings = await client.admin.describe_config("broker", str(broker), timeout=timeout)
        reserve = next((one.value for one in settings if one.name == _RESERVE_SETTING), None)
    return [
        _without_reserve(folder.total_bytes, folder.usable_bytes, reserve)
        for folder in folders
        if not folder.error and folder.total_bytes > 0
    ]


def _without_reserve(total: int, free: int, setting: str | None) -> int:
    usual = min(int(_RESERVE_SHARE * total), _RESERVE_BYTES_MAX)
    return max(0, free - max(usual, int(setting or 0)))


class DiskSpace:
    """The budgets on one target, in bytes of one replica.

    A client cannot see which brokers share a disk, so all replicas count against the fullest one.

    Attributes:
        at_first: the free space before the first load; None if it is unknown.
    """

    def __init__(self, free: Callable[[], int | None], chosen: int | None) -> None:
        self._free, self._chosen = free, chosen
        self.at_first = free()
        self._expected_share = 1.0  # of the usual budget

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

    def is_worth_waiting(self, budget: int, replication: int) -> bool:
        """Whether the budget should grow once deleted topics have left the disks."""
        return budget < _ENOUGH_SHARE * self._expected_share * self.usual(replication)

    def expect_only(self, budget: int, replication: int) -> None:
        """Waiting has not helped, so others have taken the space: do not wait for it again."""
        self._expected_share = budget / self.usual(replication)

    def check(self) -> None:
        """Raises PegelError: so little space is left that the running load has to end."""
        if self.at_first is None:
            return
        try:
            free = self._free()
        except PegelError:  # the load reports an outage itself
            return
        if free is not None and free < _ALARM_SHARE * self.at_first:
            raise PegelError(
                "the load was stopped, because the free disk space has fallen from "
                f"{size_text(self.at_first)} to {size_text(free)}: other programs are "
                "writing too"
            )
