"""Programs that read and write values and take a lock, and note what they see."""

from __future__ import annotations

import asyncio
import base64
import time
from collections.abc import Mapping
from random import Random
from typing import Protocol

import pegel
from dev.campaigns.addons.locks.etcd_http import JsonConnection
from dev.support.linearizability import Operation
from pegel.locks.ownership import Ownership

KEYS = 3
# Then others follow: the order of many operations on one key takes long to find.
OPERATIONS_PER_KEY = 100
# Seconds: how long an answer may take until its outcome counts as unknown, and the longest pause.
ANSWER_WITHIN, PAUSE = 5.0, 0.05
TTL = 2.0


class Values(Protocol):
    """A client; each method raises PegelError or TimeoutError if the outcome is unknown."""

    async def get(self, key: str) -> bytes | None: ...

    async def put(self, key: str, value: bytes) -> None: ...

    async def swap(self, key: str, expected: bytes | None, value: bytes) -> bool: ...


class PegelValues:
    def __init__(self, client: pegel.AsyncClient) -> None:
        self._state = client.state

    async def get(self, key: str) -> bytes | None:
        entry = await self._state.get(key)
        return None if entry is None else entry.value

    async def put(self, key: str, value: bytes) -> None:
        await self._state.put(key, value)

    async def swap(self, key: str, expected: bytes | None, value: bytes) -> bool:
        return await self._state.compare_and_set(key, expected, value)


class HttpValues:
    """Uses etcd's JSON interface at one node."""

    def __init__(self, address: str) -> None:
        self._connection = JsonConnection(address)

    async def get(self, key: str) -> bytes | None:
        found = (await self._connection.ask("kv/range", key=_b64(key.encode()))).get("kvs")
        return base64.b64decode(found[0].get("value", "")) if found else None

    async def put(self, key: str, value: bytes) -> None:
        await self._connection.ask("kv/put", key=_b64(key.encode()), value=_b64(value))

    async def swap(self, key: str, expected: bytes | None, value: bytes) -> bool:
        same: dict[str, str] = {"target": "VALUE", "value": _b64(expected or b"")}
        if expected is None:
            same = {"target": "CREATE", "create_revision": "0"}
        put = {"key": _b64(key.encode()), "value": _b64(value)}
        answer = await self._connection.ask(
            "kv/txn",
            compare=[{"key": put["key"], "result": "EQUAL", **same}],
            success=[{"request_put": put}],
        )
        return bool(answer.get("succeeded"))


def _b64(data: bytes) -> str:
    return base64.b64encode(data).decode()


class Programs:
    """``history`` and ``mistakes`` are what they have seen; ``tokens`` are those of the lock."""

    def __init__(self, rng: Random) -> None:
        self._rng = rng
        self.history: list[Operation] = []
        self.tokens: list[int] = []
        self.mistakes: list[str] = []
        self._owners: list[Ownership] = []

    async def use_values(self, name: str, values: Values) -> None:
        """Read and write until cancelled."""
        rng, number = Random(self._rng.random()), 0
        seen: dict[str, bytes | None] = {}
        while True:
            await asyncio.sleep(PAUSE * rng.random())
            number += 1
            generation = len(self.history) // (KEYS * OPERATIONS_PER_KEY)
            key, value = f"{generation}/{rng.randrange(KEYS)}", f"{name}/{number}".encode()
            asked = rng.choice((None, None, value, (seen.get(key), value)))
            called = time.monotonic()
            try:
                async with asyncio.timeout(ANSWER_WITHIN):
                    output = await _ask(values, key, asked)
            except (pegel.PegelError, TimeoutError):
                self.history.append(Operation(name, key, asked, called=called))
                continue
            except asyncio.CancelledError:
                self.history.append(Operation(name, key, asked, called=called))
                raise
            self.history.append(Operation(name, key, asked, output, called, time.monotonic()))
            if asked is None:
                seen[key] = output  # type: ignore[assignment]

    async def use_lock(self, client: pegel.AsyncClient) -> None:
        """Take the lock again and again, until cancelled."""
        rng = Random(self._rng.random())
        while True:
            try:
                async with client.lock("only-one", ttl=TTL) as lock:
                    self._check(lock)
                    self._owners.append(lock)
                    await asyncio.sleep(rng.choice((0.01, 0.1, TTL)))
            except pegel.PegelError as error:
                if not error.retriable:
                    self.mistakes.append(f"{type(error).__name__}: {error}")
            finally:
                self._owners = [one for one in self._owners if not one.is_released]

    def _check(self, lock: Ownership) -> None:
        """The others must know by now that they have lost the lock."""
        for other in self._owners:
            if not (other.is_released or other.lost.is_set()):
                self.mistakes.append(f"two owners at once, with tokens {other.token}, {lock.token}")
        if self.tokens and lock.token <= self.tokens[-1]:
            self.mistakes.append(f"the token {lock.token} follows {self.tokens[-1]}")
        self.tokens.append(lock.token)


async def _ask(
    values: Values, key: str, asked: bytes | tuple[bytes | None, bytes] | None
) -> object:
    if asked is None:
        return await values.get(key)
    if isinstance(asked, bytes):
        await values.put(key, asked)
        return None
    return await values.swap(key, *asked)


def programs_at(
    programs: Programs, clients: Mapping[str, pegel.AsyncClient], nodes: Mapping[int, str]
) -> list[asyncio.Task[None]]:
    """Two for each client, one with values and one with the lock; and one at each node's HTTP."""
    tasks = []
    for name, client in clients.items():
        tasks.append(asyncio.create_task(programs.use_values(name, PegelValues(client))))
        tasks.append(asyncio.create_task(programs.use_lock(client)))
    for node, address in nodes.items():
        tasks.append(asyncio.create_task(programs.use_values(f"http-{node}", HttpValues(address))))
    return tasks
