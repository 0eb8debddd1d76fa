"""A sleep or a long downtime looks like a wrong clock, and delays only the expiry of older data."""

from contextlib import contextmanager

import pytest

from dev.simulation.cluster.disaster_site import TOPIC, DisasterSite
from dev.simulation.cluster.site_clients import PLACE, commit, committed, read, start_with
from pegel_tools.health.collecting.examination import find_all_problems
from pegel_tools.health.judging.problem import Health

EIGHT_DAYS_MS = 8 * 86_400_000
OFTEN = {
    "log.retention.check.interval.ms": "500",
    "offsets.retention.check.interval.ms": "500",
    "transaction.remove.expired.transaction.cleanup.interval.ms": "500",
    "log.cleaner.backoff.ms": "500",
}


@contextmanager
def started(settings, nodes=1, capacity=None):
    site = DisasterSite(seed=1, nodes=nodes)
    if capacity:
        site.nodes[1].disk.capacity = capacity
    start_with(site, settings)
    yield site
    assert not site.cluster.problems()
    site.cluster.close()


def sleep(site):
    for machine in [*site.nodes.values(), *site.cluster.clients.values()]:
        machine.clock.wall_offset_ms += EIGHT_DAYS_MS
    site.wait(2.0)


@pytest.mark.parametrize(("nodes", "sleeps"), [(3, 1), pytest.param(1, 2, marks=pytest.mark.ci)])
def test_records_from_after_a_sleep_expire_on_time(nodes, sleeps):
    with started(OFTEN, nodes) as site:
        for _ in range(sleeps):
            site.write()
            sleep(site)
        site.do(site.client.create_topic("brief", partitions=1, config={"retention.ms": 4000}))
        site.do(site.client.send("brief", b"new"))
        site.wait(2.0)
        assert read(site, "brief") == [b"new"]
        site.wait(2.0)
        assert read(site, "brief") == []
        assert read(site) == site.acknowledged


def test_offsets_from_after_a_sleep_expire_on_time():
    with started(OFTEN | {"offsets.retention.minutes": "1"}) as site:
        for _ in range(3):
            site.write()
        site.do(site.client.admin.delete_records({PLACE: 3}))
        commit(site, "old", 1)
        sleep(site)
        commit(site, "new", 2)
        commit(site, "paused", 3)
        site.wait(50.0)
        assert (committed(site, "old"), committed(site, "new")) == (1, 2)
        site.wait(12.0)
        assert (committed(site, "new"), committed(site, "paused")) == (None, 3)


def test_tombstones_from_after_a_sleep_expire_on_time():
    config = {
        "cleanup.policy": "compact",
        "segment.bytes": 250,
        "min.cleanable.dirty.ratio": 0,
        "min.compaction.lag.ms": 500,
        "delete.retention.ms": 1000,
    }
    with started(OFTEN) as site:
        sleep(site)
        site.do(site.client.create_topic("table", partitions=1, config=config))
        site.do(site.client.send("table", None, key=b"gone"))
        for _ in range(10):
            site.do(site.client.send("table", bytes(100), key=b"filler"))
            site.wait(0.7)
        assert None not in read(site, "table")


def test_a_long_downtime_is_healthy_and_old_records_give_way_to_new_ones():
    def write(topic, count):
        for _ in range(count):
            assert not site.nodes[1].node.replicas.logs.is_full
            site.do(site.client.send(topic, bytes(200_000), timeout=0.5))
            site.wait(0.5)

    with started({"log.dir.reserved.bytes": "2000000"}, capacity=12_000_000) as site:
        site.do(site.client.create_topic("new", partitions=1))
        commit(site, "idle", 1)
        write(TOPIC, 20)
        site.switch_off(1)
        sleep(site)
        site.switch_on(1)
        site.until_healthy()
        site.wait(5.0)
        problems = {p.kind: p.health for p in site.do(find_all_problems(site.client, 9.0))}
        assert problems["expiry held"] is Health.HEALTHY
        assert len(read(site)) == len(site.acknowledged) + 20
        write("new", 30)
        site.wait(10.0)
        assert 0 < len(read(site)) < 20, "the clock may be wrong, so only the oldest records go"
        assert (len(read(site, "new")), committed(site, "idle")) == (30, 1)
