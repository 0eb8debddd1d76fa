"""A node with default settings on a small disk, and what health says about small sites."""

from __future__ import annotations

import logging
from collections.abc import Iterator

import pytest

from dev.simulation.cluster.disaster_site import TOPIC, DisasterSite
from dev.simulation.cluster.power_cuts import cut_power, write_back
from dev.simulation.cluster.site_clients import CACHING, PLACE, commit, committed, read, start_with
from dev.simulation.cluster.wrong_clocks import YEAR_MS
from pegel.admin.types import ConfigResourceType
from pegel.errors import PegelError
from pegel_tools.health.collecting.examination import find_all_problems
from pegel_tools.health.judging.problem import Health, Problem

DISK_BYTES, RECORD_BYTES = 12_000_000, 500_000


@pytest.fixture
def site() -> Iterator[DisasterSite]:
    made = DisasterSite(seed=1, nodes=1)
    made.nodes[1].disk.capacity = DISK_BYTES
    yield made
    assert not made.cluster.problems()
    made.cluster.close()


def _write(site: DisasterSite, size: int) -> None:
    for _ in range(size // RECORD_BYTES):
        site.do(site.client.send(TOPIC, bytes(RECORD_BYTES), timeout=5.0))
        site.wait(0.1)


def _configure(site: DisasterSite, name: str, value: int) -> None:
    site.do(site.client.admin.alter_config(ConfigResourceType.TOPIC, TOPIC, {name: value}))


def _problems(site: DisasterSite) -> dict[str, Problem]:
    return {problem.kind: problem for problem in site.do(find_all_problems(site.client, 10.0))}


def test_retention_by_size_keeps_up(site: DisasterSite, caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level(logging.INFO, "pegel.broker")
    start_with(site, {})
    _configure(site, "retention.bytes", 2_000_000)
    _write(site, 2 * DISK_BYTES)
    assert "disk_full" not in caplog.text
    assert "segments_deleted partition=orders-0 reason=retention_size first_offset=0" in caplog.text


@pytest.mark.parametrize("step", ["retention", pytest.param("trim", marks=pytest.mark.ci)])
def test_a_full_disk_is_reported_and_can_be_freed(site: DisasterSite, step: str) -> None:
    start_with(site, {"log.dir.reserved.bytes": "4000000"})
    with pytest.raises(PegelError):
        _write(site, DISK_BYTES)
    full = _problems(site)["disk full"]
    assert full.health is Health.UNAVAILABLE
    assert full.about["free"] > 4_000_000, "only the broker knows that it refuses"
    if step == "retention":
        _configure(site, "retention.bytes", 2_000_000)
    else:
        site.do(site.client.admin.delete_records({PLACE: len(site.acknowledged) + 10}))
    _write(site, RECORD_BYTES)
    site.wait(1.0)
    assert "disk full" not in _problems(site)


@pytest.mark.parametrize(
    ("jump_ms", "health"),
    [(YEAR_MS, Health.DEGRADED), pytest.param(600_000, Health.HEALTHY, marks=pytest.mark.ci)],
)
def test_health_says_that_deletions_wait(site: DisasterSite, jump_ms: int, health: Health) -> None:
    start_with(site, {})
    site.nodes[1].clock.wall_offset_ms = jump_ms
    site.wait(1.0)
    held = _problems(site)["expiry held"]
    assert held.health is health
    assert ("days ahead of this host's" in held.text) is (health is Health.DEGRADED)
    site.do(site.client.admin.alter_config(ConfigResourceType.BROKER, "", {"clock.doubt.ms": 0}))
    site.wait(1.0)
    assert "expiry held" not in _problems(site)


def test_health_names_a_corrected_group(site: DisasterSite) -> None:
    start_with(site, CACHING)
    write_back(site)
    end = len(site.acknowledged)
    site.write()
    commit(site, "billing", end + 2)
    cut_power(site, loses=TOPIC)
    site.until_healthy()
    site.wait(1.0)
    said = _problems(site)["corrected"].text
    assert f"in orders-0, group billing was moved back from offset {end + 2} to {end}" in said


def test_offsets_of_a_transaction_survive_with_a_synced_topic(site: DisasterSite) -> None:
    async def copy() -> None:
        async with (
            site.client.consumer(
                TOPIC, group="g", offset_reset="earliest", commit="manual"
            ) as consumer,
            site.client.producer(transactional_id="copier") as producer,
        ):
            await consumer.next_batch()
            async with producer.transaction(consumer):
                await producer.send(TOPIC, b"result")

    start_with(site, CACHING | {"offsets.topic.segment.bytes": "1000000"})
    _configure(site, "flush.messages", 1)
    site.do(copy())
    site.wait(0.5)
    cut_power(site, loses="__consumer_offsets")
    site.until_healthy()
    assert committed(site, "g") == len(site.acknowledged)


def _leave_offsets_open(site: DisasterSite, group: str) -> None:
    """A program dies after it has added offsets to a transaction with a long timeout."""
    loop, client, _ = site.cluster.client("copier")
    node = site.nodes[1].node
    assert node is not None
    assert node.broker is not None
    coordinators = node.broker.coordinators
    shard = coordinators.groups.machine(coordinators.group_partition(group))

    async def copy() -> None:
        async with (
            client.consumer(TOPIC, group=group, commit="manual") as consumer,
            client.producer(transactional_id="copier", transaction_timeout=600.0) as producer,
            producer.transaction(consumer),
        ):
            await consumer.next_batch()

    task = loop.start(copy())
    while not shard.is_open(group, *PLACE):
        assert not task.done()
        site.cluster.scheduler.run_until(site.cluster.now + 0.00005)
    site.cluster.clients["copier"].end_process()
    site.wait(0.5)
    assert shard.is_open(group, *PLACE)


def test_a_valid_offset_does_not_wait_for_an_open_transaction(site: DisasterSite) -> None:
    start_with(site, {})
    commit(site, "billing", 1)
    _leave_offsets_open(site, "billing")
    write_back(site)
    cut_power(site, loses=TOPIC)
    assert committed(site, "billing") == 1


def test_health_names_an_only_clock_that_is_behind(site: DisasterSite) -> None:
    start_with(site, {})
    assert "clock off" not in _problems(site)
    site.nodes[1].clock.wall_offset_ms = -400 * 86_400_000
    site.wait(1.0)
    with pytest.raises(PegelError, match="check the clocks"):
        site.write()
    assert _problems(site)["clock off"].health is Health.DEGRADED


@pytest.mark.parametrize("loses_power", [False, pytest.param(True, marks=pytest.mark.ci)])
def test_deleted_records_stay_deleted_after_a_crash(site: DisasterSite, loses_power: bool) -> None:
    start_with(site, {})
    write_back(site)
    site.do(site.client.admin.delete_records({PLACE: 1}))
    if loses_power:
        cut_power(site, loses=TOPIC)
    else:
        site.switch_off(1)
        site.switch_on(1)
    site.until_healthy()
    assert read(site) == site.acknowledged[1:]


def test_retention_by_size_frees_a_follower_with_a_smaller_disk() -> None:
    site = DisasterSite(seed=1, nodes=3)
    for n, machine in site.nodes.items():
        machine.disk.capacity = DISK_BYTES if n == 3 else 10**12
    site.start({0: [1, 2, 3]})
    _configure(site, "segment.bytes", 1 << 30)
    _write(site, DISK_BYTES + RECORD_BYTES)
    site.until("a full follower", lambda: 3 not in site.partition.isr)
    _configure(site, "retention.bytes", 4 * RECORD_BYTES)
    site.until("the follower's return", lambda: 3 in site.partition.isr)
    assert len(read(site)) == 4
    assert not site.cluster.problems()
    site.cluster.close()
