"""After a power cut, a replica that has synced all that it confirmed need not wait for others."""

import pytest

from pegel_controller.metadata.quorum_recovery import recovery_records
from pegel_controller.rpc.messages import Shortfall
from pegel_controller.rpc.recovery_messages import LogEnd
from tests.controller.control.harness import Harness


def after_cut(replicas=3, minimum="2", back=(1, 2)):
    """All hosts have lost power. A new controller is active, and the brokers ``back`` are live."""
    h = Harness()
    h.start(*range(1, replicas + 1))
    assert not h.create("t", 1, replicas, min_insync_replicas=minimum, flush_messages="1").error
    h.now = 100.0
    h.fail_over()
    for broker in back:
        assert h.register(broker, boot="another").error
    h.now += h.controller.options.takeover_grace
    h.start(*back, boot="another")
    return h


def report(h, broker, end, epochs=((0, 0),), *, proof=True):
    (wanted,) = h.heartbeat(broker).ends_wanted
    epoch, start = epochs[-1]
    h.report(broker, LogEnd(*wanted, epoch, end, epoch, start, 0, proof, epochs))


@pytest.mark.parametrize(("replicas", "minimum"), [(3, "2"), (3, "1"), (2, "1"), (2, "2")])
def test_a_proven_replica_leads_once_the_others_have_had_their_time(replicas, minimum):
    back = range(1, replicas)
    h = after_cut(replicas, minimum, back)
    assert (h.partition().isr, h.partition().elr) == ((), (replicas,))
    for broker in back:
        report(h, broker, 10)
    h.let_pass(8, *back)
    assert h.partition().leader == -1
    h.let_pass(1.5, *back)
    assert h.partition().leader in back
    assert h.controller.history.events[-1].election == "eligible"
    assert h.partition().unclean_epochs, "offsets are still checked, in case a disk has lied"


def test_without_proof_the_partition_waits_for_the_dead_host():
    h = after_cut()
    report(h, 1, 10, proof=False)
    report(h, 2, 10, proof=False)
    h.let_pass(60, 1, 2)
    assert (h.partition().leader, h.partition().elr) == (-1, (3,))


def test_one_proof_is_enough_and_nobody_is_waited_for_if_all_are_back():
    h = after_cut(back=(1, 2, 3))
    for broker in (1, 2, 3):
        report(h, broker, 10, proof=broker == 2)
    assert h.partition().reason == "synced replica returned"


def test_a_proof_counts_only_from_a_replica_that_had_every_committed_record():
    h = Harness()
    h.start(1, 2, 3)
    assert not h.create("t", min_insync_replicas="2").error
    for broker in (1, 2, 3):  # Records may be committed after the first has left.
        h.kill(broker)
    h.start(1, 2, boot="another")
    report(h, 1, 10)
    report(h, 2, 5, proof=False)
    h.let_pass(60, 1, 2)
    assert h.partition().leader == -1


def test_a_longer_log_wins_only_if_it_contains_the_proven_one():
    for end, epochs, leader in [
        (15, ((0, 0),), 2),
        (15, ((0, 0), (1, 10)), 2),
        (15, ((0, 0), (1, 12), (2, 14)), 2),
        (9, ((0, 0),), 1),
        (15, ((0, 0), (1, 9)), 1),
        (15, ((0, 0), (1, 9), (2, 12)), 1),
    ]:
        h = after_cut()
        report(h, 1, 10)
        report(h, 2, end, epochs, proof=False)
        h.let_pass(11, 1, 2)
        assert h.partition().leader == leader, epochs


def test_the_more_complete_of_two_proven_logs_wins():
    """The disk of the other one has lied."""
    for longer in (1, 2):
        h = after_cut()
        for broker in (1, 2):
            report(h, broker, 20 if broker == longer else 10)
        h.let_pass(11, 1, 2)
        assert h.partition().leader == longer


def test_a_proof_counts_for_nothing_once_its_broker_is_gone_again():
    h = after_cut()
    report(h, 1, 10)
    report(h, 2, 5, proof=False)
    h.kill(1)
    h.let_pass(60, 2)
    assert h.partition().leader == -1


def test_a_proof_counts_for_nothing_after_a_recovery_of_the_quorum():
    h = after_cut()
    for record in recovery_records(h.image, h.index, 0):
        h.commit(h.controller.note(record))
    h.start(3)
    for broker in (1, 2, 3):
        report(h, broker, 10)
    assert h.partition().reason == "quorum recovered"


@pytest.mark.parametrize(("proof", "election"), [(True, "eligible"), (False, "unclean")])
def test_the_election_of_the_only_replica_is_unclean_only_without_proof(proof, election):
    h = after_cut(1, "1", back=(1,))
    report(h, 1, 10, proof=proof)
    assert (h.partition().leader, h.controller.history.events[-1].election) == (1, election)


def test_a_leader_that_stops_waits_for_a_synced_follower_that_lacks_its_records():
    h = Harness()
    h.start(1, 2)
    assert not h.create("t", 1, 2, min_insync_replicas="2", flush_messages="1").error
    leader, follower = h.partition().replicas
    h.kill(follower)
    h.start(follower, boot="another")
    behind = (Shortfall(h.image.topics_by_name["t"].topic_id, 0, follower, 3),)
    stopping = h.heartbeat(leader, wants_shutdown=True, may_wait=True, shortfalls=behind)
    assert stopping.awaits_successors


def test_a_restart_fences_no_broker_that_the_new_controller_has_heard():
    h = Harness()
    h.start(1, 2, 3, 4)
    assert not h.create("t", 1, 3).error
    restarted, heard, silent = h.partition().replicas
    (bystander,) = {1, 2, 3, 4} - {restarted, heard, silent}
    h.fail_over()
    h.heartbeat(heard)
    h.now += h.controller.options.takeover_grace
    assert not h.register(restarted).error
    fenced = {broker for broker, state in h.image.brokers.items() if state.fenced}
    assert fenced == {restarted, silent}
    assert (h.partition().leader, h.partition().isr) == (heard, (heard,))
    assert not h.heartbeat(bystander).fenced
    assert not h.heartbeat(silent).fenced, "a broker that was only late returns at once"


def test_brokers_whose_sessions_end_together_all_stay_eligible():
    h = Harness()
    h.start(1, 2, 3)
    assert not h.create("t", min_insync_replicas="1").error
    h.let_pass(20)
    assert {*h.partition().elr} == {1, 2, 3}


@pytest.mark.parametrize(("start", "committed", "leader"), [(0, 10, 2), (4, 10, 1), (0, 12, 1)])
def test_a_longer_log_that_missed_a_deletion_wins_only_if_a_disk_has_lied(start, committed, leader):
    h = Harness()
    h.start(1, 2, 3)
    assert not h.create("t", min_insync_replicas="2").error
    for broker in (1, 2, 3):
        h.kill(broker)
    h.start(1, 2, boot="another")
    (wanted,) = h.heartbeat(1).ends_wanted
    h.report(1, LogEnd(*wanted, 0, 12, high_watermark=committed, start_offset=start))
    h.report(2, LogEnd(*wanted, 0, 10, has_lost_nothing=True, start_offset=4))
    h.let_pass(12, 1, 2)
    assert h.partition().leader == leader
