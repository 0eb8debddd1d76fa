"""When a repair takes a replica out of service, replaces its files, and deletes the old ones.

Broker 1 has the damaged replica. The old files of another partition must survive every test.
"""

import asyncio
import errno
from dataclasses import replace
from types import SimpleNamespace as Fake
from unittest.mock import AsyncMock, Mock
from uuid import UUID

import pytest

from dev.support.disk_queue import LoopDiskQueue
from dev.support.memory_disk import MemoryDisk
from dev.support.waiting import until
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.check_replica import CheckReplicaResponse, Verdict
from pegel.runtime.clock import RealClock
from pegel_broker.log.errors import LogError
from pegel_broker.replication.partition.partition import Leader
from pegel_broker.replication.repair import outdated_copies, replica_repair
from pegel_broker.replication.repair.background_pass import BackgroundPass
from pegel_broker.replication.repair.decision import Obstacle, Situation, Step, decide
from pegel_broker.replication.repair.journal import JOURNAL_FILE, Journal, Progress, Repair
from pegel_broker.replication.repair.old_files import OldFiles
from pegel_broker.replication.repair.replica_repair import RepairContext, ReplicaRepair
from pegel_controller.metadata.image import MetadataImage, PartitionState, TopicState
from pegel_controller.metadata.quorum_recovery import EPOCH_STEP

TOPIC_ID = UUID(int=7)
KEY, OTHER = (TOPIC_ID, 0), (TOPIC_ID, 1)
DAY = 86_400_000
NOW = 100 * DAY
BYSTANDER = Repair(NOW, "bystander", 5, "torn")
FOLDER = f"t-0.{10:032x}-stray"
INTACT, DAMAGED, CHECKING = Verdict.INTACT, Verdict.DAMAGED, Verdict.CHECKING
SERVE, WITHDRAW, COPY = Step.SERVE, Step.WITHDRAW, Step.COPY
NO_SOURCE, NO_ROOM, NEEDED = Obstacle.NO_SOURCE, Obstacle.NO_ROOM, Obstacle.NEEDED_FOR_WRITES
BOTH = {2: INTACT, 3: INTACT}


def decision(leader, verdicts, *, isr=None, needed=2, live=(1, 2, 3), **facts):
    state = PartitionState((1, 2, 3), isr or (1, *verdicts), leader)
    return decide(Situation(1, state, needed, set(live), verdicts, **facts))


def test_a_copy_needs_an_intact_leader_room_and_writes_that_can_go_on():
    def withdrawn(verdicts, isr=(2, 3), **facts):
        return decision(2, verdicts, isr=isr, is_withdrawn=True, **facts)

    assert withdrawn(BOTH, recent_repairs=2) == (COPY, None)
    assert withdrawn(BOTH, recent_repairs=3) == (WITHDRAW, Obstacle.RECURRING)
    assert withdrawn(BOTH, has_room=False) == (WITHDRAW, NO_ROOM)
    assert withdrawn({2: DAMAGED, 3: INTACT}) == (WITHDRAW, None)
    assert withdrawn({2: DAMAGED, 3: DAMAGED}) == (SERVE, NO_SOURCE)
    assert withdrawn({2: Verdict.UNKNOWN, 3: INTACT}) == (SERVE, NO_SOURCE)
    assert withdrawn({2: CHECKING}, isr=(2,)) == (WITHDRAW, None)
    assert withdrawn({2: INTACT}) == (SERVE, NEEDED)
    assert withdrawn({2: INTACT}, isr=(2,), live=(1, 2)) == (SERVE, NEEDED)
    assert withdrawn({2: INTACT}, needed=1) == (COPY, None)
    assert withdrawn({2: INTACT}, can_serve=False) == (COPY, None)
    assert withdrawn({}, can_serve=False) == (WITHDRAW, NO_SOURCE)


