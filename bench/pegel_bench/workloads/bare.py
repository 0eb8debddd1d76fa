"""The minimum cost of replication: moving bytes to three files and doing nothing else."""

from __future__ import annotations

import contextlib
import random
import subprocess
from collections.abc import Iterator, Sequence

from pegel.errors import PegelError
from pegel.runtime.processes.own_programs import module_command
from pegel_bench.load.bare import connect
from pegel_bench.shared.processes import signals_held

FOLLOWERS = 2
# Total bytes written by each replica; with small requests, the run ends earlier.
_BYTES, _MOST = 300_000_000, 10_000
_WAIT = 60.0


def bare(size: int, folder: str, count: int | None = None) -> tuple[float, float]:
    """Microseconds of processor time per request of ``size`` bytes: the leader's, the followers'.

    Requests are sent one at a time, through three processes with a file each in ``folder``.

    Raises:
        PegelError: one of them ended early.
    """
    count = count or max(100, min(_MOST, _BYTES // size))
    running: list[subprocess.Popen[str]] = []
    with contextlib.ExitStack() as stack:
        ports: list[int] = []
        for _ in range(FOLLOWERS):
            process = stack.enter_context(_replica(size, count, folder, []))
            running.append(process)
            ports.append(int(_line(process)))
        leader = stack.enter_context(_replica(size, count, folder, ports))
        with connect(int(_line(leader))) as link:
            link.settimeout(_WAIT)
            request = random.Random(0).randbytes(size)
            for _ in range(count):
                link.sendall(request)
                if not link.recv(1):
                    break
            spent = [float(_line(process)) * 1e6 / count for process in (leader, *running)]
    return spent[0], sum(spent[1:])


@contextlib.contextmanager
def _replica(
    size: int, count: int, folder: str, ports: Sequence[int]
) -> Iterator[subprocess.Popen[str]]:
    arguments = map(str, (size, count, folder, *ports))
    with signals_held():
        process = subprocess.Popen(
            module_command("pegel_bench.load.bare", *arguments),
            stdout=subprocess.PIPE,
            text=True,
            start_new_session=True,
        )
    try:
        yield process
    finally:
        process.kill()
        process.communicate()


def _line(process: subprocess.Popen[str]) -> str:
    assert process.stdout is not None
    line = process.stdout.readline()
    if not line:
        raise PegelError("a process of the baseline without Pegel ended early")
    return line
