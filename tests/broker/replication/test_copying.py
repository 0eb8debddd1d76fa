"""What a follower appends, truncates or ignores for one response of its leader."""

from contextlib import asynccontextmanager
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from dev.support.logs import NOW, TOPIC_ID, Harness, Listening, drain, settle
from dev.support.waiting import until
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.fetch import EpochEndOffset, PartitionData
from pegel.protocol.record_batch import encode_batch
from pegel_broker.log.errors import NoRoomError
from pegel_broker.log.stats import ReplicationStats
from pegel_broker.replication.follower import copying
from pegel_broker.replication.follower.fetcher_session import FetchedPartition, FetcherSession
from pegel_broker.replication.partition.partition import Follower, Idle
from pegel_broker.replication.stream_frames import Pushed
from pegel_controller.metadata import MetadataImage
from pegel_controller.metadata.quorum_recovery import EPOCH_STEP

pytestmark = pytest.mark.interpreted  # Compiled code accepts no mock for a replica.

KEY = TOPIC_ID.int, 0
OUT_OF_RANGE = ErrorCode.OFFSET_OUT_OF_RANGE


def batches(*offsets: int, epoch: int = 2) -> memoryview:
    encoded = (
        encode_batch([b"x"], timestamps=NOW, base_offset=n, leader_epoch=epoch) for n in offsets
    )
    return memoryview(bytearray().join(encoded))


def diverging(epoch: int, end: int, start: int = 0) -> dict:
    return {
        "diverging_epoch": EpochEndOffset(epoch=epoch, end_offset=end),
        "log_start_offset": start,
    }


class Following:
    """The log has offsets 0 to 2 of epoch 0, which are committed, and 3 to 5 of epoch 2."""

    def __init__(self, logs, epoch: int, is_throttled: bool, **options) -> None:
        self.logs, self.log = logs, logs.create("t", 0, TOPIC_ID)
        self.log.append_as_follower(batches(0, 1, 2, epoch=0), 9)
        self.log.append_as_follower(batches(3, 4, 5), 9)
        self.log.high_watermark = 3
        core = Mock(partition=0, state=Follower(1, epoch), high_watermark=3)
        self.replica = Mock(topic_id=TOPIC_ID, key=("t", 0), core=core, log=self.log)
        self.session, self.stats, self.told = FetcherSession(1000), ReplicationStats(), Mock()
        self.copier = copying.RecordCopier(
            self.session,
            SimpleNamespace(monotonic=lambda: 0),
            SimpleNamespace(image=MetadataImage()),
            self.stats,
            on_caught_up=self.told.caught_up if is_throttled else None,
            on_refused=self.told.refused,
            on_no_room=self.told.no_room,
            on_resumed=self.told.resumed,
            on_stored=self.told.stored,
            **options,
        )
        self.timers = []
        self.copier._loop = SimpleNamespace(call_later=lambda *timer: self.timers.append(timer))
        self.copier._turn_end = SimpleNamespace(send=lambda call: call())
        self.copier.add(self.replica)
        self.log.listen(Listening(log_start=self.replica.on_copied))  # as a replica does
        self.partition = self.session.partitions[KEY]

    def receive(self, *, asked: int = 6, after_others: int = 1, **fields) -> int:
        """Returns the number of turns that the response has taken."""
        self.partition.asked = (asked, 0, 0, 0, 0)
        self.session.dirty.clear()
        partitions = [PartitionData(partition_index=9)] * after_others + [PartitionData(**fields)]
        self.take(partitions)
        return next(turns for turns in range(1, 9) if not self.copier.copy_some())

    def take(self, partitions: list[PartitionData]) -> None:
        self.copier.take(
            SimpleNamespace(responses=[SimpleNamespace(topic_id=TOPIC_ID, partitions=partitions)])
        )

    def add_partition(self, number: int) -> FetchedPartition:
        """Follows an empty partition, whose records have been asked for."""
        core = Mock(partition=number, state=self.replica.core.state, high_watermark=0)
        log = self.logs.create("t", number, TOPIC_ID)
        self.copier.add(Mock(topic_id=TOPIC_ID, key=("t", number), core=core, log=log))
        partition = self.session.partitions[TOPIC_ID.int, number]
        partition.asked = (0, 0, 0, 0, 0)
        return partition

    def run_timer(self) -> float:
        self.session.dirty.clear()
        seconds, callback, *arguments = self.timers.pop(0)
        callback(*arguments)
        return seconds

    @property
    def may_fetch(self) -> bool:
        return self.session.is_fetchable(self.partition)

    def is_fetched_next(self) -> bool:
        return self.may_fetch and list(self.session.dirty | self.session.grown) == [KEY]


