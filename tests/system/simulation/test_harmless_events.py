"""Everyday events that look like the beginning of a failure change nothing."""

import pytest

from dev.simulation.cluster.cluster import CLIENT_PORT, Shape
from dev.simulation.cluster.faults import cut_for
from dev.simulation.cluster.story import story
from dev.support.tiers import marked
from pegel_tools.health.collecting.examination import examine


def reset_connections(cluster):
    for _ in range(50):
        cluster.network.reset_one("n4", f"n{cluster.active_controller()}", both=True)


def cut_a_link(cluster):
    cut_for(cluster, [("n5", "n4"), ("n4", "n5")], 1.0, CLIENT_PORT)


def slow_down_all_disks(cluster):
    for machine in cluster.nodes.values():
        machine.disk.slow = 2.0


@pytest.mark.parametrize(
    "event",
    marked(
        [reset_connections, cut_a_link, slow_down_all_disks],
        pytest.mark.ci,
        except_for=[reset_connections],
    ),
)
def test_a_hiccup_changes_no_leader_and_no_isr(event):
    with story(shape=Shape(nodes=5, lag_ms=30_000)) as told:
        told.run(told.client.admin.create_topic("u", assignment={0: [4, 5, 1]}))
        told.waits_for_writes(0.2, topic="u")
        before = told.cluster.image()
        event(told.cluster)
        told.waits_for_writes(12.0 if event is slow_down_all_disks else 4.0, topic="u")
        assert told.cluster.image().brokers == before.brokers
        assert told.cluster.image().partition("u", 0) == before.partition("u", 0)


def test_a_topic_that_is_deleted_during_a_restart_is_not_set_aside():
    with story() as told:
        told.write(b"unwanted")
        machine = told.cluster.nodes[told.leader]
        machine.down = 1
        machine.stop()
        told.pass_time(2.0)
        told.run(told.client.delete_topic("t"))
        machine.release()
        told.until_healthy()
        told.pass_time(2.0)
        assert not told.run(examine(told.client, 9.0)).problems
        assert not any(b"unwanted" in data for data in machine.copy_disk().values())
