"""A cluster is formed once: by all of its controllers, and never over the data of an older one."""

from __future__ import annotations

import logging
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager
from dataclasses import replace
from unittest.mock import patch

import pytest

from dev.simulation.cluster.cluster import Cluster, Shape
from dev.simulation.cluster.machine import DATA, LOGS, NodeMachine
from dev.simulation.cluster.site_faults import give_votes_back, recover_quorum
from dev.simulation.cluster.story import Story, story
from pegel_broker.membership import log_id_file
from pegel_broker.monitoring.http.views import why_not_ready
from pegel_broker.node.data_directory import FORMED_AGAIN_FILE, HISTORY_LOST_FILE
from pegel_controller.metadata.log_id import log_id_of

RECORDS = [b"%d" % n for n in range(20)]
SAME_ID = "5L6g3nShT-eMCtK--X86sw"


@contextmanager
def _unchecked(nodes: int = 3) -> Iterator[Story]:
    """Stopped nodes with a configured cluster id. The usual checks assume a single cluster."""
    cluster = Cluster(1, Shape(nodes=nodes))
    for machine in cluster.nodes.values():
        machine.config = replace(machine.config, cluster_id=SAME_ID)
    told = Story(cluster)
    cluster.look = None
    yield told
    assert not cluster.problems()
    cluster.close()


def _wait(told: Story, seconds: float) -> None:
    told.cluster.scheduler.run_until(told.cluster.now + seconds)


def _start_with_records(told: Story) -> None:
    nodes = told.cluster.nodes
    for machine in nodes.values():
        machine.start()
    told.until_healthy()
    making = told.client.create_topic("t", partitions=1, replication=len(nodes))
    told.cluster.complete(told.loop, making, 10.0)
    told.write(*RECORDS)
    _wait(told, 1.0)


def _kill(*machines: NodeMachine) -> None:
    for machine in machines:
        machine.down = 1
        machine.kill()


def _why_not_ready(machine: NodeMachine) -> str:
    assert machine.node is not None
    return why_not_ready(machine.node.components())


def _segments(machine: NodeMachine) -> dict[str, bytes]:
    return {path: data for path, data in machine.copy_disk().items() if path.endswith(".log")}


@pytest.mark.ci
def test_the_first_start_waits_for_the_last_controller_and_may_be_interrupted() -> None:
    with _unchecked() as told:
        first, second, last = told.cluster.nodes.values()
        first.start()
        second.start()
        _wait(told, 2.0)
        for machine in (first, second):  # an installation that is run twice
            machine.kill()
            machine.start()
        _wait(told, 2.0)
        assert told.cluster.active_controller() is None
        assert _why_not_ready(first).startswith("waiting for controller 3: ")
        last.start()
        told.until_healthy()
        assert _why_not_ready(first) == ""


@pytest.mark.ci
@pytest.mark.parametrize("was_in_sync", [True, False])
def test_two_empty_nodes_wait_for_the_third_and_get_its_records_after_a_recovery(
    was_in_sync: bool, caplog: pytest.LogCaptureFixture
) -> None:
    """They formed a new cluster, which the third joined, setting all its records aside."""
    with story() as told, caplog.at_level(logging.WARNING, "pegel"):
        cluster = told.cluster
        *lost, survivor = cluster.nodes.values()
        told.write(*RECORDS)
        if not was_in_sync:
            survivor.down = 1
            survivor.stop()
        told.pass_time(1.0)
        _kill(*lost, survivor)
        cluster.look = None  # the checks would notice that the last metadata changes are undone
        for machine in lost:
            machine.replace_disk()
            machine.release()
        _wait(told, 4.0)
        assert cluster.active_controller() is None
        survivor.release()
        _wait(told, 4.0)
        assert cluster.active_controller() is None
        assert "2 of 3 controllers (1, 2) have lost their metadata log" in caplog.text
        assert all("quorum recover" in _why_not_ready(m) for m in cluster.nodes.values())

        _kill(survivor)
        recover_quorum(survivor)
        survivor.release()
        _wait(told, 8.0)
        for machine in lost:  # a second recovery would split the cluster
            assert f"quorum add {machine.config.node_id}@" in _why_not_ready(machine)
        cluster.complete(told.loop, give_votes_back(cluster, told.client), 30.0)
        _wait(told, 12.0)
        assert set(cluster.voters()) == {1, 2, 3}
        assert [r.log.log_end_offset for _, r in cluster.replica()] == [len(RECORDS)] * 3


