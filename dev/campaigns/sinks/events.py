"""Takes sinks through rebalances, a locked database, signals and the loss of a broker."""

from __future__ import annotations

import os
import signal
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from functools import partial
from pathlib import Path

import pegel
from dev.campaigns.runner import TIMEOUT, Program, say, until
from dev.campaigns.sinks import loops
from dev.campaigns.sinks.table import PARTITIONS, TOPIC, Table, Tally, locked, tally
from dev.support.load import Pace, ThreadedLoad, numbered
from dev.support.manual import examples
from pegel.testing import ClusterError, LocalCluster

# A killed member is missed after 6 s instead of 45 s.
_SHORT_SESSIONS = {
    "group.consumer.min.session.timeout.ms": "6000",
    "group.consumer.session.timeout.ms": "6000",
    "group.consumer.min.heartbeat.interval.ms": "1000",
    "group.consumer.heartbeat.interval.ms": "1000",
}
# Longer than the 5 s between confluent-kafka's automatic commits, and than the recipe's patience.
_LOCKED_SECONDS = 6.0
_PACE = Pace(burst=3, pause=0.05, in_flight=3)


class _Scene:
    """One group of two sinks, and a steady writer."""

    def __init__(self, cluster: LocalCluster, client: pegel.Client, group: str, path: Path) -> None:
        self._cluster, self._client, self._group, self._path = cluster, client, group, path

    def play(self, start: Callable[[Path], Program], *, with_failing_store: bool) -> Tally:
        self._client.create_topic(TOPIC, partitions=PARTITIONS, replication=3)
        with ExitStack() as running:
            with ThreadedLoad(self._cluster.bootstrap, TOPIC, PARTITIONS, pace=_PACE) as load:
                first = running.enter_context(start(self._path.with_suffix(".1.log")))
                self._settle(first)
                with locked(self._path):  # the first member has rows that it cannot store
                    second = running.enter_context(start(self._path.with_suffix(".2.log")))
                    time.sleep(_LOCKED_SECONDS)
                self._settle(first, second)
                self._restart(first, signal.SIGTERM, code=0, beside=second)
                self._cluster.kill(self._client.admin.describe_group(self._group).coordinator)
                self._settle(first, second)
                if with_failing_store:
                    self._restart(first, signal.SIGUSR1, code=1, beside=second)
                second.kill()
                self._settle(first)
            self._settle(first)
        written = [numbered(p, n) for p, count in enumerate(load.sent) for n in range(count)]
        return tally(self._path, written)

    def _restart(self, sink: Program, number: int, *, code: int, beside: Program) -> None:
        sink.process.send_signal(number)
        if sink.wait() != code:
            raise ClusterError(f"{sink} did not exit with {code}:\n{sink.output()[-4000:]}")
        sink.start()
        self._settle(sink, beside)

    def _settle(self, *sinks: Program) -> None:
        """Wait until these sinks share the partitions, and have caught up in each."""

        def are_members() -> bool:
            members = self._client.admin.describe_group(self._group).members
            return [len(m.partitions) for m in members] == [PARTITIONS // len(sinks)] * len(sinks)

        until(are_members, f"{self._group} has {len(sinks)} members")
        marks = [os.urandom(8) for _ in range(PARTITIONS)]
        for partition, mark in enumerate(marks):
            self._client.send(TOPIC, mark, partition=partition, timeout=TIMEOUT)
        until(lambda: not tally(self._path, marks).missing, f"{self._group} has caught up")
        for sink in sinks:
            sink.check_running()


@contextmanager
def _scene(group: str, path: Path) -> Iterator[tuple[_Scene, str]]:
    with (
        LocalCluster(brokers=3, settings=_SHORT_SESSIONS) as cluster,
        pegel.Client(cluster.bootstrap) as client,
    ):
        yield _Scene(cluster, client, group, path), cluster.bootstrap


def check_recipe(folder: Path, offsets: str) -> list[str]:
    """Run the manual's program as it stands; ``offsets`` is "database" or "group"."""
    [recipe] = examples("guides/database-sink.md")
    home = folder / offsets
    home.mkdir()
    with _scene("sink", home / "readings.db") as (scene, bootstrap):
        env = {**os.environ, "BROKERS": bootstrap, "OFFSETS": offsets}
        start = partial(Program, [sys.executable, "-c", recipe], cwd=home, env=env)
        found = scene.play(start, with_failing_store=False)
    say(told := f"recipe, offsets in the {offsets}: {found}")
    return [told] if found.missing or (found.doubled and offsets == "database") else []


def compare_losses(folder: Path, loop: str) -> list[str]:
    """Run one loop with each client. Ours must lose nothing, whatever the other loses."""
    found: dict[str, Tally] = {}
    for client in loops.CLIENTS:
        path = folder / f"{client}-{loop}.db"
        Table(path).close()
        with _scene(path.stem, path) as (scene, bootstrap):
            start = partial(Program, loops.command(client, loop, bootstrap, TOPIC, path))
            found[client] = scene.play(start, with_failing_store=True)
        say(f"{loop:16}{client:10}{found[client]}")
    return [f"{loop}: {found['pegel']}"] if found["pegel"].missing else []
