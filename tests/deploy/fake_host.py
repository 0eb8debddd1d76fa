"""A host whose systemd and cluster follow a script."""

from __future__ import annotations

import json
import re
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
        self.health: dict[str, Any] = {"health": "healthy", "spare": []}
        self.pages: list[str | None] = [""]
        self.listening = set(HOSTS)
        self.crashes = False
        self.mirror_runs = self.mirror_restarts = self.mirror_is_enabled = True
        self.registry_restarts = 0
        self.restarts: list[str] = []
        self.said = ""
        self.programs: set[str] = set()
        # Exit code, output and errors of the commands that contain one of these texts.
        self.answers: dict[str, tuple[int, str, str]] = {}
        # Of the last installation, with paths as the host sees them.
        self.commands: list[str] = []
        self.options: dict[str, dict[str, Any]] = {}
        self.urls: list[str] = []
        self.given_to_service: set[int] = set()  # inodes

    def install(self, name: str = "h1", *, now: bool = False, discard_edits: bool = False) -> str:
        """The error, if there is one."""
        self.commands, self.options, self.urls = [], {}, []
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
        line = " ".join(map(str, command)).replace(str(self.root), "")
        line = re.sub("/opt/pegel-releases/[0-9a-f]{16}", "RELEASE", line)
        self.commands.append(line)
        self.options[line] = options
        answer = next((answer for text, answer in self.answers.items() if text in line), None)
        done = subprocess.CompletedProcess(command, *answer) if answer else self._play(*command)
        if check and done.returncode:
            raise InstallError(f"{line} failed")
        return done

    def ran(self, text: str) -> list[str]:
        return [line for line in self.commands if text in line]

    def _play(self, *command: str | Path) -> subprocess.CompletedProcess[str]:
        output = ""
        match [Path(command[0]).name, *map(str, command[1:])]:
            case ["cp", "--archive", "--dereference", source, target]:
                shutil.copytree(source, target)
            case [_, "-m", "venv", _, folder]:
                Path(folder).mkdir(parents=True)
            case ["pegel", "server", *words]:
                done = run_pegel("server", *words)
                return subprocess.CompletedProcess(command, done.exit_code, "", done.stderr)
            case ["pegel", "cluster", "health", "--json"]:
                output = json.dumps(self.health)
            case ["systemctl", "is-enabled", "--quiet", "pegel-mirror.service"]:
                return subprocess.CompletedProcess(command, int(not self.mirror_is_enabled), "", "")
            case ["systemctl", "is-active", "--quiet", "pegel-mirror.service"]:
                return subprocess.CompletedProcess(command, int(not self.mirror_runs), "", "")
            case ["systemctl", "try-restart", "pegel-mirror.service"]:
                self.mirror_runs &= self.mirror_restarts
            case ["systemctl", "restart", "pegel-registry.service"]:
                self.registry_restarts += 1
            case ["systemctl", "restart", _, unit]:
                self.restarts.append(unit)
            case ["systemctl", "show", "--property=ActiveState,SubState,InvocationID", unit]:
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
        self.urls.append(url)
        return self.pages.pop(0) if len(self.pages) > 1 else self.pages[0]

    def has(self, program: str) -> bool:
        return program in self.programs

    def give_to_service(self, path: Path) -> None:
        self.given_to_service.add(path.stat().st_ino)

    def is_own(self, name: str) -> bool:
        return name == "h1"

    def listens(self, address: tuple[str, int]) -> bool:
        return address in {(name, 9093) for name in self.listening}

    def polls(self, seconds: float) -> Iterator[float]:
        yield from range(0, min(int(seconds), 60), 5)

    def say(self, text: str) -> None:
        self.said += f"{text}\n"


def run_pegel(*words: str) -> Any:
    return CliRunner().invoke(command, words)


def first_package(output: Path) -> list[str]:
    """The option with a wheel, if this is the folder's first plan. A later --package wins."""
    if any(output.glob("*.whl")) or any(output.glob("*/*.whl")):
        return []
    return ["--package", str(Path(__file__).with_name("placeholder.whl"))]
