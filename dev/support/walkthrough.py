"""Follows a page of the manual from top to bottom, as a reader would.

The reader has a shell in an empty folder, and a network and processes of their own. So the ports
are those on the page, pages run side by side, and nothing outlives its page.
``dev.support.page_steps`` says how a page is read.

    python -m dev.support.walkthrough docs/guides/locks.md    # shows what each step prints
"""

from __future__ import annotations

import argparse
import os
import select
import signal
import subprocess
import sys
import tempfile
import time
from contextlib import suppress
from dataclasses import dataclass
from functools import cache
from pathlib import Path

import pytest

from dev.support.page_steps import STARTS_CLUSTER, Interrupt, Run, Save, Step, is_printed, steps
from dev.support.processes import PATIENT, WAIT

_AS_ROOT = ["--map-root-user"] if os.geteuid() else []
_ISOLATED = ["unshare", *_AS_ROOT, "--net", "--pid", "--mount-proc", "--kill-child"]
# `ip link set lo up`, for machines without that program: SIOCSIFFLAGS with IFF_UP.
_LOOPBACK_UP = (
    "python -Sc 'import fcntl, socket, struct; "
    'fcntl.ioctl(socket.socket(), 0x8914, struct.pack("16sH22x", b"lo", 1))\''
)
# The only change to what a page says: a busy test machine must not look like a failed broker.
_PATIENT_UP = " ".join(["pegel up", *(f"--set {key}={value}" for key, value in PATIENT.items())])
_CLUSTER_IS_READY = ("…ready…",)


@dataclass(frozen=True)
class _Terminal:
    """A command that keeps running; ``group`` is its process group."""

    command: str
    group: int
    output: Path