def test_a_follower_leaves_only_for_an_intact_leader_and_in_its_turn():
    assert decision(2, BOTH) == decision(2, BOTH, needed=3) == (WITHDRAW, None)
    assert decision(2, BOTH, has_room=False) == (SERVE, NO_ROOM)
    assert decision(2, {2: CHECKING, 3: INTACT}) == (SERVE, None)
    assert decision(2, {2: INTACT}) == (SERVE, NEEDED)
    assert decision(2, {2: INTACT}, needed=1) == (WITHDRAW, None)
    assert decision(2, {2: INTACT, 3: DAMAGED}) == (WITHDRAW, None)
    state = PartitionState((1, 2, 3), (1, 2, 3), 2)
    assert decide(Situation(3, state, 2, {1, 2, 3}, {1: DAMAGED, 2: INTACT})) == (SERVE, NEEDED)
    assert decide(Situation(3, state, 2, {1, 2, 3}, {1: INTACT, 2: INTACT})) == (WITHDRAW, None)


def test_a_leader_leaves_only_if_another_replica_may_be_better():
    assert decision(1, {}) == decision(1, {2: DAMAGED, 3: DAMAGED}) == (SERVE, NO_SOURCE)
    assert decision(1, {2: INTACT}, has_room=False) == (WITHDRAW, NO_ROOM)
    assert decision(1, {2: CHECKING}) == (SERVE, None)
    assert decision(1, {2: CHECKING, 3: DAMAGED}) == (WITHDRAW, None)
    state = PartitionState((1, 2, 3, 4), (1, 2, 3), 3)
    now = Situation(3, state, 3, {1, 2, 3}, {1: DAMAGED, 2: INTACT})
    assert decide(now) == (SERVE, NEEDED)
    assert decide(replace(now, needed=2)) == (WITHDRAW, None)
    assert decide(replace(now, live={1, 2, 3, 4})) == (WITHDRAW, None)


class PausedError(Exception):
    """Raised in place of a repair's pause."""


class Broker:
    """A real repair, journal and old files. At first, nothing stands in the way of a copy."""

    def __init__(self) -> None:
        self.disk, queue = MemoryDisk(), LoopDiskQueue()
        self.disk.make_directories("/logs")
        self.directory = Fake(path="/logs", disk=self.disk, offline=None, space=Mock())
        self.directory.room, self.directory.stats = Fake(spare=100), Fake(repairs=1)
        self.directory.background = Fake(run=lambda call, done, at_once: queue.run(call, done))
        self.log = Fake(
            topic="t",
            partition=0,
            topic_id=TOPIC_ID,
            finding="torn",
            offline=None,
            may_be_rid_of_damage=False,
            log_end_offset=8,
            stored_offset=0,
            size_bytes=0,
            epoch_for_offset={7: 3}.get,
            flush=AsyncMock(),
            state=Fake(),
            checkpoints=Fake(directory=self.directory, next_unique=lambda: 10),
        )
        self.replica = Fake(
            log=self.log,
            key=("t", 0),
            name="t-0",
            core=Fake(state=Fake(epoch=5)),
            min_insync_replicas=2,
            may_fetch=False,
            is_withdrawn=False,
            keeps_up=False,
        )
        # The replicas that the broker reports as offline, and those that the metadata lists.
        self.reported, self.listed = {KEY}, {KEY}
        self.metadata = Fake(node_id=1)
        self.set_partition()
        self.answer = CheckReplicaResponse(
            verdict=INTACT, size_bytes=60, leader_epoch=5, log_end_offset=9
        )
        self.on_question = lambda request: None
        self.applier, self.authority = Mock(), Mock()
        self.succession = Mock(acknowledge=AsyncMock())
        self.journal, self.deleted = Journal(self.directory), []
        self.journal.repairs[OTHER] = [BYSTANDER]
        clock = Fake(wall_ms=lambda: NOW, monotonic=lambda: 0.0)
        logs = Fake(remove_set_aside=AsyncMock(side_effect=self.deleted.append))
        self.old_files = OldFiles(clock, logs, self.journal)
        partitions = Fake(offline=self.reported, get_by_id=lambda *key: {KEY: self.replica}[key])
        self.context = RepairContext(
            clock,
            self.metadata,
            partitions,
            self.applier,
            self.authority,
            self.succession,
            self._ask,
            AsyncMock(),
            self.journal,
            self.old_files,
            bytes_to_copy=lambda: 40 + self.repair.bytes_to_copy,
        )
        self.repair = ReplicaRepair(self.context, KEY)

    async def _ask(self, broker, request, seconds):
        self.on_question(request)
        return self.answer

    def set_partition(self, **changes) -> None:
        state = replace(PartitionState((1, 2, 3), (2, 3), 2, leader_epoch=5), **changes)
        topic = TopicState("t", TOPIC_ID, (state,))
        self.metadata.image = MetadataImage(
            topics_by_id={TOPIC_ID: topic},
            topics_by_name={"t": topic},
            brokers=dict.fromkeys((1, 2, 3), Fake(fenced=False, offline_replicas=self.listed)),
        )

    def put_in_service(self, leader: int = 2) -> None:
        self.reported.clear()
        self.listed.clear()
        self.set_partition(isr=(1, 2, 3), leader=leader)

    async def step(self) -> list[str]:
        """Runs the repair up to its next pause, and returns what it did with the replica."""
        self.applier.reset_mock()
        try:
            await self.repair.run()
        except PausedError:
            assert all(call.args[0] is self.replica for call in self.applier.method_calls)
            return [name for name, *_ in self.applier.method_calls]
        return ["finish"]

    def stored(self) -> Journal:
        journal = Journal(self.directory)
        journal.load()
        return journal


