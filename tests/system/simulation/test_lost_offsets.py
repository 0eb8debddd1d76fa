"""After a power cut, no kind of commit leaves a group beyond the end that its log has lost."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from dev.simulation.cluster.disaster_site import TOPIC, DisasterSite
from dev.simulation.cluster.machine import LOGS
from dev.simulation.cluster.power_cuts import cut_power, write_back
from dev.simulation.cluster.site_clients import CACHING, PLACE, commit, committed, start_with
from dev.simulation.cluster.workload import coordinator_of
from pegel.admin.groups import CommittedOffset
from pegel.admin.types import ConfigResourceType
from pegel.config import GroupProtocol
from pegel.consumer.subscription import PartitionState
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages import join_group as jg
from pegel.protocol.messages import offset_commit as oc
from pegel.protocol.messages.heartbeat import HeartbeatRequest
from pegel.protocol.messages.sync_group import SyncGroupRequest
from pegel_broker.coordinator.group.records import OffsetCommitValue
from pegel_broker.handlers import group_offsets
from pegel_broker.handlers.authorization.gate import answer_here
from pegel_broker.log.checkpoint_files import JOURNAL_FILES

SYNCED = {"write.caching": "false"}


@pytest.fixture
def site() -> Iterator[DisasterSite]:
    """The log keeps ``acknowledged`` in a power cut, and loses five further records."""
    made = DisasterSite(seed=1, nodes=1)
    start_with(made, CACHING)
    write_back(made)
    made.do(made.client.send_many(TOPIC, [b"lost"] * 5))
    yield made
    assert not made.cluster.problems()
    made.cluster.close()


def _lose_the_end(site: DisasterSite) -> None:
    cut_power(site, loses=TOPIC)
    site.until_healthy()
    site.do(site.client.send_many(TOPIC, [b"new"] * 10))


def _commit(site: DisasterSite, offset: int, epoch: int) -> int | None:
    site.do(site.client.admin.alter_group_offsets("g", {PLACE: CommittedOffset(offset, epoch)}))
    return committed(site, "g")


def test_an_epoch_from_another_cluster_does_not_exempt_an_offset(site: DisasterSite) -> None:
    end = len(site.acknowledged)
    _commit(site, end + 2, epoch=70)
    _lose_the_end(site)
    assert committed(site, "g") == end


@pytest.mark.parametrize("updates_its_epoch", [True, pytest.param(False, marks=pytest.mark.ci)])
def test_a_lost_position_does_not_undo_a_correction(
    site: DisasterSite, updates_its_epoch: bool
) -> None:
    end = len(site.acknowledged)
    _commit(site, end + 2, epoch=0)
    _lose_the_end(site)
    assert _commit(site, end + 4, epoch=0) == end
    site.switch_off(1)
    site.switch_on(1)
    assert _commit(site, end + 4, epoch=0) == end
    if updates_its_epoch:
        assert _commit(site, end + 1, site.partition.leader_epoch) == end + 1
    else:
        assert _commit(site, end + 5, epoch=0) == end + 5


def test_offsets_of_earlier_releases_are_dated_by_their_time(
    site: DisasterSite, monkeypatch: pytest.MonkeyPatch
) -> None:
    def commit_as_before(group: str) -> None:
        with monkeypatch.context() as patch:
            patch.setattr(
                group_offsets,
                "OffsetCommitValue",
                lambda **fields: OffsetCommitValue(**fields | {"log_epoch": -1}),
            )
            commit(site, group, end + 2)

    end = len(site.acknowledged)
    commit_as_before("before")
    _lose_the_end(site)
    commit_as_before("after")
    assert (committed(site, "before"), committed(site, "after")) == (end, end + 2)


@pytest.mark.parametrize("protocol", ["classic", pytest.param("consumer", marks=pytest.mark.ci)])
def test_a_running_member_that_checks_no_epochs_gets_the_new_records(
    site: DisasterSite, monkeypatch: pytest.MonkeyPatch, protocol: GroupProtocol
) -> None:
    monkeypatch.setattr(PartitionState, "needs_check", lambda *_: False)
    loop, client, _ = site.cluster.client("reader")
    read: dict[int, bytes | None] = {}

    async def consume() -> None:
        async with client.consumer(
            TOPIC, group="g", offset_reset="earliest", group_protocol=protocol
        ) as consumer:
            async for record in consumer:
                read[record.offset] = record.value

    reading = loop.start(consume())
    site.until("the commit", lambda: committed(site, "g") == len(site.acknowledged) + 5)
    loop.pause()
    _lose_the_end(site)
    loop.resume()
    site.wait(15.0)
    assert not reading.done()
    assert list(read.values()) == site.acknowledged + [b"new"] * 10


class Member:
    """A member of "g" that commits no leader epochs, and sends requests only when told to."""

    def __init__(self, site, assignor="range"):
        self._site, self._assignor, self._id = site, assignor, ""
        commit(site, "g", 1)
        self.join()

    def _ask(self, request):
        cluster = self._site.cluster
        machine = cluster.nodes[cluster.image().partition(*coordinator_of("g")).leader]
        return cluster.complete(machine.loop, answer_here(machine.node.broker, request), 30.0)

    def join(self):
        request = jg.JoinGroupRequest(
            group_id="g",
            member_id=self._id,
            session_timeout_ms=60_000,
            rebalance_timeout_ms=60_000,
            protocol_type="test",
            protocols=[jg.JoinGroupRequestProtocol(name=self._assignor, metadata=b"")],
        )
        joined = self._ask(request)
        self._id, self._generation = joined.member_id, joined.generation_id
        if joined.error_code == ErrorCode.MEMBER_ID_REQUIRED:
            self.join()
        else:
            assert not self._ask(
                self._request(SyncGroupRequest, protocol_type="test", protocol_name=self._assignor)
            ).error_code

    def _request(self, kind, **fields):
        return kind(group_id="g", member_id=self._id, generation_id=self._generation, **fields)

    def heartbeat(self):
        return self._ask(self._request(HeartbeatRequest)).error_code

    def commit(self, offset):
        partition = oc.OffsetCommitRequestPartition(partition_index=0, committed_offset=offset)
        topic_id = self._site.cluster.image().topics_by_name[TOPIC].topic_id
        request = oc.OffsetCommitRequest(
            group_id="g",
            member_id=self._id,
            generation_id_or_member_epoch=self._generation,
            topics=[oc.OffsetCommitRequestTopic(topic_id=topic_id, partitions=[partition])],
        )
        assert not self._ask(request).topics[0].partitions[0].error_code
        return committed(self._site, "g")


def test_a_member_that_may_have_read_lost_records_joins_again_and_skips_nothing(site):
    end, member = len(site.acknowledged), Member(site)
    _lose_the_end(site)
    for _coordinator in range(2):
        site.wait(2.0)
        assert member.heartbeat() == ErrorCode.REBALANCE_IN_PROGRESS
        assert member.commit(end - 1) == end - 1
        assert member.commit(end + 5) == end
        site.switch_off(1)
        site.switch_on(1)
        site.until_healthy()
    site.wait(2.0)
    member.join()
    assert member.commit(end + 5) == end + 5
    site.wait(15.0)
    assert (member.heartbeat(), committed(site, "g")) == (ErrorCode.NONE, end + 5)


def test_a_member_that_would_keep_its_position_in_a_rebalance_is_removed(site):
    member = Member(site, "cooperative-sticky")
    _lose_the_end(site)
    site.wait(2.0)
    assert member.heartbeat() == ErrorCode.UNKNOWN_MEMBER_ID


def test_a_power_cut_that_loses_nothing_costs_a_member_only_a_rebalance(site):
    end, member = len(site.acknowledged) + 5, Member(site)
    write_back(site)
    _lose_the_end(site)
    site.wait(2.0)
    assert member.heartbeat() == ErrorCode.REBALANCE_IN_PROGRESS
    assert member.commit(end) == end
    member.join()
    site.wait(15.0)
    assert (member.heartbeat(), committed(site, "g")) == (ErrorCode.NONE, end)


def test_a_synced_topic_that_has_lost_records_costs_a_member_a_rebalance(site):
    site.do(site.client.admin.alter_config(ConfigResourceType.TOPIC, TOPIC, SYNCED))
    member = Member(site)
    site.write()
    site.nodes[1].disk.remove(f"{LOGS}/{JOURNAL_FILES[0]}")
    _lose_the_end(site)
    site.wait(2.0)
    assert member.heartbeat() == ErrorCode.REBALANCE_IN_PROGRESS


def test_a_power_cut_does_not_disturb_the_readers_of_a_synced_topic(site):
    site.do(site.client.admin.alter_config(ConfigResourceType.TOPIC, TOPIC, SYNCED))
    member = Member(site)
    site.write()
    _lose_the_end(site)
    site.wait(2.0)
    assert member.heartbeat() == ErrorCode.NONE
    end = len(site.acknowledged) + 15
    assert member.commit(end) == end


@pytest.mark.parametrize(
    ("event", "is_member", "epoch"),
    [
        ("silence", False, 0),
        pytest.param("silence", True, -1, marks=pytest.mark.ci),
        pytest.param("stop", False, -1, marks=pytest.mark.ci),
        pytest.param("kill", False, -1, marks=pytest.mark.ci),
    ],
)
def test_only_a_consumer_that_could_miss_a_loss_gets_an_epoch_to_check(event, is_member, epoch):
    site = DisasterSite(seed=1, nodes=5)
    site.start({0: [4]})
    commit(site, "g", 1)
    if is_member:
        Member(site)
    if event == "silence":
        site.nodes[4].pause()
    else:
        site.nodes[4].down = 1
        getattr(site.nodes[4], event)()
    site.wait(11.0)
    assert site.partition.leader < 0
    assert (
        site.do(site.client.admin.group_offsets("g", [PLACE], timeout=25.0))[PLACE].leader_epoch
        == epoch
    )
    site.cluster.close()