class Reader:
    """A shell in an empty ``folder``. Steps that do not go as the page says raise AssertionError.

    Args:
        bootstrap: a cluster on this machine's network, which takes the place of ``pegel up``.
        timeout: seconds for each step.
    """

    def __init__(self, bootstrap: str | None = None, timeout: float = WAIT) -> None:
        if bootstrap is None and not _has_namespaces():
            pytest.skip("following a page needs Linux and its namespaces; on Ubuntu 24.04, root")
        self._bootstrap = bootstrap
        self._timeout = timeout
        self._terminals: list[_Terminal] = []
        self._commands = 0
        self._temporary = tempfile.TemporaryDirectory(prefix="page-", ignore_cleanup_errors=True)
        self._scratch = Path(self._temporary.name)
        self.folder = self._scratch / "reader"
        self.folder.mkdir()
        self._shell = subprocess.Popen(
            ["bash"] if bootstrap else [*_ISOLATED, "bash"],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.DEVNULL,
            cwd=self.folder,
            env=_environment(self._scratch),
            text=True,
            start_new_session=True,
        )
        # With job control, each command has a process group, and can be interrupted.
        network = f"export PEGEL_BOOTSTRAP={bootstrap}" if bootstrap else _LOOPBACK_UP
        assert self._ask(f"set -m -o pipefail; {network}; echo $?") == "0"

    def __enter__(self) -> Reader:
        return self

    def __exit__(self, *_: object) -> None:
        if self._bootstrap:  # otherwise, all processes end with the shell
            for terminal in self._terminals:
                with suppress(ProcessLookupError):
                    os.killpg(terminal.group, signal.SIGKILL)
        with self._temporary, self._shell:
            with suppress(subprocess.TimeoutExpired):
                self._shell.communicate(timeout=10)
            self._shell.kill()  # if a command hangs

    def follow(self, page: Path) -> None:
        for step in steps(page.read_text()):
            try:
                self.take(step)
            except AssertionError as error:
                raise AssertionError(f"{page}:{step.line}: {error}") from None
        for terminal in self._terminals:
            printed = _read(terminal.output)
            assert "Traceback" not in printed, f"{page}: {terminal.command} printed:\n{printed}"

    def run(self, command: str) -> str:
        """Types a further command, such as a check after the page; returns what it prints."""
        return self._run(Run(0, command))

    def take(self, step: Step) -> None:
        match step:
            case Save(name=name, text=text):
                file = Path(self._ask("pwd"), name)
                file.parent.mkdir(parents=True, exist_ok=True)
                file.write_text(self._with_address(text))
            case Run(command=command) if STARTS_CLUSTER.match(command):
                if self._bootstrap is None:
                    patient = command.replace("pegel up", _PATIENT_UP, 1)
                    self._start(patient, step.shown or _CLUSTER_IS_READY)
            case Run(keeps_running=True):
                self._start(step.command, step.shown)
            case Run():
                self._run(step)
            case Interrupt():
                self._interrupt(step.shown)

    def _run(self, step: Run) -> str:
        print(f"$ {step.command}")
        deadline = time.monotonic() + self._timeout
        while True:
            line, output = self._prepare(step.command, step.typed)
            try:
                code = int(self._ask(f"{line}; echo $?"))
            except TimeoutError:
                raise AssertionError(f"{step.command} does not end:\n{_read(output)}") from None
            printed = _read(output)
            is_right = code == step.exit_code and is_printed(step.shown, printed)
            if is_right or not step.is_repeated or time.monotonic() > deadline:
                break
            time.sleep(0.5)
        print(printed, end="")
        assert code == step.exit_code, f"{step.command} ended with {code}:\n{printed}"
        assert is_right, _mismatch(step.command, step.shown, printed)
        return printed

    def _start(self, command: str, shown: tuple[str, ...]) -> None:
        print(f"$ {command}")
        line, output = self._prepare(command, "")
        terminal = _Terminal(command, int(self._ask(f"{line} & echo $!")), output)
        self._terminals.append(terminal)
        self._wait_for(terminal, shown)
        print(_read(output), end="")

    def _interrupt(self, shown: tuple[str, ...]) -> None:
        terminal = self._terminals[-1]
        self._wait_for(terminal, shown)
        self._ask(f"kill -INT -- -{terminal.group}; wait {terminal.group}; echo")
        self._terminals.pop()
        print(f"^C {terminal.command}\n{_read(terminal.output)}", end="")

    def _wait_for(self, terminal: _Terminal, shown: tuple[str, ...]) -> None:
        deadline = time.monotonic() + self._timeout
        while True:
            is_running = self._ask(f"kill -0 {terminal.group}; echo $?") == "0"
            printed = _read(terminal.output)
            assert is_running, f"{terminal.command} does not keep running:\n{printed}"
            if is_printed(shown, printed):
                return
            assert time.monotonic() < deadline, _mismatch(terminal.command, shown, printed)
            time.sleep(0.05)

    def _prepare(self, command: str, typed: str) -> tuple[str, Path]:
        """The line with which the shell runs a command, and the file for its output."""
        self._commands += 1
        script, keys, output = (
            self._scratch / f"{self._commands}.{kind}" for kind in ("sh", "in", "out")
        )
        script.write_text(self._with_address(command) + "\n")
        keys.write_text(f"{typed}\n" if typed else "")
        output.touch()
        return f". '{script}' < '{keys}' > '{output}' 2>&1", output

    def _with_address(self, text: str) -> str:
        return text.replace("localhost:9092", self._bootstrap) if self._bootstrap else text

    def _ask(self, line: str) -> str:
        """Has the shell run a line that prints one line."""
        assert self._shell.stdin is not None
        assert self._shell.stdout is not None
        print(line, file=self._shell.stdin, flush=True)
        if not select.select([self._shell.stdout], [], [], self._timeout)[0]:
            raise TimeoutError(line)
        answer: str = self._shell.stdout.readline()
        assert answer, "the shell has ended"
        return answer.strip()


def follow(page: Path) -> None:
    """Raises AssertionError at the first step that does not go as the page says."""
    with Reader() as reader:
        reader.follow(page)


@cache
def _has_namespaces() -> bool:
    with suppress(FileNotFoundError):
        return not subprocess.run([*_ISOLATED, "true"], capture_output=True, check=False).returncode
    return False


def _environment(scratch: Path) -> dict[str, str]:
    """That of a reader who has activated the virtual environment, and set nothing else."""
    inherited = {
        name: value
        for name, value in os.environ.items()
        if not name.startswith(("PEGEL_", "PYTEST_")) and not name.lower().endswith("_proxy")
    }
    return inherited | {
        "PATH": f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}",
        "TMPDIR": str(scratch),
        "PYTHONUNBUFFERED": "1",  # as on a terminal
    }


def _read(output: Path) -> str:
    return output.read_text(errors="replace")


def _mismatch(command: str, shown: tuple[str, ...], printed: str) -> str:
    return "\n".join([f"the page says that {command} prints:", *shown, "but it printed:", printed])


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("pages", nargs="+", type=Path, metavar="PAGE")
    for page in parser.parse_args().pages:
        with Reader(timeout=60) as reader:  # somebody is waiting
            reader.follow(page)