def _form_again(told: Story, lost: list[NodeMachine]) -> None:
    for machine in lost:
        machine.replace_disk()
        machine.release()
    _wait(told, 2.0)
    assert told.cluster.active_controller() is not None


def _established() -> AbstractContextManager[object]:
    """A new cluster counts as having run for a long time when the old nodes return."""
    return patch("pegel_controller.node.formation.NEW_FOR_MS", 0)


@pytest.mark.ci
def test_several_voters_that_have_just_formed_a_cluster_stop_when_an_old_broker_calls() -> None:
    with _unchecked(nodes=4) as told:
        _start_with_records(told)
        *controllers, broker = told.cluster.nodes.values()
        _kill(*controllers, broker)
        _form_again(told, controllers)
        broker.release()
        _wait(told, 4.0)
        assert told.cluster.active_controller() is None
        assert all(machine.disk.exists(f"{DATA}/{FORMED_AGAIN_FILE}") for machine in controllers)


@pytest.mark.ci
@pytest.mark.parametrize("release", ["this", "earlier"])
def test_a_controller_with_data_does_not_join_a_cluster_that_was_formed_again(release: str) -> None:
    with _established(), _unchecked() as told:
        _start_with_records(told)
        nodes = list(told.cluster.nodes.values())
        survivor = nodes[2]
        _kill(*nodes)
        if release == "earlier":
            survivor.disk.remove(f"{LOGS}/{log_id_file.FILE}")
        copy, records = survivor.copy_disk(), _segments(survivor)
        _form_again(told, nodes)
        survivor.restore_disk(copy)
        survivor.start()
        _wait(told, 5.0)
        assert "formed a second time" in _why_not_ready(survivor)
        assert _segments(survivor) == records
        assert survivor.node is not None
        assert survivor.node.controller is not None
        assert survivor.node.controller.raft.leader_id is None
        assert "t" in survivor.node.controller.image.topics_by_name
        assert told.cluster.active_controller() in {1, 2}, "the other cluster is not disturbed"


@pytest.mark.ci
@pytest.mark.parametrize("state", ["running", "stopped"])
def test_a_broker_with_data_does_not_join_controllers_that_were_all_replaced(state: str) -> None:
    with _established(), _unchecked(nodes=4) as told:
        _start_with_records(told)
        *controllers, broker = told.cluster.nodes.values()
        records = _segments(broker)
        _kill(*controllers, *([] if state == "running" else [broker]))
        copies = [machine.copy_disk() for machine in controllers]
        broker.pause()  # otherwise, it would tell them of its cluster
        _form_again(told, controllers)
        broker.resume()
        if state == "stopped":
            broker.release()
        _wait(told, 3.0)
        assert "formed a second time" in _why_not_ready(broker)
        assert _segments(broker) == records
        assert 4 not in told.cluster.image().brokers

        for machine, copy in zip(controllers, copies, strict=True):
            machine.restore_disk(copy)
        for machine in controllers:
            machine.start()
        _wait(told, 5.0)
        assert _why_not_ready(broker) == "", "it joins its own cluster as soon as that is back"


def test_controllers_that_were_all_replaced_form_no_cluster_while_a_broker_calls() -> None:
    with _unchecked(nodes=4) as told:
        _start_with_records(told)
        *controllers, _broker = told.cluster.nodes.values()
        _kill(*controllers)
        for machine in controllers:
            machine.replace_disk()
            machine.release()
        _wait(told, 3.0)
        assert told.cluster.active_controller() is None
        assert _why_not_ready(controllers[0]).startswith("the cluster exists, but")


@pytest.mark.ci
@pytest.mark.parametrize("cluster_id", ["", "MkU3OEVBNTcwNTJENDM2Qg"])
def test_a_broker_with_the_address_of_a_younger_cluster_does_not_stop_it(cluster_id: str) -> None:
    with _unchecked(nodes=2) as told:
        controller, broker = told.cluster.nodes.values()
        only = {1: controller.config.controllers[1]}
        controller.config = replace(controller.config, controllers=only)
        broker.config = replace(broker.config, controllers=only, roles=frozenset({"broker"}))
        told.cluster.controllers = (1,)
        _start_with_records(told)
        _kill(controller, broker)
        controller.config = replace(controller.config, cluster_id=cluster_id)
        _form_again(told, [controller])
        broker.release()
        _wait(told, 3.0)
        assert _why_not_ready(controller) == ""


