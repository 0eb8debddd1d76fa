"""``client.state`` at a real node: values, conditions, and changes without gaps."""

from __future__ import annotations

import asyncio
from contextlib import aclosing

import pytest

from dev.support.node import running_node
from dev.support.waiting import until
from pegel import BrokerError, LockLostError, RecordTooLargeError
from pegel.locks.entries import StateChange
from tests.client.locks.clients import connect, end_sessions


async def test_values_are_read_written_and_deleted() -> None:
    async with running_node() as node, connect(node) as client, connect(node) as other:
        state = client.state
        assert await state.get("feature/x") is None
        with pytest.raises(KeyError, match="feature/x"):
            await state["feature/x"]
        with pytest.raises(TypeError, match="cannot be awaited"):
            _ = "feature/x" in state
        await state.put("feature/x", b"on")
        assert await other.state["feature/x"] == b"on"
        await other.state.put("feature/x", b"off")
        entry = await state.get("feature/x")
        assert entry is not None
        assert (entry.value, entry.version) == (b"off", 2)
        assert entry.revision > entry.created
        await state.delete("feature/x")
        await state.delete("feature/x")
        assert await state.get("feature/x") is None
        with pytest.raises(RecordTooLargeError, match="65,536 bytes"):
            await state.put("feature/x", bytes(70_000))
        with pytest.raises(BrokerError, match=r"^.{,150}1,024 bytes"):
            await state.get("x" * 2000)
        with pytest.raises(BrokerError, match=r"^.{,150}1,024 bytes"):
            await state.put("x" * 2000, b"")


async def test_only_one_of_two_is_faster() -> None:
    async with running_node() as node, connect(node) as client:
        state = client.state
        assert await state.compare_and_set("n", None, b"0")
        assert not await state.compare_and_set("n", None, b"0")

        async def add() -> None:
            while True:
                entry = await state.get("n")
                assert entry is not None
                if await state.compare_and_set("n", entry, b"%d" % (int(entry.value) + 1)):
                    return

        await asyncio.gather(*(add() for _ in range(8)))
        assert await state["n"] == b"8"
        assert await state.transaction(expect={"n": b"8", "m": None}, put={"m": b"1"}, delete=["n"])
        assert not await state.transaction(expect={"n": b"8"}, put={"m": b"2"})
        snapshot = await state.entries()
        assert {key: entry.value for key, entry in snapshot.entries.items()} == {"m": b"1"}
        assert await state.compare_and_set("m", b"1", None)


async def test_only_the_owner_of_a_lock_writes() -> None:
    async with running_node() as node, connect(node) as client:
        state = client.state
        lock = await client.lock("x", ttl=60).acquire()
        await state.put("done", b"1", lock=lock)
        assert not await state.compare_and_set("done", b"0", b"2", lock=lock)
        await end_sessions(node)  # which this client does not know yet
        assert not lock.lost.is_set()
        with pytest.raises(LockLostError, match="has taken it away"):
            await state.put("done", b"3", lock=lock)
        assert lock.lost.is_set()
        with pytest.raises(LockLostError):
            await state.delete("done", lock=lock)
        assert await state["done"] == b"1"


async def test_a_watch_begins_anywhere_and_has_no_gaps() -> None:
    async with running_node() as node, connect(node) as client:
        state = client.state
        await state.put("a/1", b"before")
        snapshot = await state.entries("a/")
        for number in range(5):
            await state.put(f"a/{number}", b"%d" % number)
            await state.put("b", b"unwatched")
        await state.delete("a/1")
        found: list[StateChange] = []
        async with aclosing(state.watch("a/", from_revision=snapshot.revision + 1)) as changes:
            async for change in changes:
                found.append(change)
                if len(found) == 6:
                    break
        assert [(c.key, c.entry and c.entry.value) for c in found] == [
            *((f"a/{n}", b"%d" % n) for n in range(5)),
            ("a/1", None),
        ]
        assert found[1].previous == snapshot.entries["a/1"]


async def test_followers_see_whole_transactions() -> None:
    async with running_node() as node:
        seen: list[dict[str, bytes]] = []

        async def follow() -> None:
            async for settings in client.state.follow("s/"):
                seen.append(settings)

        async with connect(node) as client:
            following = asyncio.create_task(follow())
            await until(lambda: seen == [{}], pause=0)
            await client.state.transaction(put={"s/a": b"1", "s/b": b"1", "other": b""})
            await until(lambda: len(seen) == 2, pause=0)
            await client.state.transaction(put={"s/a": b"2"}, delete=["s/b"])
            await until(lambda: len(seen) == 3, pause=0)
            assert seen[1:] == [{"s/a": b"1", "s/b": b"1"}, {"s/a": b"2"}]
            following.cancel()
            await asyncio.wait([following])


async def test_mistakes_are_explained() -> None:
    async with running_node() as node, connect(node) as client:
        with pytest.raises(TypeError, match="encode"):
            await client.state.put("a", "text")  # type: ignore[arg-type]
        with pytest.raises(TypeError, match="a key must be text"):
            await client.state.get(b"a")  # type: ignore[arg-type]
        with pytest.raises(ValueError, match="cannot be empty"):
            await client.state.put("", b"")
        with pytest.raises(ValueError, match="belongs to a lock"):
            await client.state.delete("locks/x/1")
        with pytest.raises(ValueError, match="both put and deleted"):
            await client.state.transaction(put={"a": b""}, delete=["a"])
        with pytest.raises(TypeError, match="`with` statement returns"):
            await client.state.put("a", b"", lock=client.lock("a"))  # type: ignore[arg-type]
        for ttl in (-1, 0.5, 86_401):
            with pytest.raises(ValueError, match="ttl must be 1 to 86400"):
                client.lock("a", ttl=ttl)
        with pytest.raises(ValueError, match="needs a name"):
            client.lock("")
