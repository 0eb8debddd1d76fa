"""Damage to a file outside a node's partitions costs no record, no topic and no setting.

Only two nodes have the latest changes, and one of the two is damaged. That node starts together
with the third, so the two would be a majority that lacks whatever the damage has removed.
"""

from __future__ import annotations

import re
from contextlib import contextmanager
from dataclasses import replace
from fnmatch import fnmatch
from unittest.mock import patch

import pytest

from dev.simulation.cluster.machine import DATA
from dev.simulation.cluster.story import story
from dev.support.tiers import marked
from pegel import TopicPartition
from pegel_broker.membership.known_controllers import write_controllers
from pegel_broker.membership.removed_brokers_file import BrokerStatus, write_departures
from pegel_broker.node import controller_part
from pegel_controller.metadata.image import RESOURCE_TOPIC

VICTIM, WITNESS, BEHIND = 1, 2, 3
RAFT = f"{DATA}/raft"

# Each kind of file: a pattern, and which of its matches is damaged.
FILES = {
    "newest-wal": ("raft/*.wal", -1),
    "oldest-wal": ("raft/*.wal", 0),
    "snapshot": ("raft/*.snapshot", -1),
    "directory-id": ("raft/directory.id", 0),
    "synced-end": ("raft/synced-end", 0),
    "identity": ("log/meta.properties", 0),
    "log-id": ("log/metadata-log-id", 0),
    "incarnations": ("log/incarnations.json", 0),
    "copy-check": ("log/copy-check", 0),
    "synced-logs": ("log/synced-logs", 0),
    "controllers": ("controllers.json", 0),
    "configured-controllers": ("configured-controllers.json", 0),
    "removed-brokers": ("brokers.json", 0),
    "boot-id": ("boot-id", 0),
    "last-time": ("last-time", 0),
}
# The files of the partitions and their checkpoints, and files whose content nobody reads.
NOT_DAMAGED = ["log/*/*", "log/*-checkpoint", "log/.kafka_cleanshutdown", "*held-room", "*.lock"]


def flipped(data, at):
    changed = bytearray(data)
    changed[at] ^= 1
    return bytes(changed)


