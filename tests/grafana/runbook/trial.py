"""A trial of a section of the runbook: its problem is caused, examined, and repaired."""

from __future__ import annotations

import functools
import os
import re
import shutil
import subprocess
import sys
import time
import urllib.request
import warnings
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import Any, TypeVar

from dev.support.waiting import wait_until
from tests.grafana.expressions import filled_in
from tests.grafana.runbook.text import head, is_command, panel_queries, sections
from tests.grafana.theatre import Scene

F = TypeVar("F", bound=Callable[..., None])
_PLACEHOLDER = re.compile(
    r"HOST:9644|:9092|\b(?:BACKUP|DATA_DIR|TOPIC|PARTITION|GROUP|FILE|LIMIT|BYTE|OFFSET|PID|ID|N"
    r"|TRANSACTIONAL_ID)\b"
)
READY_SECONDS = 60.0
# The runbook's command that restarts a node.
SERVE = "systemctl start pegel"
_HOME = "DATA_DIR/node-N"
_SERVER = f"pegel server --config {_HOME}/server.properties --log-file {_HOME}/node.log"
# What stands in for the commands and paths of a host in a local cluster; the first that matches.
_LOCAL = {
    "systemctl start --no-block pegel": _SERVER,
    SERVE: _SERVER,
    "systemctl stop pegel": "pkill -L -F node.lock",
    "systemctl kill -s KILL pegel": "pkill -9 -L -F node.lock",
    "systemctl status pegel": "curl -sS -m 5 http://HOST:9644/readyz",
    "journalctl -u pegel -p err": "grep -E 'ERROR|CRITICAL' node.log",
    "journalctl -u pegel -p warning": "grep -E 'WARNING|ERROR|CRITICAL' node.log",
    "journalctl -u pegel": "cat node.log",
    "ask ": "curl -sS -m 5 http://",
    "/etc/pegel": _HOME,
    "/var/lib/pegel": _HOME,
}


def local(item: str) -> str:
    """An item of the runbook for a node that has neither systemd nor a journal."""
    return re.sub("|".join(map(re.escape, _LOCAL)), lambda found: _LOCAL[found[0]], item)


@dataclass(frozen=True)
class Declared:
    """The items of its section that a trial runs, each with a pattern that its output must
    match."""

    alert: str
    look: Mapping[str, str]
    do: Mapping[str, str]


# By name of the test. Several may share an alert, if there are several causes.
TRIES: dict[str, Declared] = {}


def tries(
    alert: str, *, look: Mapping[str, str] | None = None, do: Mapping[str, str] | None = None
) -> Callable[[F], F]:
    """Declares a test of the section of ``alert``; it takes a ``trial``, and must run all its
    items.

    Keys are the exact items in the runbook, values are patterns for their output.
    """
    declared = Declared(alert, look or {}, do or {})

    def decorate(test: F) -> F:
        @functools.wraps(test)
        def run(**fixtures: Any) -> None:
            trial: Trial = fixtures["trial"]
            test(**fixtures)
            left = [item for item in (*declared.look, *declared.do) if item not in trial.tried]
            assert not left, f"not tried: {left}"

        assert test.__name__ not in TRIES
        TRIES[test.__name__] = declared
        return run  # type: ignore[return-value]

    return decorate