def test_the_log_of_an_earlier_release_gets_the_id_that_its_voter_set_has(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    with _unchecked() as told:
        cluster = told.cluster
        with monkeypatch.context() as earlier:
            earlier.setattr("pegel_controller.metadata.log_id._KEY", "not known yet")
            _start_with_records(told)
        assert log_id_of(cluster.image()) == ""
        for machine in cluster.nodes.values():
            machine.disk.remove(f"{LOGS}/{log_id_file.FILE}")
            machine.kill()
            machine.start()
            told.until_healthy()
        for machine in cluster.nodes.values():
            assert machine.node is not None
            assert machine.node.controller is not None
            named = machine.node.controller.raft.log_id.hex()
            assert log_id_file.read_log_id(machine.disk, LOGS) == named != ""


@pytest.mark.ci
@pytest.mark.parametrize("old_voters", ["running", "stopped"])
def test_voters_with_the_log_from_before_a_recovery_stop_until_it_is_moved_away(
    old_voters: str, caplog: pytest.LogCaptureFixture
) -> None:
    with _unchecked() as told, caplog.at_level(logging.WARNING, "pegel"):
        cluster = told.cluster
        _start_with_records(told)
        *old, survivor = cluster.nodes.values()
        _kill(survivor)
        _wait(told, 2.0)
        if old_voters == "stopped":
            _kill(*old)
        recover_quorum(survivor)
        survivor.release()
        _wait(told, 1.0)
        if old_voters == "stopped":
            for machine in old:
                machine.release()
        _wait(told, 2.0)
        assert all(machine.disk.exists(f"{DATA}/raft/{HISTORY_LOST_FILE}") for machine in old)
        assert "Move its directory `raft` away" in caplog.text

        _kill(survivor)
        _wait(told, 3.0)
        assert cluster.active_controller() is None, "they remember, however often they restart"

        _kill(*old)
        for machine in old:
            machine.disk.remove_tree(f"{DATA}/raft")
        for machine in cluster.nodes.values():
            machine.release()
        _wait(told, 2.0)
        cluster.complete(told.loop, give_votes_back(cluster, told.client), 30.0)
        _wait(told, 3.0)
        assert [_why_not_ready(machine) for machine in cluster.nodes.values()] == [""] * 3


@pytest.mark.ci
@pytest.mark.parametrize("is_in_use", [False, True])
def test_a_recovery_on_two_controllers_does_not_make_two_clusters(
    is_in_use: bool, caplog: pytest.LogCaptureFixture
) -> None:
    with _unchecked() as told, caplog.at_level(logging.WARNING, "pegel"):
        cluster, marker = told.cluster, f"{DATA}/raft/{HISTORY_LOST_FILE}"
        _start_with_records(told)
        emptied, kept, rival = cluster.nodes.values()
        _kill(emptied, kept, rival)
        emptied.disk.remove_tree(f"{DATA}/raft")
        for machine in (kept, rival):
            _wait(told, 1.0)
            recover_quorum(machine)
        kept.release()
        if is_in_use:
            emptied.release()
            _wait(told, 3.0)
            adding = told.client.admin.add_controller(1, *emptied.config.controllers[1])
            cluster.complete(told.loop, adding, 30.0)
        rival.release()
        _wait(told, 3.0)
        assert rival.disk.exists(marker)
        assert kept.disk.exists(marker) != is_in_use
        assert "different recoveries of the quorum" in caplog.text

        _kill(rival)
        rival.disk.remove_tree(f"{DATA}/raft")
        if not is_in_use:
            kept.disk.remove(marker)
            emptied.release()
        rival.release()
        _wait(told, 15.0)
        cluster.complete(told.loop, give_votes_back(cluster, told.client), 30.0)
        _wait(told, 3.0)
        assert [_why_not_ready(machine) for machine in cluster.nodes.values()] == [""] * 3


@pytest.mark.ci
def test_a_controller_that_was_removed_does_not_report_a_broken_link() -> None:
    with _unchecked() as told:
        cluster = told.cluster
        _start_with_records(told)
        removed = cluster.nodes[cluster.active_controller() % 3 + 1]
        _kill(removed)
        removing = told.client.admin.remove_controller(removed.config.node_id)
        cluster.complete(told.loop, removing, 10.0)
        removed.release()
        _wait(told, 3.0)
        assert removed.node.controller.unreachable() == set()