DAMAGES = {
    "flip-early": lambda data: flipped(data, len(data) // 6),
    "flip-middle": lambda data: flipped(data, len(data) // 2),
    "flip-late": lambda data: flipped(data, -4),
    "zero": lambda data: bytes(len(data)),
    "cut": lambda data: data[: len(data) // 2],
    "empty": lambda _: b"",
    "remove": lambda _: None,
}


class Site:
    def __init__(self, told):
        self.told, self.cluster, self.nodes = told, told.cluster, told.cluster.nodes
        self.admin, self.disk = told.client.admin, self.nodes[VICTIM].disk
        self.values = []
        self.events = []
        self.nodes[VICTIM]._on_event = self.events.append

    def until(self, condition):
        assert self.cluster.reaches(condition, lambda: self.told.pass_time(0.05), 60), self.events

    def stop(self, n, *, kills=False):
        machine = self.nodes[n]
        machine.down += 1
        machine.kill() if kills else machine.stop()
        self.until(lambda: not machine.running)

    def write(self):
        self.values.append(b"record %d" % len(self.values))
        self.told.write(self.values[-1])

    def prepare(self, *, kills):
        """Stop all nodes, after changes that ``BEHIND`` misses."""
        for _ in range(30):
            self.set_retention(10**9 + len(self.values))
            self.write()
        self.stop(BEHIND)
        self.write()
        self.told.run(self.told.client.create_topic("late", partitions=1, replication=2))
        self.told.run(self.told.client.send_many("late", [b"late record"], partition=0))
        self.set_retention(-1)
        for n in (WITNESS, VICTIM):
            self.stop(n, kills=kills)
        # A node has these files once controllers have joined, and once a broker was removed.
        write_controllers(self.disk, DATA, self.nodes[VICTIM].config.controllers)
        write_departures(self.disk, DATA, {4: BrokerStatus(10, gone=True)})

    def set_retention(self, ms):
        self.told.run(self.admin.alter_config("topic", "t", {"retention.ms": ms}))

    def damage(self, kind, damage):
        pattern, which = FILES[kind]
        path = sorted(p for p in self.disk.files if fnmatch(p, f"{DATA}/{pattern}"))[which]
        changed = DAMAGES[damage](self.disk.read_file(path))
        if changed is None:
            self.disk.remove(path)
        else:
            self.disk.write_file(path, changed)
        return path

    def refusal(self):
        ends = [text.partition(" ends: ")[2] for text in self.events]
        return next((text for text in ends if text not in {"", "stopped"}), None)

    def follow(self, advice, path):
        """Do what the message says."""
        self.stop(VICTIM, kills=True)
        if f"move {RAFT} away" in advice:
            assert path in advice or (not self.disk.exists(path) and path[-4:] in advice)
            self.disk.remove_tree(RAFT)
        else:
            assert path in advice
            lines = re.findall(r"[\w.]+=\S+", advice.partition("a line for each of: ")[2])
            assert lines, advice
            text = "\n".join(lines).replace("=ID", f"={self.cluster.image().cluster_id}")
            self.disk.write_file(path, text.encode())
        self.events.clear()
        self.nodes[VICTIM].release()

    def let_victim_lead(self):
        active = self.nodes[self.cluster.active_controller()]
        if active is not self.nodes[VICTIM]:
            transfer = active.node.controller.raft.transfer_leadership(VICTIM)
            self.cluster.complete(active.loop, transfer, 10)
        self.until(lambda: self.cluster.active_controller() == VICTIM)
        self.told.run(
            self.admin.alter_reassignments({TopicPartition("t", 0): [VICTIM, WITNESS, BEHIND]})
        )
        self.told.run(self.admin.elect_leaders())
        self.until(lambda: self.told.leader == VICTIM)

    async def read(self, topic, count):
        found = []
        async with self.told.client.consumer(topic, offset_reset="earliest") as consumer:
            async for record in consumer:
                found.append(record.value)
                if len(found) == count:
                    break
        return found

    def check(self):
        self.write()
        image = self.nodes[VICTIM].node.controller.image
        assert "late" in image.topics_by_name
        assert image.configs[RESOURCE_TOPIC, "t"]["retention.ms"] == "-1"
        assert self.told.run(self.read("t", len(self.values))) == self.values
        assert self.told.run(self.read("late", 1)) == [b"late record"]
        assert self.refusal() is None


@contextmanager
def stopped_site(*, kills):
    usual = controller_part._raft_options

    def with_small_files(config):
        return replace(usual(config), segment_bytes=1500, snapshot_after_entries=25)

    with patch.object(controller_part, "_raft_options", with_small_files), story() as told:
        site = Site(told)
        site.prepare(kills=kills)
        yield site


# A clean shutdown changes the end of the metadata log, and what the next start trusts.
AFTER_A_SHUTDOWN = ["newest-wal", "boot-id", "incarnations"]
CASES = marked(
    [f"{kind}:{damage}:killed" for kind in FILES for damage in DAMAGES]
    + [f"{kind}:{damage}:stopped" for kind in AFTER_A_SHUTDOWN for damage in DAMAGES],
    pytest.mark.ci,
    except_for=["newest-wal:cut:killed", "identity:flip-early:killed"],
)


@pytest.mark.parametrize("case", CASES)
def test_nothing_is_lost(case):
    kind, damage, end = case.split(":")
    with stopped_site(kills=end == "killed") as site:
        path = site.damage(kind, damage)
        for n in (VICTIM, BEHIND):
            site.nodes[n].release()
        site.told.pass_time(3.0)
        site.nodes[WITNESS].release()
        site.told.pass_time(1.0)
        if advice := site.refusal():
            site.follow(advice, path)
        site.told.until_healthy()
        site.let_victim_lead()
        site.check()


@pytest.mark.ci
def test_the_table_has_every_kind_of_file():
    known = [*(pattern for pattern, _ in FILES.values()), *NOT_DAMAGED]
    with stopped_site(kills=False) as site:
        names = [p.removeprefix(f"{DATA}/") for p in site.disk.files if p.startswith(DATA)]
        assert [name for name in names if not any(fnmatch(name, p) for p in known)] == []
