"""A host whose systemd and cluster follow a script."""

from __future__ import annotations

import json
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from click.testing import CliRunner

from pegel_deploy.install import Installer, InstallError, System
from pegel_tools.cli.main import pegel as command

HOSTS = ("h1", "h2", "h3")


class FakeHost(System):
    """``pages``: what /readyz says, one after the other; the last one stays."""

    def __init__(self, root: Path, plan: Path) -> None:
        self.root, self.plan = root, plan
        self.health: dict[str, Any] = {"health": "healthy"}
        self.pages: list[str | None] = [""]
        self.listening = set(HOSTS)
        self.crashes = False
        self.lacking: set[str] = set()  # commands that the release does not have
        self.mirror_runs = self.mirror_restarts = self.mirror_is_enabled = True
        self.registry_restarts = 0
        self.restarts: list[str] = []
        self.said = ""

    def install(self, name: str = "h1", *, now: bool = False, discard_edits: bool = False) -> str:
        """The error, if there is one."""
        try:
            Installer(
                self.plan / name, self.root, self, now=now, discard_edits=discard_edits
            ).install()
        except InstallError as error:
            return str(error)
        return ""

    def refusal(self, name: str = "h1") -> str:
        """Also checks that nothing was changed."""
        before = self._state()
        error = self.install(name)
        assert self._state() == before
        assert error.endswith("Nothing was stopped or changed.")
        return error

    def _state(self) -> object:
        files = {file: file.read_bytes() for file in self.root.glob("etc/**/*") if file.is_file()}
        return files, list(self.restarts), (self.root / "opt/pegel").resolve()

    def run(
        self, *command: str | Path, check: bool = True, **options: Any
    ) -> subprocess.CompletedProcess[str]:
        output = ""
        match [Path(command[0]).name, *map(str, command[1:])]:
            case ["cp", *_, source, target]:
                shutil.copytree(source, target)
            case [_, "-m", "venv", _, folder]:
                Path(folder).mkdir(parents=True)
            case ["pegel", "server", *words]:
                done = run_pegel("server", *words)
                return subprocess.CompletedProcess(command, done.exit_code, "", done.stderr)
            case ["pegel", "cluster", "health", _]:
                output = json.dumps(self.health)
            case ["pegel", name, "--help"]:
                return subprocess.CompletedProcess(command, 2 * (name in self.lacking), "", "")
            case ["systemctl", "is-enabled", *_]:
                return subprocess.CompletedProcess(command, int(not self.mirror_is_enabled), "", "")
            case ["systemctl", "is-active", *_]:
                return subprocess.CompletedProcess(command, int(not self.mirror_runs), "", "")
            case ["systemctl", "try-restart", _]:
                self.mirror_runs &= self.mirror_restarts
            case ["systemctl", "restart", "pegel-registry.service"]:
                self.registry_restarts += 1
            case ["systemctl", "restart", _, unit]:
                self.restarts.append(unit)
            case ["systemctl", "show", _, unit]:
                output = self._shown(self.restarts.count(unit))
        return subprocess.CompletedProcess(command, 0, output, "")

    def _shown(self, starts: int) -> str:
        if not starts:
            return "ActiveState=inactive\nSubState=dead\nInvocationID="
        active, sub = ("active", "running") if self.pages[0] == "" else ("activating", "start")
        if self.crashes:
            active, sub = "activating", "auto-restart"
        return f"ActiveState={active}\nSubState={sub}\nInvocationID={starts}"

    def why_not_ready(self, url: str) -> str | None:
        return self.pages.pop(0) if len(self.pages) > 1 else self.pages[0]

    def has(self, program: str) -> bool:
        return False

    def give_to_service(self, path: Path) -> None:
        pass

    def is_own(self, name: str) -> bool:
        return name == "h1"

    def listens(self, address: tuple[str, int]) -> bool:
        return address[0] in self.listening

    def polls(self, seconds: float) -> Iterator[float]:
        yield from range(0, int(seconds), 5)

    def say(self, text: str) -> None:
        self.said += f"{text}\n"


def run_pegel(*words: str) -> Any:
    return CliRunner().invoke(command, words)
