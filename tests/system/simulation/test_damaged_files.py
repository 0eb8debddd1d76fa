"""Whatever happens to one file on one node, no record is lost, skipped or wrongly shown.

Each case damages one kind of file in an ordinary, a compacted and an internal topic, and then lets
that node lead. The background check is off, so retention, compaction and readers come first.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from functools import partial
from itertools import product
from unittest.mock import patch

import pytest

from dev.simulation.cluster.bit_rot import check_no_false_findings
from dev.simulation.cluster.cluster import Shape
from dev.simulation.cluster.health import unhealthy
from dev.simulation.cluster.machine import LOGS
from dev.simulation.cluster.story import Story, story
from pegel import TopicPartition
from pegel.admin.types import ConfigResourceType
from pegel.errors import PegelError
from pegel.producer import transactions
from pegel.protocol.messages.end_txn import EndTxnRequest
from pegel.protocol.record_batch.batch import iter_batches
from pegel_broker.log.directory import checkpointing, log_directory
from pegel_broker.log.loading import epoch_check

VICTIM = 1
ORDINARY, COMPACTED, INTERNAL = TOPICS = "t", "table", "__consumer_offsets"
ROUNDS, DELETED = 4, 1

# For each kind: how the file's name ends, which of these files, and the byte that gets a wrong bit.
IN_FOLDER = {
    "oldest segment": (".log", 0, 36),  # the largest timestamp of the first batch
    "middle segment": (".log", 1, -3),
    "newest segment": (".log", -1, -3),
    "oldest offset index": (".index", 0, -1),
    "newest offset index": (".index", -1, -5),
    "oldest time index": (".timeindex", 0, -10),
    "newest time index": (".timeindex", -1, -10),
    "oldest transaction index": (".txnindex", 0, 9),  # the producer id
    "newest transaction index": (".txnindex", -1, 17),  # the first offset
    "transaction checksum": (".txnchecksum", 0, 7),
    "oldest snapshot": (".snapshot", 0, -1),
    "newest snapshot": (".snapshot", -1, -1),
    "leader epochs": ("leader-epoch-checkpoint", 0, -2),
    "leader epoch checksum": ("leader-epoch-checksum", 0, 0),
    "topic id": ("partition.metadata", 0, -5),
    "compaction marker": ("compaction", 0, 0),
    "start marker": (".deleted", 0, None),
    "folder": ("", 0, None),
}
# These get the wrong bit in each topic's offset.
CHECKPOINTS = (
    "log-start-offset-checkpoint",
    "replication-offset-checkpoint",
    "recovery-point-offset-checkpoint",
    "cleaner-offset-checkpoint",
)
KINDS = (*IN_FOLDER, *CHECKPOINTS, ".kafka_cleanshutdown")
WAYS = ("flipped", "zeroed", "cut", "removed")
# After the whole cluster has stopped, the node leads without having followed anybody.
MOMENTS = ("running", "stopped", "all stopped", "all killed")
# All other kinds of files are rebuilt or ignored.
NEED_A_COPY = ("segment", "topic id", "compaction marker", "folder")
_ENTRY_SIZES = {".index": 8, ".timeindex": 12, ".txnindex": 34}
QUICK = [("oldest time index", "flipped", "stopped"), ("oldest segment", "removed", "all killed")]


def _cases() -> Iterator[object]:
    """CI has one case of each kind, and the nightly run has all."""
    for (k, kind), (w, way), (m, moment) in product(*map(enumerate, (KINDS, WAYS, MOMENTS))):
        if way == "removed" or IN_FOLDER.get(kind, (0, 0, 0))[2] is not None:
            is_sample = (kind == "folder" or w == k % 4) and m == 1 + k % 3
            tier = pytest.mark.ci if is_sample else pytest.mark.nightly
            yield pytest.param(
                kind, way, moment, marks=() if (kind, way, moment) in QUICK else tier
            )


def _ending(commits: bool, **fields) -> EndTxnRequest:
    return EndTxnRequest(**fields | {"committed": commits})


class Site:
    """Each topic has several segments and leader epochs, with transactions of both outcomes."""

    def __init__(self, told: Story) -> None:
        self.told, self.client, self.nodes = told, told.client, told.cluster.nodes
        self.disk = self.nodes[VICTIM].disk
        self.committed: list[bytes] = []
        told.run(self._create())
        for number in range(ROUNDS):
            if number != 1:
                self.let_lead(2 if number == 2 else VICTIM)
            told.pass_time(1.1)  # Each round gets a new segment.
            told.run(self._write(number))
        told.run(self.client.admin.delete_records({(ORDINARY, 0): DELETED}))
        told.pass_time(1.0)  # for compaction and the checkpoints

    async def _create(self) -> None:
        await self.client.create_topic(
            COMPACTED, partitions=1, replication=3, config={"cleanup.policy": "compact"}
        )
        await self.client.create_topic("input", partitions=1, replication=3)
        await self.client.send_many("input", [b"a", b"b", b"c", b"d"])
        await self.client.admin.alter_group_offsets("g", {TopicPartition(ORDINARY, 0): 0})
        settings = {"segment.ms": 1_000, "min.insync.replicas": 2}
        for topic in TOPICS:
            await self.client.admin.alter_config(ConfigResourceType.TOPIC, topic, settings)

    async def _write(self, number: int) -> None:
        """A new group reads a record in each transaction, so its committed offset ends at 3."""
        async with (
            self.client.producer(transactional_id="writer", linger_ms=0) as producer,
            self.client.consumer(
                partitions=[("input", 0)],
                group=f"g{number}",
                offset_reset="earliest",
                commit="manual",
                isolation="read_committed",
            ) as consumer,
        ):
            for step, commits in enumerate((True, False, True, False)):
                value = b"%s %d.%d" % (b"kept" if commits else b"aborted", number, step)
                await producer.begin_transaction(consumer)
                await anext(consumer)
                await producer.send(ORDINARY, value)
                await producer.send_many(COMPACTED, [value] * 2, keys=[value, b"latest"])
                # The client sends a consumer's offsets only when it commits, so it tries to.
                with patch.object(transactions, "EndTxnRequest", partial(_ending, commits)):
                    await producer.commit_transaction()
                self.committed += [value] * commits

    def until(self, condition: Callable[[], object]) -> None:
        end = self.told.cluster.now + 60.0
        while not condition():
            assert self.told.cluster.now < end, unhealthy(self.told.cluster)
            self.told.pass_time(0.1)

    def let_lead(self, n: int) -> None:
        order = sorted(self.nodes, key=lambda other: other != n)
        places = [TopicPartition(topic, 0) for topic in TOPICS]
        self.told.run(self.client.admin.alter_reassignments(dict.fromkeys(places, order)))

        def leads() -> bool:
            with suppress(PegelError):
                self.told.run(self.client.admin.elect_leaders(places))
            image = self.told.cluster.image()
            return all(image.partition(topic, 0).leader == n for topic in TOPICS)

        self.until(leads)

    @contextmanager
    def at(self, moment: str) -> Iterator[None]:
        """The victim stops last and starts first."""
        down = {"running": [], "stopped": [VICTIM]}.get(moment, [3, 2, VICTIM])
        for machine in map(self.nodes.get, down):
            machine.down = 1
            machine.kill() if moment == "all killed" else machine.stop()
            self.until(lambda machine=machine: not machine.running)
        yield
        for n in reversed(down):
            self.nodes[n].release()
            self.told.pass_time(1.0)

    def damage(self, kind: str, way: str) -> None:
        self.disk.may_be_damaged = True
        if kind == "folder":
            for topic in TOPICS:
                self.disk.remove_tree(f"{LOGS}/{topic}-0")
        elif kind in IN_FOLDER:
            ending, which, byte = IN_FOLDER[kind]
            paths = [path for path in sorted(self.disk.files) if path.endswith(ending)]
            for topic in TOPICS if ending != "compaction" else (COMPACTED, INTERNAL):
                path = [path for path in paths if f"/{topic}-0/" in path][which]
                self._damage(path, way, [byte])
        elif file := self.disk.files.get(path := f"{LOGS}/{kind}"):
            ends = [at - 1 for at, byte in enumerate(file.data) if byte == ord("\n")]
            self._damage(path, way, ends[2:-1] or [-2])

    def _damage(self, path: str, way: str, positions: list[int]) -> None:
        file = self.disk.files[path]
        data = file.data
        if way == "removed":
            self.disk.remove(path)
        elif way == "zeroed":
            data[:] = bytes(len(data))
        elif way == "flipped":
            for at in positions if data else ():
                data[at] ^= 2 if "checkpoint" in path else 1
        elif path.endswith(".log"):  # between two batches, so that the file still looks whole
            starts = [at for at, _ in iter_batches(bytes(data))]
            del data[starts[len(starts) // 2] :]
        else:
            size = _ENTRY_SIZES.get("." + path.rpartition(".")[2], 1)
            del data[len(data) // size // 2 * size :]
        file.durable = bytes(data)

    def check_contents(self) -> None:
        ordinary, compacted = (self.told.run(self._read(topic), 90.0) for topic in TOPICS[:2])
        # A deleted record may return if the checkpoint with the log start offset is lost.
        assert [value for _, value in ordinary] in (self.committed, self.committed[DELETED:])
        table = {value: value for value in self.committed} | {b"latest": self.committed[-1]}
        assert dict(compacted) == table
        assert {value for _, value in compacted} == {*self.committed}
        for number in range(ROUNDS):
            offsets = self.told.run(
                self.client.admin.group_offsets(f"g{number}", missing_ok=True, timeout=60), 90.0
            )
            assert [committed.offset for committed in offsets.values()] == [3]

    async def _read(self, topic: str) -> list[tuple[bytes | None, bytes | None]]:
        """Read up to a new record, because a leader that has lost its end would not know that."""
        end = await self.client.send(topic, b"end", key=b"end", timeout=60.0)
        found = []
        async with self.client.consumer(
            topic, offset_reset="earliest", isolation="read_committed"
        ) as consumer:
            async for record in consumer:
                if record.offset == end.offset:
                    break
                if record.key != b"end":
                    found.append((record.key, record.value))
        return found

    def repair(self) -> None:
        self.until(lambda: not unhealthy(self.told.cluster))  # A failed write restarts the node.
        for topic in TOPICS:
            self.told.run(self.client.admin.check_replica(topic, 0, VICTIM))
        self.until(lambda: not unhealthy(self.told.cluster))
        self.until(lambda: not self.nodes[VICTIM].node.replicas.repairs.damaged())


@contextmanager
def _site() -> Iterator[Site]:
    settings = {
        "log.check.interval.ms": "-1",
        "log.retention.check.interval.ms": "500",
        "log.index.interval.bytes": "100",
        "log.cleaner.backoff.ms": "500",
        "log.cleaner.dedupe.buffer.size": "10000",
        "offsets.topic.num.partitions": "1",
        "offsets.topic.segment.bytes": "1500",
        "transaction.state.log.num.partitions": "1",
    }
    with (
        patch.object(log_directory, "TAIL_CACHE_BYTES", 0),
        patch.object(checkpointing, "CHECKPOINT_INTERVAL", 0.3),
        patch.object(checkpointing, "FEW_EPOCHS", 1),
        patch.object(epoch_check, "FEW_EPOCHS", 1),
        story(1, Shape(settings=settings)) as told,
    ):
        yield Site(told)


@pytest.mark.parametrize(("kind", "way", "moment"), list(_cases()))
def test_one_damaged_file_costs_no_record(kind: str, way: str, moment: str) -> None:
    with _site() as site:
        with site.at(moment):
            site.damage(kind, way)
        site.told.pass_time(2.0)
        if moment == "stopped":
            site.until(lambda: not unhealthy(site.told.cluster))
            site.let_lead(VICTIM)
            site.told.pass_time(1.0)
        site.check_contents()
        site.repair()
        for n in VICTIM, 2:
            site.let_lead(n)
            site.check_contents()
        if not kind.endswith(NEED_A_COPY):
            assert not site.nodes[VICTIM].node.replicas.logs.directories[0].stats.corrupt


@pytest.mark.parametrize("replicas", [[1, 2, 3], pytest.param([1], marks=pytest.mark.ci)])
def test_a_restart_does_not_forget_that_a_folder_has_vanished(replicas: list[int]) -> None:
    with story(1, Shape(nodes=3)) as told:
        nodes = told.cluster.nodes
        config = {"min.insync.replicas": 1}  # so that only broker 1 may lead
        told.run(told.client.admin.create_topic("v", assignment={0: replicas}, config=config))
        told.run(told.client.send("v", b"acknowledged"))
        for machine in reversed(nodes.values()):
            machine.down = 1
            machine.stop()
            told.pass_time(6.0)
        nodes[1].disk.remove_tree(f"{LOGS}/v-0")
        nodes[1].disk.may_be_damaged = True
        for _ in range(2):
            nodes[1].start()
            told.pass_time(2.0)
            nodes[1].stop()
            told.pass_time(6.0)
        for machine in nodes.values():
            machine.release()
        told.pass_time(3.0)
        assert "the folder is missing" in nodes[1].node.replicas.replica("v", 0).log.offline
        for n in replicas[1:]:
            assert nodes[n].node.replicas.replica("v", 0).log.log_end_offset == 1


def test_the_folder_of_a_deleted_topic_has_not_vanished() -> None:
    """The brokers are killed while their checkpoints still list the topic, which then returns."""
    with story() as told:
        told.write(b"old")
        told.pass_time(checkpointing.CHECKPOINT_INTERVAL + 1.0)
        told.run(told.client.delete_topic("t"))
        told.pass_time(0.5)
        for machine in told.cluster.nodes.values():
            machine.kill()
            assert not machine.disk.exists(f"{LOGS}/t-0")
            assert b"t 0 1" in machine.disk.read_file(f"{LOGS}/replication-offset-checkpoint")
        told.cluster.start()
        told.until_healthy()
        told.run(told.client.create_topic("t", partitions=1, replication=3))
        told.write(b"new")
        check_no_false_findings(told.cluster)
