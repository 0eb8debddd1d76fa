"""Three controllers with loopback sockets and real files, and a broker's channel."""

from __future__ import annotations

import asyncio
from pathlib import Path

import pytest

from dev.support.waiting import until
from dev.support.world import real_world
from pegel.protocol.errors import ErrorCode
from pegel.runtime.version import NUMBER
from pegel_controller.control import deferred_changes
from pegel_controller.metadata import MetadataImage, decode_records, encode_snapshot
from pegel_controller.metadata.history import BROKER_FENCED
from pegel_controller.metadata.records import Record, TopicRecord
from pegel_controller.node import leadership
from pegel_controller.node import node as node_module
from pegel_controller.node.node import ControllerNode
from pegel_controller.rpc import messages as m
from pegel_controller.rpc.framing import RpcClosedError, RpcRefusedError
from pegel_controller.rpc.hello import ROLE_BROKER, HelloRequest, open_rpc
from tests.controller.node.cluster import CREATE, running_cluster


async def test_creating_a_topic_waits_until_every_live_broker_has_it(tmp_path: Path) -> None:
    async with running_cluster(tmp_path) as cluster:
        brokers = [await cluster.broker(i) for i in (1, 2)]
        response = await brokers[0].channel.call("create_topics", CREATE, 60)
        assert isinstance(response, m.CreateTopicsResponse)
        assert response.topics[0].error == 0
        for broker in brokers:
            assert "t" in broker.image.topics_by_name
        again = await brokers[1].channel.call("create_topics", CREATE, 60)
        assert isinstance(again, m.CreateTopicsResponse)
        assert again.topics[0].error == ErrorCode.TOPIC_ALREADY_EXISTS
        for node in cluster.nodes.values():
            await until(lambda n=node: "t" in n.image.topics_by_name, "replicated")  # type: ignore[misc]


