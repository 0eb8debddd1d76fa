"""No preview changes anything: every command that has one, on a cluster where it has work to do."""

import asyncio
import shlex
from contextlib import nullcontext, suppress
from datetime import UTC, datetime
from functools import partialmethod
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import patch

import pytest
from click.testing import CliRunner

from dev.simulation.cluster.cluster import Shape
from dev.simulation.cluster.story import story
from pegel import AsyncClient
from pegel.runtime.disks.disk import RealDisk
from pegel.runtime.networks.network import RealNetwork
from pegel_addons.locks.cli.waiting import lock_queues
from pegel_controller.raft.log_view import Entry, EntryKind
from pegel_controller.raft.voters import Membership
from pegel_controller.raft.wal import WriteAheadLog
from pegel_deploy.local_cluster.directory_lock import NODE_LOCK
from pegel_tools.cli.main import pegel
from pegel_tools.cli.shared import value_types
from tests.tools.cli.commands import COMMANDS

PREVIEW_FLAGS = {"--dry-run", "--execute", "--yes"}
# For each command, the arguments with which it would change something. A line that ends with "?"
# is also a preview without --dry-run.
PREVIEWS = {
    "topics create": ["new", "new newer", "a new --if-not-exists"],
    "topics alter": [
        "a -c retention.ms=1",
        "a b --unset segment.ms",
        "a b -p 9",
        "a b -r 2 --limit 1MB/s",
        "a b -r 2 -p 9 -c retention.ms=1",
    ],
    "topics delete": [
        "a",
        "a b",
        "missing a --if-exists",
        "^a ?",
        "^a ^b ?",
        "a ^b ?",
        "^a b ?",
        "a ^b t ?",
        "a ^missing --if-exists ?",
    ],
    "topics apply": ["topics.toml ?"],
    "topics move": ["a --to 2 ?", "a -p 0 -p 1 --to 3 --limit 1MB/s ?"],
    "topics trim": ["a --all ?", "a -p 0 --before-offset 1 ?", "a --before-time 0s ?"],
    "groups delete-offsets": ["g --topic a ?", "g --topic a --topic b ?"],
    "groups reset-offsets": [
        "g --to-earliest ?",
        "g --to-latest --topic a --topic b:0 ?",
        "g --to-time 2d ?",
        "g --to-offset 0 -p 0 ?",
        "g --shift-by -1 ?",
        "g --from-file offsets.csv ?",
        "new --from-group g ?",
    ],
    "locks end": ["{session} ?"],
    "cluster balance": ["?", "--limit 1MB/s ?", "--watch --interval 1"],
    "cluster drain": ["1", "1 --limit 1MB/s"],
    "cluster replace": ["", "4 --limit 1MB/s"],
    "cluster quorum recover": [
        "--data-dir stopped --node-id 1 ?",
        "--data-dir stopped --node-id 1 --restored ?",
    ],
    "backup prune": ["saved --before-time 0s ?"],
    "backup restore": ["saved --topic a --as old", "saved --topic b --until {first}"],
}


