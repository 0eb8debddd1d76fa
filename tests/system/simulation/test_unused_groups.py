"""Groups without members keep their place up to a bound, and stop raising alerts."""

from contextlib import contextmanager

import pytest

from dev.simulation.cluster.disaster_site import TOPIC, DisasterSite
from dev.simulation.cluster.site_clients import PLACE, commit, committed, start_with
from pegel_broker.coordinator.group.unused import unused_groups_max
from pegel_broker.node import unused_groups
from pegel_broker.node.broker_part import BrokerPart

MINUTE = {"offsets.retention.minutes": "1", "offsets.retention.check.interval.ms": "500"}


@contextmanager
def started(settings, nodes=1):
    site = DisasterSite(seed=1, nodes=nodes)
    start_with(site, settings)
    yield site
    assert not site.cluster.problems()
    site.cluster.close()


def names(site):
    return sorted(one.group for one in site.do(site.client.admin.list_groups()))


def work_once(site, group):
    async def work():
        async with site.client.queue(TOPIC, group=group) as queue:
            (await anext(queue)).accept()

    site.do(work())


def lagging(site):
    return {
        g for _, node in site.cluster.running() for g, _ in node.part(BrokerPart).group_lag.lags
    }


@pytest.mark.parametrize(
    ("memory", "bound"), [(1, 1_000), (256_000_000, 10_240), (2**40, 100_000), (None, 100_000)]
)
def test_the_bound_is_the_one_in_the_manual(memory, bound):
    assert unused_groups_max(memory) == bound


def test_the_longest_unused_groups_and_queues_go_first(monkeypatch, caplog):
    monkeypatch.setattr(unused_groups, "unused_groups_max", lambda _memory: 3)
    with started({}) as site:
        site.write()
        running = site.client.consumer(TOPIC, group="running")
        site.do(running.__aenter__())
        site.do(running.next_batch(timeout=30))
        work_once(site, "queue")
        for group in ("returns", "abandoned", "returns"):
            commit(site, group, 1)
            site.wait(2.0)
        assert names(site) == ["abandoned", "queue", "returns", "running"]
        for group in ("new", "newer"):
            commit(site, group, 1)
        site.wait(3.0)
        assert names(site) == ["new", "newer", "returns", "running"]
        site.do(running.close())
    assert "unused_groups_deleted" in caplog.text


def test_on_any_broker_a_paused_group_stays_without_alerts_until_its_records_are_gone():
    with started(MINUTE, nodes=3) as site:
        for _ in range(3):
            site.write()
        groups = [f"group-{n}" for n in range(6)]
        for group in groups:
            commit(site, group, 1)
        work_once(site, "queue")
        site.wait(12.0)
        assert lagging(site) == {*groups, "queue"}
        site.wait(65.0)
        assert (lagging(site), {committed(site, group) for group in groups}) == (set(), {1})
        site.do(site.client.admin.delete_records({PLACE: 2}))
        site.wait(5.0)
        assert names(site) == ["queue"]
