"""Power fails at each step of replacing a small file, with the real code on a real file system.

The content of the disk is derived from the system calls: a synced file exists under a name if its
directory was synced. A rename that was not synced may or may not have happened.
"""

from __future__ import annotations

import os
import stat
import tempfile
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any
from unittest import mock
from uuid import UUID

from dev.campaigns.crash_points.tally import POINTS, Tally, require
from pegel.runtime.disks.disk import RealDisk
from pegel_broker.membership.known_controllers import FILE as CONTROLLERS
from pegel_broker.membership.known_controllers import write_controllers
from pegel_broker.membership.past_incarnations import FILE as INCARNATIONS
from pegel_broker.membership.past_incarnations import on_registered
from pegel_broker.membership.removed_brokers_file import FILE as DEPARTURES
from pegel_broker.membership.removed_brokers_file import BrokerStatus, write_departures
from pegel_broker.node.last_run import BOOT_ID_FILE
from pegel_deploy.local_cluster.layout import (
    ADMIN,
    PASSWORD_FILE,
    USERS_FILE,
    Layout,
    NodeLayout,
    require_login,
)
from pegel_deploy.local_cluster.layout import FILE as LAYOUT


class Power:
    """What a power failure would leave in one directory, before each call that changes it."""

    def __init__(self, directory: Path, look: Callable[[], None]) -> None:
        self.directory = directory
        self.look = look
        self._contents: dict[int, bytes] = {}  # by inode: what was synced
        self._names: dict[str, set[int]] = {}  # inodes that a name may lead to; 0: no such file
        self._held: list[int] = []  # keeps inodes from being used again

    def may_hold(self, name: str) -> set[bytes | None]:
        """The possible contents of ``name``; None: it may not exist."""
        return {self._contents.get(i, b"") if i else None for i in self._names.get(name, {0})}

    def _fsync(self, fd: int) -> None:
        self.look()
        status = os.fstat(fd)
        if stat.S_ISDIR(status.st_mode):
            there = {name: (self.directory / name).stat().st_ino for name in os.listdir(fd)}
            self._names = {name: {inode} for name, inode in there.items()}
        else:
            self._contents[status.st_ino] = Path(f"/proc/self/fd/{fd}").read_bytes()
        self.look()

    def _rename(self, source: Any, target: Any) -> None:
        self.look()
        for path in (source, target):
            if os.path.exists(path):
                self._held.append(os.open(path, os.O_RDONLY))
        inode = os.stat(source).st_ino
        self._names.setdefault(Path(target).name, {0}).add(inode)
        self._real_rename(source, target)
        self.look()

    def close(self) -> None:
        for fd in self._held:
            os.close(fd)

    @contextmanager
    def watched(self) -> Iterator[None]:
        self._real_rename = os.rename
        with (
            mock.patch.object(os, "fsync", self._fsync),
            mock.patch.object(os, "rename", self._rename),
            mock.patch.object(os, "replace", self._rename),
        ):
            yield


def _replaced(name: str, first: Callable[[Path], None], second: Callable[[Path], None]) -> Tally:
    """``second`` replaces what ``first`` wrote; at each step one of the two exists, complete."""
    tally = Tally(f"{name}, power lost at each step")
    with tempfile.TemporaryDirectory(prefix="pegel-crash-points-") as directory:
        root = Path(directory)
        step = 0
        allowed: set[bytes | None] = {None}

        def look() -> None:
            nonlocal step
            step += 1
            if POINTS.wanted(f"{name} at step {step}"):
                found = power.may_hold(name)
                require(found <= allowed, f"{name} at step {step}: may hold {found - allowed}")
                tally.take("the old or the new" if len(found) > 1 else "one of them")

        power = Power(root, look)
        before: bytes | None = None
        for write in (first, second):
            with tempfile.TemporaryDirectory() as elsewhere:
                write(Path(elsewhere))
                after = Path(elsewhere, name).read_bytes()
            allowed = {before, after}
            with power.watched():
                write(root)
            allowed = {after}
            look()
            before = after
        power.close()
    return tally


def small_files() -> list[Tally]:
    """Every file that is replaced as a whole, with the code that replaces it."""
    disk = RealDisk()

    def layout(port: int) -> Callable[[Path], None]:
        return lambda at: Layout("c", {1: NodeLayout((port, port + 1, port + 2))}).save(at)

    return [
        _replaced(LAYOUT, layout(10_000), layout(20_000)),
        _replaced(
            CONTROLLERS,
            lambda at: write_controllers(disk, str(at), {4: ("127.0.0.1", 9093)}),
            lambda at: write_controllers(disk, str(at), {4: None}),
        ),
        _replaced(
            DEPARTURES,
            lambda at: write_departures(disk, str(at), {3: BrokerStatus(100, gone=True)}),
            lambda at: write_departures(disk, str(at), {3: BrokerStatus(120, gone=False)}),
        ),
        _replaced(
            BOOT_ID_FILE,
            lambda at: disk.write_file(f"{at}/{BOOT_ID_FILE}", b"one"),
            lambda at: disk.write_file(f"{at}/{BOOT_ID_FILE}", b"another"),
        ),
        _replaced(
            INCARNATIONS,
            lambda at: on_registered(disk, str(at), UUID(int=1)),
            lambda at: on_registered(disk, str(at), UUID(int=2)),
        ),
        _first_user(),
    ]


def _first_user() -> Tally:
    """The file of users exists only with the password that the administrator can read."""
    tally = Tally(f"{USERS_FILE} and {PASSWORD_FILE}, power lost at each step")
    with tempfile.TemporaryDirectory(prefix="pegel-crash-points-") as directory:
        root = Path(directory)
        step = 0

        def look() -> None:
            nonlocal step
            step += 1
            if POINTS.wanted(f"{USERS_FILE} at step {step}"):
                for users in power.may_hold(USERS_FILE) - {None}:
                    for password in power.may_hold(PASSWORD_FILE):
                        whole = users == f"{ADMIN}:".encode() + (password or b"?")
                        require(whole, f"{USERS_FILE} at step {step}: {users!r}, {password!r}")
                tally.take("as it was or whole")

        power = Power(root, look)
        with power.watched():
            require_login(root)
            look()
        for name in (USERS_FILE, PASSWORD_FILE):
            mode = (root / name).stat().st_mode & 0o777
            require(mode == 0o600, f"{name}: others may read it ({mode:o})")
            require(power.may_hold(name) == {(root / name).read_bytes()}, f"{name} is durable")
        power.close()
    return tally