@dataclass
class Trial:
    declared: Declared
    tried: list[str] = field(default_factory=list)
    _scene: Scene | None = None
    _names: dict[str, str] = field(default_factory=dict)

    @property
    def scene(self) -> Scene:
        assert self._scene is not None
        return self._scene

    def on(self, scene: Scene, *, already: bool = False) -> None:
        """Chooses the cluster. The alert must not fire yet, unless the cluster was used before."""
        self._scene = scene
        assert already or self.declared.alert not in scene.stack.firing()

    def names(self, node: int, **names: object) -> None:
        """The values of placeholders; commands run in the directory of ``node``."""
        self._node = self.scene.cluster.nodes[node]
        self._names = {
            "HOST:9644": self._node.http,
            ":9092": f":{self._node.client.rpartition(':')[2]}",
            "DATA_DIR": str(self.scene.cluster.data_dir),
            "N": str(node),
            "ID": str(node),
            "PID": str(self._node.pid),
        } | {name: str(value) for name, value in names.items()}

    def fires(self, seconds: float = 90) -> None:
        """Waits until the expression is true in a real Prometheus for as long as the rule
        requires."""
        alert = self.declared.alert
        wait_until(lambda: alert in self.scene.stack.firing(), f"{alert} fires", seconds, pause=0.1)

    def clears(self, seconds: float = 120) -> None:
        alert = self.declared.alert
        wait_until(
            lambda: alert not in self.scene.stack.firing(), f"{alert} is clear", seconds, pause=0.1
        )

    def look(self, *starts: str, seconds: float = 0.0) -> None:
        """Runs the items under **Look** (all, or those that begin like this), and checks their
        output.

        ``seconds``: how long it may take until they match.
        """
        chosen = [i for i in self.declared.look if not starts or i.startswith(starts)]
        assert chosen, starts
        for item in chosen:
            self._show(item, self.declared.look[item], seconds)

    def do(self, start: str, seconds: float = 0.0) -> None:
        """Runs the items under **Do** that begin like this."""
        item = next(i for i in sorted(self.declared.do, key=len) if i.startswith(start))
        self._show(item, self.declared.do[item], seconds)

    # -- what is run

    def _show(self, item: str, pattern: str, seconds: float) -> None:
        self.sees(item, pattern, seconds)
        self.tried.append(item)

    def sees(self, item: str, pattern: str, seconds: float = 0.0) -> None:
        """Like ``look``, for something that is not in the section; ``{N}`` is the node."""
        program = local(item).split(maxsplit=1)[0]
        if is_command(item) and program not in {"pegel", "cd"} and shutil.which(program) is None:
            warnings.warn(f"not tried, {program} is not installed: {item}", stacklevel=2)
            return
        for name, value in self._names.items():
            pattern = pattern.replace(f"{{{name}}}", value)
        deadline = time.monotonic() + seconds
        while True:
            shown = self._run(item)
            if re.search(pattern, shown, re.MULTILINE):
                break
            assert time.monotonic() < deadline, f"{item}\ndoes not show {pattern}:\n{shown}"
            time.sleep(0.5)

    def _run(self, item: str) -> str:
        if item.startswith("panel "):
            return "\n".join(self._query(filled_in(query)) for query in panel_queries(item))
        filled = _PLACEHOLDER.sub(lambda found: self._names[found[0]], local(item))
        if not is_command(item):
            return self._query(filled)
        if filled.startswith("pegel server"):
            return self._serve(filled)
        return self._shell(filled)[1]

    def run(self, command: str) -> None:
        """Runs a command that is not in the section. Raises AssertionError if it fails."""
        code, said = self._shell(command)
        assert code == 0, f"{command}: {said}"

    def _shell(self, command: str) -> tuple[int, str]:
        """The exit code and whole output of a command in the node's directory."""
        done = subprocess.run(
            ["sh", "-c", command],
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            env=self._environment(),
            cwd=self._node.data_dir,
            timeout=120,
            check=False,
        )
        return done.returncode, done.stdout

    def gone(self) -> None:
        """Waits until the node has exited."""
        node = self._node
        wait_until(
            lambda: not self.scene.cluster.is_running(node.node_id), "the node has ended", pause=0.1
        )

    def _environment(self) -> dict[str, str]:
        path = f"{os.path.dirname(sys.executable)}:{os.environ['PATH']}"
        return os.environ | {"PATH": path, "PEGEL_BOOTSTRAP": self.scene.cluster.bootstrap}

    def _query(self, expression: str) -> str:
        lines = []
        for found in self.scene.stack.query(expression):
            labels = ",".join(f'{k}="{v}"' for k, v in sorted(found["metric"].items()))
            lines.append(f"{{{labels}}} {found['value'][1]}")
        return "\n".join(lines)

    def _serve(self, command: str) -> str:
        """Runs a node in the foreground, as long as the test's cluster exists."""
        node = self._node
        node.process = subprocess.Popen(
            ["sh", "-c", f"exec {command} --json --until-eof"],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
            start_new_session=True,
            env=self._environment(),
            cwd=node.data_dir.parent,
        )
        node.pid, node.alive, node.paused = node.process.pid, True, False

        def ready() -> bool:
            assert node.process is not None
            if node.process.poll() is not None:
                node.alive = False
                assert node.process.stderr is not None
                raise AssertionError(f"{command}: {node.process.stderr.read()}")
            return self._is_ready()

        wait_until(ready, f"node {node.node_id} is ready", READY_SECONDS, pause=0.1)
        return "ready"

    def _is_ready(self) -> bool:
        try:
            with urllib.request.urlopen(f"http://{self._node.http}/readyz", timeout=2) as answer:
                return bool(answer.status == 200)
        except OSError:
            return False


def untried() -> dict[str, tuple[set[str], set[str]]]:
    """By alert: items of its section that no trial runs, and items of trials that no section
    contains."""
    found = {}
    parts = {alert: (section.look, section.do) for alert, section in sections().items()}
    parts[""] = (head(), ())
    for alert, said in parts.items():
        declared = [one for one in TRIES.values() if one.alert == alert]
        for kind in (0, 1):
            written = set(said[kind])
            run = {item for one in declared for item in (one.look, one.do)[kind]}
            if written != run:
                name = f"{alert or 'the head'}: {('Look', 'Do')[kind]}"
                found[name] = (written - run, run - written)
        if not declared:
            found[f"{alert}: no try"] = (set(), set())
    return found