@pytest.fixture
def broker(monkeypatch):
    pausing = Fake(sleep=AsyncMock(side_effect=PausedError))
    monkeypatch.setattr(replica_repair, "asyncio", pausing)
    broker = Broker()
    yield broker
    assert broker.old_files.of(OTHER) == [BYSTANDER]
    assert BYSTANDER.folder not in broker.deleted


async def test_a_copy_notes_the_old_files_and_returns_only_with_all_records(broker):
    assert await broker.step() == ["replace"]
    broker.applier.replace.assert_called_once_with(broker.replica, FOLDER)
    assert broker.stored().repairs == {OTHER: [BYSTANDER], KEY: [Repair(NOW, FOLDER, 3, "torn")]}
    broker.log.finding, broker.log.stored_offset, broker.log.size_bytes = None, 8, 50
    assert (await broker.step(), broker.repair.bytes_to_copy) == ([], 10)
    broker.log.stored_offset, broker.log.size_bytes = 9, 70
    assert (await broker.step(), broker.repair.bytes_to_copy) == (["readmit"], 0)
    assert broker.deleted == []


async def test_old_files_are_deleted_once_the_copy_is_in_sync_flushed_and_intact(broker):
    await broker.step()
    broker.put_in_service()
    broker.log.finding = None
    assert await broker.step() == []
    broker.replica.keeps_up = True
    failure = LogError(ErrorCode.KAFKA_STORAGE_ERROR, "failed")
    for mishap in failure, lambda: setattr(broker.log, "finding", "torn again"):
        broker.log.flush.side_effect = mishap
        assert await broker.step() == []
    broker.log.flush.side_effect = broker.log.finding = None
    broker.directory.offline = "failed"
    assert (await broker.step(), broker.deleted) == ([], [])
    broker.directory.offline = None
    assert (await broker.step(), broker.deleted) == (["finish"], [FOLDER])
    assert broker.directory.stats.repairs == 2


OVERTAKING = {
    "another leader": lambda broker: broker.set_partition(leader=3),
    "back in service": lambda broker: broker.listed.clear(),
    "another replica": lambda broker: setattr(broker, "replica", Fake(**vars(broker.replica))),
    "no damage": lambda broker: setattr(broker.log, "finding", None),
    "an answer from another epoch": lambda broker: setattr(broker.answer, "leader_epoch", 4),
}


@pytest.mark.parametrize("change", OVERTAKING)
async def test_an_outdated_check_replaces_nothing(broker, change):
    broker.on_question = lambda request: OVERTAKING[change](broker)
    assert (await broker.step(), broker.old_files.of(KEY)) == ([], [])


async def test_nothing_is_replaced_while_the_replica_fetches_or_is_about_to_return(broker):
    broker.replica.may_fetch = True
    assert await broker.step() == ["withdraw"]
    broker.replica.may_fetch = False
    broker.reported.clear()
    assert await broker.step() == []