async def test_the_proposer_of_an_entry_does_not_decode_it(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    decoded: list[bytes] = []

    def decode(data: bytes, *_: object) -> list[Record]:
        decoded.append(data)
        return decode_records(data)

    monkeypatch.setattr(node_module, "decode_records", decode)

    async with running_cluster(tmp_path) as cluster:
        broker = await cluster.broker(1)
        await broker.channel.call("create_topics", CREATE, 60)
        nodes = list(cluster.nodes.values())
        await until(
            lambda: all(n.image.index == nodes[0].image.index > 0 for n in nodes), "replicated"
        )
        created = [
            data
            for data in decoded
            if any(isinstance(r, TopicRecord) for r in decode_records(data))
        ]
        assert len(created) == 2, "those that follow"
        assert len({encode_snapshot(n.image) for n in nodes}) == 1
        at, term, _ = nodes[0]._recent[-1]
        known = [n.image_at(at, term) for n in nodes]
        assert [image is n.image for image, n in zip(known, nodes, strict=True)] == [True] * 3
        assert nodes[0].image_at(at, term + 1) is None


async def test_a_dead_active_controller_is_replaced_and_brokers_follow_the_new_one(
    tmp_path: Path,
) -> None:
    async with running_cluster(tmp_path) as cluster:
        broker = await cluster.broker(7)
        old = await cluster.active()
        await broker.channel.call("create_topics", CREATE, 60)
        await cluster.kill(old.node_id)
        new = await cluster.active()
        assert "t" in new.image.topics_by_name
        more = m.CreateTopicsRequest((m.CreatableTopic("u", 1, 1),))
        response = await broker.channel.call("create_topics", more, 60)
        assert isinstance(response, m.CreateTopicsResponse)
        assert "u" in broker.image.topics_by_name
        assert broker.channel.controller_id == new.node_id


async def test_a_deposed_controller_does_not_claim_that_it_changed_nothing(
    tmp_path: Path,
) -> None:
    """Its proposal may still be committed."""
    async with running_cluster(tmp_path) as cluster:
        broker = await cluster.broker(7)
        old = await cluster.active()
        for node_id in [i for i in cluster.nodes if i != old.node_id]:
            await cluster.kill(node_id)
        proposed = old.raft.status().last_index
        call = broker.channel._connection.call("create_topics", CREATE.to_wire())
        await until(lambda: old.raft.status().last_index > proposed, "proposed")
        assert old.raft.status().commit_index <= proposed
        for broker_task in broker.tasks:
            broker_task.cancel()
        old.on_leader_change(None, old.raft.status().term + 1, False)  # it learns of a later term
        with pytest.raises(RpcClosedError):
            await call


async def test_a_controller_that_knows_less_than_the_broker_serves_it_only_if_it_leads(
    tmp_path: Path,
) -> None:
    """Otherwise one that was paused, and does not know its successor yet, would get the broker
    back."""
    async with running_cluster(tmp_path) as cluster:
        old = await cluster.active()
        log = old.raft._node.log
        await until(lambda: old.raft._applied_index == log.last_index, "all is applied")
        ahead = m.MetadataFetchRequest(7, old.feed.index + 5)
        others = [i for i in cluster.nodes if i != old.node_id]
        for node_id in others:
            await cluster.kill(node_id)
        asked = asyncio.create_task(old.requests.dispatch(ahead))
        for _ in range(20):
            await asyncio.sleep(0)
        assert not asked.done(), "nobody has confirmed that it leads"
        for node_id in others:
            await cluster.start(node_id)
        answer = await asked  # it really leads: the log has lost its end
        assert isinstance(answer, m.MetadataFetchResponse)
        assert answer.snapshot is not None
        assert answer.snapshot_index == old.feed.index

        for node_id in others:
            await cluster.kill(node_id)
        asked = asyncio.create_task(old.requests.dispatch(ahead))
        for _ in range(20):
            await asyncio.sleep(0)
        await cluster.kill(old.node_id)
        with pytest.raises(RpcRefusedError) as caught:
            await asked
        assert caught.value.code == ErrorCode.NOT_CONTROLLER


async def test_a_dead_broker_is_fenced_before_its_session_expires(tmp_path: Path) -> None:
    async with running_cluster(tmp_path) as cluster:
        dead, alive = await cluster.broker(1), await cluster.broker(2)
        await dead.die()
        await until(lambda: alive.image.brokers[1].fenced, "fenced")
        active = await cluster.active()
        events = active.controller.history.events
        fenced = [event.reason for event in events if event.kind == BROKER_FENCED]
        assert fenced == ["killed"], "an expired session would mean that it hung"
        assert active.image.brokers[1].fenced
        assert not active.image.brokers[2].fenced


async def test_the_next_controller_fences_a_broker_that_died_with_the_last(
    tmp_path: Path,
) -> None:
    async with running_cluster(tmp_path) as cluster:
        dead, alive = await cluster.broker(1), await cluster.broker(2)
        old = await cluster.active()
        await dead.die()
        await cluster.kill(old.node_id)
        await until(lambda: alive.image.brokers[1].fenced, "fenced")
        assert not alive.image.brokers[2].fenced


@pytest.mark.ci
def test_restarted_controllers_have_all_metadata(tmp_path: Path) -> None:
    async def first() -> None:
        async with running_cluster(tmp_path) as cluster:
            broker = await cluster.broker(1)
            await broker.channel.call("create_topics", CREATE, 60)
            ids.append(broker.image.cluster_id)

    async def second() -> None:
        async with running_cluster(tmp_path) as cluster:
            active = await cluster.active()
            assert "t" in active.image.topics_by_name
            assert active.image.cluster_id == ids[0]

    ids: list[str] = []
    asyncio.run(first())
    asyncio.run(second())


async def test_a_snapshot_before_an_entry_without_records_is_sent_once(
    tmp_path: Path,
) -> None:
    """A new leader's first entry has none: a broker that knows all records has to wait for more."""
    node = ControllerNode(real_world(1), 1, str(tmp_path), {1: ("127.0.0.1", 1)})
    snapshot = encode_snapshot(MetadataImage().apply((), 5), node.controller.history)
    node.restore(7, 1, snapshot)
    assert node.image.index == 5
    assert node.feed.after(5, 1000) == ()


async def test_nodes_of_another_cluster_are_rejected(tmp_path: Path) -> None:
    async with running_cluster(tmp_path) as cluster:
        active = await cluster.active()
        stranger = HelloRequest(9, ROLE_BROKER, "another-cluster", version=NUMBER)
        links = active.links
        with pytest.raises(RpcRefusedError, match="belongs to cluster another-cluster") as caught:
            await open_rpc(real_world(5).network, links, cluster.voters[active.node_id], stranger)
        assert caught.value.code == ErrorCode.INCONSISTENT_CLUSTER_ID


async def test_the_active_controller_knows_the_version_of_each_node(tmp_path: Path) -> None:
    async with running_cluster(tmp_path) as cluster:
        active = await cluster.active()
        await cluster.broker(7)

        def known() -> dict[int, str]:
            return {node.node_id: node.version for node in active.node_links.describe().nodes}

        same = dict.fromkeys((*cluster.voters, 7), NUMBER)
        await until(lambda: known() == same, "each has said hello")


@pytest.mark.parametrize("version", ["", "0.8.0", "0.8.0.dev0+g4966fd1e", "\x1b[2J"])
async def test_a_node_older_than_0_9_0_is_told_how_to_upgrade(tmp_path: Path, version: str) -> None:
    async with running_cluster(tmp_path) as cluster:
        active = await cluster.active()
        with pytest.raises(RpcRefusedError, match=r"upgrade all nodes to 0\.9\.0 first") as refused:
            active.greet(HelloRequest(7, ROLE_BROKER, version=version))
        assert refused.value.message.isprintable()
        for accepted in "0.9.0", "0.10.0.dev0", "0.10.0", "1.0.0":
            assert active.greet(HelloRequest(7, ROLE_BROKER, version=accepted)).active


@pytest.mark.parametrize(
    "nonsense",
    [b"\x00\x00\x00\x05hello", b"\x7f\xff\xff\xff", b"\x00\x00\x00\x01\x90", b"GET / HTTP/1.1\r\n"],
)
async def test_invalid_data_closes_only_its_connection(tmp_path: Path, nonsense: bytes) -> None:
    async with running_cluster(tmp_path) as cluster:
        broker = await cluster.broker(1)
        active = await cluster.active()
        counted = active.listener_counters
        before = counted.accepted, counted.closed, counted.received_bytes
        reader, writer = await asyncio.open_connection(*cluster.voters[active.node_id])
        writer.write(nonsense)
        writer.write_eof()
        async with asyncio.timeout(120):
            assert await reader.read() == b""
        writer.close()
        assert counted.accepted == before[0] + 1
        await until(lambda: counted.closed == before[1] + 1, "its end is counted")
        assert counted.received_bytes >= before[2] + len(nonsense)
        assert counted.protocol_errors == 1
        assert counted.sent_bytes > 0  # to the broker and the other controllers
        response = await broker.channel.call("create_topics", CREATE, 60)
        assert isinstance(response, m.CreateTopicsResponse)


async def test_electing_leaders_does_not_wait_for_deferred_changes(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Deferred changes after a broker failure are planned when another broker returns."""
    monkeypatch.setattr(deferred_changes, "PIECE", 1)
    monkeypatch.setattr(leadership, "DEFERRED_BATCH_PAUSE", 1e6)

    async with running_cluster(tmp_path) as cluster:
        alive, follower, leader = [await cluster.broker(i) for i in (1, 2, 3)]
        topics = [
            m.CreatableTopic(name, assignments=tuple((n, replicas) for n in range(3)))
            for name, replicas in (("followed", (1, 2)), ("led", (3,)))
        ]
        await alive.channel.call("create_topics", m.CreateTopicsRequest(tuple(topics)), 60)
        for dead in (leader, follower):
            await dead.die()
            await until(lambda d=dead: alive.image.brokers[d.node_id].fenced, "fenced")  # type: ignore[misc]
        controller = (await cluster.active()).controller
        assert controller.unfinished
        assert not controller.is_awaited
        await cluster.broker(3)
        led = alive.image.topics_by_name["led"].topic_id
        await until(
            lambda: {p.leader for p in alive.image.topics_by_id[led].partitions} == {3}, "all led"
        )
        assert controller.unfinished


async def test_a_controller_that_was_paused_does_not_fence_all_brokers(tmp_path: Path) -> None:
    """It may not have read heartbeats, and its own broker was paused as well."""
    async with running_cluster(tmp_path) as cluster:
        broker = await cluster.broker(7)
        active = await cluster.active()
        now = active.world.clock.monotonic()
        session = active.controller.brokers.sessions[7]
        session.deadline = now - 60.0
        active.raft._pauses.on_timer(now, due=now - 62.0)
        active._leadership.on_timer()
        assert not active.controller.proposed.image.brokers[7].fenced
        for _ in range(leadership.PUT_OFF_MAX):  # even if the pauses go on
            active._leadership.on_timer()
        assert active.controller.proposed.image.brokers[7].fenced
        assert broker.node_id == 7
