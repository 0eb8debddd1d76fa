"""Uneven sites heal by themselves; ``dev/simulation/cluster/recovery.py`` says what is checked."""

import pytest

from dev.simulation.cluster.cluster import Shape
from dev.simulation.cluster.disaster_site import TOPIC, DisasterSite
from dev.simulation.cluster.machine import LOGS
from dev.simulation.cluster.recovery import RECOVERY_SEEDS, health_finding, run_recovery
from dev.simulation.cluster.site_clients import read, start_with
from dev.simulation.cluster.story import story
from dev.support.tiers import quick_first
from pegel.runtime.disks.reserved_space import RESERVED_SPACE_FILE
from pegel_broker.log.checkpoint_files import REPLAY_ROOM_FILE


@pytest.mark.parametrize("number", quick_first(range(60), quick=2, ci=12))
def test_a_site_recovers_under_load_and_at_rest(number):
    assert not run_recovery(RECOVERY_SEEDS[number]).violations


@pytest.mark.parametrize("handicap", ["distance", "disk"])
def test_a_follower_that_always_trails_joins_under_load(handicap):
    with story(shape=Shape(lag_ms=30_000)) as told:
        cluster = told.cluster
        far = cluster.nodes[next(n for n in cluster.nodes if n != told.leader)]
        if handicap == "distance":
            cluster.network.distances[far.name] = 0.05
        else:
            far.disk.flush_seconds = 0.1

        async def keep_writing():
            async with told.client.producer(linger_ms=0) as producer:
                while not cluster.work_ends:
                    await producer.send("t", b"value")

        cluster.network.distances["client"] = 0.01
        writes = told.loop.start(keep_writing())
        far.kill()
        told.pass_time(0.5)
        assert far.config.node_id not in cluster.image().partition("t", 0).isr
        far.start()

        def is_in_sync():
            return far.config.node_id in cluster.image().partition("t", 0).isr

        assert cluster.reaches(is_in_sync, lambda: told.pass_time(0.1), 10.0)
        cluster.work_ends = True
        assert cluster.reaches(writes.done, lambda: told.pass_time(0.1), 5.0)


def test_a_partition_that_has_waited_for_room_returns_when_another_topic_is_deleted():
    site = DisasterSite(seed=1, nodes=1)
    start_with(site, {})
    machine, client = site.nodes[1], site.client
    site.do(client.create_topic("old"))
    site.do(client.send("old", bytes(900_000)))
    for _ in range(6):
        site.do(client.send(TOPIC, bytes(50_000)))
    expected = read(site)
    machine.power_off()
    machine.disk.files[f"{LOGS}/{TOPIC}-0/{0:020d}.log"].data[100_000:] = b""
    for name in (REPLAY_ROOM_FILE, RESERVED_SPACE_FILE):
        machine.disk.files.pop(f"{LOGS}/{name}", None)
    machine.disk.capacity = 100_000
    machine.start()
    site.wait(5.0)
    assert site.cluster.image().partition(TOPIC, 0).leader < 0
    assert site.do(health_finding(client))
    site.do(client.delete_topic("old"))
    site.until_healthy()
    assert read(site) == expected
    assert not site.cluster.problems()
    site.cluster.close()


@pytest.mark.ci
def test_a_new_producer_gets_its_id_although_its_first_broker_is_cut_off():
    assert not run_recovery(6000001060).violations
