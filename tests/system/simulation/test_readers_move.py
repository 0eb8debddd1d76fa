"""Readers find the leader when the broker that they read from can no longer serve them."""

from __future__ import annotations

import pytest

from dev.conformance.connection import Connections
from dev.simulation.cluster.cluster import CLIENT_PORT, Shape
from dev.simulation.cluster.story import story
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages import share_acknowledge, share_fetch
from pegel.protocol.messages.fetch import FetchPartition, FetchRequest, FetchTopic
from pegel.types import TopicPartition


def test_a_consumer_leaves_the_follower_in_its_rack_when_that_disk_is_full():
    with story(shape=Shape(racks=("rack-1", "rack-2", "rack-3"))) as told:
        follower = told.leader % 3 + 1
        machine, values = told.cluster.nodes[follower], []

        async def consume():
            options = {"offset_reset": "earliest", "rack": f"rack-{follower}"}
            async with told.client.consumer("t", **options) as consumer:
                async for record in consumer:
                    values.append(record.value)
                    if len(values) == 3:
                        break

        told.write(b"before")
        consuming = told.loop.start(consume())
        told.pass_time(2.0)
        assert told.cluster.nodes[told.leader].node.replicas.replica("t", 0).has_follower_reads()
        for path in [path for path in machine.disk.files if path.endswith("held-room")]:
            machine.disk.remove(path)
        machine.disk.fill(0)
        told.write(b"in its memory")
        told.write(b"refused")
        assert told.cluster.reaches(consuming.done, lambda: told.pass_time(0.1), 30.0)
        assert values == [b"before", b"in its memory", b"refused"]
        assert machine.node.replicas.replica("t", 0).log.log_end_offset == 2


def fetch_at_follower(told, offset, follower=None):
    """Start a fetch that no leader has redirected, as after a leader change."""
    connections = Connections(told.cluster.network.for_process(told.loop, "client"))
    connection = told.run(connections.take((f"n{follower or told.leader % 3 + 1}", CLIENT_PORT)))

    async def fetch():
        wanted = [FetchPartition(partition=0, fetch_offset=offset, partition_max_bytes=1 << 20)]
        topics = [FetchTopic(topic="t", partitions=wanted)]
        request = FetchRequest(replica_id=-1, max_wait_ms=5_000, min_bytes=1, topics=topics)
        return (await connection.ask(request, 11)).responses[0].partitions[0]

    return told.loop.start(fetch())


def test_a_follower_with_a_rack_promptly_serves_consumers_that_the_leader_has_not_seen():
    with story(shape=Shape(racks=("a", "b", "c"))) as told:
        told.write(b"first")
        for offset in range(1, 6):
            fetching = fetch_at_follower(told, offset)
            told.pass_time(0.7)
            assert not fetching.done()
            told.write(b"next")
            told.pass_time(0.05)
            assert fetching.result().records


def test_a_consumer_may_wait_at_a_follower_that_has_never_led():
    with story() as told:
        told.write(b"first")
        for offset in range(1, 4):
            fetching = fetch_at_follower(told, offset)
            told.pass_time(1.0)
            assert not fetching.done()
            told.write(b"next")
            told.pass_time(1.0)
            assert fetching.result().records


def test_a_former_leader_without_a_rack_serves_its_records_and_then_refuses_to_wait():
    with story() as told:
        told.write(b"first")
        former = told.leader
        waiting = fetch_at_follower(told, 1, former)
        others = [node for node in (1, 2, 3) if node != former]
        told.run(told.client.admin.alter_reassignments({TopicPartition("t", 0): [*others, former]}))
        told.run(told.client.admin.elect_leaders([TopicPartition("t", 0)]))
        told.pass_time(1.0)
        assert told.leader != former
        assert waiting.result().error_code == ErrorCode.NOT_LEADER_OR_FOLLOWER
        behind, at_end = fetch_at_follower(told, 0, former), fetch_at_follower(told, 1, former)
        told.pass_time(0.1)
        assert behind.result().records
        assert at_end.result().error_code == ErrorCode.NOT_LEADER_OR_FOLLOWER


def share_requests(topic_id, member):
    session = {"group_id": "g", "member_id": member}
    wanted = share_fetch.FetchTopic(topic_id=topic_id, partitions=[share_fetch.FetchPartition()])
    yield share_fetch.ShareFetchRequest(**session, max_records=1, topics=[wanted])
    batch = share_fetch.AcknowledgementBatch(acknowledge_types=[1])
    partition = share_acknowledge.AcknowledgePartition(acknowledgement_batches=[batch])
    done = share_acknowledge.AcknowledgeTopic(topic_id=topic_id, partitions=[partition])
    yield share_acknowledge.ShareAcknowledgeRequest(**session, share_session_epoch=1, topics=[done])


@pytest.mark.parametrize("version", [1, 2])
def test_every_version_of_the_share_apis_names_the_leader_with_its_address(version):
    with story() as told:
        told.write(b"record")
        told.until_healthy()
        topic, leader = told.cluster.image().topics_by_name["t"], told.leader
        connections = Connections(told.cluster.network.for_process(told.loop, "client"))
        connection = told.run(connections.take((f"n{leader % 3 + 1}", CLIENT_PORT)))
        for request in share_requests(topic.topic_id, "member"):
            response = told.run(connection.ask(request, version))
            partition = response.responses[0].partitions[0]
            assert partition.error_code == ErrorCode.NOT_LEADER_OR_FOLLOWER
            assert partition.current_leader.leader_id == leader
            assert [(n.node_id, n.host) for n in response.node_endpoints] == [
                (leader, f"n{leader}")
            ]
