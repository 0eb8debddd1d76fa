"""The parent process of the nodes in ``pegel up``: forks them, waits for them, and stops them."""

from __future__ import annotations

import json
import os
import shlex
import signal
import sys
import time
from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from pegel.runtime import addons
from pegel.runtime.disks.disk import Lock
from pegel.runtime.networks.free_ports import Ports
from pegel.runtime.processes.readiness import readable
from pegel.text.plurals import span
from pegel_broker.membership.local_nodes import removed_brokers
from pegel_broker.node.isolation import CUT, IS_POSSIBLE, JOIN
from pegel_deploy.local_cluster import ready_message
from pegel_deploy.local_cluster.cluster_page import (
    ClusterContext,
    ClusterPage,
    CommandResult,
    NodeAction,
    NodeCommand,
)
from pegel_deploy.local_cluster.directory_lock import (
    NODE_LOCK,
    holder,
    is_asked_to_stop,
    last_holder,
    others,
)
from pegel_deploy.local_cluster.exit_reason import last_logged_reason
from pegel_deploy.local_cluster.layout import (
    ADMIN,
    PASSWORD_FILE,
    USERS_FILE,
    Layout,
)
from pegel_deploy.local_cluster.schema_registry import LocalRegistry

if TYPE_CHECKING:
    from pegel_broker.config.node_config import NodeConfig

# Since the start, or since a node last reported progress.
READY_TIMEOUT = 120.0
# Likewise for a stop. A node reports progress for as long as its disk finishes syncs.
STOP_TIMEOUT = 30.0
# Killed processes exit within moments, unless they hang in the kernel.
KILL_TIMEOUT = 5.0
# When to tell somebody at a terminal what a start or a stop is waiting for.
START_NOTICE = STOP_NOTICE = 3.0
# Further signals within this time belong to the same Ctrl-C: some programs forward it, although the
# whole group gets it anyway.
SAME_SIGNAL = 0.5
# Seconds between checks for what sends no signal here: `pegel down`, and the exit of nodes that
# were restarted separately.
CHECK_INTERVAL = 0.25


# The signal for each command, and the resulting state of the node.
_SIGNALS = {
    NodeAction.KILL: (signal.SIGKILL, "dead"),
    NodeAction.PAUSE: (signal.SIGSTOP, "paused"),
    NodeAction.RESUME: (signal.SIGCONT, "running"),
    NodeAction.CUT: (CUT, "cut"),
    NodeAction.JOIN: (JOIN, "running"),
}


@dataclass(slots=True)
class ChildProcess:
    """The process of one node, and what it has reported."""

    node_id: int
    pid: int
    pipe: int
    line: dict[str, object] | None = None
    votes: bool = False  # as a controller, when it was ready
    remarks: Sequence[str] = ()  # on declared topics that it found different
    exit_status: int | None = None
    received: bytes = b""
    log_start: int = 0  # size of its log before this start
    state: str = "running"  # or paused, cut, or dead: killed on the page, but perhaps still exiting
    killed_on_page: bool = False
    starts_again: bool = False  # restart it as soon as it has exited
    successor: int = 0  # after it has exited: the process of a `pegel server` for the same node

    @property
    def runs(self) -> bool:
        return self.state != "dead" and (self.exit_status is None or self.successor > 0)


