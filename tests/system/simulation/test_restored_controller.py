"""A controller that is restored from an old copy hides no record, and repeats no number."""

from __future__ import annotations

from contextlib import contextmanager

import pytest

from dev.simulation.cluster.disaster_site import TOPIC, DisasterSite, is_ready
from dev.simulation.cluster.faults import cut_for
from dev.simulation.cluster.site_faults import give_votes_back, recover_quorum
from dev.support.tiers import marked


@contextmanager
def founded(*, others_vote=False):
    site = DisasterSite(seed=1, nodes=3)
    site.configure_founder(others_vote=others_vote)
    yield site
    assert not site.cluster.problems()
    site.cluster.close()


def recover_from(site, copy):
    site.switch_off(1)
    site.nodes[1].restore_disk(copy)
    recover_quorum(site.nodes[1])
    site.switch_on(1)
    site.wait(2.0)


def stored_records(site):
    return site.nodes[site.partition.leader].node.replicas.replica(TOPIC, 0).log.log_end_offset


@pytest.mark.parametrize("unclean", ["false", pytest.param("true", marks=pytest.mark.ci)])
def test_the_best_log_leads_after_a_recovery(unclean):
    with founded() as site:
        site.start({0: [1, 2, 3]})
        config = {"unclean.leader.election.enable": unclean}
        site.do(site.client.admin.alter_config("topic", TOPIC, config))
        copy = site.nodes[1].copy_disk()
        site.write()
        site.switch_off(1, 2, 3)
        recover_from(site, copy)
        site.switch_on(2, 3)
        site.until_healthy()
        assert stored_records(site) == len(site.acknowledged)
        assert not any(node.set_aside for node in site.reports())


def test_a_recovery_does_not_wait_for_ever_for_the_former_leader():
    with founded() as site:
        site.start({0: [2, 3]})
        site.switch_off(1, 2)
        recover_from(site, site.nodes[1].copy_disk())
        site.until("an election", lambda: site.partition.leader == 3)
        site.write()
        assert stored_records(site) == len(site.acknowledged)


@pytest.mark.parametrize("replicas", ["2", pytest.param("123", marks=pytest.mark.ci)])
def test_a_second_recovery_from_one_copy_repeats_no_epoch_and_no_producer_id(replicas):
    async def write(client):
        async with client.producer() as producer:
            await producer.send(TOPIC, b"value", partition=0)

    with founded() as site:
        site.start({0: list(map(int, replicas))})
        copy, epochs, next_ids = site.nodes[1].copy_disk(), [], []
        for _ in range(2):
            recover_from(site, copy)
            site.until_healthy()
            site.do(write(site.client))
            epochs.append(site.partition.leader_epoch)
            next_ids.append(site.cluster.image().next_producer_id)
        assert [epoch // 1_000_000 for epoch in epochs] == [1, 2]
        assert next_ids[1] > next_ids[0] + 100_000
        assert stored_records(site) == len(site.acknowledged) + 2


def test_a_broker_that_misses_a_second_recovery_sets_aside_the_records_of_the_first():
    with founded() as site:
        site.start({0: [1, 2]})
        copy = site.nodes[1].copy_disk()
        recover_from(site, copy)
        site.until_healthy()
        site.write()
        first_epoch = site.partition.leader_epoch
        site.switch_off(2)
        recover_from(site, copy)
        site.until("an election", lambda: site.partition.leader == 1)
        assert site.partition.leader_epoch > first_epoch
        site.write()
        site.switch_on(2)
        site.until_healthy()
        site.wait(1.0)
        assert [node.node_id for node in site.reports() if node.set_aside] == [2]
        site.check_records()
        assert not site.cluster.violations


@contextmanager
def restored_founder():
    with founded(others_vote=True) as site:
        founder = site.nodes[1]
        founder.start()
        site.until("the first start", lambda: is_ready(founder))
        copy = founder.copy_disk()
        for n in (2, 3):
            site.nodes[n].start()
        site.do(give_votes_back(site.cluster, site.client))
        site.until_healthy()
        site.switch_off(1)
        founder.restore_disk(copy)
        yield site, founder


@pytest.mark.parametrize(
    "down_for", marked(["1.0", "1.08", "1.16"], pytest.mark.ci, except_for=["1.0"])
)
def test_a_founder_from_before_the_other_voters_serves_nobody_alone(down_for):
    with restored_founder() as (site, founder):
        site.wait(float(down_for))
        site.switch_on(1)
        for _ in range(150):
            site.wait(0.02)
            assert not is_ready(founder) or len(founder.node.broker.image.brokers) == 3
        site.until_healthy()


def test_a_founder_from_before_the_other_voters_stops_if_they_call_late():
    with restored_founder() as (site, founder):
        cut_for(site.cluster, [("n2", "n1"), ("n3", "n1")], 3.0)
        site.switch_on(1)
        site.until("serving alone", lambda: is_ready(founder))
        site.wait(5.0)
        assert not is_ready(founder)
        founder.replace_disk()
        founder.start_if_wanted()
        site.until_healthy()
