"""Deleted records never return, and committed ones are never simply discarded."""

from __future__ import annotations

from contextlib import closing, contextmanager

import pytest

import pegel
from dev.simulation.cluster.disaster_site import TOPIC, DisasterSite
from dev.simulation.cluster.machine import LOGS
from dev.simulation.cluster.site_clients import read
from pegel import TopicPartition
from pegel_broker.log.checkpoint_files import LOG_START_FILE

PLACE = TopicPartition(TOPIC, 0)


@contextmanager
def _started(nodes, replicas):
    site = DisasterSite(seed=1, nodes=nodes)
    with closing(site.cluster):
        site.start({0: replicas})
        site.write()
        yield site


def _trim(site):
    site.do(site.client.admin.delete_records({PLACE: 2}))


def _assert_trimmed(site, leaders):
    site.wait(3.0)
    site.until("an election", lambda: site.partition.leader in leaders)
    assert read(site) == site.acknowledged[2:]


@pytest.mark.parametrize("how", ["kill", "power_off"])
def test_a_follower_that_leads_next_has_the_deletion(how):
    with _started(3, [1, 2, 3]) as site:
        _trim(site)
        for machine in site.nodes.values():
            machine.down = 1
            getattr(machine, how)()
        site.switch_on(2, 3)
        _assert_trimmed(site, {2, 3})


@pytest.mark.parametrize("lost", [LOG_START_FILE, ".start.deleted"])
def test_a_deletion_survives_the_loss_of_either_file(lost):
    with _started(1, [1]) as site:
        _trim(site)
        site.switch_off(1)
        disk = site.nodes[1].disk
        (path,) = [p for p in disk.files if p.startswith(LOGS) and p.endswith(lost)]
        disk.remove(path)
        site.switch_on(1)
        _assert_trimmed(site, {1})


def test_a_replica_that_missed_the_deletion_has_it_before_it_is_in_sync():
    with _started(5, [1, 2, 3]) as site:
        site.switch_off(2)
        site.until("leaving the ISR", lambda: 2 not in site.partition.isr)
        _trim(site)
        site.nodes[2].disk.slow = 0.1
        site.switch_on(2)
        site.until("joining the ISR", lambda: 2 in site.partition.isr)
        site.switch_off(1, 2)
        site.nodes[2].disk.slow = 0.0
        site.switch_on(2)
        site.wait(1.0)
        assert site.nodes[2].node.replicas.logs.get(TOPIC, 0).log_start_offset == 2


def test_a_deletion_is_not_confirmed_without_an_eligible_replica():
    with _started(5, [1, 4, 5]) as site:
        site.do(site.client.admin.alter_config("topic", TOPIC, {"min.insync.replicas": 2}))
        site.switch_off(4, 5)
        site.until("an ISR of one", lambda: site.partition.elr and site.partition.isr == (1,))
        with pytest.raises((pegel.PegelError, TimeoutError)):
            _trim(site)
        site.switch_on(4)
        site.until("an ISR of two", lambda: len(site.partition.isr) == 2)
        _trim(site)


def test_committed_records_that_an_unclean_election_gives_up_are_set_aside():
    with _started(5, [4, 5]) as site:
        site.switch_off(5)
        site.until("an ISR of one", lambda: site.partition.isr == (4,))
        site.write()
        site.wait(6.0)  # The high watermark reaches its checkpoint.
        site.switch_off(4)
        config = {"unclean.leader.election.enable": "true"}
        site.switch_on(5)
        site.wait(3.0)
        site.do(site.client.admin.alter_config("topic", TOPIC, config))
        site.until("the election", lambda: site.partition.leader == 5)
        site.switch_on(4)
        site.until("a full ISR", lambda: len(site.partition.isr) == 2)
        site.wait(1.0)
        assert [node.node_id for node in site.reports() if node.set_aside] == [4]
        site.check_records()


def test_a_longer_log_that_missed_the_deletion_is_not_elected_after_a_power_cut():
    """The old leader has a record that nobody copied, and its successor has written nothing."""
    with _started(5, [5, 1, 2]) as site:
        for follower in ("n1", "n2"):
            site.cluster.network.cut("n5", follower)
        site.do(_write_to_the_leader_alone(site))
        site.wait(0.2)
        site.switch_off(5)
        for follower in ("n1", "n2"):
            site.cluster.network.mend("n5", follower)
        site.until("a new leader", lambda: site.partition.leader in {1, 2})
        _trim(site)
        for machine in site.nodes.values():
            machine.down = 1
            machine.power_off()
        site.switch_on(*site.nodes)
        site.wait(3.0)
        site.until("an election", lambda: site.partition.leader > 0)
        site.until_healthy()
        assert read(site) == site.acknowledged[2:]


async def _write_to_the_leader_alone(site):
    async with site.client.producer(acks=1) as producer:
        await producer.send(TOPIC, b"never committed", partition=0)