class Site:
    """A simulated cluster with records and a group, and the files in the current directory."""

    def __init__(self, told):
        self.told, self.cluster, self.client = told, told.cluster, told.client
        self.clock = self.cluster.clients["client"].clock
        self.names = {}
        told.run(self._fill())
        told.pass_time(1)
        Path("topics.toml").write_text(
            'topics = [{name = "new"}, {name = "a", partitions = 3, replication = 2}]'
        )
        Path("offsets.csv").write_text("a,0,0\n")

    async def _fill(self):
        for topic in "a", "b":
            config = {"segment.ms": 10**9}
            await self.client.create_topic(topic, partitions=2, replication=1, config=config)
            await self.client.admin.alter_reassignments({(topic, 0): [1], (topic, 1): [1]})
            await self.client.send_many(topic, [b"old", b"new"], partition=0)
            await self.client.admin.alter_group_offsets("g", {(topic, 0): 1})

    def state(self):
        """Every change of a cluster is a record in the metadata log, or changes a partition."""
        self.told.pass_time(0.1)
        logs = {
            (node, id(replica)): (replica.log.log_start_offset, replica.log.log_end_offset)
            for node, replica in self.cluster.replica()
        }
        files = {
            path: (path.stat().st_mtime_ns, path.read_bytes())
            for path in Path().rglob("*")
            if path.is_file() and path.name != NODE_LOCK
        }
        return self.cluster.image().index, logs, files

    def run(self, line):
        """Run a command that must succeed, with the simulation's network, clock and event loop."""
        loop = self.told.loop
        network = self.cluster.network.for_process(loop, "client")
        simulated = partialmethod(AsyncClient.__init__, network=network, clock=self.clock)
        now = datetime.fromtimestamp(self.clock.wall_ms() / 1000, UTC)
        complete = self._interrupt_later if "--watch" in line else self.told.run
        with (
            patch.object(AsyncClient, "__init__", simulated),
            patch.object(RealNetwork, "connect", network.connect),
            patch("asyncio.Runner", lambda **_: nullcontext(SimpleNamespace(run=complete))),
            patch.object(value_types, "datetime", SimpleNamespace(now=lambda _: now)),
            patch("time.time_ns", lambda: self.clock.wall_ms() * 10**6),
        ):
            words = shlex.split(line.format(**self.names))
            done = CliRunner().invoke(pegel, words, env={"PEGEL_BOOTSTRAP": self.cluster.bootstrap})
        assert done.exit_code == 0, f"{line}: {done.output} {done.exception!r}"

    def _interrupt_later(self, work):
        with suppress(TimeoutError):
            self.told.run(asyncio.wait_for(work, 3))
        raise KeyboardInterrupt


def _hold_a_lock(site):
    async def acquire():
        await site.client.lock("nightly", ttl=600).acquire()
        (queue,) = await lock_queues(site.client, 10)
        return f"{queue.places[0].session_id:x}"

    site.names["session"] = site.told.run(acquire())


def _lose_a_broker(site):
    site.told.run(site.client.admin.alter_reassignments({("t", 0): [1, 2, 4]}))
    site.told.pass_time(1)
    site.cluster.nodes[4].kill()
    site.told.pass_time(1)


def _leave_a_crashed_controller(_site):
    log = WriteAheadLog(RealDisk(), "stopped/raft", 1 << 20)
    log.recover()
    log.append(
        None, [Entry(1, 1, EntryKind.MEMBERSHIP, Membership((1, 2, 3)).encode())], None, sync=True
    )
    log.close()
    with next(Path("stopped/raft").glob("*.wal")).open("ab") as segment:
        segment.write(b"torn")


def _back_up_twice(site):
    site.run("backup create saved")
    site.names["first"] = site.clock.wall_ms()
    site.run("topics delete b")
    site.told.pass_time(5)
    site.run("backup create saved")
    site.told.pass_time(1)


PREPARATIONS = {
    "locks end": _hold_a_lock,
    "cluster replace": _lose_a_broker,
    "cluster quorum recover": _leave_a_crashed_controller,
    "backup prune": _back_up_twice,
    "backup restore": _back_up_twice,
}


def test_the_table_has_every_command_with_a_preview():
    found = {
        " ".join(path)
        for path, command in COMMANDS.items()
        if any(PREVIEW_FLAGS.intersection(parameter.opts) for parameter in command.params)
    }
    assert found == PREVIEWS.keys()


@pytest.mark.parametrize(
    ("command", "arguments"), [(command, one) for command in PREVIEWS for one in PREVIEWS[command]]
)
def test_a_preview_changes_nothing(command, arguments, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    line = f"{command} {arguments.removesuffix('?')}"
    previews = [f"{line} --dry-run", line] if arguments.endswith("?") else [f"{line} --dry-run"]
    if any("--json" in one.opts for one in COMMANDS[tuple(command.split())].params):
        previews += [f"{preview} --json" for preview in previews]
    with story(shape=Shape(nodes=4)) as told:
        site = Site(told)
        if prepare := PREPARATIONS.get(command):
            prepare(site)
        before = site.state()
        for preview in previews:
            site.run(preview)
            assert site.state() == before, preview
        site.run(f"{line} --execute")
        assert site.state() != before, "there was nothing to do, or the change is not seen"
