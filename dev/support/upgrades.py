"""Clusters whose nodes run different releases, taken from this repository's history."""

from __future__ import annotations

import asyncio
import json
import os
import selectors
import signal
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path

import pytest

from dev.support.load import PATIENCE, Load
from dev.support.tiers import marked
from pegel.runtime.networks.free_ports import Ports
from pegel_bench.chaos.releases import LATEST, PACKAGES, RECENT, SERVER, Release, missing

ROOT = Path(__file__).parents[2]
# For ``parametrize``. CI takes the oldest and the newest, so a release makes it no longer.
RECENT_CASES = marked(RECENT, pytest.mark.nightly, except_for=[RECENT[0], LATEST])


def sources_of(release: str, folder: Path) -> Path:
    """Unpacks the packages of this commit into ``folder``, and returns that folder."""
    if reason := missing(release):
        pytest.skip(reason)
    assert not folder.exists(), "an existing folder would be taken for the unpacked release"
    Release(release, folder)
    return folder


class Nodes:
    """The brokers 1, 2 and 3, each with one of the releases.

    They are the controllers too, unless ``controllers`` names three other nodes.
    """

    def __init__(self, folder: Path, ports: Ports, controllers: Sequence[int] = (1, 2, 3)) -> None:
        self.folder = folder
        found = ports.find(6)
        self.clients = dict(enumerate(found[:3], 1))
        voters = zip(controllers, found[3:], strict=True)
        self.controllers = ",".join(f"{n}@127.0.0.1:{port}" for n, port in voters)
        self._roles = {"broker": self.clients, "controller": controllers}
        self.running: dict[int, subprocess.Popen[str]] = {}

    @property
    def bootstrap(self) -> str:
        return ",".join(f"127.0.0.1:{port}" for port in self.clients.values())

    def start(self, n: int, sources: Path, *options: str) -> None:
        paths = os.pathsep.join(str(sources / package) for package in PACKAGES)
        command = [
            sys.executable,
            "-c",
            SERVER,
            "--node-id",
            str(n),
            "--data-dir",
            str(self.folder / str(n)),
            *(("--listen", f"127.0.0.1:{self.clients[n]}") if n in self.clients else ()),
            "--roles",
            ",".join(role for role, ids in self._roles.items() if n in ids),
            "--controllers",
            self.controllers,
            "--json",
            "--until-eof",
            "--log-file",
            str(self.folder / f"{n}.log"),
            *options,
        ]
        self.running[n] = subprocess.Popen(
            command,
            executable=sys.executable,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
            env=os.environ | {"PYTHONPATH": paths},
        )

    def start_all(self, sources: Path, *options: str) -> None:
        """Starts the brokers, and waits until they serve."""
        for n in self.clients:
            self.start(n, sources, *options)
        for n in self.clients:
            self.ready(n)

    def ready(self, n: int) -> None:
        """Waits until the node serves. Has its own deadline, as nothing can cancel a thread."""
        output = self.running[n].stdout
        assert output is not None
        with selectors.DefaultSelector() as selector:
            selector.register(output, selectors.EVENT_READ)
            line = output.readline() if selector.select(PATIENCE) else ""
        assert line, f"node {n} is not ready\n{self._last_words()}"
        assert json.loads(line)["id"] == n

    def _last_words(self) -> str:
        """The exit status and the end of the log of all nodes, as one may wait for the others."""
        reports = []
        for n, process in self.running.items():
            log = self.folder / f"{n}.log"
            end = log.read_text()[-2000:] if log.exists() else "no log"
            reports.append(f"node {n}, exit status {process.poll()}: {end}")
        return "\n".join(reports)

    def pause(self, n: int) -> None:
        self.running[n].send_signal(signal.SIGSTOP)

    def resume(self, n: int) -> None:
        self.running[n].send_signal(signal.SIGCONT)

    def stop(self, n: int) -> None:
        process = self.running.pop(n)
        process.send_signal(signal.SIGCONT)
        process.terminate()
        process.communicate(timeout=PATIENCE)

    def close(self) -> None:
        for n in list(self.running):
            self.stop(n)


async def roll(nodes: Nodes, sources: Path, load: Load) -> None:
    """Upgrades one node after another, while clients write."""
    for n in nodes.clients:
        await asyncio.to_thread(nodes.stop, n)
        nodes.start(n, sources)
        await asyncio.to_thread(nodes.ready, n)
        await load.more(100)
