"""What is measured: a program that uses locks and shared values, with one of two clients."""

from __future__ import annotations

import asyncio
import base64
from collections.abc import AsyncGenerator
from contextlib import aclosing, suppress
from typing import Protocol

import pegel
from dev.measure.etcd.http import TOO_MANY, HttpError, JsonConnection
from pegel.addons.locks.ownership import Ownership

# Before a request that came too early is sent again.
_PAUSE = 0.02


class Program(Protocol):
    """One program with connections of its own; all methods raise PegelError."""

    async def put(self, key: str, value: bytes) -> None: ...

    async def watch(self, key: str) -> AsyncGenerator[bytes, None]:
        """The values that are written after this returned."""

    async def lock(self, name: str, ttl: int) -> None:
        """Wait for the lock, and keep it until ``unlock``, or until this process dies."""

    async def unlock(self) -> None: ...

    async def close(self) -> None: ...


class JsonProgram:
    """Uses etcd's JSON interface at one node."""

    def __init__(self, address: str) -> None:
        self._address = address
        self._requests = JsonConnection(address)
        self._lease = self._key = ""
        self._renewing: asyncio.Task[None] | None = None

    async def put(self, key: str, value: bytes) -> None:
        while True:
            try:
                await self._requests.ask("kv/put", key=_b64(key.encode()), value=_b64(value))
            except HttpError as error:
                if error.status != TOO_MANY:
                    raise
                await asyncio.sleep(_PAUSE)
            else:
                return

    async def watch(self, key: str) -> AsyncGenerator[bytes, None]:
        """See ``Program``."""
        connection = JsonConnection(self._address)
        results = connection.stream("watch", create_request={"key": _b64(key.encode())})
        assert (await anext(results))["created"]
        return _values(results)

    async def lock(self, name: str, ttl: int) -> None:
        """See ``Program``."""
        if self._renewing is None:
            self._lease = (await self._requests.ask("lease/grant", TTL=ttl))["ID"]
            self._renewing = asyncio.create_task(self._renew(ttl), name="renew a lease")
        owned = await self._requests.ask("lock/lock", name=_b64(name.encode()), lease=self._lease)
        self._key = owned["key"]

    async def _renew(self, ttl: int) -> None:
        connection = JsonConnection(self._address)
        try:
            while True:
                await asyncio.sleep(ttl / 3)
                with suppress(HttpError):
                    await connection.ask("lease/keepalive", ID=self._lease)
        finally:
            connection.close()

    async def unlock(self) -> None:
        await self._requests.ask("lock/unlock", key=self._key)

    async def close(self) -> None:
        if self._renewing is not None:
            self._renewing.cancel()
            with suppress(HttpError):
                await self._requests.ask("lease/revoke", ID=self._lease)
        self._requests.close()


class PegelProgram:
    """Uses Pegel's client."""

    def __init__(self, bootstrap: str) -> None:
        self._client = pegel.AsyncClient(bootstrap)
        self._lock: Ownership | None = None

    async def put(self, key: str, value: bytes) -> None:
        await self._client.state.put(key, value)

    async def watch(self, key: str) -> AsyncGenerator[bytes, None]:
        """See ``Program``."""
        revision = (await self._client.state.entries(key)).revision

        async def values() -> AsyncGenerator[bytes, None]:
            changes = self._client.state.watch(key, from_revision=revision + 1)
            async with aclosing(changes):
                async for change in changes:
                    yield b"" if change.entry is None else change.entry.value

        return values()

    async def lock(self, name: str, ttl: int) -> None:
        """See ``Program``."""
        self._lock = await self._client.lock(name, ttl=ttl).acquire()

    async def unlock(self) -> None:
        assert self._lock is not None
        await self._lock.release()

    async def close(self) -> None:
        await self._client.close()


async def _values(
    results: AsyncGenerator[dict[str, list[dict[str, dict[str, str]]]], None],
) -> AsyncGenerator[bytes, None]:
    async with aclosing(results):
        async for result in results:
            for event in result.get("events", ()):
                yield base64.b64decode(event["kv"].get("value", ""))


def _b64(data: bytes) -> str:
    return base64.b64encode(data).decode()
