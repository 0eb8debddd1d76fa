"""The processes of ``pegel work`` in the campaign, and their supervisor."""

from __future__ import annotations

import itertools
import os
from collections import Counter
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

import psutil

from dev.campaigns.addons.queues.handlers import ATTEMPTS, FOLDER, TIMEOUT, WORKER
from dev.campaigns.runner import PEGEL, Program


class Kind(NamedTuple):
    """A kind of worker. Its group has the name of its topic."""

    topic: str
    function: str
    options: str


_SHORT = f"--attempts {ATTEMPTS} --backoff 0.1 0.5 --job-timeout {TIMEOUT}"
WORKERS = {
    "threads": Kind("jobs", "plain", f"{_SHORT} --concurrency 8"),
    "threads-ahead": Kind("jobs", "plain", f"{_SHORT} --concurrency 8 --prefetch 20"),
    "tasks": Kind("jobs", "in_a_task", f"{_SHORT} --concurrency 8 --prefetch 50"),
    "processes": Kind("jobs", "plain", f"{_SHORT} --processes 3"),
    "long-threads": Kind("long-threads", "plain", "--concurrency 4"),
    "long-processes": Kind("long-processes", "plain", "--processes 3"),
    "large": Kind("large", "plain", "--attempts 10000 --backoff 3 3"),
}


class Workers:
    """Processes that are started again when they die, as by a supervisor.

    Attributes:
        peaks: the most bytes of memory that each kind of worker has had, without its children.
    """

    def __init__(self, bootstrap: str, folder: Path) -> None:
        self.crashes = 0
        self.peaks: Counter[str] = Counter()
        self._bootstrap, self._folder = bootstrap, folder
        self._runs = itertools.count()
        self._running = {name: self._start(name) for name in WORKERS}
        self._stopping: list[Program] = []

    def _start(self, name: str) -> Program:
        topic, function, options = WORKERS[name]
        command = [*PEGEL, "work", f"dev.campaigns.addons.queues.handlers:{function}"]
        command += f"--topic {topic} --group {topic} --dead-letters failed {options}".split()
        variables = {
            FOLDER: str(self._folder),
            WORKER: f"{name}.{next(self._runs)}",
            "PEGEL_BOOTSTRAP": self._bootstrap,
        }
        return Program(command, self._folder / f"{name}.log", env=os.environ | variables)

    def supervise(self) -> None:
        """Raises AssertionError: a worker has ended that no job can end, or with an error."""
        for name, worker in self._running.items():
            if not worker.has_exited():
                with suppress(psutil.Error):
                    size = psutil.Process(worker.process.pid).memory_info().rss
                    self.peaks[name] = max(self.peaks[name], size)
                continue
            may_die = WORKERS[name].topic == "jobs" and name != "processes"
            code = worker.wait()
            assert code in ((0, -9) if may_die else ()), f"the worker {name} has exited with {code}"
            self.crashes += 1
            self._running[name] = self._start(name)

    def deploy(self) -> None:
        """Replace the workers of the short jobs; the old ones finish theirs beside the new ones."""
        for name, worker in self._running.items():
            if WORKERS[name].topic == "jobs":
                worker.process.terminate()
                self._stopping.append(worker)
                self._running[name] = self._start(name)

    def close(self) -> None:
        """Raises AssertionError: a worker did not stop as it should."""
        everybody = [*self._running.values(), *self._stopping]
        try:
            for worker in self._running.values():
                worker.process.terminate()
            # A signal ends a process that is still starting, and a job may kill one that stops.
            codes = {worker.wait() for worker in everybody}
            assert codes <= {0, -9, -15}, f"workers have exited with {codes}"
        finally:
            for worker in everybody:
                worker.kill()
