"""A broker's session with a scripted controller."""

from __future__ import annotations

import asyncio
from uuid import UUID

import pytest

from dev.support.broker_session import ME, TOPIC_ID, Session, running_session
from dev.support.waiting import until
from pegel.protocol.errors import ErrorCode
from pegel_broker.membership import broker_lifecycle
from pegel_broker.membership.broker_lifecycle import DISK_STALL_MAX
from pegel_controller.metadata import MetadataImage, encode_records
from pegel_controller.metadata import records as r
from pegel_controller.metadata.wire import Wire
from pegel_controller.rpc import messages as m
from pegel_controller.rpc.channel import ControllerUnavailableError
from pegel_controller.rpc.recovery_messages import LogEnd


def _entry(index: int, *records: r.Record) -> m.MetadataEntry:
    return m.MetadataEntry(index, 1, encode_records(records))


def _registered(incarnation: UUID = ME, epoch: int = 11) -> r.Record:
    return r.BrokerRegisteredRecord(1, epoch, incarnation, "localhost", 9092, None, "boot")


async def test_it_registers_before_it_sends_heartbeats() -> None:
    async with running_session() as s:
        s.session.start()
        await s.beats(1)
        names = [name for name, _ in s.controller.calls if name != "metadata_fetch"]
        assert names[:2] == ["register_broker", "heartbeat"]
        assert s.controller.named("heartbeat")[0].broker_epoch == 11


async def test_a_lease_starts_when_the_heartbeat_is_sent() -> None:
    """Not when the response arrives: the controller may have started to count much earlier."""
    async with running_session() as s:
        s.controller.takes = 0.25
        s.controller.heartbeats = [m.HeartbeatResponse(fenced=False, lease_ms=1_200)]
        s.session.start()
        await s.beats(1)
        await until(lambda: bool(s.leases))
        sent_at = 100.25  # after the registration, which took as long
        assert s.leases[0] == sent_at + 1.2


async def test_a_fenced_broker_sends_heartbeats_quickly_and_has_no_lease() -> None:
    async with running_session() as s:
        s.controller.heartbeats = [
            m.HeartbeatResponse(fenced=True),
            m.HeartbeatResponse(fenced=True),
            m.HeartbeatResponse(fenced=False, lease_ms=1_000),
        ]
        s.session.start()
        await until(s.session.unfenced.is_set)  # though the interval is an hour
        assert len(s.controller.named("heartbeat")) == 3
        assert len(s.leases) == 1
        assert s.lost == 2


async def test_fencing_and_unfencing_are_noticed_at_once() -> None:
    async with running_session() as s:
        good = m.HeartbeatResponse(fenced=False, lease_ms=1_000)
        s.controller.heartbeats = [good, m.HeartbeatResponse(fenced=True), good]
        s.session.start()
        await until(s.session.unfenced.is_set)
        assert s.lost == 0
        s.session.wake()
        await s.beats(3)
        await until(lambda: len(s.leases) == 2)
        assert s.lost == 1
        assert s.session.unfenced.is_set()


async def test_a_lost_registration_is_renewed() -> None:
    async with running_session() as s:
        for error in (ErrorCode.STALE_BROKER_EPOCH, ErrorCode.BROKER_ID_NOT_REGISTERED):
            s.controller.heartbeats = [
                m.HeartbeatResponse(error=error),
                m.HeartbeatResponse(fenced=False, lease_ms=1),
            ]
            before = len(s.controller.named("register_broker"))
            if not s.session._tasks:
                s.session.start()
                before += 1
            s.session.wake()
            await until(lambda want=before + 1: len(s.controller.named("register_broker")) == want)
            await until(s.session.unfenced.is_set)
            assert s.session.broker_epoch == s.controller.epoch
        assert s.lost >= 2
        assert not any(lease > s.clock.now + 1 for lease in s.leases)


async def test_a_heartbeat_without_a_response_grants_no_lease_and_is_followed_by_another() -> None:
    async with running_session() as s:
        s.controller.heartbeats = [
            ControllerUnavailableError("no answer"),
            m.HeartbeatResponse(fenced=False),
        ]
        s.session.start()
        await until(s.session.unfenced.is_set)
        assert s.leases == []


