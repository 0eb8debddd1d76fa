"""Machines that are suspended: their clocks go on, and those of their event loops do not."""

from dev.simulation.cluster.story import story


def test_a_leader_wakes_up_without_its_lease():
    with story() as told:
        told.write(b"before")
        sleeper = told.leader
        machine = told.cluster.nodes[sleeper]
        authority = machine.node.replicas.authority
        assert authority.holds_lease(machine.clock.monotonic())

        machine.loop.sleep(20)
        told.pass_time(19.999)
        assert told.leader != sleeper
        assert not authority.holds_lease(machine.clock.monotonic())

        told.pass_time(1)
        told.until_healthy()
        told.write(b"after")


def test_a_cluster_on_one_laptop_goes_on_after_its_sleep():
    with story() as told:
        told.write(b"before")
        before = told.cluster.image().partition("t", 0)
        for loop in [told.loop, *(machine.loop for machine in told.cluster.nodes.values())]:
            loop.sleep(600)
        told.pass_time(600)

        assert max(told.waits_for_writes(10)) < 3
        told.until_healthy()
        after = told.cluster.image().partition("t", 0)
        assert (after.leader, after.leader_epoch) == (before.leader, before.leader_epoch)
