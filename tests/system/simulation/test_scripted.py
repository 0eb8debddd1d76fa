"""Scripted histories: bugs found by seeds, as short tests that stay valid when the code changes."""

from __future__ import annotations

import logging

import pytest

from dev.simulation.cluster.cluster import CLIENT_PORT, Shape
from dev.simulation.cluster.machine import DATA, NodeMachine
from dev.simulation.cluster.story import Story, story
from dev.support.tiers import marked
from pegel import TopicPartition
from pegel.protocol.partitioning import partition_for
from pegel.runtime.disks.reserved_space import RESERVED_SPACE_FILE
from pegel_broker.replication.partition.partition import Leader


def test_a_restarted_leader_that_lost_records_does_not_lead_before_it_has_registered() -> None:
    """It would start its old epoch at a new offset, and be truncated there later (seed 186)."""
    with story() as told:
        told.write(*(b"%d" % n for n in range(20)))
        machine = told.cluster.nodes[told.leader]
        machine.power_off()
        machine.start()
        for _ in range(300):
            told.pass_time(0.005)
            node = machine.node
            if node is not None and node.replicas is not None and node.session is not None:
                leads = [
                    h for h in node.replicas.all_replicas() if isinstance(h.core.state, Leader)
                ]
                assert not leads or node.session.broker_epoch >= 0
        told.until_healthy()


def test_a_leader_that_is_stopped_hands_over_first(caplog: pytest.LogCaptureFixture) -> None:
    """Nobody waits until its session expires."""
    with story() as told:
        told.write(b"before")
        first, stopped_at = told.leader, told.cluster.now
        machine = told.cluster.nodes[first]
        machine.down = 1
        with caplog.at_level(logging.INFO, "pegel"):
            machine.stop()
            told.write(b"after")
        assert told.cluster.now - stopped_at < 1.0
        assert told.leader not in {-1, first}
        told.pass_time(1.0)
        assert "leadership handed over" in caplog.text
        machine.release()
        told.until_healthy()


def test_a_coordinator_keeps_its_groups_when_a_follower_is_removed() -> None:
    """That starts a new leader epoch, and replaying a large log would take seconds."""
    with story() as told:
        cluster, admin = told.cluster, told.client.admin
        told.write(b"a", b"b")
        cluster.complete(told.loop, admin.alter_group_offsets("g", {("t", 0): 1}), 30.0)
        where = TopicPartition("__consumer_offsets", partition_for("g", 2))
        before = cluster.image().partition(*where)
        groups = cluster.nodes[before.leader].node.broker.coordinators.groups
        shard = groups.machine(where.partition)
        cluster.complete(told.loop, admin.alter_reassignments({where: before.replicas[:2]}), 30.0)
        told.pass_time(1.0)
        after = cluster.image().partition(*where)
        assert (after.leader, after.leader_epoch) == (before.leader, before.leader_epoch + 1)
        cluster.complete(told.loop, admin.alter_group_offsets("g", {("t", 0): 2}), 30.0)
        assert shard.offset("g", "t", 0).offset == 2


def _fill(machine: NodeMachine) -> None:
    """Other programs use up everything, including the space that the node has reserved."""
    for path in [path for path in machine.disk.files if path.endswith(RESERVED_SPACE_FILE)]:
        machine.disk.remove(path)
    machine.disk.fill(0)


def test_a_node_with_a_full_disk_continues_while_others_lead() -> None:
    with story() as told:
        machine = told.cluster.nodes[told.cluster.active_controller() or 1]
        life = machine.loop
        _fill(machine)
        told.write(b"without it")
        told.pass_time(5.0)
        assert machine.loop is life
        machine.disk.free()
        told.until_healthy()
        assert machine.loop is life


@pytest.mark.parametrize("noticed_by", ["write", pytest.param("reserve", marks=pytest.mark.ci)])
def test_writes_do_not_wait_for_a_follower_that_cannot_write(noticed_by: str) -> None:
    """It stayed in the ISR for replica.lag.time.max.ms, and up to half as long again."""
    with story(shape=Shape(lag_ms=20_000)) as told:
        cluster = told.cluster
        told.write(b"by all")
        active = cluster.active_controller()
        machine = next(m for n, m in cluster.nodes.items() if n not in {told.leader, active})
        if noticed_by == "write":
            _fill(machine)
        else:
            machine.disk.fill(20_000)
            assert machine.node is not None
            assert machine.node.logs is not None
            assert machine.loop is not None
            machine.loop.call_soon(machine.node.logs.directories[0].space.look)
            told.pass_time(0.1)
        began = cluster.now
        for number in range(3):
            told.write(b"%d" % number)
        assert cluster.now - began < 0.3, "simulated seconds"
        machine.disk.free()
        told.until_healthy()
        assert _ends(told) == {4}


