"""``--costs``: where brokers spend processor time, and how many system calls a request takes.

Each case is run once more under ``perf record`` and once more under ``strace -c``, both attached to
all brokers. Tracing slows a broker down, so neither run counts as a measurement.
"""

from __future__ import annotations

import contextlib
import re
import shutil
import signal
import subprocess
import tempfile
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from pegel.errors import PegelError
from pegel_bench.load.spec import LoadResult
from pegel_bench.shared.errors import WrongOptionError
from pegel_bench.shared.processes import run_to_end

# Not a round number, so that sampling does not coincide with timers.
_SAMPLES_PER_SECOND = 997
# They do not reliably report when they are attached; the load takes longer to start anyway.
_ATTACH_SECONDS = 0.5
# Signals that make them write their files, each with the seconds to wait before the next. A process
# that was started with SIGINT ignored (in a shell's background) needs the later ones.
_ENDS = ((signal.SIGINT, 10.0), (signal.SIGTERM, 10.0), (signal.SIGKILL, 10.0))
# System calls that are rarer than this per request are omitted.
RARE = 0.05

# In a virtual machine without a hardware counter, samples are attributed to the end of a section
# with interrupts disabled, which is usually a wake-up or a context switch.
_SCHEDULING = re.compile(
    r"sched|switch|futex|wake|_raw_spin|idle|rcu|ttwu|epoll|ep_poll|hrtimer|select_task|rq_|clock"
    r"|update_curr|enqueue|dequeue|plist|timer|cpuacct|load_avg|prepare_task"
)
_KERNEL = (
    ("copies", re.compile(r"copy_(user|from|to|folio|page)|_copy_|memcpy|rep_movs|csum_partial")),
    ("zeroing", re.compile(r"clear_page|clear_user|memset|zero_user")),
    ("scheduling", _SCHEDULING),
    ("sockets", re.compile(
        r"tcp|skb|sock|inet|^ip_|_ip_|net|__dev|loopback|nf_|xmit|napi|qdisc|release_sock|fib")),
    ("files", re.compile(
        r"ext4|xfs|btrfs|shmem|filemap|folio|writepages|vfs_|generic_perform|jbd2|iomap|balance_d"
        r"|page_cache|xas_|find_get|inode|block|fdget|iov_iter")),
)  # fmt: skip
KINDS = (
    "runtime", "libraries", "checksums", "copies", "zeroing", "scheduling", "sockets", "files",
    "other kernel",
)  # fmt: skip


@dataclass(slots=True)
class Costs:
    """Costs of one case on one target. Shares are of the brokers' processor time and add up to 1.

    ``calls``: system calls of all brokers per request. Either is empty if its tool is missing.
    """

    shares: dict[str, float] = field(default_factory=dict)
    calls: dict[str, float] = field(default_factory=dict)


def check() -> None:
    """Raises PegelError if neither tool is installed."""
    if shutil.which("perf") is None and shutil.which("strace") is None:
        raise WrongOptionError("--costs needs perf or strace: install one of them")


def observe(load: Callable[[], LoadResult], pids: Sequence[int]) -> Costs:
    """Run ``load`` under each installed tool. Raises PegelError: the tool may not attach."""
    found = Costs()
    with tempfile.TemporaryDirectory() as folder:
        if shutil.which("perf") is not None:
            data = Path(folder) / "perf.data"
            command = ["perf", "record", "-q", "-F", str(_SAMPLES_PER_SECOND), "-o", str(data)]
            with _attached([*command, "-p", ",".join(map(str, pids))]):
                load()
            found.shares = shares(
                _output(
                    [
                        "perf",
                        "report",
                        "-i",
                        str(data),
                        "--no-children",
                        "-g",
                        "none",
                        "--stdio",
                        "--sort",
                        "dso,sym",
                        "-t",
                        ";",
                    ]
                )
            )
        if shutil.which("strace") is not None:
            table = Path(folder) / "strace.txt"
            attach = [part for pid in pids for part in ("-p", str(pid))]
            with _attached(["strace", "-f", "-c", "-o", str(table), *attach]):
                result = load()
            if result.requests:
                found.calls = {
                    name: calls / result.requests
                    for name, calls in system_calls(table.read_text()).items()
                    if calls / result.requests >= RARE
                }
    return found


@contextlib.contextmanager
def _attached(command: Sequence[str]) -> Iterator[None]:
    """Run the tool for the duration of the block; afterwards, its file is complete."""
    with tempfile.TemporaryFile() as said:
        tracer = subprocess.Popen(command, stdout=said, stderr=said)
        try:
            with contextlib.suppress(subprocess.TimeoutExpired):
                tracer.wait(_ATTACH_SECONDS)
            if tracer.poll() is None:
                yield
        finally:
            early = tracer.poll() is not None
            _end(tracer)
        if early:
            said.seek(0)
            words = said.read().decode(errors="replace").strip().splitlines()
            raise PegelError(
                f"{command[0]} exited immediately: {words[-1] if words else 'no reason'}"
            )


def _end(tracer: subprocess.Popen[bytes]) -> None:
    """Make it write its file, and wait."""
    for number, seconds in _ENDS:
        if tracer.poll() is None:
            tracer.send_signal(number)
            with contextlib.suppress(subprocess.TimeoutExpired):
                tracer.wait(seconds)


def _output(command: Sequence[str]) -> str:
    done = run_to_end(command)
    if done.returncode:
        raise PegelError(f"{command[0]} {command[1]} failed: {done.stderr.strip()[-200:]}")
    return done.stdout


def kind_of(dso: str, symbol: str) -> str:
    """One of ``KINDS``: the work that a sample in this function of this object belongs to."""
    if "kernel" in dso or dso.startswith("[guest"):
        return next((kind for kind, known in _KERNEL if known.search(symbol)), "other kernel")
    if dso.startswith("["):  # [vdso], or compiled code of a JVM
        return "libraries" if "unknown" in dso else "runtime"
    if "crc32c" in dso or "crc32" in symbol.lower():
        return "checksums"
    if "memset" in symbol:
        return "zeroing"
    if "memmove" in symbol or "memcpy" in symbol:
        return "copies"
    if re.search(r"libpython|python3|libjvm|perf-\d+\.map|java|\.jsa", dso):
        return "runtime"
    return "libraries"


def shares(report: str) -> dict[str, float]:
    """From ``perf report --sort dso,sym -t ;``: kind → share; kinds without samples are absent."""
    found: Counter[str] = Counter()
    for line in report.splitlines():
        fields = [part.strip() for part in line.split(";")]
        fields = [part for part in fields if part]
        if len(fields) < 3 or not fields[0].endswith("%"):
            continue
        symbol = fields[2].split("]", 1)[-1].strip()
        found[kind_of(fields[1], symbol)] += float(fields[0][:-1])  # type: ignore[assignment]
    total = sum(found.values())
    return {kind: found[kind] / total for kind in KINDS if found[kind]} if total else {}


def system_calls(table: str) -> dict[str, int]:
    """From ``strace -c``: name → calls, the most frequent first."""
    found: Counter[str] = Counter()
    for line in table.splitlines():
        fields = line.split()
        if len(fields) >= 5 and fields[3].isdigit() and fields[-1] != "total":
            found[fields[-1]] += int(fields[3])
    return dict(found.most_common())
