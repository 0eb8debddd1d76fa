"""Where the processes of one suite find their shared cluster, and how the first one starts it.

A lock protects the moment when a process joins or the server exits; a socket leads to the server.
Open connections keep the cluster alive: they are closed with their process, however that ends.
"""

from __future__ import annotations

import fcntl
import hashlib
import json
import os
import shutil
import socket
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pegel
from pegel.runtime.processes.own_programs import module_command

__tracebackhide__ = True  # pytest shows the line of the test instead

# The maximum length of a socket's path that works on every system.
_PATH_MAX = 100
# Maven may have to download Apache Kafka first.
JOIN_TIMEOUT, KAFKA_JOIN_TIMEOUT = 120.0, 600.0


class SharedClusterError(RuntimeError):
    """The shared cluster is not there, or did not do what was asked; the message says why."""


@dataclass(frozen=True, slots=True)
class ClusterSpec:
    """The cluster that a suite asks for. Suites that ask for the same one share it.

    Attributes:
        settings: broker settings by Kafka's names.
        keep: seconds for which it waits for the next run after the last user has left.
        version: of Apache Kafka; if empty, the brokers are Pegel's.
        owner: its only user; empty for the shared cluster.
    """

    brokers: int = 3
    settings: Mapping[str, str] = field(default_factory=dict)
    keep: float = 0.0
    version: str = ""
    owner: str = ""

    @property
    def key(self) -> str:
        found = [
            pegel.__file__,
            sys.executable,
            self.brokers,
            sorted(self.settings.items()),
            self.version,
            self.owner,
        ]
        return hashlib.sha256(json.dumps(found).encode()).hexdigest()[:12]


class ClusterHome:
    """The files of one shared cluster, which are removed with it."""

    def __init__(self, key: str) -> None:
        self.root = Path(tempfile.gettempdir()) / f"pegel-tests-{os.getuid()}"
        if len(str(self.root)) + len(key) + 6 > _PATH_MAX:
            self.root = Path("/tmp") / self.root.name
        self.socket = self.root / f"{key}.sock"
        self.data = self.root / key
        self._lock = self.root / f"{key}.lock"

    @contextmanager
    def locked(self, *, wait: bool = True) -> Iterator[bool]:
        """Hold the lock for joining or exiting. Without ``wait``, yields False if it is taken."""
        while True:
            self._make_root()
            try:
                lock = os.open(self._lock, os.O_CREAT | os.O_RDWR, 0o600)
            except FileNotFoundError:  # its directory has just been removed
                continue
            try:
                fcntl.flock(lock, fcntl.LOCK_EX | (0 if wait else fcntl.LOCK_NB))
                # The previous holder may have removed the file: then it no longer locks anything.
                with suppress(FileNotFoundError):
                    if os.stat(self._lock).st_ino == os.fstat(lock).st_ino:
                        yield True
                        return
            except BlockingIOError:
                yield False
                return
            finally:
                os.close(lock)

    def remove(self) -> None:
        """Remove the files. Call this only while holding the lock."""
        shutil.rmtree(self.data, ignore_errors=True)
        for path in (self.socket, self._lock):
            path.unlink(missing_ok=True)
        with suppress(OSError):
            self.root.rmdir()  # there may be other clusters

    def _make_root(self) -> None:
        self.root.mkdir(mode=0o700, exist_ok=True)
        if self.root.stat().st_uid != os.getuid():
            raise SharedClusterError(f"{self.root} belongs to somebody else")


class Membership:
    """One of the processes that keep the shared cluster alive, until ``close`` or its exit."""

    def __init__(self, connection: socket.socket) -> None:
        self._connection = connection
        self._lines = connection.makefile("r", encoding="utf-8")
        self._asked = 0

    def ask(self, **wish: object) -> dict[str, Any]:
        """Ask the server to do something, and wait for it.

        Raises:
            SharedClusterError: it failed, or the server is gone.
        """
        self._asked += 1
        answer: dict[str, Any] = {}
        try:
            self._connection.sendall(json.dumps({"id": self._asked, **wish}).encode() + b"\n")
            # Ctrl-C may have interrupted the wait for the previous response.
            while answer.get("id") != self._asked:
                line = self._lines.readline()
                if not line:
                    raise SharedClusterError("the cluster of this test run is gone")
                answer = json.loads(line)
        except OSError as error:
            raise SharedClusterError(
                f"the cluster of this test run does not answer: {error}"
            ) from None
        if "error" in answer:
            raise SharedClusterError(answer["error"])
        return answer

    def close(self) -> None:
        self._lines.close()
        self._connection.close()


def join(wanted: ClusterSpec) -> tuple[Membership, dict[str, Any]]:
    """Join the shared cluster, starting it if it is not running.

    Returns the membership and the cluster: its ``bootstrap`` and ``nodes``.

    Raises:
        SharedClusterError: with the output of the cluster.
    """
    home = ClusterHome(wanted.key)
    with home.locked():
        connection = _connect(home) or _start(home, wanted)
    connection.settimeout(KAFKA_JOIN_TIMEOUT if wanted.version else JOIN_TIMEOUT)
    membership = Membership(connection)
    try:
        found = membership.ask(do="join", keep=wanted.keep)
    except BaseException:
        membership.close()
        raise
    connection.settimeout(None)  # a turn may have to wait for other tests of any length
    return membership, found


def _connect(home: ClusterHome) -> socket.socket | None:
    connection = socket.socket(socket.AF_UNIX)
    try:
        connection.connect(str(home.socket))
    except OSError:
        connection.close()
        return None
    return connection


def _start(home: ClusterHome, wanted: ClusterSpec) -> socket.socket:
    """Start a server, and be the first to connect to it."""
    shutil.rmtree(home.data, ignore_errors=True)  # left behind by one that was killed
    home.socket.unlink(missing_ok=True)
    home.data.mkdir()
    with socket.socket(socket.AF_UNIX) as listener:
        listener.bind(str(home.socket))
        listener.listen(100)
        arguments = [wanted.key, str(listener.fileno()), str(wanted.brokers), wanted.version]
        arguments += [f"{key}={value}" for key, value in wanted.settings.items()]
        with (home.data / "keeper.log").open("w") as log:
            subprocess.run(
                module_command("pegel.testing.suite.cluster_server", *arguments),
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                check=True,
                cwd="/",
                pass_fds=[listener.fileno()],
                start_new_session=True,
            )
    connection = _connect(home)
    if connection is None:
        raise SharedClusterError("the server of the shared cluster did not start")
    return connection
