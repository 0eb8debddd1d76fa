"""Runs a campaign: starts its programs, kills and pauses them, and prints the verdict."""

from __future__ import annotations

import os
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time
from collections import Counter
from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path
from random import Random
from typing import Any, Generic, NamedTuple, Self, TypeVar
from urllib.request import ProxyHandler, Request, build_opener

from dev.support import background
from dev.support.command import Interruptible
from pegel.runtime.processes.tether import Tether
from pegel.testing import ClusterError, LocalCluster
from pegel.text.plurals import counted
from pegel_bench.shared.processes import signals_held
from pegel_bench.systems import waiting

V = TypeVar("V")

ROOT = Path(__file__).resolve().parents[2]
PEGEL = [sys.executable, "-m", "pegel"]
TIMEOUT = background.TIMEOUT
_STOP_TIMEOUT = 30.0
_FINDINGS_SHOWN = 20
_began = time.monotonic()

until = partial(waiting.until, pause=0.1, timeout=TIMEOUT)


def say(text: str) -> None:
    print(f"{time.monotonic() - _began:6.1f} s  {text}", flush=True)


def conduct(campaign: Callable[[Path], Sequence[str]]) -> int:
    """Run a campaign with a new folder for its logs, and print what it has found to be wrong.

    Returns the exit code. A ClusterError counts as a finding. The logs stay after a failure.
    """
    folder = Path(tempfile.mkdtemp(prefix="pegel-campaign-"))
    findings: Sequence[str] = ()
    try:
        with Interruptible() as work:
            findings = campaign(folder)
        if not findings:
            shutil.rmtree(folder)
    except ClusterError as error:
        findings = [str(error)]
    finally:
        if any(folder.glob("*")):
            say(f"the logs are in {folder}")
        else:
            shutil.rmtree(folder, ignore_errors=True)
    for finding in findings[:_FINDINGS_SHOWN]:
        say(f"WRONG: {finding}")
    if findings:
        say(f"failed, with {counted(len(findings), 'finding')}")
    else:
        say("interrupted, without a verdict" if work.interrupted else "passed")
    return work.exit_code(findings)


def http_request(url: str, body: bytes | None = None) -> bytes:
    """GET, or POST a JSON ``body``. Raises OSError, also for a status that is an error."""
    request = Request(url, body, {"content-type": "application/json"})
    with build_opener(ProxyHandler({})).open(request, timeout=60) as response:
        return bytes(response.read())


# -- processes


class Program:
    """A running process, which can be started again and does not outlive this one.

    Its output goes to ``log``, and ``options`` are those of ``Popen``. The end of a ``with`` block
    stops it with the signal ``stop_with``.
    """

    def __init__(
        self,
        command: Sequence[str],
        log: Path,
        *,
        stop_with: signal.Signals = signal.SIGKILL,
        **options: Any,
    ) -> None:
        self.log = log
        self._command, self._stop_with = command, stop_with
        self._options = {"cwd": ROOT, "stdin": subprocess.DEVNULL, **options}
        self.start()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.process.send_signal(self._stop_with)
        try:
            self.wait(_STOP_TIMEOUT)
        except subprocess.TimeoutExpired:
            os.killpg(self.process.pid, signal.SIGKILL)
            self.wait()

    def __str__(self) -> str:
        return self.log.stem

    def start(self) -> None:
        with signals_held(), self.log.open("ab") as log:
            self.process = subprocess.Popen(
                self._command, stdout=log, stderr=log, start_new_session=True, **self._options
            )
            self._tether = Tether(self.process.pid, group=True)

    def wait(self, timeout: float = TIMEOUT) -> int:
        """Return the exit code. Raises TimeoutExpired."""
        code = self.process.wait(timeout)
        self._tether.cut()
        if self.process.stdin is not None:
            self.process.stdin.close()
        return code

    def kill(self) -> None:
        self.process.kill()
        self.wait()

    def restart(self) -> None:
        """Kill the process if it still runs, and start another."""
        self.kill()
        self.start()

    def pause(self) -> None:
        self.process.send_signal(signal.SIGSTOP)

    def resume(self) -> None:
        self.process.send_signal(signal.SIGCONT)

    def has_exited(self) -> bool:
        return self.process.poll() is not None

    def check_running(self) -> None:
        """Raises ClusterError with the end of the output if the process has exited."""
        if self.has_exited():
            code = self.process.returncode
            raise ClusterError(f"{self} has exited with {code}:\n{self.output()[-4000:]}")

    def output(self) -> str:
        """Everything that the program has printed, in all its runs."""
        return self.log.read_text(errors="replace")


def bring_back(cluster: LocalCluster, node_id: int) -> None:
    """Restart a node, and wait until the next one may be killed."""
    cluster.restart(node_id)
    page = f"http://{cluster.nodes[node_id].http}/readyz?replicas=in-sync"
    until(lambda: http_request(page), f"broker {node_id} is in sync")


# -- faults


class Fault(NamedTuple, Generic[V]):
    """One kind of fault of a node or a program; ``duration`` draws its seconds."""

    name: str
    begin: Callable[[V], object]
    end: Callable[[V], object]
    duration: Callable[[], float]

    def strike(self, victim: V) -> None:
        say(f"{self.name} {victim}")
        self.begin(victim)
        time.sleep(self.duration())
        self.end(victim)


def disturb(
    faults: Sequence[Fault[V]],
    choose_victim: Callable[[], V],
    seconds: float,
    rng: Random,
    *,
    calm: float,
    overlap: bool = False,
    stopped: threading.Event | None = None,
) -> Counter[str]:
    """Cause random faults for ``seconds``, and at least one; return how many of each kind.

    All faults have ended on return.

    Args:
        calm: the mean seconds between two faults.
        overlap: the next victim does not wait until the last one has recovered.
        stopped: ends the faults early.
    """
    stopped = stopped or threading.Event()
    counts: Counter[str] = Counter()
    lasting: dict[V, tuple[float, Fault[V]]] = {}  # with the time at which each ends

    def end_faults(*, wait: bool) -> None:
        for victim, (due, fault) in sorted(lasting.items(), key=lambda item: item[1][0]):
            if wait or due <= time.monotonic():
                stopped.wait(due - time.monotonic())
                fault.end(victim)
                del lasting[victim]

    ends = time.monotonic() + seconds
    while (not counts or time.monotonic() < ends) and not stopped.wait(rng.uniform(0, 2 * calm)):
        victim, fault = choose_victim(), rng.choice(faults)
        if victim not in lasting:
            say(f"{fault.name} {victim}")
            fault.begin(victim)
            counts[fault.name] += 1
            lasting[victim] = time.monotonic() + fault.duration(), fault
        end_faults(wait=not overlap)
    end_faults(wait=True)
    say("faults: " + ", ".join(f"{name} ({count})" for name, count in sorted(counts.items())))
    return counts
