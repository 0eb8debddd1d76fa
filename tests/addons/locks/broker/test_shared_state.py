"""Locks and small values, as a client sees them."""

from __future__ import annotations

import asyncio
from typing import Any
from unittest.mock import patch

import pytest

from dev.support.node import RawClient, running_node
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages import state_transaction as t
from pegel.protocol.messages import watch_state as w
from pegel.protocol.messages.update_features import (
    FeatureUpdateKey,
    UpdateFeaturesRequest,
    UpdateFeaturesResponse,
)
from pegel.protocol.shared_state import (
    EVERYTHING,
    LOCKS,
    CompareOperator,
    CompareTarget,
    OperationKind,
    Order,
    SessionRequestKind,
    prefix_end,
    queue_key,
    queue_prefix,
)
from pegel.security.acl.rules import Operation, Resource, Right
from tests.addons.locks.broker.state_requests import catch_up, get, opened, put, session, transact
from tests.broker.handlers.rights import RIGHTS, allow, connected


def delete(key: str, **more: Any) -> t.StateOperation:
    return t.StateOperation(kind=OperationKind.DELETE, key=key, **more)


def missing(key: str) -> t.StateComparison:
    return t.StateComparison(
        key=key, target=CompareTarget.VERSION, operator=CompareOperator.EQUAL, number=0
    )


async def watch(
    client: RawClient, from_revision: int, *ranges: w.StateRange, max_wait_ms: int = 20_000
) -> w.WatchStateResponse:
    request = w.WatchStateRequest(
        ranges=[*ranges], from_revision=from_revision, max_wait_ms=max_wait_ms
    )
    return await client.ask(request, 0, w.WatchStateResponse)


async def test_a_lock_goes_from_one_session_to_the_next() -> None:
    async with running_node() as node:
        client, other = await node.connect(), await node.connect()
        first, second = await opened(client), await opened(other)
        mine, theirs = queue_key(LOCKS, "a/b", first), queue_key(LOCKS, "a/b", second)
        entered = await transact(client, put(mine, b"host-1", first), compares=[missing(mine)])
        assert (entered.error_code, entered.succeeded) == (0, True), entered.error_message
        waiting = await transact(other, put(theirs, b"host-2", second))
        assert waiting.revision == entered.revision + 1
        prefix = queue_prefix(LOCKS, "a/b")
        before = get(
            prefix,
            range_end=prefix_end(prefix),
            created_before=waiting.revision,
            limit=1,
            order=Order.NEWEST_FIRST,
            keys_only=True,
        )
        (found,) = (await transact(other, before)).results
        assert [(e.key, e.value, e.create_revision) for e in found.entries] == [
            (mine, b"", entered.revision)
        ]
        listed = await session(client, SessionRequestKind.LIST)
        assert {one.session_id: one.keys for one in listed.sessions} == {
            first: [mine],
            second: [theirs],
        }
        assert (await session(client, SessionRequestKind.CLOSE, session_id=first)).error_code == 0
        response = await watch(other, waiting.revision + 1, w.StateRange(key=mine))
        assert [(e.key, e.entry) for e in response.events] == [(mine, None)]
        assert response.revision == waiting.revision + 1
        (found,) = (await transact(other, before, everywhere=True)).results
        assert found.entries == []
        ended = await session(client, SessionRequestKind.RENEW, session_id=first)
        assert ended.error_code == ErrorCode.UNKNOWN_MEMBER_ID