@asynccontextmanager
async def following(epoch: int = 3, *, is_throttled: bool = False, **options):
    follower = Following(await Harness().manager(), epoch, is_throttled, **options)
    assert not follower.may_fetch
    await settle(follower.log)
    assert not follower.copier.delays_fetch()
    yield follower
    await follower.logs.close()


@pytest.mark.parametrize("is_throttled", [False, True])
async def test_a_large_response_is_appended_in_turns(is_throttled, monkeypatch):
    monkeypatch.setattr(copying, "BATCHES_PER_TURN", 2)
    monkeypatch.setattr(copying, "PARTITIONS_PER_TURN", 2)
    records = batches(6, 7, 8, 9)
    async with following(is_throttled=is_throttled) as follower:
        assert follower.receive(records=records, high_watermark=10, after_others=2) == 3
        assert follower.log.log_end_offset == follower.partition.leader_high_watermark == 10
        assert follower.stats.received_bytes == len(records)
        assert follower.copier.delays_fetch()
        await settle(follower.log)
        assert follower.is_fetched_next()
        assert [call.args for call in follower.told.mock_calls] == [
            (follower.replica,)
        ] * is_throttled


async def test_a_turn_ends_after_a_step_even_if_each_partition_has_less():
    async with following(is_throttled=True, step_bytes=2 * len(batches(0))) as follower:
        logs = [follower.add_partition(number).replica.log for number in range(1, 6)]
        partitions = [PartitionData(partition_index=n, records=batches(0)) for n in range(1, 6)]
        follower.take(partitions)
        for copied in (2, 4, 5):
            assert follower.copier.copy_some() == (copied < 5)
            assert sum(log.log_end_offset for log in logs) == copied


@pytest.mark.parametrize(
    ("case", "is_fetchable", "waits"),
    [
        ("usual fetcher", True, False),
        ("catching up", True, False),
        ("catching up, far ahead of the disk", False, True),
        ("no confirmations", False, True),
    ],
)
async def test_a_fetch_waits_for_a_sync_only_if_it_gains_nothing_by_going_ahead(
    case, is_fetchable, waits
):
    async with following(is_throttled=case.startswith("catching up")) as follower:
        follower.session.on_answered(7, takes_confirmations=case != "no confirmations")
        if case.endswith("far ahead of the disk"):
            follower.log.checkpoints.directory.backlog.limit = 0
        follower.receive(records=batches(6))
        while follower.log.state.durability.written_offset < 7:
            await drain(1)
        assert follower.log.stored_offset == 6
        assert follower.may_fetch == is_fetchable
        assert follower.copier.delays_fetch() == waits


def _pushed(start, end, records, epoch=3):
    return [Pushed(TOPIC_ID.bytes, 0, epoch, start, end, 6, 0, False, [records])]


async def test_pushes_follow_each_other_without_a_fetch(monkeypatch):
    monkeypatch.setattr(copying, "BATCHES_PER_TURN", 2)
    async with following() as follower:
        follower.session.next_request()
        follower.copier.take_push(_pushed(6, 9, batches(6, 7, 8)))
        follower.copier.take_push(_pushed(9, 10, batches(9)))
        assert follower.log.log_end_offset == follower.partition.asked[0] == 10
        assert not follower.session.dirty, "that would interrupt the waiting fetch"


