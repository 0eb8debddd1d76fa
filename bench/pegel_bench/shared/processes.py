"""Memory and CPU time of processes, and starting them safely despite signals."""

from __future__ import annotations

import contextlib
import signal
import subprocess
import sys
import threading
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path

# Signals that end a process by default, and after which a handler can go on, unlike SIGSEGV.
_OTHER_ENDINGS = (
    "HUP", "QUIT", "USR1", "USR2", "ALRM", "VTALRM", "PROF", "XCPU", "PWR", "POLL", "STKFLT",
    "ABRT", "SYS", "TRAP",
)  # fmt: skip


def resident_mb(pid: int) -> float:
    """Resident memory; nan if the system does not provide it."""
    with contextlib.suppress(OSError, ValueError):
        if sys.platform != "linux":
            return int(run_to_end(["ps", "-o", "rss=", "-p", str(pid)]).stdout) / 1024
        for line in Path(f"/proc/{pid}/status").read_text().splitlines():
            if line.startswith("VmRSS:"):
                return int(line.split()[1]) / 1024
    return float("nan")


def cpu_seconds(pid: int) -> float:
    """User and system time of all threads so far, as counted by the scheduler; nan if unknown.

    ``stat`` has a resolution of 10 ms; ``schedstat`` counts nanoseconds, but per thread.
    """
    total = 0
    try:
        for task in Path(f"/proc/{pid}/task").iterdir():
            with contextlib.suppress(OSError):
                total += int((task / "schedstat").read_text().split()[0])
    except OSError:
        return float("nan")
    return total / 1e9


def total_cpu_seconds(pids: Iterable[int]) -> float:
    """The sum over several processes."""
    return sum(map(cpu_seconds, pids))


class ThreadMeter:
    """Measures the processor time of some processes, with a JVM's compiler threads apart."""

    def __init__(self, pids: Iterable[int]) -> None:
        self._folders = [Path(f"/proc/{pid}/task") for pid in pids]
        self._seconds_by_thread: dict[str, float] = {}
        self.lap()

    @staticmethod
    def is_supported() -> bool:
        """Whether the system reports each thread's time, as most Linux kernels do."""
        return Path("/proc/self/schedstat").exists()

    def lap(self) -> tuple[float, float]:
        """The seconds of the compilers, and of all other threads, since the previous call."""
        compiling = other = 0.0
        for task in (task for folder in self._folders for task in folder.glob("*")):
            with contextlib.suppress(OSError):  # the thread has ended
                seconds = int((task / "schedstat").read_text().split()[0]) / 1e9
                used = seconds - self._seconds_by_thread.get(task.name, 0.0)
                self._seconds_by_thread[task.name] = seconds
                if (task / "comm").read_text().startswith(("C1 Compiler", "C2 Compiler")):
                    compiling += used
                else:
                    other += used
        return compiling, other


def ending_signals() -> list[int]:
    """The signals that end a run. Those that are ignored, as under nohup, stay ignored."""
    others = [number for name in _OTHER_ENDINGS if (number := getattr(signal, f"SIG{name}", 0))]
    if sys.platform == "linux":
        others += range(signal.SIGRTMIN, signal.SIGRTMAX + 1)
    heeded = [number for number in others if signal.getsignal(number) not in (signal.SIG_IGN, None)]
    return [signal.SIGINT, signal.SIGTERM, *heeded]


@contextlib.contextmanager
def signals_held() -> Iterator[None]:
    """Defer the ``ending_signals`` until the end of the block.

    Otherwise a handler's exception could come when a process is running but not yet recorded, and
    the process would outlive us. Masking signals in the thread is not an option: the child would
    inherit the mask.
    """
    if threading.current_thread() is not threading.main_thread():  # handlers run only there
        yield
        return
    came: list[int] = []
    numbers = ending_signals()
    before = {n: signal.signal(n, lambda number, _: came.append(number)) for n in numbers}
    try:
        yield
    finally:
        for number, handler in before.items():
            signal.signal(number, handler)
        for each in dict.fromkeys(came):
            signal.raise_signal(each)


def run_to_end(
    command: Sequence[str], cwd: str | Path | None = None
) -> subprocess.CompletedProcess[str]:
    """Run a program, and return its output and exit code; an interrupt leaves no process behind.

    ``subprocess.run`` would also kill it, but not wait until it has exited.
    """
    process: subprocess.Popen[str] | None = None
    try:
        with signals_held():
            process = subprocess.Popen(
                command, cwd=cwd, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True
            )
        out, err = process.communicate()
    except BaseException:
        if process is not None:
            process.kill()
            process.wait()
        raise
    return subprocess.CompletedProcess(command, process.returncode, out, err)