def test_a_leader_whose_disk_is_nearly_full_hands_over_and_stays_in_sync() -> None:
    """It rejects clients while some space is left, so that it can follow the next leader."""
    with story() as told:
        first = told.leader
        machine = told.cluster.nodes[first]
        machine.disk.fill(120_000)  # of about eight million: 2 % are reserved
        for number in range(100):
            if told.leader != first:
                break
            told.write(b"%d" % number)
            told.pass_time(0.2)
        assert told.leader not in {first, -1}
        told.write(b"by another leader")
        told.until_healthy()  # all three are in sync and identical
        machine.disk.free()
        told.pass_time(12.0)
        assert told.leader == first, "the preferred leader has its partition back"


def test_a_node_with_a_full_disk_can_be_stopped_and_restarted() -> None:
    """Closing the Raft log wrote once more, so the node never exited (seed 14)."""
    with story() as told:
        machine = told.cluster.nodes[1]
        said: list[str] = []
        machine._on_event = said.append
        for end in (machine.stop, machine.kill):
            _fill(machine)
            end()
            told.pass_time(3.0)
            if machine.loop is None:
                machine.start()
            told.pass_time(3.0)
            assert machine.running
            assert not [line for line in said if "No space left" in line], said
            machine.disk.free()
            told.until_healthy()


def test_a_controller_without_a_quorum_gets_few_requests() -> None:
    """Until its election timeout it considers itself active, but rejects requests (seed 0)."""
    with story(shape=Shape(nodes=4)) as told:
        active = told.cluster.active_controller()
        others = [n for n in (1, 2, 3) if n != active]
        for n in others:
            told.cluster.nodes[n].down = 1
            told.cluster.nodes[n].kill()
        before = told.cluster.network.made
        told.pass_time(1.5)
        assert told.cluster.network.made - before < 200  # it was 1,200
        for n in others:
            told.cluster.nodes[n].release()
        told.until_healthy()


def test_a_controller_with_a_hung_disk_commits_through_the_others_and_resigns() -> None:
    """Its heartbeats need no disk, so it led forever, and decided nothing (seed 5017)."""
    with story() as told:
        old = told.cluster.active_controller()
        assert old is not None
        machine = told.cluster.nodes[old]
        machine.disk.slow = 1e9
        others = [n for n in (1, 2, 3) if n != old]

        async def make() -> None:
            await told.client.admin.create_topic("u", assignment={0: others}, timeout=5.0)

        told.cluster.complete(told.loop, make(), 6.0)
        assert told.cluster.active_controller() == old
        told.pass_time(13.0)
        assert told.cluster.active_controller() not in {None, old}
        machine.kill()
        machine.disk.slow = 0.0
        machine.start()
        told.until_healthy()


def test_a_leader_with_a_permanently_hung_disk_is_replaced() -> None:
    """It kept its session and its leaderships, but acknowledged nothing any more (seed 5017)."""
    with story() as told:
        told.write(b"before")
        old = told.leader
        machine = told.cluster.nodes[old]
        machine.disk.slow = 1e9
        told.write(b"while it hangs")  # the client retries until another broker leads
        assert told.leader not in {-1, old}
        machine.kill()
        machine.disk.slow = 0.0
        machine.start()
        told.until_healthy()


def test_a_corrupt_replica_is_not_elected_and_truncates_no_other() -> None:
    """Its damage report was sent before it had registered, and was lost.

    After its election, all the others truncated their logs to offset 0 to follow it (seed 180).
    """
    with story() as told:
        told.write(*(b"%d" % n for n in range(20)))
        told.pass_time(1.0)
        state = told.cluster.image().partition("t", 0)
        assert state is not None
        leader, damaged, other = (told.leader, *(n for n in state.replicas if n != told.leader))
        nodes = told.cluster.nodes
        disk = nodes[damaged].disk
        nodes[other].down = nodes[damaged].down = 1
        nodes[other].stop()
        told.pass_time(1.0)
        nodes[damaged].stop()  # it moves to the ELR: only it could replace the leader
        told.pass_time(1.0)
        del disk.files[f"/data/log/t-0/{0:020d}.log"].data[-1:]
        disk.may_be_damaged = True
        link = nodes[damaged].name, nodes[leader].name, CLIENT_PORT
        told.cluster.network.cut(*link)  # so that the replica is not repaired yet
        nodes[damaged].release()
        told.pass_time(3.0)
        nodes[leader].down = 1
        nodes[leader].kill()
        nodes[other].release()
        told.pass_time(5.0)
        assert told.leader != damaged
        told.cluster.network.mend(*link)
        nodes[leader].release()
        told.until_healthy()
        assert told.leader in {leader, other}
        nodes[damaged].replace_log_disk()
        nodes[damaged].start()
        told.until_healthy()