@pytest.mark.parametrize(
    "case", ["after a lost push", "old epoch", "new epoch here", "damaged", "incomplete"]
)
async def test_a_partition_that_cannot_take_a_push_is_fetched_from_its_own_end(case):
    async with following() as follower:
        follower.session.next_request()
        start = 7 if case == "after a lost push" else 6
        records = bytearray(batches(start))
        if case == "damaged":
            records[-1] ^= 1
        elif case == "incomplete":
            del records[-1]
        elif case == "new epoch here":
            follower.replica.core.state = Follower(1, 4)
        epoch = 2 if case == "old epoch" else 3
        follower.copier.take_push(_pushed(start, start + 1, memoryview(records), epoch))
        follower.copier.take_push(_pushed(start + 1, start + 2, batches(start + 1), epoch))
        assert follower.log.log_end_offset == 6
        assert follower.partition.asked is None
        follower.run_timer()
        assert follower.is_fetched_next()


@pytest.mark.parametrize("change", ["no leader", "new epoch", "truncating"])
async def test_a_response_for_an_earlier_state_is_ignored(change):
    async with following() as follower:
        if change == "truncating":
            follower.partition.truncating = True
        else:
            follower.replica.core.state = Idle(3) if change == "no leader" else Follower(1, 4)
        assert follower.receive(records=batches(6)) == 1
        assert follower.log.log_end_offset == 6


async def test_a_repeated_response_counts_only_for_its_offsets():
    async with following() as follower:
        for refusal in (
            {"error_code": OUT_OF_RANGE, "log_start_offset": 2},
            diverging(0, 1, start=2),
        ):
            follower.receive(asked=5, **refusal)
            assert follower.log.log_start_offset == 0
        follower.receive(asked=5, records=batches(5, 6), log_start_offset=5)
        assert (follower.log.log_start_offset, follower.log.log_end_offset) == (3, 6)
        assert not follower.is_fetched_next()  # The leader hears only of a saved start offset.
        await until(follower.is_fetched_next)


@pytest.mark.parametrize("epoch", [3, EPOCH_STEP], ids=["usually", "after a recovery"])
@pytest.mark.parametrize(
    ("response", "start", "end"),
    [
        (diverging(2, 4), 0, 4),
        (diverging(1, 5), 0, 3),
        (diverging(0, 0), 0, 0),
        (diverging(0, 1, start=1), 1, 1),
        ({"error_code": OUT_OF_RANGE, "log_start_offset": 9}, 9, 9),
    ],
)
async def test_a_log_is_cut_where_it_leaves_the_leaders(epoch, response, start, end):
    async with following(epoch) as follower:
        assert follower.receive(**response) == 1
        assert (follower.may_fetch, list(follower.session.dirty)) == (False, [KEY])
        follower.session.dirty.clear()
        await drain()
        assert (follower.log.log_start_offset, follower.log.log_end_offset) == (start, end)
        follower.replica.on_truncated.assert_called_once_with(6, restarted=start > 0)
        assert follower.stats.high_watermark_backwards == (end == 0)
        assert len(follower.logs.set_aside()) == (epoch == EPOCH_STEP or end < 3)
        assert follower.is_fetched_next()


async def test_errors_double_the_pause_until_a_fetch_succeeds():
    async with following() as follower:
        pauses = []
        for _ in range(6):
            follower.receive(error_code=ErrorCode.NOT_LEADER_OR_FOLLOWER, log_start_offset=9)
            assert (follower.may_fetch, list(follower.session.dirty)) == (False, [KEY])
            pauses.append(follower.run_timer())
            assert follower.is_fetched_next()
        assert pauses == [0.02, 0.04, 0.08, 0.16, 0.32, 0.5]
        follower.receive()
        follower.receive(records=batches(2))
        follower.told.refused.assert_called_once_with(follower.replica)
        assert (follower.run_timer(), follower.log.log_end_offset) == (0.02, 6)
        assert follower.is_fetched_next()


async def test_a_full_follower_asks_for_records_again_when_it_has_room():
    async with following() as follower:
        follower.replica.log = log = Mock(state=follower.log.state)
        log.append_as_follower.side_effect = NoRoomError("full")
        follower.receive(records=batches(6), log_start_offset=2)
        log.delete_records_before.assert_called_once_with(2)
        follower.told.no_room.assert_called_once()
        assert list(follower.session.dirty) == [KEY]
        for is_full in True, True, False:
            log.checkpoints.directory.room.refuses_all = is_full
            assert follower.run_timer() == copying.NO_ROOM_BACK_OFF
            assert follower.partition.lacks_room == is_full
        assert follower.is_fetched_next()
