"""A copy of a node never overrules an intact peer, and harmless copies just start."""

from __future__ import annotations

from contextlib import closing, contextmanager

import pytest

from dev.simulation.cluster.device_faults import RAFT
from dev.simulation.cluster.disaster_site import TOPIC, DisasterSite
from dev.simulation.cluster.disasters import LOST_DIRECTORIES, run_disaster


@contextmanager
def _started(nodes):
    site = DisasterSite(seed=1, nodes=nodes)
    with closing(site.cluster):
        site.start({0: list(site.nodes)})
        yield site
        assert not site.cluster.problems()


def _log(site, node):
    return site.nodes[node].node.replicas.replica(TOPIC, 0).log


def _repairs(site, node):
    return _log(site, node).checkpoints.directory.stats.repairs


def _compact(site):
    site.do(site.client.admin.alter_config("topic", TOPIC, {"cleanup.policy": "compact"}))
    site.wait(0.5)


def _copy(site, *nodes):
    site.switch_off(*nodes)
    for node in nodes:
        site.nodes[node].restore_disk(site.nodes[node].copy_disk())


def _stop_cleanly(site, node):
    site.nodes[node].down = 1
    site.nodes[node].stop()
    site.until("the stop", lambda: site.nodes[node].loop is None)


def _verdicts(site):
    return {machine.node.session.verdict for machine in site.nodes.values()}


def _elects(site):
    site.wait(5.0)
    return site.cluster.active_controller() is not None


def _assert_whole(site):
    site.until_healthy()
    site.wait(1.0)
    assert {_log(site, node).log_end_offset for node in site.nodes} == {len(site.acknowledged)}
    assert not any(node.set_aside for node in site.reports())


def test_a_copy_and_a_lagging_node_wait_for_the_intact_one():
    with _started(3) as site:
        copy = site.nodes[1].copy_disk()
        site.switch_off(3)
        site.write()
        site.switch_off(1, 2)
        site.nodes[1].restore_disk(copy)
        site.switch_on(1, 3)
        assert not _elects(site)
        assert "waiting for controller 2" in site.nodes[1].node.controller.obstacle()
        _stop_cleanly(site, 1)
        site.switch_on(1)
        assert not _elects(site)
        site.switch_on(2)
        _assert_whole(site)


def test_a_copy_that_has_caught_up_votes_like_any_node():
    with _started(3) as site:
        _copy(site, 1)
        site.switch_on(1)
        _assert_whole(site)
        assert not _repairs(site, 1)  # The topic is not compacted.
        site.switch_off(1, 2, 3)
        site.switch_on(1, 3)
        assert _elects(site)


def test_an_operator_can_go_on_without_the_missing_controller():
    with _started(3) as site:
        _copy(site, 1)
        site.switch_off(2, 3)
        site.nodes[1].disk.remove(f"{RAFT}synced-end")
        site.switch_on(1, 3)
        assert _elects(site)


def test_a_compacted_log_is_copied_again_once():
    with _started(3) as site:
        _compact(site)
        _copy(site, 1)
        for expected in [1, 0, 0], [0, 0, 0]:
            site.switch_off(1)
            site.switch_on(1)
            _assert_whole(site)
            assert [_repairs(site, node) for node in site.nodes] == expected


@pytest.mark.ci
def test_a_restart_does_not_make_a_compacted_copy_an_original():
    with _started(3) as site:
        _compact(site)
        _copy(site, 1)
        site.switch_off(2, 3)
        site.switch_on(1)
        site.wait(2.0)
        _stop_cleanly(site, 1)
        site.switch_on(1, 2, 3)
        _assert_whole(site)
        assert _repairs(site, 1) == 1


def test_a_compacted_copy_stays_if_the_other_replicas_are_damaged():
    with _started(3) as site:
        _compact(site)
        _copy(site, 1)
        for node in 2, 3:
            site.nodes[node].disk.files[_log(site, node).segments[0].path()].data[-2] ^= 1
        site.switch_on(1)
        site.wait(5.0)
        assert not site.nodes[1].node.replicas.repairs.journal.repairs
        assert 1 in site.partition.isr


def test_a_whole_cluster_of_copies_starts_with_its_own_files():
    with _started(3) as site:
        _compact(site)
        _copy(site, 1, 2, 3)
        site.switch_on(1, 2, 3)
        _assert_whole(site)
        assert not any(_repairs(site, node) for node in site.nodes)


@pytest.mark.parametrize("is_image", [False, True])
def test_a_single_node_starts_from_a_copy(is_image):
    with _started(1) as single:
        _compact(single)
        if is_image:
            _stop_cleanly(single, 1)
        _copy(single, 1)
        single.switch_on(1)
        _assert_whole(single)