class Supervisor:
    """Runs one process per node, and one for the live page."""

    def __init__(
        self,
        directory: Path,
        claimed: Lock,
        ports: Ports,
        log_level: str,
        log_format: str,
        *,
        registry: LocalRegistry | None = None,
    ) -> None:
        self._directory = directory
        self._claimed = claimed
        self._ports = ports  # keeps the ports of stopped nodes reserved
        self._log_level = log_level
        self._log_format = log_format
        self._progress_at = 0.0  # when a node last reported progress, in monotonic seconds
        self._children: dict[int, ChildProcess] = {}
        self._configs: dict[int, NodeConfig] = {}
        self._page: ClusterPage | None = None
        # If set, the cluster stops when this file ends.
        self.input: int | None = None
        self.is_breakable = False  # tests can inject faults
        self._registry = registry
        # The children inherit the reading end, which is closed when this process exits.
        self._lifeline = os.pipe()
        self._wake = os.pipe()
        self._stopping = False
        self._asked_at = 0.0
        self._hurry = False  # a second signal was received
        os.set_blocking(self._wake[1], False)
        signal.set_wakeup_fd(self._wake[1], warn_on_full_buffer=False)
        for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
            if signal.getsignal(number) is not signal.SIG_IGN or number != signal.SIGHUP:  # nohup
                signal.signal(number, self._on_stop)
        signal.signal(signal.SIGCHLD, lambda *_: None)

    def _on_stop(self, *_: object) -> None:
        now = time.monotonic()
        if not self._stopping:
            self._asked_at = now
        elif now > self._asked_at + SAME_SIGNAL:
            self._hurry = True
        self._stopping = True

    def start(self, configs: Mapping[int, NodeConfig]) -> None:
        """Start all nodes; ``run`` reports when they are ready."""
        self._configs = dict(configs)
        for node_id in configs:
            self._fork(node_id, [n for n, config in configs.items() if "broker" in config.roles])

    def _fork(self, node_id: int, together: Collection[int] = ()) -> None:
        """``together``: the brokers that are started at the same time."""
        reading, writing = os.pipe()
        sys.stdout.flush()
        sys.stderr.flush()
        log = self._log_of(node_id)
        log_start = log.stat().st_size if log.exists() else 0
        pid = _fork_terminable()
        if pid == 0:
            os.close(reading)
            os.close(self._lifeline[1])
            self._claimed.close()
            self._ports.close()
            if self._page is not None:
                self._page.close_in_child()
            self._be_node(node_id, writing, together)
        os.close(writing)
        self._children[node_id] = ChildProcess(node_id, pid, reading, log_start=log_start)

    def _be_node(self, node_id: int, pipe: int, together: Collection[int]) -> None:
        """Runs in the child process; never returns."""
        code, config = 1, self._configs[node_id]
        try:
            from pegel.runtime.logging.log_events import set_up_logging
            from pegel_broker.node.declared_topics import differences
            from pegel_broker.node.node import Node
            from pegel_broker.node.run import run_node
            from pegel_broker.node.server_command import node_line
            from pegel_deploy.local_cluster.startup_barrier import wait_for_brokers

            signal.set_wakeup_fd(-1)
            signal.signal(signal.SIGCHLD, signal.SIG_DFL)
            os.setpgid(0, 0)  # only the parent gets Ctrl-C, and stops all nodes in order
            path = str(self._log_of(node_id))
            set_up_logging(self._log_level, path, self._log_format, node_id)

            def on_ready(node: Node) -> None:
                controller = node.controller
                votes = controller is not None and node_id in controller.status().voters
                remarks = list(differences(config, node.broker.image)) if node.broker else []
                os.write(pipe, json.dumps([node_line(node), votes, remarks]).encode() + b"\n")

            def on_progress(words: str) -> None:
                with suppress(BrokenPipeError):  # A node also stops when this command has died.
                    os.write(pipe, json.dumps(words).encode() + b"\n")

            async def prepare(node: Node) -> None:
                if (broker := node.broker) is not None:
                    await wait_for_brokers(lambda: broker.image, together)

            code = run_node(
                replace(config, starts_with=frozenset(together)),
                on_ready,
                self._lifeline[0],
                prepare,
                is_breakable=self.is_breakable,
                is_severable=True,
                on_progress=on_progress,
            )
        except BaseException:
            import traceback

            traceback.print_exc()
        finally:
            sys.stdout.flush()
            sys.stderr.flush()
            os._exit(code)

    def run(
        self, layout: Layout, *, as_json: bool, tell_parent: Callable[[str], None] | None = None
    ) -> int:
        """Run until a signal, or until all nodes have exited; returns the exit code.

        ``tell_parent`` gets the ready message of a cluster that was started with ``--detach``.
        """
        if self._wait_ready():
            self._start_registry()
            page = self._open_page(layout)
            ready = self._ready_message(layout, page, as_json, is_detached=bool(tell_parent))
            if tell_parent is None:
                click.echo(ready)
            voting = [child.node_id for child in self._children.values() if child.votes]
            for line in ready_message.yet_to_vote(layout, voting):
                self._say(line)
            # A broker that was ready long before the others has missed topics that now exist.
            remarks = [c.remarks for c in self._children.values() if c.line and c.line["client"]]
            for line in min(remarks, key=len, default=()):
                self._say(line)
            if tell_parent is not None:
                tell_parent(ready)
        while not self._stopping and (self._any_node_runs() or self._may_come_back()):
            self._wait(CHECK_INTERVAL)
        failed = not self._stopping
        if failed:
            self._say(
                "all nodes have exited, so this command ends; run it again to start them with "
                "their data"
            )
        self._stop()
        self._tell_who_goes_on()
        return int(failed)

    def _start_registry(self) -> None:
        if self._registry is not None and (failure := self._registry.start(self._lifeline[0])):
            self._say(failure)
            self._stopping = True
            self._stop()
            raise SystemExit(1)

    def _tell_who_goes_on(self) -> None:
        """Report separately started nodes: they must be stopped before the next start from here."""
        if is_asked_to_stop(self._directory):  # `pegel down` stops them too
            return
        hung = {child.pid for child in self._alive()}
        for name, pid in others(self._directory).items():
            if pid not in hung:
                self._say(
                    f"{name} keeps running, as it was started separately: kill {pid} stops it"
                )

    def _alive(self) -> list[ChildProcess]:
        return [c for c in self._children.values() if c.exit_status is None]

    def _any_node_runs(self) -> bool:
        """Including nodes that were restarted separately, as this command suggests."""
        self._look_for_successors()
        return bool(self._alive()) or any(child.successor for child in self._children.values())

    def _may_come_back(self) -> bool:
        """Whether all nodes were killed on the page, where they can be restarted."""
        on_page = all(child.killed_on_page for child in self._children.values())
        return on_page and self._page is not None and self._page.is_open

    def _wait_ready(self) -> bool:
        began, announced = time.monotonic(), not sys.stderr.isatty()
        while not self._stopping and len(self._alive()) == len(self._children):
            deadline = max(began, self._progress_at) + READY_TIMEOUT
            if all(c.line for c in self._children.values()):
                return True
            if not announced and time.monotonic() >= began + START_NOTICE:
                announced = True
                late = ", ".join(str(c.node_id) for c in self._children.values() if not c.line)
                self._say(f"waiting for node {late} to be ready")
            if time.monotonic() > deadline:
                self._say(
                    f"not ready after {span(READY_TIMEOUT)}: see the logs in {self._directory}"
                )
                break
            self._wait(CHECK_INTERVAL)
        if not self._stopping:  # the node that exited has reported the reason
            self._stopping = True
            self._stop()
            raise SystemExit(1)
        return False

    def _wait(self, timeout: float) -> None:
        """Handle one round of events: ready nodes, exited children, commands and `pegel down`."""
        pipes = {c.pipe: c for c in self._children.values() if c.pipe >= 0}
        watched = [self._wake[0], *pipes] + ([] if self.input is None else [self.input])
        wanted = [] if self._page is None else self._page.files()
        ready = readable([*watched, *wanted], timeout)
        # Only once, even if browsers wait at both of its addresses: another call would block.
        if self._page is not None and not set(wanted).isdisjoint(ready):
            self._page.on_readable()
        for number in ready:
            if number in wanted:
                continue
            if number == self.input:
                if not os.read(number, 4096):
                    self.input, self._stopping = None, True
                continue
            if number == self._wake[0]:
                os.read(number, 4096)
                continue
            child, data = pipes[number], os.read(number, 4096)
            child.received += data
            if not data:
                os.close(number)
                child.pipe = -1
            *lines, child.received = child.received.split(b"\n")
            for line in lines:
                self._hear(child, json.loads(line))
        if is_asked_to_stop(self._directory):
            self._stopping = True
        self._reap()

    def _hear(self, child: ChildProcess, message: str | list[Any]) -> None:
        """A node reports the progress of its start or stop in words, and that it is ready."""
        if isinstance(message, str):
            self._progress_at = time.monotonic()
            self._say(f"node {child.node_id} is {message}")
        else:
            child.line, child.votes, child.remarks = message

    # -- the fault page

    def _open_page(self, layout: Layout) -> str:
        """Start the page; returns its address, which also accepts TLS if there are certificates.

        "" without the add-on, and if clients authenticate only by certificate, which the page does
        not support.
        """
        pages: list[Callable[[ClusterContext], ClusterPage]]
        pages = [addon.cluster_page() for addon in addons.installed() if addon.cluster_page]
        logs_in = (self._directory / USERS_FILE).exists()
        if not pages or (self._config.tells_users_apart and not logs_in):
            return ""
        self._page = pages[0](
            ClusterContext(
                port=layout.page,
                bootstrap=layout.bootstrap,
                config=self._config,
                login=(ADMIN, self._directory / PASSWORD_FILE) if logs_in else None,
                carry_out=self._carry_out,
                after_fork=self._prepare_page_process,
            )
        )
        if not self._page.address.endswith(f":{layout.page}"):
            self._say(
                f"port {layout.page} is in use, so the live page uses another port this time; "
                "--page-port sets one permanently"
            )
        return self._page.address

    @property
    def _config(self) -> NodeConfig:
        """The configuration of one node, for values that are the same on all."""
        return next(iter(self._configs.values()))

    def _prepare_page_process(self) -> None:
        """Runs in the page's process: closes what it has inherited, and opens its log."""
        from pegel.runtime.logging.log_events import set_up_logging

        for number in self._lifeline:
            os.close(number)
        self._claimed.close()
        self._ports.close()
        set_up_logging(self._log_level, str(self._directory / "page.log"), self._log_format)

    def _carry_out(self, order: NodeCommand) -> CommandResult:
        error = ""
        self._look_for_successors()
        child = self._children.get(order["node"])
        if order["act"] != NodeAction.TELL:
            if child is None:
                error = f"there is no node {order['node']}"
            else:
                error = self._do(order["act"], child)
        return CommandResult(
            error=error,
            nodes={str(c.node_id): c.state if c.runs else "dead" for c in self._children.values()},
        )

    def _look_for_successors(self) -> None:
        """A node that exited may have been restarted separately, as this command suggests."""
        for child in self._children.values():
            if child.exit_status is None:
                continue
            pid = last_holder(self._lock_of(child.node_id))
            if pid != child.successor:
                child.successor, child.state = pid, "running"

    def _lock_of(self, node_id: int) -> Path:
        return self._directory / f"node-{node_id}" / NODE_LOCK

    def _was_removed(self, node_id: int) -> bool:
        """Whether this broker was removed from the cluster: a restart would register it again."""
        is_broker = "broker" in self._configs[node_id].roles
        return is_broker and node_id in removed_brokers(self._directory)

    def _do(self, act: str, child: ChildProcess) -> str:
        """Carry out a command; returns why it failed, or ""."""
        by_itself = child.successor > 0 and holder(self._lock_of(child.node_id)) is not None
        runs = child.runs and (not child.successor or by_itself)
        if act == NodeAction.START:
            if runs or by_itself:
                return f"node {child.node_id} is already running"
            if self._was_removed(child.node_id):
                return f"broker {child.node_id} was removed: `pegel cluster add` adds another"
            if child.exit_status is None:
                child.starts_again = True
            else:
                self._fork(child.node_id)
            return ""
        if not runs:
            return f"node {child.node_id} is not running"
        if act in {NodeAction.CUT, NodeAction.JOIN}:
            if child.successor:  # that signal would terminate it
                return (
                    f"node {child.node_id} was started by `pegel server`, so it cannot be cut off: "
                    "kill it, and start it here"
                )
            if not IS_POSSIBLE:
                return "cutting a node off needs Linux, and root on newer kernels; pause it instead"
        number, state = _SIGNALS[NodeAction(act)]
        try:
            os.kill(child.successor or child.pid, number)
        except OSError as error:  # it has just exited, or belongs to another user
            return f"node {child.node_id}: {error.strerror}"
        child.state = state
        child.killed_on_page = act == NodeAction.KILL
        return ""

    def _reap(self) -> None:
        """Collect exited processes without waiting: a process may hang in the kernel."""
        if self._page is not None:
            self._page.reap()
        if self._registry is not None and (exited := self._registry.reap()):
            self._say(exited)
        for child in self._alive():
            pid, status = os.waitpid(child.pid, os.WNOHANG)
            if not pid:
                continue
            child.exit_status = status
            if self._stopping:
                continue
            self._say(
                f"node {child.node_id} (pid {child.pid}) {_how(status)}"
                f"{self._last_words(child) or self._way_back(child)}"
            )
            if child.starts_again:
                self._fork(child.node_id)

    def _way_back(self, child: ChildProcess) -> str:
        """The command to restart a node, if others are running; otherwise, this command exits."""
        if not child.line or not self._any_node_runs():
            return ""
        config = shlex.quote(str(self._directory / f"node-{child.node_id}" / "server.properties"))
        return f"; to start it again: pegel server --config {config}"

    def _log_of(self, node_id: int) -> Path:
        return self._directory / f"node-{node_id}" / "node.log"

    def _last_words(self, child: ChildProcess) -> str:
        return last_logged_reason(self._log_of(child.node_id), self._log_format, child.log_start)

    @staticmethod
    def _say(text: str) -> None:
        click.echo(f"pegel up: {text}", err=True)

    def _ready_message(self, layout: Layout, page: str, as_json: bool, *, is_detached: bool) -> str:
        nodes = [child.line or {} for _, child in sorted(self._children.items())]
        registry = "" if self._registry is None else self._registry.url
        known = layout, self._directory, nodes, page, _age_of_this_process(), registry
        if as_json:
            return json.dumps(ready_message.document(*known))
        return "\n".join(ready_message.lines(*known, is_detached=is_detached))

    def _stop(self) -> None:
        """Send SIGTERM to all, then SIGKILL to those that do not exit, or after a second signal."""
        if self._registry is not None:
            self._registry.stop()
        if self._page is not None:
            self._page.close()
            self._page = None
        for child in self._alive():
            os.kill(child.pid, signal.SIGTERM)
            os.kill(child.pid, signal.SIGCONT)  # a paused process could not exit
        began, announced = time.monotonic(), not sys.stderr.isatty()
        while self._alive() and not self._hurry:
            waited = time.monotonic() - began
            if time.monotonic() >= max(began, self._progress_at) + STOP_TIMEOUT:
                break
            if waited >= STOP_NOTICE and not announced:
                announced = True
                nodes = ", ".join(str(child.node_id) for child in self._alive())
                self._say(f"waiting for node {nodes} to write to disk; Ctrl-C kills it")
            self._wait(0.2)
        for child in self._alive():
            self._say(
                f"killed node {child.node_id}: it did not stop within "
                f"{time.monotonic() - began:.0f} s"
            )
            os.kill(child.pid, signal.SIGKILL)
        deadline = time.monotonic() + KILL_TIMEOUT
        while self._alive() and time.monotonic() < deadline:
            self._wait(0.2)
        for child in self._alive():
            self._say(
                f"node {child.node_id} (pid {child.pid}) hangs in the kernel; it will exit once "
                "the disk or other device that it waits for responds"
            )


def _fork_terminable() -> int:
    """Like ``os.fork``, but SIGTERM ends the child until it installs a handler of its own.

    With the inherited handler, a node that is told to stop in its first moments would run on.
    """
    mask = signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGTERM})
    try:
        pid = os.fork()
        if pid == 0:
            signal.signal(signal.SIGTERM, signal.SIG_DFL)
        return pid
    finally:
        signal.pthread_sigmask(signal.SIG_SETMASK, mask)


def _how(status: int) -> str:
    if os.WIFSIGNALED(status):
        return f"was killed by {signal.Signals(os.WTERMSIG(status)).name}"
    return f"ended with exit code {os.waitstatus_to_exitcode(status)}"


def _age_of_this_process() -> float:
    """Seconds since the process was started, including the start of the interpreter."""
    try:
        fields = Path("/proc/self/stat").read_text().rpartition(")")[2].split()
        started = int(fields[19]) / os.sysconf("SC_CLK_TCK")
        return time.clock_gettime(time.CLOCK_BOOTTIME) - started
    except (OSError, AttributeError, IndexError, ValueError):
        return time.process_time()
