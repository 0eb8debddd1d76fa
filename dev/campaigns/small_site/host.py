"""A small disk and a memory limit that the kernel enforces. Both need root on Linux."""

from __future__ import annotations

import subprocess
import sys
import uuid
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from pegel.testing import LocalCluster
from pegel.testing.cluster import spawn

MB = 1_000_000


@contextmanager
def small_disk(home: Path, size: int) -> Iterator[Path]:
    """Mount an ext4 file system of ``size`` bytes, and yield its path."""
    image, path = home / "image", home / "disk"
    path.mkdir()
    with image.open("wb") as file:
        file.truncate(size)
    subprocess.run(["mkfs.ext4", "-q", image], check=True)
    subprocess.run(["mount", "-o", "loop", image, path], check=True)
    try:
        yield path
    finally:
        subprocess.run(["umount", "--lazy", path], check=True)


def lose_page_cache(home: Path) -> None:
    """Mount only what has reached the device of a ``small_disk``, whose users must have ended."""
    image, copy, path = home / "image", home / "copy", home / "disk"
    subprocess.run(["cp", "--sparse=always", image, copy], check=True)
    subprocess.run(["umount", "--lazy", path], check=True)
    copy.replace(image)
    subprocess.run(["mount", "-o", "loop", image, path], check=True)


@contextmanager
def memory_cap(size: int) -> Iterator[list[str]]:
    """Yield the start of a command that runs a program with ``size`` bytes, and without swap."""
    lines = Path("/proc/self/cgroup").read_text().splitlines()
    own = next((line.partition(":memory:")[2] for line in lines if ":memory:" in line), None)
    if own is None:  # cgroup v2, whose tree belongs to systemd
        yield ["systemd-run", "--scope", "-q", "-p", f"MemoryMax={size}", "-p", "MemorySwapMax=0"]
        return
    # Below this process's own group, so that the limits of that group still apply.
    group = Path(f"/sys/fs/cgroup/memory{own}/pegel-small-site-{uuid.uuid4()}")
    group.mkdir()
    try:
        (group / "memory.limit_in_bytes").write_text(str(size))
        (group / "memory.swappiness").write_text("0")
        yield ["sh", "-c", 'echo $$ > "$0" && exec "$@"', str(group / "cgroup.procs")]
    finally:
        group.rmdir()


def capped_cluster(caps: ExitStack, size: int) -> type[LocalCluster]:
    """Return a class of clusters whose nodes have ``size`` bytes each, until ``caps`` ends."""

    class CappedCluster(LocalCluster):
        def start(self) -> None:
            """Restart each node in a cgroup of its own, because it reads its limit at the start."""
            super().start()
            for node_id in self.nodes:
                self.terminate(node_id)
                self.restart(node_id)

        def _spawn_node(self, node_id: int, arguments: list[str]) -> subprocess.Popen[str]:
            capped = caps.enter_context(memory_cap(size))
            return spawn([*capped, sys.executable, "-m", "pegel", *arguments])

    return CappedCluster


def peak_memory(pid: int) -> int:
    """The most bytes that this process has had in memory."""
    return 1024 * int(Path(f"/proc/{pid}/status").read_text().partition("VmHWM:")[2].split()[0])
