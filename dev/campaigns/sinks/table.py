"""The SQLite file that a sink fills, as the sink and as its checker see it."""

from __future__ import annotations

import sqlite3
import time
from collections.abc import Collection, Iterator, Sequence
from contextlib import closing, contextmanager
from pathlib import Path
from typing import NamedTuple

TOPIC, PARTITIONS = "readings", 6
Row = tuple[int, int, bytes | None]  # partition, offset, value
_LOCK_TIMEOUT = 120.0


class Table:
    """A sink's connection.

    Attributes:
        count: the rows that this connection has stored.
        stored_at: when it stored its first and its last rows.
        is_broken: storing fails from now on.
    """

    def __init__(self, path: Path) -> None:
        self._database = sqlite3.connect(path, timeout=_LOCK_TIMEOUT)
        self._database.executescript(
            "PRAGMA journal_mode=WAL; PRAGMA synchronous=OFF;"
            "CREATE TABLE IF NOT EXISTS readings (part, position, value);"
            "CREATE TABLE IF NOT EXISTS offsets (part PRIMARY KEY, next);"
        )
        self.count = 0
        self.stored_at: list[float] = []
        self.is_broken = False

    def offsets(self) -> dict[int, int]:
        return dict(self._database.execute("SELECT part, next FROM offsets"))

    def store(self, rows: Sequence[Row], *, with_offsets: bool = False) -> None:
        if not rows:
            return
        if self.is_broken:
            raise sqlite3.OperationalError("the campaign has broken this connection")
        with self._database:
            self._database.executemany("INSERT INTO readings VALUES (?, ?, ?)", rows)
            if with_offsets:
                ends = {partition: offset + 1 for partition, offset, _ in rows}
                self._database.executemany("REPLACE INTO offsets VALUES (?, ?)", ends.items())
        self.count += len(rows)
        self.stored_at[1:] = [time.monotonic()]

    def close(self) -> None:
        self._database.close()


class Tally(NamedTuple):
    written: int
    missing: int
    doubled: int

    def __str__(self) -> str:
        return f"{self.written} records, {self.missing} missing, {self.doubled} doubled"


def tally(path: Path, written: Collection[bytes | None]) -> Tally:
    with closing(sqlite3.connect(path, timeout=_LOCK_TIMEOUT)) as database:
        if not database.execute("PRAGMA table_info(readings)").fetchall():
            return Tally(len(written), len(written), 0)
        values = [value for (value,) in database.execute("SELECT value FROM readings")]
    return Tally(len(written), len(set(written) - set(values)), len(values) - len(set(values)))


@contextmanager
def locked(path: Path) -> Iterator[None]:
    """Let no sink write during the block."""
    with closing(sqlite3.connect(path, timeout=_LOCK_TIMEOUT)) as database:
        database.execute("BEGIN EXCLUSIVE")
        yield