def test_a_process_that_never_registered_does_not_hide_a_power_failure() -> None:
    """A process that never registered left a clean-shutdown mark, which hid an earlier data loss.

    It had found the page cache gone, and was stopped before any controller had heard of it. The
    next process therefore stayed electable (seed 10459).
    """
    with story() as told:
        told.write(*(b"%d" % n for n in range(20)))
        cluster, nodes = told.cluster, told.cluster.nodes
        leader, lost, other = (told.leader, *(n for n in nodes if n != told.leader))
        nodes[other].down = 1
        nodes[other].kill()
        told.pass_time(3.0)
        told.write(*(b"%d" % n for n in range(20, 40)))
        nodes[lost].down = 1
        nodes[lost].power_off()
        ways = [(nodes[leader].name, nodes[lost].name), (nodes[lost].name, nodes[leader].name)]
        for way in ways:
            cluster.network.cut(*way)
        nodes[lost].release()
        told.pass_time(1.0)
        nodes[lost].down = 1
        nodes[lost].stop()
        told.pass_time(1.0)
        assert not nodes[lost].running
        for way in ways:
            cluster.network.mend(*way)
        nodes[lost].release()
        told.pass_time(5.0)
        nodes[other].release()
        told.until_healthy()


def _lose_power(told: Story, node: int, *, kept: bool) -> None:
    """Power off a node, which stays down; its disk has either kept the topic's records, or none."""
    machine = told.cluster.nodes[node]
    for path, file in machine.disk.files.items():
        if path.startswith("/data/log/t-0/") and path.endswith(".log"):
            file.data[:] = file.data if kept else b""
            file.durable = bytes(file.data)
    machine.down = 1
    machine.power_off()


def _ends(told: Story) -> set[int]:
    return {h.log.log_end_offset for _, h in told.cluster.replica() if h.core.topic == "t"}


@pytest.mark.parametrize("keeper", marked([1, 2, 3], pytest.mark.ci, except_for=[1]))
def test_after_a_power_failure_of_all_nodes_the_most_complete_log_leads(keeper: int) -> None:
    """The last known leader was elected, whatever its disk had kept (seed 301180)."""
    with story() as told:
        told.write(*(b"%d" % n for n in range(20)))
        for n in told.cluster.nodes:
            _lose_power(told, n, kept=n == keeper)
        for machine in told.cluster.nodes.values():
            machine.release()
        told.until_healthy()
        assert _ends(told) == {20}


def test_a_replica_that_left_cleanly_before_a_power_failure_is_awaited() -> None:
    """It was forgotten: the two others were considered enough without it (seed 400437)."""
    with story(shape=Shape(nodes=5)) as told:
        told.write(*(b"%d" % n for n in range(20)))
        nodes = told.cluster.nodes
        state = told.cluster.image().partition("t", 0)
        assert state is not None
        clean, *others = state.replicas
        nodes[clean].down = 1
        nodes[clean].stop()
        told.pass_time(2.0)
        for n in others:
            _lose_power(told, n, kept=False)
        told.pass_time(3.0)
        for n in others:
            nodes[n].release()
        told.pass_time(5.0)
        assert told.leader == -1
        nodes[clean].release()
        told.until_healthy()
        assert _ends(told) == {20}


def _two_know_nothing(told: Story) -> tuple[int, int, int]:
    """Two of three nodes are running, and neither has heard of the topic "new".

    It was created while the second node was away; then the third lost its disk, and the first is
    gone.
    """
    cluster, nodes = told.cluster, told.cluster.nodes
    active = cluster.active_controller()
    assert active is not None
    away, lost = (n for n in nodes if n != active)
    nodes[away].down = 1
    nodes[away].stop()
    told.pass_time(3.0)

    async def make() -> None:
        await told.client.create_topic("new", partitions=1, replication=2)

    cluster.complete(told.loop, make(), 10.0)
    nodes[lost].down = nodes[active].down = 1
    nodes[active].kill()
    nodes[lost].replace_disk()
    cluster.disks_replaced = True
    nodes[lost].release()
    nodes[away].release()
    return active, away, lost


