"""The part of the fault page in ``pegel up``: a listening socket, until a browser connects.

Then a separate process is started, which serves the page as long as the cluster runs.
"""

from __future__ import annotations

import json
import os
import signal
import socket
import sys
import time
from collections.abc import Callable

from pegel.runtime.free_ports import HOST
from pegel.runtime.parsing.addresses import write_address
from pegel_broker.extension.cluster_page import Order, Reply

# A killed process holds its port until it is gone, and the next start needs that port.
_PORT_WAIT = 1.0


class PageHost:
    """``obey`` carries out commands of the page's process; the files are for a ``select``."""

    def __init__(self, port: int, obey: Callable[[Order], Reply]) -> None:
        """Listen on ``port`` of this host, or on another one if it is taken."""
        self._obey = obey
        self._listening = socket.socket()
        self._listening.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            self._listening.bind((HOST, port))
        except OSError:
            self._listening.bind((HOST, 0))
        self._listening.listen(64)
        self._orders: socket.socket | None = None
        self._received = b""
        self._pids: list[int] = []  # of the page's process, and of previous ones until ``reap``

    @property
    def address(self) -> str:
        return write_address(*self._listening.getsockname())

    @property
    def is_open(self) -> bool:
        """Whether the page is running, so that nodes can be restarted on it."""
        return self._orders is not None

    def files(self) -> list[int]:
        return [self._listening.fileno() if self._orders is None else self._orders.fileno()]

    def on_readable(self, run: Callable[[socket.socket, socket.socket], None]) -> None:
        """A browser has connected, or the page's process sent a command.

        ``run`` serves the page in that process, with the listening socket and the one for commands.
        """
        if self._orders is None:
            self._start(run)
            return
        data = self._orders.recv(65_536)
        if not data:  # it has exited; the next browser starts another
            self._orders.close()
            self._orders = None
            return
        *lines, self._received = (self._received + data).split(b"\n")
        for line in lines:
            self._orders.sendall(json.dumps(self._obey(json.loads(line))).encode() + b"\n")

    def _start(self, run: Callable[[socket.socket, socket.socket], None]) -> None:
        ours, theirs = socket.socketpair()
        sys.stdout.flush()
        sys.stderr.flush()
        pid = os.fork()
        if pid == 0:
            code = 1
            try:
                ours.close()
                signal.set_wakeup_fd(-1)
                signal.signal(signal.SIGCHLD, signal.SIG_DFL)
                os.setpgid(0, 0)  # only the parent gets Ctrl-C
                run(self._listening, theirs)
                code = 0
            except BaseException:
                import traceback

                traceback.print_exc()
            finally:
                os._exit(code)
        theirs.close()
        self._pids.append(pid)
        self._orders, self._received = ours, b""

    def reap(self) -> None:
        """Collect processes that have exited, without waiting for any."""
        self._pids = [pid for pid in self._pids if os.waitpid(pid, os.WNOHANG) == (0, 0)]

    def close_in_child(self) -> None:
        """Called in a node's process, which has inherited copies."""
        self._listening.close()
        if self._orders is not None:
            self._orders.close()

    def close(self) -> None:
        """Kill the process at once: it has nothing to save, and may be waiting for paused nodes."""
        self._listening.close()
        if self._orders is not None:
            self._orders.close()
            self._orders = None
        for pid in self._pids:
            os.kill(pid, signal.SIGKILL)
        deadline = time.monotonic() + _PORT_WAIT
        while self._pids and time.monotonic() < deadline:
            time.sleep(0.001)
            self.reap()
