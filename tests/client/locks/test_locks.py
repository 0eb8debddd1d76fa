"""Locks and elections of the asynchronous client, at a real node."""

from __future__ import annotations

import asyncio
import time
from contextlib import AsyncExitStack, suppress

import pytest

from dev.support.node import NodeUnderTest, running_node
from dev.support.waiting import until
from pegel import (
    AsyncClient,
    BrokerError,
    ClosedError,
    LockError,
    LockLostError,
    LockTimeoutError,
)
from pegel.locks import session_clock
from pegel.locks.election import Leader
from pegel_addons.locks.controller.shared_state import state_of
from tests.client.locks.clients import connect, end_sessions
from tests.client.sync.served import in_thread


@pytest.fixture(autouse=True)
def _early_renewals(monkeypatch: pytest.MonkeyPatch) -> None:
    """A session of a minute is renewed after 0.3 s, so it ends only if a test ends it."""
    monkeypatch.setattr(session_clock, "_RENEWED_AFTER", 1 / 200)


def keys(node: NodeUnderTest) -> list[str]:
    assert node.node.broker is not None
    return [key for key, _ in state_of(node.node.broker.image).entries.items()]


async def test_clients_take_turns_in_order_with_growing_tokens() -> None:
    async with running_node() as node:
        inside: list[int] = []
        log: list[tuple[int, int]] = []

        async def work(client: AsyncClient, number: int) -> None:
            async with client.lock("x") as lock:
                inside.append(number)
                assert inside == [number]
                log.append((number, lock.token))
                lock.check()
                await asyncio.sleep(0)
                inside.remove(number)

        async with connect(node) as one, connect(node) as two:
            first = await one.lock("x").acquire()
            async with asyncio.TaskGroup() as group:
                for number, client in enumerate((one, two, one, two)):
                    group.create_task(work(client, number))
                    await until(lambda: len(keys(node)) == number + 2, pause=0)  # noqa: B023
                assert log == []
                await first.release()
            with pytest.raises(LockError, match="was released"):
                first.check()
            assert not first.lost.is_set()
        tokens = [token for _, token in log]
        assert [number for number, _ in log] == [0, 1, 2, 3]
        assert first.token < tokens[0]
        assert tokens == sorted(set(tokens))


async def test_waiting_ends_in_time_or_when_cancelled_and_leaves_nothing_behind() -> None:
    async with running_node() as node, connect(node) as one, connect(node) as two:
        async with one.lock("x", timeout=0):
            for timeout in (0, 0.01):
                with pytest.raises(LockTimeoutError, match="pegel locks"):
                    await two.lock("x").acquire(timeout)

            async def wait() -> None:
                async with two.lock("x"):
                    raise AssertionError

            waiting = asyncio.create_task(wait())
            await until(lambda: len(keys(node)) == 2, pause=0)
            waiting.cancel()
            await asyncio.wait([waiting])
            assert waiting.cancelled()
            early = asyncio.create_task(wait())
            await asyncio.sleep(0)
            early.cancel()  # perhaps before its request has left
            await asyncio.wait([early])
            await until(lambda: len(keys(node)) == 1, pause=0)
        await until(lambda: not keys(node), pause=0)


async def test_nobody_waits_for_himself() -> None:
    async with (
        running_node() as node,
        connect(node) as client,
        client.lock("x") as outer,
        client.lock("y"),
    ):
        with pytest.raises(LockError, match="already holds the lock 'x'"):
            async with client.lock("x"):
                raise AssertionError
        outer.check()


async def test_the_block_is_cancelled_when_the_lock_is_lost() -> None:
    async with running_node() as node:
        cleaned_up: list[int] = []

        async def work(client: AsyncClient) -> None:
            async with client.lock("x", ttl=60) as lock:
                await end_sessions(node)
                try:
                    await asyncio.Event().wait()
                finally:
                    assert lock.lost.is_set()
                    with pytest.raises(LockLostError):
                        lock.check()
                    await asyncio.sleep(0)  # it may still clean up
                    cleaned_up.append(lock.token)

        async with connect(node) as client:
            with pytest.raises(LockLostError, match="ended its session") as caught:
                await work(client)
            assert isinstance(caught.value.__cause__, asyncio.CancelledError)
            task = asyncio.current_task()
            assert task is not None
            assert task.cancelling() == 0
            async with client.lock("x", ttl=60) as again:  # with a new session
                assert again.token > cleaned_up[0]
            held = await client.lock("x", ttl=60).acquire()  # without a block
            await end_sessions(node)
            assert await held.lost.wait()


async def test_an_error_in_the_block_stays_the_error() -> None:
    async with running_node() as node:

        async def work(client: AsyncClient) -> None:
            async with client.lock("x", ttl=60) as lock:
                await end_sessions(node)
                try:
                    await lock.lost.wait()
                except asyncio.CancelledError:
                    raise ZeroDivisionError from None

        async with connect(node) as client:
            with pytest.raises(ZeroDivisionError) as caught:
                await work(client)
            assert "the lock 'x' is lost" in caught.value.__notes__[0]


async def test_a_block_that_ignores_the_loss_ends_with_an_error() -> None:
    async with running_node() as node:

        async def work(client: AsyncClient) -> None:
            async with client.lock("x", ttl=60):
                await end_sessions(node)
                with suppress(asyncio.CancelledError):
                    await asyncio.Event().wait()

        async with connect(node) as client:
            with pytest.raises(LockLostError):
                await work(client)
            await asyncio.sleep(0)  # no cancellation is left over


