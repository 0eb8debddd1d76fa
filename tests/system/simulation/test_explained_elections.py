"""``pegel explain`` tells from the controller's history what an election may have lost."""

from __future__ import annotations

import pytest

from dev.simulation.cluster.disaster_site import TOPIC, DisasterSite
from pegel_tools.health.collecting.examination import explain_partitions


def why(site):
    (explained,) = site.do(explain_partitions(site.client, TOPIC, 0, 9.0))
    site.cluster.close()
    return explained.why


@pytest.mark.parametrize(
    ("minimum", "words"),
    [
        (1, "unclean, so acknowledged records may be lost"),
        pytest.param(2, "but has all committed records", marks=pytest.mark.ci),
    ],
)
def test_a_leader_from_outside_the_isr_is_not_called_in_sync(minimum, words):
    site = DisasterSite(seed=1, nodes=5)
    site.start({0: [4, 5]})
    config = {"min.insync.replicas": minimum, "unclean.leader.election.enable": "true"}
    site.do(site.client.admin.alter_config("topic", TOPIC, config))
    for n in (5, 4):
        site.switch_off(n)
        site.wait(0.5)
    site.switch_on(5)
    site.wait(1.0)
    assert why(site).endswith(words)


def test_the_only_replica_returns_without_its_disk():
    site = DisasterSite(seed=1, nodes=4)
    site.start({0: [4]})
    site.nodes[4].replace_disk()
    site.wait(0.5)
    site.nodes[4].start()
    site.wait(1.0)
    assert why(site).endswith("so earlier records are lost")