async def test_a_watch_starts_at_any_revision_that_is_still_known(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr("pegel_addons.locks.controller.shared_state.HISTORY_MAX", 3)
    async with running_node() as node:
        client, other = await node.connect(), await node.connect()
        everything = w.StateRange(range_end=EVERYTHING)
        idle = await watch(client, 0, everything, max_wait_ms=0)
        assert (idle.error_code, idle.events) == (0, [])
        waiting = asyncio.create_task(watch(client, idle.revision + 1, everything))
        first = (await transact(other, put("a", b"1"))).revision
        woken = await waiting
        assert [(e.revision, e.key, e.entry.value) for e in woken.events] == [(first, "a", b"1")]
        for value in (b"2", b"3", b"4"):
            await transact(other, put("a", value), put("b"))
        await catch_up(other)
        response = await watch(client, first + 1, w.StateRange(key="a"))
        assert [e.entry.value for e in response.events] == [b"2", b"3", b"4"]
        assert [e.previous.value for e in response.events] == [b"1", b"2", b"3"]
        assert response.revision == first + 3
        late = await watch(client, first, everything)
        assert late.error_code == ErrorCode.OFFSET_OUT_OF_RANGE
        assert late.revision == first + 3
        # Nothing concerns this watch, but it need not look at the same changes again.
        silent = await watch(client, first + 1, w.StateRange(key="c"), max_wait_ms=1)
        assert (silent.revision, silent.events) == (first + 3, [])


@pytest.mark.parametrize(
    ("version", "is_demanded", "is_told"), [(1, False, True), (1, True, False), (0, False, False)]
)
async def test_who_watches_also_learns_whose_turn_it_is_unless_a_topic_demands_the_lock(
    version: int, is_demanded: bool, is_told: bool
) -> None:
    """Clients and brokers of earlier releases only have version 0."""
    async with running_node() as node:
        client, other = await node.connect(), await node.connect()
        first, second = queue_key(LOCKS, "x", 1), queue_key(LOCKS, "x", 2)
        for key in (first, second):
            joined = await transact(client, put(key))
        if is_demanded:
            await node.create("t", **{"fencing.lock": "x"})
        prefix = queue_prefix(LOCKS, "x")
        request = w.WatchStateRequest(
            ranges=[w.StateRange(key=first)],
            from_revision=joined.revision + 1,
            max_wait_ms=20_000,
            reads=[get(prefix, range_end=prefix_end(prefix))],
        )
        waiting = asyncio.create_task(other.ask(request, version, w.WatchStateResponse))
        await transact(client, delete(first))
        woken = await waiting
        found = [entry.key for result in woken.results for entry in result.entries]
        assert found == ([second] if is_told else [])
        request.reads = [delete(second)]
        refused = await other.ask(request, 1, w.WatchStateResponse)
        assert refused.error_code == ErrorCode.INVALID_REQUEST


async def test_large_reads_wait_for_each_other_while_small_ones_and_watches_go_on(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr("pegel_addons.locks.broker.pacing.LARGE_PER_SECOND", 1e-3)
    async with running_node() as node:
        client = await node.connect()
        made = [
            await transact(client, *(put(f"{n}/{i}", b"v" * i) for i in range(101)))
            for n in range(5)
        ]
        everything = get("", range_end=EVERYTHING)
        large = await transact(client, get("0/0"), everything, get("none"))
        assert [len(result.entries) for result in large.results] == [1, 505, 0]
        start = await transact(client, get("", range_end=EVERYTHING, limit=500))
        assert large.results[1].entries[:500] == start.results[0].entries
        monkeypatch.setattr("pegel_addons.locks.broker.handlers.state_reads.LARGE_WAIT", 0.0)
        refused = await transact(client, everything)
        assert refused.error_code == ErrorCode.THROTTLING_QUOTA_EXCEEDED
        # A limit does not save looking at the rest.
        firsts = [get("", range_end=EVERYTHING, limit=1)] * 10
        assert (await transact(client, *firsts)).error_code == refused.error_code
        assert not (await transact(client, *firsts[1:])).error_code
        assert (await transact(client, get("0/0"))).results == large.results[:1]
        # Each response of a watch has whole transactions.
        whole = w.StateRange(key="", range_end=EVERYTHING)
        first = await watch(client, made[0].revision, whole)
        rest = await watch(client, first.revision + 1, whole)
        assert (len(first.events), len(rest.events)) == (303, 202)


async def test_a_range_is_as_wide_as_the_rights_of_the_client() -> None:
    async with running_node(**RIGHTS) as node:
        admin, alice = await connected(node, "admin"), await connected(node, "alice")
        lock = queue_key(LOCKS, "mine", 1)
        assert not (await transact(admin, put("a"), put("b"), put("mine"), put(lock))).error_code
        everything = {"key": "", "range_end": EVERYTHING}
        await allow(admin, Right(Operation.WRITE, Resource.TRANSACTIONAL_ID, "mine"))
        (found,) = (await transact(alice, get(**everything))).results
        assert ([e.key for e in found.entries], found.count) == ([lock, "mine"], 2)
        seen = await watch(alice, 1, w.StateRange(**everything))
        assert {event.key for event in seen.events} == {lock, "mine"}
        refused = await transact(alice, delete(**everything))
        assert refused.error_code == ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED
        assert refused.error_message.endswith("on each TransactionalId in the range")  # no names
        changed = await transact(alice, put("mine"), get(**everything))
        assert [e.key for e in changed.results[1].entries] == [lock, "mine"]
        first = (await transact(alice, put("mine"), get(**everything, limit=1))).results[1]
        assert ([e.key for e in first.entries], first.count) == ([lock], 2)
        one = t.StateComparison(key="a")
        guessed = await transact(alice, compares=[one])
        assert guessed.error_code == ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED
        deleted = await transact(alice, delete("locks/", range_end="n"))
        assert [e.key for e in deleted.results[0].entries] == [lock, "mine"]
        theirs, own = await opened(admin), await opened(alice)
        for session_id, error in ((theirs, ErrorCode.UNKNOWN_MEMBER_ID), (own, 0)):
            asked = await transact(alice, put("mine", session_id=session_id))
            assert asked.error_code == error
            renewed = await session(alice, SessionRequestKind.RENEW, session_id=session_id)
            assert renewed.error_code == error
        listed = (await session(alice, SessionRequestKind.LIST)).sessions
        assert [(one.session_id, one.keys) for one in listed] == [(own, ["mine"])]
        assert len((await session(admin, SessionRequestKind.LIST)).sessions) == 2


async def test_the_id_of_a_request_means_nothing_to_other_users_and_requests() -> None:
    async with running_node(**RIGHTS) as node:
        admin, alice = await connected(node, "admin"), await connected(node, "alice")
        await allow(admin, Right(Operation.WRITE, Resource.TRANSACTIONAL_ID, "mine"))
        theirs = await transact(admin, put("a"), request_id=b"1")
        own = await transact(alice, put("mine"), request_id=b"1")
        assert own.revision == theirs.revision + 1
        assert await transact(alice, put("mine"), request_id=b"1") == own
        begun = await session(alice, SessionRequestKind.OPEN, ttl_ms=5_000, request_id=b"1")
        assert begun.session_id, begun.error_message
        again = await session(alice, SessionRequestKind.OPEN, ttl_ms=5_000, request_id=b"1")
        assert again == begun
        ended = await session(
            alice, SessionRequestKind.CLOSE, session_id=begun.session_id, request_id=b"1"
        )
        assert not ended.error_code
        assert not (await session(alice, SessionRequestKind.LIST)).sessions
        too_long = await transact(alice, put("mine"), request_id=bytes(65))
        assert too_long.error_code == ErrorCode.INVALID_REQUEST


async def test_who_lowers_the_feature_ends_it_also_for_those_who_wait() -> None:
    async with running_node() as node:
        client, other = await node.connect(), await node.connect()
        revision = (await transact(client, put("a"))).revision
        waiting = asyncio.create_task(watch(client, revision + 1, w.StateRange(key="a")))
        lower = UpdateFeaturesRequest(
            timeout_ms=10_000,
            feature_updates=[
                FeatureUpdateKey(feature="state.version", max_version_level=0, upgrade_type=3)
            ],
        )
        assert not (await other.ask(lower, 1, UpdateFeaturesResponse)).error_code
        assert (await waiting).error_code == ErrorCode.UNSUPPORTED_VERSION
        refused = await transact(other, get("a"))
        assert refused.error_code == ErrorCode.UNSUPPORTED_VERSION
        assert "`pegel cluster features upgrade state.version`" in refused.error_message


async def test_replicas_and_coordinators_are_not_bothered_with_shared_state() -> None:
    async with running_node() as node:
        client, broker = await node.connect(), node.node.broker
        assert broker is not None
        await transact(client, get("a"))
        with (
            patch.object(broker.replicas, "apply", wraps=broker.replicas.apply) as replicas,
            patch.object(broker.coordinators, "apply", wraps=broker.coordinators.apply) as groups,
        ):
            await transact(client, put("a", session_id=await opened(client)))
            assert (await transact(client, get("a"))).results[0].count == 1
        assert (replicas.call_count, groups.call_count) == (0, 0)
