"""Damaged replicas are found and copied again, and a repair never makes things worse."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from unittest.mock import patch

import pytest

import pegel
from dev.simulation.cluster.bit_rot import PARTS
from dev.simulation.cluster.cluster import CLIENT_PORT, Shape
from dev.simulation.cluster.machine import LOGS
from dev.simulation.cluster.simulate import simulate
from dev.simulation.cluster.story import Story, story
from dev.support.tiers import marked
from pegel.errors import UnsupportedVersionError
from pegel.protocol.messages.check_replica import CheckReplicaRequest
from pegel_broker.coordinator.inter_broker_client import InterBrokerClient
from pegel_broker.log.directory import log_directory
from pegel_broker.replication.repair import background_pass
from pegel_broker.replication.repair.decision import REPAIRS_MAX, Obstacle
from pegel_tools.health.collecting.examination import explain_partitions, find_all_problems

VALUES = [b"order %02d: 100 euros" % number for number in range(20)]
FILE = f"{LOGS}/t-0/{0:020d}.log"


class Site:
    """Three brokers with ``VALUES`` in their files. ``a`` leads at first; ``b`` would be next."""

    def __init__(self, told: Story) -> None:
        self.told, self.nodes = told, told.cluster.nodes
        for value in VALUES:
            told.write(value)
        told.until_healthy()
        self.a, self.b, self.c = self.partition.replicas
        self.original = self.file(self.a)

    @property
    def partition(self):
        return self.told.cluster.image().partition("t", 0)

    def replicas(self, n: int):
        return self.nodes[n].node.replicas

    def file(self, n: int) -> bytes:
        found = self.nodes[n].disk.files.get(FILE)
        return b"" if found is None else bytes(found.data)

    def old_files(self, n: int) -> list[str]:
        return [name for name in self.nodes[n].disk.list_directory(LOGS) if "-stray" in name]

    def damage(self, n: int, record: int = 10, *, checks: bool = True) -> None:
        file = self.nodes[n].disk.files[FILE]
        file.data[file.data.index(VALUES[record]) + 10] ^= 8
        file.durable = bytes(file.data)
        if checks:
            assert self.told.run(self.told.client.admin.check_replica("t", 0, n)).state == "damaged"

    def until(self, condition: Callable[[], object], step: float = 0.02) -> None:
        end = self.told.cluster.now + 60.0
        while not condition():
            assert self.told.cluster.now < end
            self.told.pass_time(step)

    def until_repaired(self) -> None:
        self.until(lambda: all(self.file(n).startswith(self.original) for n in self.nodes))
        self.told.until_healthy()

    def stays(self, n: int, obstacle: Obstacle) -> None:
        """The damaged files stay, writes go on, and health and `explain` say what to do."""
        before, client = self.file(n), self.told.client
        self.told.pass_time(8.0)
        self.told.write(b"more")
        assert self.file(n).startswith(before)
        assert not self.old_files(n)
        problems = self.told.run(find_all_problems(client, 10.0))
        (found,) = [p for p in problems if p.kind == "replica damaged" and p.about["broker"] == n]
        assert found.command == obstacle.value[1]
        for said in (found.text, repr(self.told.run(explain_partitions(client, "t", 0, 10.0)))):
            assert all(part in said for part in (FILE, "offsets 10 to 10", obstacle.value[0]))

    def read(self, into: list[bytes], count: int = len(VALUES)) -> list[bytes]:
        async def consume() -> None:
            async with self.told.client.consumer("t", offset_reset="earliest") as consumer:
                async for record in consumer:
                    into.append(record.value)
                    if len(into) == count:
                        return

        self.told.run(consume())
        return into


@contextmanager
def _site(interval_ms: int = -1) -> Iterator[Site]:
    # A copy takes one fetch for each batch, so that it can be interrupted.
    settings = {"log.check.interval.ms": str(interval_ms), "replica.fetch.max.bytes": "100"}
    shape = Shape(settings=settings, latency=(0.004, 0.005))
    with patch.object(log_directory, "TAIL_CACHE_BYTES", 0), story(1, shape) as told:
        yield Site(told)


@pytest.fixture
def site() -> Iterator[Site]:
    with _site() as found:
        yield found


def test_a_consumer_of_a_damaged_leader_gets_every_record() -> None:
    with _site() as site:
        site.damage(site.a, checks=False)
        assert site.read([]) == VALUES
        site.until_repaired()
        site.told.pass_time(2.0)
        assert not site.told.run(find_all_problems(site.told.client, 10.0))


def test_the_leader_does_not_count_the_old_log_for_the_new_one() -> None:
    with _site() as site:
        old, link = site.replicas(site.c).replica("t", 0), (f"n{site.c}", f"n{site.a}", CLIENT_PORT)
        site.damage(site.c)
        site.until(lambda: old.log.deleted, 0.0005)
        site.told.cluster.network.cut(*link)
        site.told.pass_time(1.0)
        assert site.c not in site.partition.isr
        site.told.cluster.network.mend(*link)
        site.until_repaired()


def test_old_files_stay_until_the_new_copy_is_in_sync(site: Site) -> None:
    site.damage(site.c)
    site.until(lambda: site.old_files(site.c), 0.001)
    site.until(lambda: not site.old_files(site.c), 0.001)
    assert site.c in site.partition.isr
    log = site.nodes[site.c].node.replicas.replica("t", 0).log
    assert log.state.durability.durable_offset == log.log_end_offset
    assert site.nodes[site.c].disk.files[FILE].data == site.original


@pytest.mark.parametrize("pair", marked(["ab", "ac", "bc"], pytest.mark.ci, except_for=["ab"]))
def test_two_damaged_replicas_are_repaired_from_the_third(site: Site, pair: str) -> None:
    first, second = (getattr(site, name) for name in pair)
    site.damage(second, 15, checks=False)
    site.damage(first, 5)
    site.until_repaired()


def test_damaged_followers_take_turns(site: Site) -> None:
    site.damage(site.b, checks=False)
    site.damage(site.c)
    for _ in range(500):
        site.told.pass_time(0.01)
        assert len(site.partition.isr) >= 2
    site.until_repaired()


def test_a_repaired_replica_is_not_called_damaged_when_its_broker_is_down(site: Site) -> None:
    site.damage(site.b)
    site.until_repaired()
    site.nodes[site.b].down = 1
    site.nodes[site.b].kill()
    site.until(lambda: len(site.partition.isr) == 2)
    site.told.pass_time(1.0)
    kinds = {p.kind for p in site.told.run(find_all_problems(site.told.client, 10.0))}
    assert kinds
    assert "replica damaged" not in kinds


def test_nothing_is_dropped_if_every_replica_is_damaged(site: Site) -> None:
    site.damage(site.b, 12, checks=False)
    site.damage(site.c, 15, checks=False)
    site.damage(site.a)
    site.stays(site.a, Obstacle.NO_SOURCE)
    assert len(site.partition.isr) == 3
    assert not any(map(site.old_files, site.nodes))
    got: list[bytes] = []
    with pytest.raises(pegel.CorruptResponseError, match="pegel topics check"):
        site.read(got)
    assert got == VALUES[: {site.a: 10, site.b: 12, site.c: 15}[site.told.leader]]


@pytest.mark.parametrize("who", marked("ab", pytest.mark.ci, except_for=["a"]))
def test_a_repair_waits_while_writes_need_the_replica(site: Site, who: str) -> None:
    site.nodes[site.c].down = 1
    site.nodes[site.c].kill()
    site.until(lambda: len(site.partition.isr) == 2)
    site.damage(getattr(site, who))
    assert site.read([]) == VALUES
    epoch = site.partition.leader_epoch
    site.stays(getattr(site, who), Obstacle.NEEDED_FOR_WRITES)
    assert site.partition.leader_epoch == epoch  # The intact replica keeps the leadership.
    site.nodes[site.c].down = 0
    site.nodes[site.c].start_if_wanted()
    site.until_repaired()


def test_a_withdrawn_replica_returns_if_another_broker_stops(site: Site) -> None:
    site.damage(site.a)
    site.until(lambda: site.a not in site.partition.isr, 0.001)
    site.nodes[site.c].down = 1
    site.nodes[site.c].kill()
    site.stays(site.a, Obstacle.NEEDED_FOR_WRITES)


def test_a_repair_waits_for_room_but_leadership_moves(site: Site) -> None:
    site.nodes[site.a].disk.fill(1_000)
    site.told.pass_time(1.5)
    site.told.write(b"measures the disk")
    site.damage(site.a)
    site.stays(site.a, Obstacle.NO_ROOM)
    assert site.read([]) == VALUES
    site.nodes[site.a].disk.free()
    site.until_repaired()


def test_a_reassignment_does_not_delete_the_only_intact_replica(site: Site) -> None:
    def reassign(*replicas: int) -> None:
        place = pegel.TopicPartition("t", 0)
        site.told.run(site.told.client.admin.alter_reassignments({place: list(replicas)}))

    reassign(site.a, site.b)
    site.nodes[site.b].disk.fill(1_000)
    site.told.pass_time(1.5)
    site.told.write(b"measures the disk")
    site.damage(site.b)
    site.told.pass_time(2.0)
    reassign(site.b)
    site.told.pass_time(5.0)
    assert site.file(site.a).startswith(site.original)
    site.nodes[site.b].disk.free()
    site.until(lambda: site.partition.replicas == (site.b,))
    assert site.read([]) == VALUES


def test_damage_that_keeps_returning_is_left_even_after_a_restart(site: Site) -> None:
    site.told.write(*[b"x" * 5_000] * 2)
    site.told.write(b"a start reads only from here")
    for _ in range(REPAIRS_MAX):
        site.damage(site.c)
        site.until_repaired()
    site.damage(site.c)
    site.told.pass_time(1.0)
    site.nodes[site.c].stop()
    site.until(lambda: site.nodes[site.c].node is None)
    site.nodes[site.c].start_if_wanted()
    site.stays(site.c, Obstacle.RECURRING)


def test_nothing_is_copied_from_a_release_that_cannot_check() -> None:
    with _site() as site:
        ask = InterBrokerClient.ask

        async def ask_former_release(client, node_id, message, *more, **named):
            if isinstance(message, CheckReplicaRequest):
                raise UnsupportedVersionError("unknown API")
            return await ask(client, node_id, message, *more, **named)

        with patch.object(InterBrokerClient, "ask", ask_former_release):
            site.damage(site.a)
            site.stays(site.a, Obstacle.NO_SOURCE)
            assert site.read([]) == VALUES
            assert len(site.partition.isr) == 3  # So the upgrade can go on.
            assert site.partition.leader_epoch == 1
        site.until_repaired()


@pytest.mark.parametrize("victim", marked("ab", pytest.mark.ci, except_for=["a"]))
@pytest.mark.parametrize(
    "after", marked([0.0, 0.03, 0.12, 0.25, 0.4, 0.6], pytest.mark.ci, except_for=[0.0])
)
def test_a_crash_at_any_step_of_a_repair(site: Site, victim: str, after: float) -> None:
    site.damage(site.a)
    site.told.pass_time(after)
    machine = site.nodes[getattr(site, victim)]
    machine.kill()
    site.told.pass_time(0.5)
    machine.start_if_wanted()
    site.until_repaired()


def test_a_damaged_leader_keeps_records_that_only_it_has() -> None:
    with _site() as site:

        async def send() -> None:
            async with site.told.client.producer(acks=1) as producer:
                await producer.send("t", b"alone")

        for follower in map(site.replicas, (site.b, site.c)):
            follower._fetchers.forget(follower.replica("t", 0))  # until the next leader epoch
        site.told.run(send())
        site.damage(site.a)
        site.until_repaired()
        assert all(b"alone" in site.file(n) for n in site.nodes)


def test_old_files_stay_if_the_sources_are_lost_during_the_copy() -> None:
    with _site() as site:
        site.damage(site.c)
        site.until(lambda: site.old_files(site.c), 0.001)
        for n in (site.a, site.b):
            site.nodes[n].replace_log_disk()
            site.nodes[n].start_if_wanted()
        site.until(lambda: site.partition.unclean_epochs and len(site.partition.isr) == 3)
        site.told.pass_time(3.0)
        site.told.cluster.violations.clear()  # The cluster has lost committed records.
        assert site.old_files(site.c)
        problems = site.told.run(find_all_problems(site.told.client, 10.0))
        assert "set aside" in {problem.kind for problem in problems}


class _Unchecked:
    """Stands in for ``BatchCheck``, and passes every batch."""

    def __init__(self, *_, **__):
        self.next_offset = 0

    def take(self, batch, _limit_offset):
        self.next_offset = batch.next_offset
        return batch.end

    def feed(self, data):
        return len(data)


@pytest.mark.interpreted
def test_a_follower_that_refuses_a_batch_has_its_leader_checked(site: Site) -> None:
    site.damage(site.a, checks=False)
    with patch("pegel_broker.log.read.checked_read.BatchCheck", _Unchecked):
        site.nodes[site.c].replace_log_disk()
        site.nodes[site.c].start_if_wanted()
        site.until_repaired()


def test_damage_ends_once_its_records_are_deleted(site: Site) -> None:
    for n in site.nodes:
        site.damage(n, checks=n == 3)
    site.told.pass_time(3.0)
    site.told.run(site.told.client.admin.delete_records({("t", 0): 11}))
    site.until(lambda: not any(site.replicas(n).repairs.damaged() for n in site.nodes))


@pytest.mark.ci
def test_the_background_pass_goes_on_after_a_restart(monkeypatch) -> None:
    monkeypatch.setattr(background_pass, "START_DELAY", 8.0)
    monkeypatch.setattr(background_pass, "SAVE_INTERVAL", 0.0)
    with _site(interval_ms=3_600_000) as site:
        told, n = site.told, site.c
        told.run(told.client.create_topic("many", partitions=10, replication=3))
        for partition in range(10):
            told.run(told.client.send_many("many", [b"x" * 10_000], partition=partition))
        site.until(lambda: site.replicas(n).repairs.journal.progress.partition == 8)
        site.nodes[n].kill()
        site.nodes[n].start_if_wanted()
        told.until_healthy()
        site.damage(n, checks=False)
        site.until(lambda: site.replicas(n).repairs.journal.progress.completed_ms)
        site.until_repaired()
        told.pass_time(10.0)
        assert 20_000 < site.replicas(n).logs.directories[0].stats.checked_bytes < 40_000


@pytest.mark.long
def test_the_simulation_damages_every_part_of_every_kind_of_log() -> None:
    reports = [simulate(seed) for seed in (3, 10, 17)]
    assert not [line for report in reports for line in report.violations]
    damaged = sum((report.damaged for report in reports), Counter())
    assert damaged.keys() >= {*PARTS, "active", "closed", "compacted", "internal"}