async def test_a_task_that_is_cancelled_by_others_too_stays_cancelled() -> None:
    async with running_node() as node:

        async def work(client: AsyncClient) -> None:
            async with client.lock("x", ttl=60) as lock:
                await end_sessions(node)
                try:
                    await lock.lost.wait()
                finally:
                    task = asyncio.current_task()
                    assert task is not None
                    task.cancel()

        async with connect(node) as client:
            working = asyncio.create_task(work(client))
            await asyncio.wait([working])
            assert working.cancelled()


async def test_the_block_is_cancelled_once_however_often_the_loss_is_told() -> None:
    async with running_node() as node:

        async def work(client: AsyncClient) -> None:
            async with client.lock("x") as lock:
                loop = asyncio.get_running_loop()
                loop.call_soon(lock._on_gone)
                try:
                    await asyncio.Event().wait()
                finally:
                    loop.call_soon(lock._session.end, "ended")
                    await asyncio.sleep(0)
                    await asyncio.sleep(0)

        async with connect(node) as client:
            with pytest.raises(LockLostError):
                await work(client)


@pytest.mark.parametrize("only_entering", [True, False])
async def test_the_block_is_cancelled_in_wait_for_too(only_entering: bool) -> None:
    async with running_node() as node:

        async def work(client: AsyncClient) -> None:
            async with AsyncExitStack() as stack:
                entering = stack.enter_async_context(client.lock("x", ttl=60))
                await (asyncio.wait_for(entering, 60) if only_entering else entering)
                await end_sessions(node)
                async with asyncio.timeout(20):
                    await asyncio.Event().wait()

        async with connect(node) as client:
            with pytest.raises(LockLostError):
                await (work(client) if only_entering else asyncio.wait_for(work(client), 60))


async def test_a_lock_that_is_lost_before_the_block_begins_cancels_it_too() -> None:
    async with running_node() as node, connect(node) as client:
        lock = await client.lock("x").acquire()
        lock._session.end("ended")
        task = asyncio.current_task()
        assert task is not None
        lock._cancel_when_lost(task)
        with pytest.raises(asyncio.CancelledError) as cancelled:
            await asyncio.sleep(0)
        with pytest.raises(LockLostError):
            await lock._leave_block(cancelled.value)


@pytest.mark.ci
async def test_without_the_cluster_the_lock_is_lost_in_time(
    caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def never(*_: object) -> None:
        await asyncio.Event().wait()

    # The error must not wait for an attempt to release the lock.
    monkeypatch.setattr("pegel.locks.turns._LEAVE_WAIT", None)
    monkeypatch.setattr("pegel.locks.turns.Contender._leave", never)

    async with running_node() as node:

        async def work(client: AsyncClient) -> None:
            async with client.lock("x", ttl=2):
                await node.node.stop(controlled=False)
                await asyncio.Event().wait()

        async with connect(node, request_timeout=0.5) as client:
            with pytest.raises(LockLostError, match="has confirmed it for"):
                await work(client)
    assert "not renewed, and lost in" in caplog.text


def test_a_name_that_is_too_long_is_refused_without_more_ado(
    caplog: pytest.LogCaptureFixture,
) -> None:
    async def main() -> None:
        async with running_node() as node, connect(node) as client:
            with pytest.raises(BrokerError, match="40 fewer for the name of a lock"):
                await client.lock("x" * 1020).acquire()
            await asyncio.gather(*client._locks._contender._background)

    asyncio.run(main())
    assert "is not released" not in caplog.text


async def test_a_closed_client_gives_up_its_locks() -> None:
    async with running_node() as node:
        one = connect(node)
        lock = await one.lock("x", ttl=60).acquire()
        async with connect(node) as two:
            waiting = asyncio.create_task(two.lock("x").acquire())
            await until(lambda: len(keys(node)) == 2, pause=0)
            await one.close()
            assert lock.lost.is_set()
            assert (await waiting).token > lock.token


def test_a_client_can_be_closed_while_it_waits(caplog: pytest.LogCaptureFixture) -> None:
    async def main() -> None:
        async with running_node() as node, connect(node) as one, one.lock("x"):
            two = connect(node)
            waiting = asyncio.create_task(two.lock("x").acquire())
            await until(lambda: len(keys(node)) == 2, pause=0)
            await two.close()
            with pytest.raises(ClosedError):
                await waiting
            assert len((await one.state.entries("locks/")).entries) == 1

    asyncio.run(main())
    assert "pegel.state" not in [record.name for record in caplog.records]


async def test_an_election_is_seen_by_everybody() -> None:
    async with (
        running_node() as node,
        connect(node) as one,
        connect(node) as two,
        connect(node) as other,
    ):
        seen = other.election("scheduler").observe()
        assert await anext(seen) is None
        async with one.election("scheduler", me="host-1") as leadership:
            first = Leader("host-1", leadership.token)
            assert await anext(seen) == first
            assert await two.election("scheduler").leader() == first
            next_one = asyncio.create_task(two.election("scheduler", me="host-2").campaign())
            await until(lambda: len(keys(node)) == 2, pause=0)
        second = await next_one
        assert await anext(seen) == Leader("host-2", second.token)
        await second.resign()
        assert await anext(seen) is None
        await seen.aclose()


def test_code_that_blocks_the_event_loop_keeps_its_lock() -> None:
    async def main(host: str, port: int) -> None:
        async with (
            AsyncClient(f"{host}:{port}") as blocked,
            blocked.lock("x", ttl=60) as lock,
        ):
            clock = lock._session.clock
            for _ in range(2):
                before = clock.confirmed
                while clock.confirmed == before:
                    time.sleep(0.005)
                    lock.check()

    with in_thread(running_node()) as node:
        assert node.node.addresses.client is not None
        asyncio.run(main(*node.node.addresses.client))
