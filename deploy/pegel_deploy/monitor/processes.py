"""Runs several programs, each with a log of its own, and ends them together."""

from __future__ import annotations

import itertools
import os
import signal
import subprocess
import time
import urllib.error
import urllib.request
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from http.client import HTTPException
from pathlib import Path

import click

from pegel.runtime.processes.process_family import ProcessFamily
from pegel.runtime.processes.tether import Tether
from pegel.text.failure_reasons import reasons_in

_READY_SECONDS = 60.0
_STOP_SECONDS = 10.0
_POLL_SECONDS = 0.2
_STOP_POLL_SECONDS = 0.02
_POLLS_PER_CHORE = 15
# No process has this variable, so a program's family is its session.
_NO_MARK = "PEGEL_MONITOR_PROGRAM"
# The programs are on this machine, so a proxy from the environment must not be used.
_DIRECT = urllib.request.build_opener(urllib.request.ProxyHandler({}))


class MonitorError(click.ClickException):
    """A program is missing, did not start, or has ended."""


def fetch(url: str, most_bytes: int = 1_000, authorization: str = "") -> bytes | None:
    """The beginning of a page; None if it cannot be read."""
    try:
        with _DIRECT.open(_request(url, authorization), timeout=2) as response:
            return bytes(response.read(most_bytes))
    except (OSError, HTTPException):
        return None


def status_of(url: str, authorization: str = "") -> int | None:
    """The HTTP status of a page; None if there is no response."""
    try:
        with _DIRECT.open(_request(url, authorization), timeout=2) as response:
            return int(response.status)
    except urllib.error.HTTPError as error:
        with error:
            return error.code
    except (OSError, HTTPException):
        return None


def _request(url: str, authorization: str) -> urllib.request.Request:
    request = urllib.request.Request(url)
    if authorization:
        request.add_unredirected_header("Authorization", authorization)
    return request


def _signal_group(process: subprocess.Popen[bytes], number: int) -> None:
    """Signal a program and its children: a package's command may be a script around the server."""
    with suppress(ProcessLookupError, PermissionError):
        os.killpg(process.pid, number)


def _is_running(process: subprocess.Popen[bytes]) -> bool:
    """Whether the program or one of its children is still running."""
    return process.poll() is None or bool(ProcessFamily(process.pid, _NO_MARK).members())


class Processes:
    """Waiting raises KeyboardInterrupt once ``is_stopped`` returns true."""

    def __init__(self, logs: Path, is_stopped: Callable[[], bool]) -> None:
        self._logs = logs
        self._is_stopped = is_stopped
        self._running: dict[str, subprocess.Popen[bytes]] = {}
        self._tethers: dict[str, Tether] = {}
        self._failed: set[str] = set()

    @property
    def has_failures(self) -> bool:
        """If so, a message has referred the user to the logs."""
        return bool(self._failed)

    def output_of(self, name: str) -> str:
        """What a program has printed since its latest start."""
        log = self._log_of(name)
        return log.read_text(errors="replace") if log.exists() else ""

    def start(
        self,
        name: str,
        command: Sequence[str],
        ready_url: str,
        environment: Mapping[str, str] | None = None,
    ) -> None:
        """Start a program, and wait until it serves ``ready_url``. Raises MonitorError."""
        self._failed.discard(name)
        try:
            with self._log_of(name).open("wb") as log:
                process = self._running[name] = subprocess.Popen(
                    command,
                    stdin=subprocess.DEVNULL,
                    stdout=log,
                    stderr=log,
                    start_new_session=True,
                    env={**os.environ, **(environment or {})},
                )
        except OSError as error:
            raise MonitorError(f"{name} did not start: {error}") from None
        self._tethers[name] = Tether(process.pid, group=True)
        deadline = time.monotonic() + _READY_SECONDS
        while process.poll() is None and time.monotonic() < deadline:
            self.pause()
            if fetch(ready_url) is not None:
                return
        raise MonitorError(self._failure(name, "did not start", self._drop(name)))

    def wait_for_page(self, url: str, attempts: int) -> bool:
        """Return whether the page could be read in one of these attempts."""
        for _ in range(attempts):
            if fetch(url) is not None:
                return True
            self.pause()
        return False

    def watch(self, needed: str, chore: Callable[[], Iterable[str]] = tuple) -> Iterator[str]:
        """Yield a message for each program that ends. Raises MonitorError for the needed one.

        ``chore`` runs every few seconds, and its messages are yielded too.
        """
        for turn in itertools.count():
            self.pause()
            if turn % _POLLS_PER_CHORE == 0:
                yield from chore()
            for name in [name for name, one in self._running.items() if one.poll() is not None]:
                message = self._failure(name, "has ended", self._drop(name))
                if name == needed:
                    raise MonitorError(message)
                yield message

    def ask_to_reload(self, name: str) -> None:
        """Send SIGHUP to a program and its children."""
        _signal_group(self._running[name], signal.SIGHUP)

    def _drop(self, name: str) -> int | None:
        """End a program. Return its exit status if it had ended by itself."""
        process = self._running.pop(name)
        status = process.poll()
        _signal_group(process, signal.SIGKILL)
        process.wait()
        self._tethers.pop(name).cut()
        return status

    def stop(self) -> None:
        for process in self._running.values():
            _signal_group(process, signal.SIGTERM)
        deadline = time.monotonic() + _STOP_SECONDS
        for process in self._running.values():
            while _is_running(process) and time.monotonic() < deadline:
                time.sleep(_STOP_POLL_SECONDS)
            _signal_group(process, signal.SIGKILL)
            process.wait()
        for tether in self._tethers.values():
            tether.cut()

    def pause(self) -> None:
        if self._is_stopped():
            raise KeyboardInterrupt
        time.sleep(_POLL_SECONDS)

    def _log_of(self, name: str) -> Path:
        return self._logs / f"{name.lower()}.log"

    def _failure(self, name: str, what: str, status: int | None) -> str:
        """``status`` is the exit status of the program, or None if it was still running."""
        self._failed.add(name)
        if status is None:
            how = f"no response within {_READY_SECONDS:.0f} s"
        else:
            how = f"exit status {status}" if status >= 0 else f"signal {-status}"
        said = reasons_in(self.output_of(name))
        return f"{name} {what} ({how}): {said}\nlogs are in {self._logs}"
