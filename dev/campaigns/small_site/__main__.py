"""Write ten times a small disk through one node with default settings and a memory limit.

Meanwhile, slow producers hold incomplete requests, and other clients send requests that are
refused. For refused logins and rights, the node has a second listener with SASL, and an authorizer.
The node has to stay up, never call its disk full, and keep the newest records. Needs root on Linux.
"""

from __future__ import annotations

import argparse
import asyncio
import os
import subprocess
import sys
import tempfile
import time
from collections import Counter
from pathlib import Path

import pegel
from dev.campaigns.small_site import access, refusals
from dev.campaigns.small_site.host import memory_cap, peak_memory, small_disk
from dev.support.command import count
from pegel.protocol.errors import ErrorCode
from pegel.runtime.networks.free_ports import Ports

MB = 1_000_000
TOPIC = "readings"
RECORD_BYTES, RECORDS_AT_ONCE = 50_000, 200
SLOW_PRODUCERS = 250


def _value(offset: int) -> bytes:
    return (b"%d" % offset).ljust(RECORD_BYTES)


class Clients:
    """``counts`` says what the clients have done, and ``failures`` what went wrong."""

    def __init__(self, port: int, sasl_port: int, retained_bytes: int, total_bytes: int) -> None:
        self._port = port
        self._sasl_port = sasl_port
        self._retained_bytes = retained_bytes
        self._total_bytes = total_bytes
        self._written = 0
        self.counts: Counter[str] = Counter()
        self.failures: set[str] = set()

    @property
    def _is_writing(self) -> bool:
        return self._written * RECORD_BYTES < self._total_bytes

    async def run(self) -> None:
        async with pegel.AsyncClient(f"127.0.0.1:{self._port}") as client:
            topics = refusals.TOPICS | {TOPIC: {"retention.bytes": self._retained_bytes}}
            for name, config in topics.items():
                await client.create_topic(name, partitions=1, config=config)
            await client.send(refusals.PLAIN, b"waits for the leader")
            await refusals.send(self._port, refusals.first_request())
            await access.prepare(client)
            await access.use_up_quota(self._sasl_port)
            async with asyncio.TaskGroup() as tasks:
                for name, refusal in refusals.refusals(bomb_bytes=150 * MB).items():
                    tasks.create_task(self._be_refused(self._port, name, refusal))
                for name, refusal in access.refusals().items():
                    tasks.create_task(self._be_refused(self._sasl_port, name, refusal))
                tasks.create_task(self._be_slow())
                tasks.create_task(self._write(client))
            await self._read(client)

    async def _write(self, client: pegel.AsyncClient) -> None:
        while self._is_writing:
            offsets = range(self._written, self._written + RECORDS_AT_ONCE)
            await client.send_many(TOPIC, map(_value, offsets), partition=0)
            self._written = offsets.stop
            if self._written * RECORD_BYTES % (500 * MB) == 0:
                print(f"{self._written * RECORD_BYTES // MB:,} MB are written", flush=True)
        self.counts["MB written"] = self._written * RECORD_BYTES // MB

    async def _be_refused(self, port: int, name: str, refusal: refusals.Refusal) -> None:
        while self._is_writing:
            error = await refusal.send(port)
            if error == refusal.error:
                self.counts[f"refused: {name}"] += 1
            elif error is ErrorCode.REQUEST_TIMED_OUT:
                self.counts["refused: a queue is full"] += 1
            else:
                self.failures.add(f"{name}: {error!r} instead of {refusal.error!r}")
            await asyncio.sleep(0.5)
        if not self.counts[f"refused: {name}"]:
            self.failures.add(f"{name}: no request was refused for this reason")

    async def _be_slow(self) -> None:
        frame = refusals.request(refusals.batch(MB))
        while self._is_writing:
            sending = (refusals.send(self._port, frame, pause=2.0) for _ in range(SLOW_PRODUCERS))
            for error in await asyncio.gather(*sending):
                if error not in (ErrorCode.NONE, ErrorCode.REQUEST_TIMED_OUT):
                    self.failures.add(f"a slow producer got {error!r}")
                self.counts["slow requests told to retry" if error else "slow requests"] += 1
            await asyncio.sleep(10.0)

    async def _read(self, client: pegel.AsyncClient) -> None:
        offsets: list[int] = []
        async with client.consumer(TOPIC, offset_reset="earliest") as consumer:
            while (batch := await consumer.next_batch(timeout=10.0)) is not None:
                offsets += batch.offsets
                if list(batch.values) != list(map(_value, batch.offsets)):
                    self.failures.add("records differ from those that were written")
        self.counts["MB read back"] = len(offsets) * RECORD_BYTES // MB
        kept = self._retained_bytes // (RECORD_BYTES + 100)  # with the headers
        if offsets[-kept:] != list(range(self._written - kept, self._written)):
            self.failures.add("records within retention.bytes are missing")


def run(home: Path, disk_bytes: int, memory_bytes: int, times: int) -> set[str]:
    """Returns what went wrong."""
    ports, log = Ports(), home / "node.log"
    port, sasl_port, controller_port = ports.find(3)
    clients = Clients(port, sasl_port, disk_bytes // 4, times * disk_bytes)
    with small_disk(home, disk_bytes) as disk, memory_cap(memory_bytes) as capped:
        command = [
            *(*capped, sys.executable, "-m", "pegel", "server", "--json", "--until-eof"),
            *("--node-id", "1", "--data-dir", str(disk / "data"), "--log-file", str(log)),
            *("--listen", f"PLAINTEXT://127.0.0.1:{port},SASL_PLAINTEXT://127.0.0.1:{sasl_port}"),
            *("--controllers", f"1@127.0.0.1:{controller_port}"),
            *(f"--set={name}={value}" for name, value in access.SETTINGS.items()),
        ]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as node:
            assert node.stdout is not None
            if not node.stdout.readline():
                return {"the node has not started"}
            began = time.monotonic()
            try:
                asyncio.run(clients.run())
            except* (OSError, pegel.PegelError) as errors:
                clients.failures.add(f"a client failed: {errors.exceptions[0]!r}")
            clients.counts["seconds"] = round(time.monotonic() - began)
            if node.poll() is None:
                clients.counts["MB of memory at most"] = peak_memory(node.pid) // MB
            else:
                clients.failures.add(f"the node has ended with status {node.returncode}")
    for name, number in sorted(clients.counts.items()):
        print(f"{number:8,} {name}")
    return clients.failures | {line for line in log.read_text().splitlines() if " ERROR " in line}


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--disk", type=count, default=1000, help="size of the disk, in MB")
    parser.add_argument("--memory", type=count, default=256, help="memory limit, in MB")
    parser.add_argument("--times", type=count, default=10, help="how many disks to write")
    options = parser.parse_args()
    if sys.platform != "linux" or os.geteuid():
        parser.error("run this as root on Linux: it mounts a disk and creates a cgroup")
    with tempfile.TemporaryDirectory(prefix="small-site-") as home:
        failures = run(Path(home), options.disk * MB, options.memory * MB, options.times)
    print("\n".join(f"FAILED: {failure}" for failure in sorted(failures)) or "passed")
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main())