def test_a_node_with_a_lost_disk_does_not_vote_to_undo_committed_entries() -> None:
    """It voted: the topic was lost, and its files were deleted on the node that still had them."""
    with story() as told:
        active, _away, lost = _two_know_nothing(told)
        told.pass_time(8.0)
        assert told.cluster.active_controller() is None
        told.cluster.nodes[active].release()
        told.until_healthy()
        assert "new" in told.cluster.image().topics_by_name
        assert set(told.cluster.voters()) == {1, 2, 3}
        assert any("new-0" in path for path in told.cluster.nodes[active].disk.files)
        assert lost in told.cluster.voters()


def test_brokers_without_any_metadata_log_do_not_form_a_new_cluster() -> None:
    """It would have known none of their topics, whose files would have been deleted."""
    with story() as told:
        told.write(*(b"%d" % n for n in range(20)))
        told.pass_time(1.0)
        nodes = told.cluster.nodes.values()
        for machine in nodes:
            machine.down = 1
            machine.kill()
        copy = told.cluster.nodes[1].copy_disk()
        for machine in nodes:
            machine.disk.remove_tree(f"{DATA}/raft")
            # As after 0.1.0. With this file, each broker's call would tell the controllers as well.
            machine.disk.remove(f"{DATA}/log/metadata-log-id")
            machine.release()
        told.pass_time(5.0)
        assert told.cluster.active_controller() is None
        assert all(any("/t-0/" in path for path in machine.disk.files) for machine in nodes)
        # A copy of the log on one node is not enough, because nobody knows what it lacks.
        machine = told.cluster.nodes[1]
        machine.down = 1
        machine.restore_disk(copy)
        machine.release()
        told.pass_time(3.0)
        assert told.cluster.active_controller() is None


def test_a_node_restored_from_an_old_copy_has_no_vote_before_it_has_caught_up() -> None:
    """Its controller never received the metadata log again, although everything looked healthy."""
    with story() as told:
        cluster = told.cluster
        active = cluster.active_controller()
        victim = next(n for n in cluster.nodes if n not in {active, told.leader})
        machine = cluster.nodes[victim]
        copy = machine.copy_disk()
        told.write(*(b"%d" % n for n in range(20)))

        async def make() -> None:
            await told.client.create_topic("new", partitions=2, replication=3)

        cluster.complete(told.loop, make(), 10.0)
        told.pass_time(1.0)
        before = _directory(machine)
        machine.down = 1
        machine.restore_disk(copy)
        cluster.disks_replaced = True
        machine.release()
        told.pass_time(1.0)
        assert _directory(machine) != before
        told.until_healthy()
        assert set(cluster.voters()) == {1, 2, 3}


@pytest.mark.parametrize("node", [1, 2, 3])  # Only the first one to register can do harm.
@pytest.mark.parametrize("is_damaged", [False, True])
def test_a_broker_restored_from_an_old_copy_does_not_lead_before_it_has_caught_up(
    node: int, is_damaged: bool
) -> None:
    """After all nodes had been down, the others deleted everything that the copy lacked."""
    with story() as told:
        cluster = told.cluster
        machine = cluster.nodes[node]
        told.write(b"old")
        machine.down = 1
        machine.stop()
        told.pass_time(2.0)
        copy = machine.copy_disk()
        if is_damaged:
            copy["/data/log/incarnations.json"] = bytes(100)
        machine.release()
        told.until_healthy()
        told.write(*(b"%d" % n for n in range(20)))
        for each in cluster.nodes.values():
            each.down = 1
            each.kill()
        machine.restore_disk(copy)
        cluster.disks_replaced = True
        machine.release()
        told.pass_time(0.3)
        for each in cluster.nodes.values():
            if each is not machine:
                each.release()
        told.until_healthy()
        assert machine.node is not None
        assert machine.node.replicas is not None
        assert [r.log.log_end_offset for r in machine.node.replicas.all_replicas()] == [21]


def _directory(machine: NodeMachine) -> bytes:
    assert machine.node is not None
    assert machine.node.controller is not None
    return machine.node.controller.status().directory
