"""Shared state on three controllers: repeated changes, confirmed reads, and the way back."""

from __future__ import annotations

import asyncio
from dataclasses import replace
from pathlib import Path
from tempfile import TemporaryDirectory
from unittest.mock import patch

from dev.support.node import free_port
from dev.support.waiting import until
from pegel.protocol.errors import ErrorCode
from pegel.protocol.shared_state import OperationKind
from pegel.runtime.clock import RealClock
from pegel.runtime.version import NUMBER
from pegel_addons.locks.controller import requests as state_requests
from pegel_addons.locks.controller.messages import (
    ChangeStateRequest,
    ConfirmStateRequest,
    ConfirmStateResponse,
    OpenStateSessionRequest,
)
from pegel_addons.locks.controller.records import RECORD_TYPES, StateRecord
from pegel_addons.locks.controller.shared_state import state_of
from pegel_addons.locks.controller.transaction import StateOperation
from pegel_controller.control.options import ControllerResult
from pegel_controller.metadata.extension import SHARED_STATE
from pegel_controller.metadata.image import RESOURCE_TOPIC
from pegel_controller.metadata.records import (
    ConfigRecord,
    ControllerRegisteredRecord,
    decode_records,
)
from pegel_controller.node.leadership import PUT_OFF_MAX
from pegel_controller.node.node import ControllerNode
from pegel_controller.rpc import messages as m
from pegel_controller.rpc.feature_messages import FeatureUpdate, UpdateFeaturesRequest
from pegel_controller.rpc.hello import ROLE_CONTROLLER, HelloRequest
from tests.addons.locks.controller.shared_state import FEATURES, KEY, PUT, offered
from tests.controller.node.cluster import running_cluster


async def test_what_a_controller_supports_is_known_from_before_it_joined(tmp_path: Path) -> None:
    async with running_cluster(tmp_path) as cluster:
        active = await cluster.active()
        follower = next(node for node in cluster.nodes.values() if node is not active)
        await until(lambda: bool(follower.image.cluster_id), "it belongs to the cluster")
        joining = HelloRequest(
            9, ROLE_CONTROLLER, follower.cluster_id(), features=FEATURES, version=NUMBER
        )
        follower.greet(joining)
        await active._leadership.record(ControllerRegisteredRecord(9, "127.0.0.1", free_port()))
        known = follower.controller.brokers
        await until(lambda: 9 in known.controllers, "it has joined")
        assert known.controllers[9] == dict(FEATURES)


async def test_a_change_is_made_once_whichever_controller_is_asked_again(tmp_path: Path) -> None:
    async with running_cluster(tmp_path) as cluster:
        old, _ = await offered(cluster)
        changes = PUT.under(b"put"), OpenStateSessionRequest(10_000).under(b"open")
        answers = [await old.requests.dispatch(change) for change in changes]
        assert [answer.error for answer in answers] == [0, 0]
        # Other changes are forgotten later, however many there are of this kind.
        assert len(old.controller.history.answers.all()) == 0
        await old.raft.transfer_leadership()
        await until(lambda: not old.active, "it has handed over")
        new = await cluster.active()
        assert [await new.requests.dispatch(change) for change in changes] == answers
        assert state_of(new.image).entries.get(KEY).version == 1
        assert len(state_of(new.image).sessions) == 1


async def test_a_change_that_had_nothing_to_do_does_nothing_later_either(tmp_path: Path) -> None:
    """Its client has heard that from another broker, and has made the next change since then."""
    async with running_cluster(tmp_path) as cluster:
        old, _ = await offered(cluster)
        delete = ChangeStateRequest((), (StateOperation(OperationKind.DELETE, KEY),), ())
        answer = await old.requests.dispatch(delete.under(b"delete"))
        assert (answer.error, answer.revision) == (0, 0)
        put = await old.requests.dispatch(PUT.under(b"put"))
        assert await old.requests.dispatch(delete.under(b"delete")) == answer
        await old.raft.transfer_leadership()
        await until(lambda: not old.active, "it has handed over")
        new = await cluster.active()
        assert await new.requests.dispatch(delete.under(b"delete")) == answer
        assert state_of(new.image).entries.get(KEY).create_revision == put.revision


async def test_a_refused_change_is_made_later_only_if_the_client_was_told_to_wait(
    tmp_path: Path,
) -> None:
    async with running_cluster(tmp_path) as cluster:
        node, _ = await offered(cluster)
        state, limits = node.controller.extension, node.controller.extension.limits
        for more, expected, again in (
            ({"keys_max": 0}, ErrorCode.POLICY_VIOLATION, ErrorCode.POLICY_VIOLATION),
            ({"changes_saved": -1}, ErrorCode.THROTTLING_QUOTA_EXCEEDED, ErrorCode.NONE),
        ):
            for now, error in (replace(limits, **more), expected), (limits, again):
                state.limits = now
                state.take_over(RealClock().monotonic(), node.image)
                answer = await node.requests.dispatch(PUT.under(expected.name.encode()))
                assert answer.error == error


