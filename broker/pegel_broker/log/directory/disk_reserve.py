"""Decides whose records are accepted when a log directory's disk is almost full.

Clients are rejected first. That way, followers can still replicate records that were already
accepted, consumer groups can commit their offsets, and there is room for checkpoints, indexes and
the metadata log: a node with a full disk continues to do everything except accept new records.
"""

from __future__ import annotations

from math import inf

from pegel.runtime.disks.reserved_space import AUTOMATIC, reserve_of


class _Gate:
    """Refuses writes when free space would fall below ``floor``.

    Writes are admitted again once free space reaches ``floor + margin``. Without the margin, the
    gate would open whenever a segment is removed, and close again after a few records.
    """

    __slots__ = ("closed", "floor", "margin")

    def __init__(self) -> None:
        self.closed = False
        self.floor = self.margin = 0

    def admits(self, free: float, size: int) -> bool:
        if not self.closed and free - size < self.floor:
            self.closed = True
        return not self.closed

    def on_free(self, free: float) -> None:
        if free < self.floor:
            self.closed = True
        elif free >= self.floor + self.margin:
            self.closed = False


class DiskReserve:
    """Estimates the free disk space: the last measurement, minus the bytes accepted since.

    Attributes:
        reserve: the number of bytes that clients' records are not allowed to use.
        free: the free space in bytes.
        spare: the size of the largest batch that can be accepted from anyone without calling
            ``admits``. If this size is negative, ``admits`` must be called for every batch.
        exhausted: whether the disk has rejected a write for lack of space. Under a quota, that can
            happen although the disk reports free space. Nothing is accepted while this is true.
    """

    __slots__ = ("_clients", "_exhausted", "_own", "_setting", "free", "reserve", "spare")

    def __init__(self, setting: int = AUTOMATIC) -> None:
        self._setting = setting
        self.reserve = 0
        self.free = self.spare = inf
        self._exhausted = False
        self._clients = _Gate()
        self._own = _Gate()

    @property
    def exhausted(self) -> bool:
        return self._exhausted

    @exhausted.setter
    def exhausted(self, exhausted: bool) -> None:
        self._exhausted = exhausted
        self._find_spare()

    def _find_spare(self) -> None:
        self.spare = -1.0 if self.refuses_clients else self.free - self._clients.floor

    @property
    def refuses_clients(self) -> bool:
        return self._clients.closed or self.refuses_all

    @property
    def is_nearly_full(self) -> bool:
        """Whether clients are refused, or soon will be unless something is deleted."""
        return self.refuses_clients or self.free < 1.5 * self.reserve

    @property
    def refuses_all(self) -> bool:
        """Whether even replicated records and those of internal topics are rejected."""
        return self._own.closed or self._exhausted

    def admits(self, size: int, *, own: bool) -> bool:
        """Whether a write of ``size`` more bytes can be accepted.

        Args:
            own: whether the write may use the reserve. This is true for replicated records, which
                another broker has already accepted, and for committed offsets of consumer groups.
        """
        gate = self._own if own else self._clients
        admitted = gate.admits(self.free, size) and not self._exhausted
        self._find_spare()
        return admitted

    def take(self, size: int) -> None:
        """Count ``size`` bytes that were accepted and will be written."""
        self.free -= size
        self.spare -= size

    def look(self, total: int, free: int, unwritten: int) -> None:
        """Update the free space and the reserve from a new measurement of the disk.

        ``unwritten`` is the number of bytes that were accepted but are not written yet. A disk
        without a size (``total`` is 0) is full only when it rejects a write.
        """
        self.free = float(free - unwritten) if total else inf
        self.reserve = reserve_of(total, self._setting)
        for gate, floor in ((self._clients, self.reserve), (self._own, self.reserve // 2)):
            gate.floor, gate.margin = floor, self.reserve // 4
            gate.on_free(self.free)
        self._find_spare()