def test_a_moved_directory_keeps_its_files():
    with _started(3) as site:
        _compact(site)
        _stop_cleanly(site, 1)
        _copy(site, 1)
        site.wait(1.0)
        site.switch_on(1)
        _assert_whole(site)
        assert not _repairs(site, 1)


def test_a_stopped_cluster_is_moved_without_a_loss_of_trust():
    with _started(3) as site:
        _compact(site)
        for node in site.nodes:
            _stop_cleanly(site, node)
        _copy(site, 1, 2, 3)
        site.switch_on(1, 2, 3)
        _assert_whole(site)
        assert _verdicts(site) == {"intact"}
        assert not any(_repairs(site, node) for node in site.nodes)


def _copy_of_stopped(site, node):
    _stop_cleanly(site, node)
    copy = site.nodes[node].copy_disk()
    site.switch_on(node)
    site.until_healthy()
    return copy


@pytest.mark.parametrize("verdict", ["old copy", "may lack its end"])
def test_the_copy_of_a_stopped_node_waits_for_the_intact_one(verdict):
    with _started(3) as site:
        copy = _copy_of_stopped(site, 1)
        if verdict == "may lack its end":
            del copy["/data/log/incarnations.json"]
        site.switch_off(3)
        site.write()
        site.switch_off(1, 2)
        site.nodes[1].restore_disk(copy)
        site.switch_on(1, 3)
        assert not _elects(site)
        site.switch_on(2)
        _assert_whole(site)
        assert site.nodes[1].node.session.verdict == verdict


def test_the_compacted_log_in_an_old_copy_of_a_stopped_node_is_copied_again():
    with _started(3) as site:
        _compact(site)
        copy = _copy_of_stopped(site, 1)
        site.switch_off(1)
        site.nodes[1].restore_disk(copy)
        site.switch_on(1)
        _assert_whole(site)
        assert _repairs(site, 1) == 1


@pytest.mark.parametrize("how", ["stop", "kill", "kill in a container"])
def test_restarts_in_turn_leave_every_directory_intact(how):
    with _started(3) as site:
        for node, machine in site.nodes.items():
            site.write()
            _stop_cleanly(site, node) if how == "stop" else site.switch_off(node)
            machine.disk.mounts += how == "kill in a container"
            site.switch_on(node)
            site.wait(3.0)
            _assert_whole(site)
        assert _verdicts(site) == {"intact"}


@pytest.mark.parametrize("volume", ["mounted", "remounted"])
def test_unsynced_logs_are_trusted_only_on_the_same_mount(volume):
    is_remounted = volume == "remounted"
    with _started(3) as site:
        site.do(site.client.admin.alter_config("topic", TOPIC, {"write.caching": "true"}))
        site.wait(1.0)
        site.switch_off(1)
        site.nodes[1].disk.mounts += is_remounted
        site.switch_on(1)
        site.wait(3.0)
        _assert_whole(site)
        verdict = site.nodes[1].node.session.verdict
        assert verdict == ("may lack its end" if is_remounted else "intact")


def test_an_invalid_end_on_a_new_mount_is_not_taken_for_a_harmless_kill():
    with _started(3) as site:
        segment = _log(site, 1).segments[-1].path()
        site.switch_off(1)
        site.nodes[1].disk.files[segment].data[-2] ^= 1
        site.nodes[1].disk.mounts += 1
        site.switch_on(1)
        site.wait(3.0)
        _assert_whole(site)
        assert site.nodes[1].node.session.verdict == "may lack its end"


def test_a_single_node_goes_on_from_its_own_old_copy():
    with _started(1) as single:
        copy, kept = _copy_of_stopped(single, 1), list(single.acknowledged)
        single.write()
        single.switch_off(1)
        single.nodes[1].restore_disk(copy)
        single.acknowledged = kept
        single.switch_on(1)
        _assert_whole(single)
        assert _verdicts(single) == {"intact"}


def test_a_copy_of_the_metadata_restores_the_quorum_after_two_disks_are_lost():
    with _started(3) as site:
        files = site.nodes[1].copy_disk()
        site.write()
        site.switch_off(1, 2)
        site.nodes[1].restore_disk({path: files[path] for path in files if path.startswith(RAFT)})
        site.nodes[2].replace_disk()
        site.switch_on(1, 2)
        _assert_whole(site)


@pytest.mark.ci
def test_directories_that_lack_records_overrule_nobody():
    for seed in range(6):
        assert not run_disaster(LOST_DIRECTORIES, seed)
