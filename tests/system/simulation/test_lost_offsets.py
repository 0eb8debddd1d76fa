"""After a power cut, no kind of commit leaves a group beyond the end that its log has lost."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from dev.simulation.cluster.disaster_site import TOPIC, DisasterSite
from dev.simulation.cluster.power_cuts import cut_power, write_back
from dev.simulation.cluster.site_clients import PLACE, commit, committed, start_with
from pegel.admin.groups import CommittedOffset
from pegel.config import GroupProtocol
from pegel.consumer.subscription import PartitionState
from pegel_broker.coordinator.group.records import OffsetCommitValue
from pegel_broker.handlers import group_offsets


@pytest.fixture
def site() -> Iterator[DisasterSite]:
    """The log keeps ``acknowledged`` in a power cut, and loses five further records."""
    made = DisasterSite(seed=1, nodes=1)
    start_with(made, {})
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


@pytest.mark.parametrize("updates_its_epoch", [True, False])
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


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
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


def test_an_offset_of_a_partition_without_a_leader_has_an_epoch_to_check() -> None:
    site = DisasterSite(seed=1, nodes=3)
    site.start({0: [2]})
    commit(site, "g", 1)
    site.switch_off(2)
    site.wait(3.0)
    assert site.do(site.client.admin.group_offsets("g", [PLACE]))[PLACE].leader_epoch == 0
    site.cluster.close()
