"""No broker gets more replicas than its memory holds, and the replicas that it has stay."""

from random import Random

import pytest

from pegel.protocol.errors import ErrorCode
from pegel.runtime.scheduling.steps import at_once
from pegel_controller.metadata.records import UNBOUNDED, Capacity
from pegel_controller.metadata.snapshot import decode_snapshot, encode_snapshot
from pegel_controller.rpc import messages as m
from tests.controller.control.harness import Harness
from tests.controller.control.racks import loads, wait

REFUSED = ErrorCode.POLICY_VIOLATION


def cluster(*bounds):
    h = Harness()
    for broker, most in enumerate(bounds, 1):
        h.start(broker, capacity=UNBOUNDED if most is None else Capacity(most, 256_000_000))
    return h


def create(h, *topics):
    result = h.commit(h.controller.create_topics(h.now, m.CreateTopicsRequest(topics)))
    return [topic.error for topic in result.response.topics]


def placed(name, count, *replicas):
    return m.CreatableTopic(name, -1, -1, assignments=tuple((n, replicas) for n in range(count)))


@pytest.mark.parametrize("validate", [False, True])
def test_a_refusal_names_the_broker_the_memory_and_the_remedy(validate):
    h = cluster(None, 10, 100)
    assert not h.create("kept", 8).error
    refused = h.create("t", 3, validate=validate)
    assert refused.error == REFUSED
    assert refused.message == (
        "Broker 2 has no room for 3 more replicas: it has 8, and its 256 MB of memory hold at most "
        "10. Delete topics, give it more memory, or add brokers and run `pegel cluster balance`."
    )
    assert not h.create("t", 2).error
    h.delete("t")
    assert not h.create("again", 2).error


def test_a_bound_from_the_setting_is_named():
    h = Harness()
    h.start(1, capacity=Capacity(1))
    assert "broker.replicas.max allows at most 1." in h.create("t", 2, 1).message


def test_the_topics_of_one_request_count_together():
    h = cluster(10)
    topics = [m.CreatableTopic(name, size, 1) for name, size in zip("abc", (6, 6, 2), strict=True)]
    assert create(h, *topics) == [0, REFUSED, 0]
    more = m.CreatePartitionsRequest(
        (m.CreatePartitionsTopic("a", 8), m.CreatePartitionsTopic("c", 3))
    )
    grown = h.commit(h.controller.create_partitions(h.now, more)).response
    assert [topic.error for topic in grown.topics] == [0, REFUSED]


def test_a_draft_does_not_get_the_room_that_was_taken_meanwhile():
    h = cluster(10)
    h.create("t", 1, 1)
    request = m.CreateTopicsRequest((m.CreatableTopic("late", 6, 1),))
    draft = at_once(h.controller.draft_topics(request))
    more = m.CreatePartitionsRequest((m.CreatePartitionsTopic("t", 6),))
    h.commit(h.controller.create_partitions(h.now, more))
    assert h.controller.create_topics(h.now, request, draft).response.topics[0].error == REFUSED


def test_a_full_cluster_still_gets_its_internal_topics():
    h = cluster(2, 2, 2)
    h.create("t", 2)
    assert not h.create("__consumer_offsets", 5).error


def test_only_moves_that_add_a_replica_to_a_full_broker_are_refused():
    h = cluster(5, 5, 1, 5)
    assert create(h, placed("t", 1, 1, 2), placed("other", 1, 3, 1)) == [0, 0]
    assert h.move((1, 2, 3)) == h.move((1, 3)) == REFUSED
    assert h.message.startswith("Broker 3 has no room for 1 more replica")
    assert h.move((1, 3), "other") == h.move((1, 4), "other") == h.cancel("other") == 0


def test_a_broker_beyond_its_bound_keeps_its_replicas_and_stops_no_other_topic():
    h = cluster(None, None)
    h.create("t", 10, 2)
    h.kill(1)
    h.start(1, capacity=Capacity(4))
    assert loads(h) == {1: 10, 2: 10}
    assert create(h, placed("on-1", 1, 1), placed("on-2", 1, 2)) == [REFUSED, 0]


def test_a_rebuild_fills_no_survivor_beyond_its_bound_and_goes_on_when_there_is_room():
    h = cluster(30, 30, 3, 10)
    create(h, placed("t", 20, 1, 2))
    h.unregister(2)
    wait(h, 30)
    assert loads(h) == {1: 20, 2: 7, 3: 3, 4: 10}
    h.start(5)
    wait(h, 30)
    assert loads(h) == {1: 20, 3: 3, 4: 10, 5: 7}


def test_a_new_controller_knows_the_bound_before_any_heartbeat():
    h = cluster(2)
    assert decode_snapshot(encode_snapshot(h.image)).brokers[1].capacity.replicas_max == 2
    h.fail_over()
    assert h.create("t", 3, 1).error == REFUSED


@pytest.mark.parametrize("seed", range(40))
def test_only_what_fits_nowhere_is_refused(seed):
    random = Random(seed)
    bounds = [random.randint(0, 12) for _ in range(random.randint(3, 6))]
    factor = random.randint(1, 3)
    most = max(n for n in range(80) if sum(min(room, n) for room in bounds) >= n * factor)
    h = cluster(*bounds)
    assert h.create("t", most + 1, factor).error == REFUSED
    if most:
        assert not h.create("t", most, factor).error
        assert all(count <= bounds[broker - 1] for broker, count in loads(h).items())


def test_the_topics_and_partitions_of_one_request_avoid_the_brokers_that_it_fills():
    h = cluster(None, None, None, 2)
    assert create(h, *(m.CreatableTopic(name, 4, 3) for name in "abc")) == [0, 0, 0]
    more = m.CreatePartitionsRequest(tuple(m.CreatePartitionsTopic(name, 7) for name in "ab"))
    assert not any(
        t.error for t in h.commit(h.controller.create_partitions(h.now, more)).response.topics
    )
    assert loads(h)[4] == 2
    assert {h.partition("a", number).leader for number in (4, 5, 6)} == {1, 2, 3}


def test_the_room_of_live_brokers_is_kept_for_the_leaders():
    h = cluster(2, 2, None)
    h.kill(3)
    assert not h.create("t", 4, 2).error
    assert sorted(h.partition("t", number).leader for number in range(4)) == [1, 1, 2, 2]
