"""What a site does and says after a power cut, if one of its hosts stays dead."""

import asyncio
from contextlib import suppress

import pytest

from dev.simulation.cluster.disaster_site import TOPIC, DisasterSite
from dev.simulation.cluster.power_cuts import cut_power, write_back
from dev.simulation.cluster.site_clients import CACHING, read, start_with
from pegel import TopicPartition
from pegel.admin.types import ConfigResourceType
from pegel_tools.health.collecting.examination import explain_partitions, find_all_problems
from pegel_tools.health.judging.elections import RECENT_MS
from pegel_tools.health.judging.problem import Health, worst


@pytest.fixture
def site():
    made = DisasterSite(seed=1, nodes=3)
    yield made
    assert not made.cluster.problems()
    made.cluster.close()


def problems(site):
    return {problem.kind: problem for problem in site.do(find_all_problems(site.client, 10.0))}


def test_a_synced_site_serves_again_with_its_queues(site):
    async def work():
        done = []
        async with site.client.queue(TOPIC, group="workers") as queue:
            with suppress(TimeoutError):
                async with asyncio.timeout(8.0):
                    async for job in queue:
                        done.append(job.value)
        return done

    start_with(site, {})
    earliest = {"share.auto.offset.reset": "earliest"}
    site.do(site.client.admin.alter_config(ConfigResourceType.GROUP, "workers", earliest))
    done = len(site.acknowledged)
    assert site.do(work()) == site.acknowledged
    site.write()
    site.wait(1.0)
    cut_power(site, loses=TOPIC, late=site.partition.leader)
    site.wait(15.0)
    site.write()
    assert read(site) == site.acknowledged
    assert site.do(work()) == site.acknowledged[done:]
    assert not problems(site).keys() & {"recent loss", "awaits broker", "no leader", "corrected"}
    (explained,) = site.do(explain_partitions(site.client, TOPIC, 0, 10.0))
    assert "a replica had synced all acknowledged records" in explained.why


def test_an_unsynced_site_says_whom_it_waits_for_and_later_what_it_may_have_lost(site):
    start_with(site, CACHING)
    write_back(site)
    site.write()
    cut_power(site, loses=TOPIC, late=3)
    site.wait(20.0)
    waiting = problems(site)["awaits broker"]
    assert waiting.text.startswith("orders-0 waits for broker 3")
    assert "`pegel cluster elect --unclean orders`" in waiting.command
    assert "LOSES the acknowledged records that only broker 3 has" in waiting.command
    (explained,) = site.do(explain_partitions(site.client, TOPIC, 0, 10.0))
    assert "`pegel cluster elect --unclean orders 0`" in explained.outlook.sentences[-1]

    site.do(site.client.admin.elect_leaders([TopicPartition(TOPIC, 0)], unclean=True))
    site.switch_on(3)
    site.until_healthy()
    site.wait(5.0)
    found = problems(site)
    assert found["recent loss"].text.startswith("orders-0 may have lost the newest records")
    assert worst(list(found.values())) is Health.HEALTHY
    for machine in [*site.nodes.values(), *site.cluster.clients.values()]:
        machine.clock.wall_offset_ms += RECENT_MS
    assert "recent loss" not in problems(site)


def test_the_last_replica_that_had_all_records_is_named_although_none_is_eligible(site):
    start_with(site, CACHING)
    cut_power(site, loses=TOPIC, late=3)
    site.wait(5.0)
    site.switch_off(1)  # Broker 3 returns, but the election still waits for broker 1 ...
    site.switch_on(3)
    site.until("the registration", lambda: site.partition.last_known_elr[:1] == (3,))
    site.switch_off(3)  # ... and then for broker 3 again.
    site.switch_on(1)
    site.wait(20.0)
    assert problems(site)["awaits broker"].about["brokers"] == [3]
    (explained,) = site.do(explain_partitions(site.client, TOPIC, 0, 10.0))
    assert "until broker 3 is back" in explained.outlook.sentences[-2]