async def test_after_waiting_for_room_the_source_is_checked_again(broker):
    begins = []
    broker.on_question = lambda request: begins.append(request.begin)
    broker.replica.is_withdrawn, broker.directory.room.spare = True, 99
    assert (await broker.step(), broker.repair.obstacle) == ([], NO_ROOM)
    broker.directory.space.look = lambda: setattr(broker.directory.room, "spare", 100)
    assert [await broker.step(), await broker.step()] == [[], ["replace"]]
    assert begins == [True, True, False, False, True, True]


async def test_a_replica_is_not_copied_for_ever(broker):
    steps = [await broker.step() for _ in range(4)]
    assert steps == [["replace"]] * 3 + [["withdraw"]]
    assert broker.repair.obstacle is Obstacle.RECURRING


async def test_without_a_source_the_replica_returns_unless_its_log_has_failed(broker):
    broker.answer.verdict = DAMAGED
    assert (await broker.step(), broker.log.state.is_damage_lasting) == (["readmit"], False)
    broker.log.offline = "failed"
    assert await broker.step() == []


@pytest.mark.parametrize(
    ("topic_id", "last_epoch", "deleted"),
    [(TOPIC_ID, 5, [FOLDER]), (UUID(int=0), 5, [FOLDER]), (UUID(int=1), 5, []), (TOPIC_ID, 6, [])],
)
async def test_files_of_another_topic_or_history_are_kept(broker, topic_id, last_epoch, deleted):
    broker.log.topic_id, broker.log.epoch_for_offset = topic_id, {7: last_epoch}.get
    await broker.step()
    broker.set_partition(replicas=(2, 3))
    assert (await broker.step(), broker.deleted) == (["finish"], deleted)


async def test_a_leader_withdraws_only_with_a_lease_and_a_successor(broker):
    broker.put_in_service(leader=1)
    role = broker.replica.core.state = Leader(5, 0, 0, (1, 2, 3), (1, 2, 3))
    broker.authority.holds_lease = lambda now: now < 0
    assert (await broker.step(), role.resigned) == ([], False)
    broker.authority.holds_lease = lambda now: now < 1
    broker.succession.may_any_succeed = lambda replica: False
    assert (await broker.step(), role.resigned) == ([], True)
    broker.succession.may_any_succeed = lambda replica: replica is broker.replica
    assert await broker.step() == ["withdraw"]
    broker.applier.withdraw.assert_called_once_with(broker.replica, "torn")
    broker.authority.hand_over.assert_called_once_with([(*KEY, 5)])
    broker.succession.acknowledge.assert_awaited_with([(*KEY, 5)], replica_repair.CATCH_UP_MAX)


@pytest.mark.parametrize(
    ("state", "deleted"),
    [({}, ["old", "new"]), ({"unclean_epochs": (4,)}, ["new"]), ({"leader_epoch": EPOCH_STEP}, [])],
    ids=["clean elections", "an unclean election between them", "a recovered quorum"],
)
async def test_old_files_stay_if_a_later_leader_may_lack_their_records(broker, state, deleted):
    recent = Repair(NOW - 30 * DAY + 1, "new", 4, "torn")
    broker.journal.repairs[KEY] = [Repair(NOW - 30 * DAY, "old", 3, "torn"), recent]
    assert broker.old_files.recent_repairs(KEY) == 1
    broker.set_partition(**state)
    await broker.old_files.release(KEY, broker.metadata.image)
    assert (broker.deleted, broker.old_files.names()) == (deleted, {"bystander"})
    assert broker.journal.repairs[KEY] == [recent._replace(folder="")]


@pytest.mark.parametrize(
    ("image", "deleted"),
    [
        (MetadataImage(removed_topics={TOPIC_ID: None}), [FOLDER]),
        (MetadataImage(removed_topics={UUID(int=8): None}), []),
        (MetadataImage(topics_by_id={TOPIC_ID: TopicState("t", TOPIC_ID, ())}), []),
    ],
)
async def test_old_files_of_an_unknown_partition_go_only_with_their_topic(broker, image, deleted):
    await broker.step()
    broker.metadata.image = image
    assert (await broker.step(), broker.deleted) == (["finish"], deleted)


