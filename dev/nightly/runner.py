"""Runs parts one after the other, each with a time limit and a log file."""

from __future__ import annotations

import os
import shlex
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, replace
from enum import StrEnum
from itertools import takewhile
from pathlib import Path
from tempfile import TemporaryDirectory

from dev.campaigns.programs import postgres
from dev.support.browser import installed_browser
from dev.support.command import Interruptible
from pegel.testing import ClusterError

# Seconds for an interrupted part to stop its clusters and unmount its disks, before it is killed.
CLEANUP_SECONDS = 120.0
# These variables are meant for the `make` that has started the run, not for those that parts start.
_OF_MAKE = ("ARGS", "MAKEFLAGS", "MFLAGS")
_SKIPPED = "skipped: "


@dataclass(frozen=True)
class Part:
    """A command that passes if it exits with 0 within ``minutes``.

    A command that finds out by itself that it cannot run prints a line "skipped: REASON".

    Attributes:
        command: written as in the shell, so ``NAME=VALUE`` may precede it. It is a tool of
            ``make tool`` with its arguments, unless it begins with ``make`` or with a path.
        needs: "root", and the names of programs. The part is skipped if one is missing.
        restores: files and folders that the command changes, and that are put back afterwards.
    """

    name: str
    command: str
    minutes: float
    needs: tuple[str, ...] = ()
    restores: tuple[str, ...] = ()

    def words(self) -> tuple[list[str], list[str]]:
        """Return the command's ``NAME=VALUE`` words, and the others."""
        words = shlex.split(self.command)
        settings = list(takewhile(lambda word: "=" in word, words))
        return settings, words[len(settings) :]


class Verdict(StrEnum):
    PASSED = "passed"
    FAILED = "FAILED"
    SKIPPED = "skipped"
    INTERRUPTED = "interrupted"
    NOT_STARTED = "not started"


@dataclass(frozen=True)
class Result:
    """How a part has ended. ``skipped_tests`` has pytest's lines about skipped tests."""

    name: str
    verdict: Verdict
    reason: str = ""
    seconds: float | None = None
    skipped_tests: Sequence[str] = ()

    def __str__(self) -> str:
        return f"{self.verdict}: {self.reason}" if self.reason else self.verdict


def lacking(part: Part) -> list[str]:
    """Return the part's needs that this machine does not meet."""
    return [need for need in part.needs if not _has(need)]


def _has(need: str) -> bool:
    if need == "root":
        return sys.platform == "linux" and os.geteuid() == 0
    if need == "chromium":
        return installed_browser() is not None
    if need == "postgres":
        with suppress(ClusterError):
            return bool(postgres.programs())
    return shutil.which(need) is not None


def run(parts: Sequence[Part], logs: Path, *, may_skip: bool) -> list[Result]:
    """Run all parts, also after a failure. Ctrl-C or SIGTERM ends the run.

    Without ``may_skip``, a part fails if this machine lacks what the part needs.
    """
    logs.mkdir(parents=True, exist_ok=True)
    results: list[Result] = []
    began = time.monotonic()
    with Interruptible():
        for number, part in enumerate(parts, 1):
            began, log = time.monotonic(), logs / f"{part.name}.log"
            if missing := lacking(part):
                result = Result(part.name, Verdict.SKIPPED, f"needs {', '.join(missing)}")
            else:
                print(f"[{number}/{len(parts)}] {part.name}: writing to {log}", flush=True)
                result = _run_part(part, log)
            if result.verdict is Verdict.SKIPPED and not may_skip:
                result = replace(result, verdict=Verdict.FAILED)
            results.append(result)
            print(f"[{number}/{len(parts)}] {part.name}: {results[-1]}", flush=True)
    if left := parts[len(results) :]:
        results.append(Result(left[0].name, Verdict.INTERRUPTED, "", time.monotonic() - began))
        results += [Result(part.name, Verdict.NOT_STARTED) for part in left[1:]]
    return results


def _run_part(part: Part, log: Path) -> Result:
    settings, words = part.words()
    if words[0] != "make" and os.sep not in words[0]:
        words = [sys.executable, "-m", "dev", *words]
    environment = {name: value for name, value in os.environ.items() if name not in _OF_MAKE}
    began = time.monotonic()
    with _restoring(part.restores), log.open("wb") as output:
        process = subprocess.Popen(
            ["env", "PYTHONUNBUFFERED=1", *settings, *words],
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=subprocess.STDOUT,
            env=environment,
            start_new_session=True,
        )
        try:
            code = process.wait(part.minutes * 60)
            problem = f"exit code {code}" if code else ""
        except subprocess.TimeoutExpired:
            problem = f"stopped at its limit of {part.minutes:g} minutes"
        finally:
            _end(process)
    seconds = time.monotonic() - began
    lines = log.read_text(errors="replace").splitlines()
    skipped = [line for line in lines if line.startswith("SKIPPED ")]
    if problem:
        return Result(part.name, Verdict.FAILED, f"{problem}; see {log}", seconds, skipped)
    if reason := next((line for line in lines if line.startswith(_SKIPPED)), ""):
        return Result(part.name, Verdict.SKIPPED, reason.removeprefix(_SKIPPED), seconds)
    return Result(part.name, Verdict.PASSED, "", seconds, skipped)


def _end(process: subprocess.Popen[bytes]) -> None:
    """End the process and what is left of its group, which would disturb the next part."""
    try:
        if process.poll() is None:
            with suppress(ProcessLookupError, subprocess.TimeoutExpired):
                os.killpg(process.pid, signal.SIGINT)
                process.wait(CLEANUP_SECONDS)
    finally:
        with suppress(ProcessLookupError, PermissionError):  # macOS refuses for a group of zombies
            os.killpg(process.pid, signal.SIGKILL)
        process.wait()


@contextmanager
def _restoring(names: Sequence[str]) -> Iterator[None]:
    """After the block, make these files and folders what they were before, or remove new ones."""
    with TemporaryDirectory() as folder:
        copies = {Path(name): Path(folder, str(number)) for number, name in enumerate(names)}
        for path, copy in copies.items():
            _overwrite(copy, path)
        try:
            yield
        finally:
            for path, copy in copies.items():
                _overwrite(path, copy)


def _overwrite(target: Path, source: Path) -> None:
    if target.is_dir():
        shutil.rmtree(target)
    if source.is_dir():
        shutil.copytree(source, target)
    elif source.exists():
        shutil.copy2(source, target)
    else:
        target.unlink(missing_ok=True)


def table(results: Sequence[Result]) -> str:
    """Return the closing report as text: skipped tests, each part's result, and the totals."""
    lines = [f"{one.name}: {line}" for one in results for line in one.skipped_tests]
    width = max(len("part"), *(len(one.name) for one in results))
    lines += ["", f"{'part':{width}}  {'time':>8}  result"]
    lines += [f"{one.name:{width}}  {_duration(one.seconds):>8}  {one}" for one in results]
    verdicts = [one.verdict for one in results]
    counts = ", ".join(f"{verdicts.count(one)} {one}" for one in Verdict if one in verdicts)
    return "\n".join([*lines, "", f"{counts} in {_duration(sum(r.seconds or 0 for r in results))}"])


def _duration(seconds: float | None) -> str:
    if seconds is None:
        return ""
    minutes, rest = divmod(round(seconds), 60)
    return f"{minutes // 60}:{minutes % 60:02}:{rest:02}"
