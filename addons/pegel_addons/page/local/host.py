"""The part of the fault page in ``pegel up``: listening sockets, until a browser connects.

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

from pegel.runtime.networks.network import listen_on_loopback
from pegel.text.parsing.addresses import write_address
from pegel_deploy.local_cluster.cluster_page import ClusterContext, CommandResult, NodeCommand

# A killed process holds its port until it is gone, and the next start needs that port.
_PORT_WAIT = 1.0


class PageHost:
    """A ``ClusterPage`` that starts the page's process when the first browser connects.

    ``carry_out`` runs the commands of that process. ``serve`` is what runs in it, with the
    listening sockets and the one for commands.
    """

    def __init__(
        self,
        port: int,
        carry_out: Callable[[NodeCommand], CommandResult],
        serve: Callable[[list[socket.socket], socket.socket], None],
    ) -> None:
        """Listen on ``port`` of this host, or on another one if it is taken."""
        self._carry_out = carry_out
        self._serve = serve
        try:
            self._listening = listen_on_loopback(port)
        except OSError:
            self._listening = listen_on_loopback(0)
        self._orders: socket.socket | None = None
        self._received = b""
        self._pids: list[int] = []  # of the page's process, and of previous ones until ``reap``

    @property
    def address(self) -> str:
        return write_address(*self._listening[0].getsockname())

    @property
    def is_open(self) -> bool:
        """Whether the page is running, so that nodes can be restarted on it."""
        return self._orders is not None

    def files(self) -> list[int]:
        sockets = self._listening if self._orders is None else [self._orders]
        return [each.fileno() for each in sockets]

    def on_readable(self) -> None:
        """A browser has connected, or the page's process sent a command."""
        if self._orders is None:
            self._start()
            return
        data = self._orders.recv(65_536)
        if not data:  # it has exited; the next browser starts another
            self._orders.close()
            self._orders = None
            return
        *lines, self._received = (self._received + data).split(b"\n")
        for line in lines:
            self._orders.sendall(json.dumps(self._carry_out(json.loads(line))).encode() + b"\n")

    def _start(self) -> None:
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
                self._serve(self._listening, theirs)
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
        for each in self._listening:
            each.close()
        if self._orders is not None:
            self._orders.close()

    def close(self) -> None:
        """Kill the process at once: it has nothing to save, and may be waiting for paused nodes."""
        for each in self._listening:
            each.close()
        if self._orders is not None:
            self._orders.close()
            self._orders = None
        for pid in self._pids:
            os.kill(pid, signal.SIGKILL)
        deadline = time.monotonic() + _PORT_WAIT
        while self._pids and time.monotonic() < deadline:
            time.sleep(0.001)
            self.reap()


def new_cluster_page(cluster: ClusterContext) -> PageHost:
    def serve(listening: list[socket.socket], commands: socket.socket) -> None:
        from pegel_addons.page.local.owner import OwnerLogin
        from pegel_addons.page.local.process import run_page

        cluster.after_fork()
        owner = None if cluster.login is None else OwnerLogin(*cluster.login)
        run_page(cluster.bootstrap, cluster.config, owner, listening, commands)

    return PageHost(cluster.port, cluster.carry_out, serve)