async def test_everywhere_waits_for_each_broker_that_could_accept_an_older_token() -> None:
    with TemporaryDirectory() as path, patch.object(state_requests, "EVERYWHERE_TIMEOUT", 0.05):
        async with running_cluster(Path(path)) as cluster:
            node, broker = await offered(cluster)
            demanded = ConfigRecord(RESOURCE_TOPIC, "t", "fencing.lock", "a")
            await node._leadership.respond(
                ControllerResult(node.controller.note(demanded).records, ConfirmStateResponse())
            )
            broker.tasks[0].cancel()  # it no longer follows the metadata, but sends heartbeats
            await asyncio.gather(broker.tasks[0], return_exceptions=True)
            assert not (await node.requests.dispatch(PUT)).error
            confirmed = await node.requests.dispatch(ConfirmStateRequest(("a",)))
            assert confirmed.error == ErrorCode.REQUEST_TIMED_OUT
            other = await node.requests.dispatch(ConfirmStateRequest(("b",)))
            assert (other.error, other.index) == (0, node.image.index)
            await broker.die()
            await until(lambda: node.image.brokers[7].fenced, "the broker is fenced")
            confirmed = await node.requests.dispatch(ConfirmStateRequest(("a",)))
            assert (confirmed.error, confirmed.index) == (0, node.image.index)


async def test_everywhere_does_not_rely_on_a_fence_that_may_never_be_committed(
    tmp_path: Path,
) -> None:
    """The next active controller would not know of it, and renew the lease of a hung broker."""
    async with running_cluster(tmp_path) as cluster:
        node, broker = await offered(cluster)
        await node._leadership.record(ConfigRecord(RESOURCE_TOPIC, "t", "fencing.lock", "a"))
        for task in broker.tasks:
            task.cancel()
        assert not (await node.requests.dispatch(PUT)).error
        for other in [*cluster.nodes.keys() - {node.node_id}]:
            await cluster.kill(other)
        node.controller.brokers.sessions[7].deadline = 0.0
        node._leadership.on_timer()
        assert node.controller.proposed.image.brokers[7].fenced
        assert not node.image.brokers[7].fenced
        confirming = asyncio.create_task(node.requests.dispatch(ConfirmStateRequest(("a",))))
        for _ in range(100):
            await asyncio.sleep(0)
        assert not confirming.done()
        confirming.cancel()
        await cluster.kill(node.node_id)


async def test_brokers_have_their_time_after_a_standstill_whichever_sessions_of_programs_end(
    tmp_path: Path,
) -> None:
    async with running_cluster(tmp_path) as cluster:
        node, _ = await offered(cluster)
        opened = await node.requests.dispatch(OpenStateSessionRequest(1_000))
        now = node.world.clock.monotonic()
        state, broker = node.controller.extension, node.controller.brokers.sessions[7]
        state.take_over(now - 6.0, node.image)
        broker.deadline = now - 0.01
        node.raft._pauses.on_timer(now, due=now - 6.0)
        node._leadership.on_timer()
        assert not node.controller.proposed.image.brokers[7].fenced
        broker.deadline = now + 60.0
        for _ in range(PUT_OFF_MAX + 1):
            node._leadership.on_timer()
        assert state_of(node.controller.proposed.image).sessions.get(opened.session_id) is None


async def test_an_older_release_finds_no_record_that_it_does_not_know_after_the_way_back(
    tmp_path: Path,
) -> None:
    async with running_cluster(tmp_path) as cluster:
        node, broker = await offered(cluster)
        assert not (await node.requests.dispatch(PUT)).error
        assert _finds_state(node)
        await broker.die()
        await until(lambda: node.image.brokers[7].fenced, "nobody waits for the broker")
        lower = UpdateFeaturesRequest((FeatureUpdate(SHARED_STATE, 0, 3),))
        assert not (await node.requests.dispatch(lower)).error
        for each in cluster.nodes.values():
            await until(lambda each=each: not _finds_state(each), "a snapshot replaced the log")
        fetched = await node.requests.dispatch(m.MetadataFetchRequest(8, 0))
        assert fetched.snapshot is not None


def _finds_state(node: ControllerNode) -> bool:
    """Whether the log of this controller has records of shared state."""
    log = node.raft._node.log
    entries = log.slice(log.snapshot_index + 1, log.last_index + 1, 1 << 30)
    return any(
        isinstance(record, StateRecord)
        for entry in entries
        if entry.data and entry.kind == 0
        for record in decode_records(entry.data, RECORD_TYPES)
    )