async def test_a_broker_learns_of_the_silence_while_a_heartbeat_waits(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """It must send producers away in time, however long it waits for a busy controller."""
    monkeypatch.setattr(broker_lifecycle, "HEARTBEAT_LATE_AFTER", 0.01)

    async with running_session() as s:
        s.controller.heartbeats = [m.HeartbeatResponse(fenced=False)]
        answer = s.controller.answer_to_heartbeats = asyncio.Event()
        silences = s.silences
        s.session.start()
        await until(lambda: len(silences) >= 3)
        assert set(silences) == {1}
        assert s.controller.doubts == len(silences)
        answer.set()
        await until(s.session.unfenced.is_set)
        known = len(silences)
        await asyncio.sleep(0.05)
        assert len(silences) == known


async def test_a_broker_hands_over_leadership_before_it_stops() -> None:
    async with running_session() as s:
        good = m.HeartbeatResponse(fenced=False, lease_ms=1_000)
        s.controller.heartbeats = [good]
        s.session.start()
        await until(s.session.unfenced.is_set)
        s.controller.heartbeats = [good, good, m.HeartbeatResponse(should_shut_down=True)]
        assert await s.session.shut_down(20)
        assert s.controller.named("heartbeat")[-1].wants_shutdown
        # If nobody responds, it stops all the same.
        other = Session()
        other.session.start()
        assert not await other.session.shut_down(0.01)
        await other.session.close()


async def test_a_handover_is_repeated_until_it_is_confirmed() -> None:
    async with running_session() as s:
        partition = (TOPIC_ID, 0, 7)
        s.controller.heartbeats = [
            m.HeartbeatResponse(fenced=False, hand_over=(partition,)),
            m.HeartbeatResponse(fenced=False),
        ]
        s.resigned = (partition,)
        s.session.start()
        await until(lambda: len(s.controller.named("resign")) == 1)
        assert s.asked[0] == (partition,)
        s.session.wake()
        await until(lambda: len(s.controller.named("resign")) == 2)
        assert all(
            (x.broker_epoch, x.partitions) == (11, (partition,))
            for x in s.controller.named("resign")
        )


async def test_requested_log_end_offsets_are_sent_and_followed_by_a_quick_heartbeat() -> None:
    """Partitions wait for a leader, and the controller may request more."""
    async with running_session() as s:
        wanted = ((TOPIC_ID, 0, 7), (TOPIC_ID, 1, 3))
        s.controller.heartbeats = [
            m.HeartbeatResponse(fenced=False, ends_wanted=wanted),
            m.HeartbeatResponse(fenced=False),
        ]
        s.ends = (LogEnd(TOPIC_ID, 1, 3, 2, 41),)
        s.session.start()
        await s.beats(2)  # the interval of this session is an hour
        assert s.wanted == [wanted]
        (told,) = s.controller.named("report_log_ends")
        assert (told.broker_id, told.broker_epoch, told.ends) == (1, 11, s.ends)


async def test_log_end_offsets_are_requested_again_while_logs_still_change() -> None:
    async with running_session() as s:
        s.controller.heartbeats = [
            m.HeartbeatResponse(fenced=False, ends_wanted=((TOPIC_ID, 0, 7),))
        ]
        s.session.start()
        await s.beats(3)
        assert s.controller.named("report_log_ends") == []
        s.ends = (LogEnd(TOPIC_ID, 0, 7, 2, 41),)
        await until(lambda: len(s.controller.named("report_log_ends")) > 0)


async def test_log_end_offsets_are_sent_again_after_a_lost_report() -> None:
    async with running_session() as s:
        s.controller.heartbeats = [
            m.HeartbeatResponse(fenced=False, ends_wanted=((TOPIC_ID, 0, 7),))
        ]
        s.ends = (LogEnd(TOPIC_ID, 0, 7, 2, 41),)
        s.controller.lost = [ControllerUnavailableError("cut off")]
        s.session.start()
        await until(lambda: len(s.controller.named("report_log_ends")) == 2)
        assert len(s.controller.named("register_broker")) == 1


async def test_existing_metadata_is_applied_at_once_and_then_change_by_change() -> None:
    async with running_session() as s:
        s.session.start()
        topic = r.TopicRecord("t", TOPIC_ID)
        await s.controller.metadata.put(
            m.MetadataFetchResponse(entries=(_entry(1, _registered()),), commit_index=2)
        )
        await until(lambda: len(s.controller.named("metadata_fetch")) == 2)
        assert s.changes == []
        assert s.session.image.index == 0
        await s.controller.metadata.put(
            m.MetadataFetchResponse(entries=(_entry(2, topic),), commit_index=2)
        )
        await until(lambda: len(s.changes) == 1)
        assert s.session.image.index == 2
        assert list(s.changes[0].topics_changed) == [TOPIC_ID]
        again = _entry(2, topic)
        await s.controller.metadata.put(
            m.MetadataFetchResponse(
                entries=(again, _entry(3, r.TopicRemovedRecord(TOPIC_ID))), commit_index=3
            )
        )
        await until(lambda: len(s.changes) == 2)
        assert list(s.changes[1].topics_deleted) == [TOPIC_ID]
        assert [x.from_index for x in s.controller.named("metadata_fetch")] == [0, 1, 2, 3]


async def test_roles_of_an_earlier_incarnation_are_ignored() -> None:
    async with running_session() as s:
        s.session.start()
        earlier = _registered(UUID(int=77), 5)
        await s.controller.metadata.put(
            m.MetadataFetchResponse(entries=(_entry(1, earlier),), commit_index=1)
        )
        await until(lambda: len(s.controller.named("metadata_fetch")) == 2)
        assert s.changes == []
        assert s.session.image.index == 0, "applied is what the broker has taken"
        await s.controller.metadata.put(
            m.MetadataFetchResponse(entries=(_entry(2, _registered()),), commit_index=2)
        )
        await until(lambda: len(s.changes) == 1)
        assert s.changes[0].brokers_changed[1].new is not None


async def test_each_heartbeat_reports_the_applied_metadata_offset() -> None:
    async with running_session() as s:
        s.session.start()
        await s.controller.metadata.put(
            m.MetadataFetchResponse(entries=(_entry(4, _registered()),), commit_index=4)
        )
        await until(
            lambda: (
                s.controller.named("heartbeat")[-1:] != []
                and (s.controller.named("heartbeat")[-1].applied_index == 4)
            )
        )
        assert isinstance(s.session.image, MetadataImage)


@pytest.mark.parametrize("others", [True, False])
async def test_a_broker_with_a_hung_disk_asks_to_be_fenced_if_others_can_lead(others: bool) -> None:
    async with running_session(interval=0.001) as s:
        other = r.BrokerRegisteredRecord(2, 12, UUID(int=2), "localhost", 9093, None, "boot")
        records = [_registered(), r.BrokerUnfencedRecord(1, 11)]
        records += [other, r.BrokerUnfencedRecord(2, 12)] if others else []
        s.session.image = MetadataImage().apply(records, 1)
        s.session.start()

        async def asked() -> bool:
            """What the next heartbeats request; all of them are sent from now on."""
            sent = len(s.controller.named("heartbeat"))
            await s.beats(sent + 3)
            return s.controller.named("heartbeat")[-1].wants_fence

        s.stalled = DISK_STALL_MAX - 0.1
        assert not await asked()
        s.stalled = DISK_STALL_MAX
        assert not await asked(), "after a pause of the process, the disk gets a moment to answer"
        s.clock.now += DISK_STALL_MAX / 4
        assert await asked() is others
        s.stalled = 0.0
        assert not await asked()


class HungDisk(Session):
    """The disk of an unfenced broker, when another could lead; records what it had lost at each
    request."""

    def __init__(self, interval: float) -> None:
        super().__init__(interval)
        self.session.disk_timeout = 1e-6
        self.controller.takes = 1e-6  # so that the stall has lasted at the next heartbeat
        self.lost_when_asked: list[int] = []
        other = r.BrokerRegisteredRecord(2, 12, UUID(int=2), "localhost", 9093, None, "boot")
        records = [_registered(), r.BrokerUnfencedRecord(1, 11)]
        records += [other, r.BrokerUnfencedRecord(2, 12)]
        self.session.image = MetadataImage().apply(records, 1)
        self.controller.heartbeats = [m.HeartbeatResponse(fenced=False, lease_ms=1_200)]
        send = self.controller.call

        async def call(method: str, request: Wire, timeout: float, **more: object) -> Wire:
            if isinstance(request, m.HeartbeatRequest) and request.wants_fence:
                self.lost_when_asked.append(self.lost)
            return await send(method, request, timeout, **more)

        self.controller.call = call  # type: ignore[method-assign]

    async def asks(self, times: int) -> None:
        before = len(self.lost_when_asked)
        await until(lambda: len(self.lost_when_asked) >= before + times)


async def test_a_broker_rejects_writes_before_it_asks_to_be_fenced() -> None:
    """As for SIGTERM and for a handover: the controller elects other leaders at once."""
    s = HungDisk(interval=0.001)
    s.session.start()
    await until(lambda: bool(s.leases) and not s.session.fenced)
    s.stalled = DISK_STALL_MAX
    await s.asks(3)
    assert s.lost_when_asked[0] == 1, "it holds its lease while another is elected"
    leases = len(s.leases)
    await s.asks(3)
    assert len(s.leases) == leases, "it takes a lease from an answer to its wish"
    await s.session.close()


async def test_a_broker_asks_to_be_fenced_until_it_gets_a_response() -> None:
    """Without a response, the controller may have read the request, or may do so when the disk
    works again."""
    s = HungDisk(interval=0.001)
    s.session.start()
    await until(lambda: bool(s.leases) and not s.session.fenced)
    s.controller.heartbeats = [ControllerUnavailableError("no answer")]
    s.stalled = DISK_STALL_MAX
    await s.asks(1)
    s.stalled = 0.0
    s.controller.heartbeats = [m.HeartbeatResponse(fenced=False, lease_ms=1_200)]
    leases = len(s.leases)
    await s.asks(3)
    assert len(s.leases) == leases
    s.controller.heartbeats = [
        m.HeartbeatResponse(fenced=True),
        m.HeartbeatResponse(fenced=False, lease_ms=1_200),
    ]
    await until(lambda: len(s.leases) > leases)
    assert not s.controller.named("heartbeat")[-1].wants_fence
    await s.session.close()


async def test_a_broker_reports_corrupt_logs_before_it_can_be_elected() -> None:
    """It stays fenced until the controller knows which of its logs are corrupt."""
    async with running_session() as s:
        s.untold = True
        s.controller.heartbeats = [m.HeartbeatResponse(fenced=True)]
        s.session.start()
        await s.beats(1)
        assert s.controller.named("heartbeat")[0].wants_fence
        s.untold = False
        s.controller.heartbeats = [m.HeartbeatResponse(fenced=False)]
        s.session.wake()
        await s.beats(2)
        assert not s.controller.named("heartbeat")[-1].wants_fence
        s.untold = True  # a log that fails while others lead does not fence this broker
        s.session.wake()
        await s.beats(3)
        assert not s.controller.named("heartbeat")[-1].wants_fence


async def test_a_broker_leaves_a_controller_that_hangs_during_registration() -> None:
    """Otherwise it would never try another controller."""
    async with running_session() as s:
        s.controller.hangs = True
        s.session.start()
        await s.beats(1)
        assert s.controller.doubts == 1
        assert len(s.controller.named("register_broker")) == 2


async def test_an_image_already_computed_in_this_process_is_reused() -> None:
    """Its controller has applied the same entry, and the result is the same on every node."""
    async with running_session() as s:
        image = MetadataImage().apply([_registered()], 7)
        s.images[7, 1] = image
        unread = m.MetadataEntry(7, 1, b"nobody decodes this")
        s.controller.metadata.put_nowait(m.MetadataFetchResponse(entries=(unread,), commit_index=7))
        s.session.start()
        await until(lambda: s.session.image is image)
        later = _entry(8, r.ClusterIdRecord("c"))
        s.controller.metadata.put_nowait(m.MetadataFetchResponse(entries=(later,), commit_index=8))
        await until(lambda: s.session.image.cluster_id == "c")
        assert s.session.image.brokers is image.brokers


async def test_only_the_entries_that_its_controller_lacks_are_decoded() -> None:
    async with running_session() as s:
        image = s.images[7, 1] = MetadataImage().apply([_registered()], 7)
        entries = m.MetadataEntry(7, 1, b"nobody decodes this"), _entry(8, r.ClusterIdRecord("c"))
        s.controller.metadata.put_nowait(m.MetadataFetchResponse(entries=entries, commit_index=8))
        s.session.start()
        await until(lambda: s.session.image.cluster_id == "c")
        assert s.session.image.brokers is image.brokers
