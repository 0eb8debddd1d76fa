"""Three nodes of one release on one disk, with a clock, a boot id and a memory limit to change."""

from __future__ import annotations

import signal
import sys
import uuid
from contextlib import ExitStack, closing
from functools import partial
from pathlib import Path

from dev.campaigns.runner import Program, http_request, until
from dev.campaigns.small_site.host import lose_page_cache, memory_cap, small_disk
from pegel.runtime.free_ports import Ports
from pegel_bench.chaos.releases import SERVER, Release

NODES = (1, 2, 3)
_DISK_BYTES = 2 << 30
_SETTINGS = {
    "log.flush.interval.messages": 1,
    # These two only make the day shorter.
    "log.retention.check.interval.ms": 1000,
    "offsets.topic.num.partitions": 3,
}
# Runs before the server, in any release. The first argument is the file with the clock's offset.
_SET_CLOCK = """
import mmap, os, sys, time
ahead, real = mmap.mmap(os.open(sys.argv.pop(1), os.O_RDWR), 8), time.time_ns
time.time_ns = lambda: real() + 10**9 * int.from_bytes(ahead[:], "little")
"""
_WITH_BOOT_ID = 'mount --bind "$0" /proc/sys/kernel/random/boot_id && exec "$@"'


class Site:
    """``release`` is None for today's source. ``stack`` ends the nodes and removes their disk."""

    def __init__(self, folder: Path, release: Release | None, stack: ExitStack) -> None:
        self._folder, self._stack = folder, stack
        self._environment = None if release is None else release.environment()
        stack.callback((folder / "image").unlink, missing_ok=True)
        self._disk = stack.enter_context(small_disk(folder, _DISK_BYTES))
        ports = stack.enter_context(closing(Ports()))
        self._client, self._controller, self._http = (
            {n: f"127.0.0.1:{port}" for n, port in zip(NODES, ports.find(len(NODES)), strict=True)}
            for _ in range(3)
        )
        self.bootstrap = ",".join(self._client.values())
        self.nodes: dict[int, Program] = {}
        self.clock, self._boot_id = folder / "clock", folder / "boot_id"
        self.clock.write_bytes(bytes(8))
        self._boot_id.write_text(f"{uuid.uuid4()}\n")

    def start(self, *nodes: int, memory: int | None = None) -> None:
        """Start nodes, each with at most ``memory`` bytes, and wait until they are in sync."""
        voters = ",".join(f"{n}@{address}" for n, address in self._controller.items())
        for n in nodes:
            command = [
                *(() if memory is None else self._stack.enter_context(memory_cap(memory))),
                *("unshare", "--mount", "sh", "-c", _WITH_BOOT_ID, str(self._boot_id)),
                *(sys.executable, "-c", _SET_CLOCK + SERVER, str(self.clock)),
                *(f"--node-id={n}", f"--data-dir={self._disk}/node-{n}", f"--controllers={voters}"),
                *(f"--listen={self._client[n]}", f"--http={self._http[n]}"),
                *(f"--set={name}={value}" for name, value in _SETTINGS.items()),
            ]
            program = Program(command, self._folder / f"node-{n}.log", env=self._environment)
            self.nodes[n] = self._stack.enter_context(program)
        for n in nodes:
            until(partial(self._is_in_sync, n), f"node {n} is in sync")

    def _is_in_sync(self, node: int) -> bytes:
        self.nodes[node].check_running()
        return http_request(f"http://{self._http[node]}/readyz?replicas=in-sync")

    def stop(self, *nodes: int, how: signal.Signals = signal.SIGTERM) -> None:
        for n in nodes:
            self.nodes[n].process.send_signal(how)
        for n in nodes:
            self.nodes[n].wait()

    def advance_clock(self, seconds: int) -> None:
        ahead = int.from_bytes(self.clock.read_bytes(), "little") + seconds
        with self.clock.open("r+b") as file:  # The nodes have mapped it, so it must not shrink.
            file.write(ahead.to_bytes(8, "little"))

    def lose_power(self) -> None:
        for node in self.nodes.values():  # No node may see another one die.
            node.pause()
        self.stop(*NODES, how=signal.SIGKILL)
        lose_page_cache(self._folder)
        self._boot_id.write_text(f"{uuid.uuid4()}\n")