@pytest.fixture
def copied(broker, monkeypatch):
    """A compacted log without damage, which was found in a copy of the broker's directory."""
    monkeypatch.setattr(outdated_copies, "asyncio", replica_repair.asyncio)
    log = broker.log
    log.finding, log.deleted, log.size_bytes, log.state.has_gaps = None, False, 60, True
    # The broker was elected in epoch 5, but wrote no record in it.
    log.epoch_for_offset = lambda offset: 3 if offset < log.log_end_offset else 5
    broker.replica.topic_id, broker.replica.core.partition = KEY
    broker.repair = Fake(bytes_to_copy=0)
    broker.repair.run = outdated_copies.CopiedReplica(broker.context, broker.replica).settle
    return broker


@pytest.mark.parametrize(
    ("state", "action"),
    [
        ({}, "replace"),
        ({"unclean_epochs": (3,)}, "replace"),
        ({"unclean_epochs": (4,)}, "accept_copy"),
        ({"isr": (1, 2)}, "accept_copy"),
        ({"elr": (1,)}, "accept_copy"),
    ],
)
async def test_a_copied_log_stays_if_it_may_have_records_that_the_leader_lacks(
    copied, state, action
):
    copied.set_partition(**state)
    assert await copied.step() == ["finish"]
    assert [name for name, *_ in copied.applier.method_calls] == [action]


@pytest.mark.parametrize("change", ["another leader", "an answer from another epoch"])
async def test_an_outdated_check_replaces_no_copied_log(copied, change):
    copied.on_question = lambda request: OVERTAKING[change](copied)
    assert (await copied.step(), copied.old_files.of(KEY)) == ([], [])


async def test_a_copied_log_has_an_interrupted_check_begun_again(copied):
    begins = []
    copied.on_question = lambda request: begins.append((request.topic, request.begin))
    for verdict in CHECKING, Verdict.UNKNOWN, CHECKING:
        copied.answer.verdict = verdict
        assert await copied.step() == []
    copied.answer.verdict = INTACT
    assert await copied.step() == ["finish"]
    assert begins == [("t", True), ("t", False), ("t", True), ("t", False)]
    copied.applier.replace.assert_called_once_with(copied.replica, FOLDER)


async def test_a_copied_log_waits_for_room_and_says_so_once(copied, caplog):
    copied.directory.room.spare = 99
    assert [await copied.step(), await copied.step()] == [[], []]
    (said,) = caplog.messages
    assert all(word in said for word in ("repair_waits", "t-0"))
    copied.directory.space.look = lambda: setattr(copied.directory.room, "spare", 100)
    assert [await copied.step(), await copied.step()] == [[], ["finish"]]
    copied.applier.replace.assert_called_once_with(copied.replica, FOLDER)
    assert FOLDER in caplog.messages[-1]


async def test_the_journal_survives_a_refused_write_and_a_power_cut(broker):
    progress = broker.journal.progress = Progress(1, 2, "t", 3, 4)
    broker.journal.damaged[KEY] = None
    await broker.journal.save()
    broker.journal.damaged.clear()
    broker.disk.fault = Mock(side_effect=OSError(errno.EIO, "failed"))
    await broker.journal.save()
    broker.disk.crash()
    stored = broker.stored()
    assert (stored.progress, stored.damaged) == (progress, {KEY: None})
    assert stored.repairs == {OTHER: [BYSTANDER]}


async def test_a_damaged_journal_names_no_folder_for_deletion(broker):
    await broker.journal.save()
    path = f"/logs/{JOURNAL_FILE}"
    broker.disk.write_file(path, broker.disk.read_file(path).replace(b"bystander", b"other"))
    stored = broker.stored()
    assert (stored.progress, stored.damaged, stored.repairs) == (Progress(), {}, {})


async def test_the_background_pass_waits_for_its_interval_and_then_begins(broker):
    clock, logs = Fake(monotonic=RealClock().monotonic, wall_ms=lambda: NOW), Fake(logs=list)
    checking = asyncio.create_task(BackgroundPass(clock, logs, broker.journal, lambda: 100).run())
    await until(lambda: checking.done() or broker.journal.progress.completed_ms)
    assert checking.cancel()
    await asyncio.wait([checking])
    assert broker.journal.progress == Progress(NOW, NOW)
