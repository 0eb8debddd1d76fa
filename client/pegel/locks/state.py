"""``client.state``: small values that all programs of a cluster see."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator, Awaitable, Callable, Coroutine, Iterable, Mapping
from contextlib import aclosing, suppress
from typing import Any, TypeVar

from pegel.arguments.integers import as_int
from pegel.errors import OffsetOutOfRangeError, PegelError
from pegel.locks.entries import (
    Expected,
    StateChange,
    StateEntry,
    StateSnapshot,
    change_of,
    check_key,
    entry_of,
    range_of,
    transaction,
)
from pegel.locks.ownership import Ownership
from pegel.locks.requests import StateRequests
from pegel.locks.watching import Watch, Watches
from pegel.protocol.messages.state_transaction import StateOperation, StateTransactionRequest
from pegel.protocol.messages.watch_state import StateRange
from pegel.protocol.shared_state import OperationKind

T = TypeVar("T")


class State:
    """A key-value store that all clients share, for flags, settings and assignments of work.

    A read returns what was written last, whichever broker responds. The cluster keeps the whole
    store in memory, and limits it to 64 KB per value and 10,000 keys.
    """

    def __init__(self, requests: StateRequests, watches: Watches) -> None:
        self._requests, self._watches = requests, watches

    def __getitem__(self, key: str) -> Coroutine[Any, Any, bytes]:
        """The value of a key: ``await client.state["feature/x"]``. Raises KeyError."""
        return self._value(key)

    def __contains__(self, key: str) -> bool:
        """Raise TypeError, because ``in`` cannot be awaited."""
        raise TypeError("`in` cannot be awaited: use `await client.state.get(key) is not None`")

    async def _value(self, key: str) -> bytes:
        entry = await self.get(key)
        if entry is None:
            raise KeyError(key)
        return entry.value

    async def get(self, key: str, *, timeout: float | None = None) -> StateEntry | None:
        """Return the entry of a key, or ``None`` if there is none."""
        check_key(key)
        get = StateOperation(kind=OperationKind.GET, key=key)
        request = StateTransactionRequest(success=[get])
        response = await self._requests.transact(request, f"reading {key!r:.100}", timeout)
        return next(map(entry_of, response.results[0].entries), None)

    async def entries(self, prefix: str = "", *, timeout: float | None = None) -> StateSnapshot:
        """All entries whose keys begin with ``prefix``, as they are at one moment."""
        key, range_end = range_of(prefix)
        get = StateOperation(kind=OperationKind.GET, key=key, range_end=range_end)
        request = StateTransactionRequest(success=[get])
        response = await self._requests.transact(request, f"reading {prefix!r:.100}…", timeout)
        found = {data.key: entry_of(data) for data in response.results[0].entries}
        return StateSnapshot(response.revision, found)

    async def put(
        self, key: str, value: bytes, *, lock: Ownership | None = None, timeout: float | None = None
    ) -> None:
        """Write a value, replacing any existing value.

        Args:
            lock: the result of ``async with client.lock(…)``; the value is written only while that
                lock is held.

        Raises:
            RequestTimeoutError: the value may or may not have been written.
            LockLostError: ``lock`` is lost, and nothing was written.
            PegelError: the store has no room for the value, or the user lacks the right.
        """
        await self.transaction(put={key: value}, lock=lock, timeout=timeout)

    async def delete(
        self, key: str, *, lock: Ownership | None = None, timeout: float | None = None
    ) -> None:
        """Delete an entry if it exists; see ``put`` for ``lock`` and for errors."""
        await self.transaction(delete=(key,), lock=lock, timeout=timeout)

    async def compare_and_set(
        self,
        key: str,
        expected: Expected,
        value: bytes | None,
        *,
        lock: Ownership | None = None,
        timeout: float | None = None,
    ) -> bool:
        """Write ``value``, or delete the entry if ``value`` is ``None``, if ``expected`` holds.

        Args:
            expected: the entry as you have read it, its value, or ``None`` if there is none.
            lock: as for ``put``.

        Returns:
            ``False`` if the entry is not as expected; nothing is changed then. Read the entry, and
                try again.

        Raises:
            PegelError: as ``put``.
        """
        put = {} if value is None else {key: value}
        delete = (key,) if value is None else ()
        return await self.transaction(
            expect={key: expected}, put=put, delete=delete, lock=lock, timeout=timeout
        )

    async def transaction(
        self,
        *,
        expect: Mapping[str, Expected] | None = None,
        put: Mapping[str, bytes] | None = None,
        delete: Iterable[str] = (),
        lock: Ownership | None = None,
        timeout: float | None = None,
    ) -> bool:
        """Change several keys atomically, if every condition in ``expect`` holds::

            done = await client.state.transaction(
                expect={"stock/7": b"1"}, put={"stock/7": b"0", "orders/12": b"sold"}
            )

        Args:
            expect: the expected state of each key, as in ``compare_and_set``.
            lock: as for ``put``.

        Returns:
            ``False`` if a condition does not hold; nothing is changed then.

        Raises:
            PegelError: as ``put``.
        """
        owner = None
        if lock is not None:
            if not isinstance(lock, Ownership):
                raise TypeError(
                    "lock must be what the `with` statement returns (`with client.lock(…) as "
                    f"lock`), not {type(lock).__name__}"
                )
            lock.check()
            owner = lock.key, lock.token
        request = transaction(expect or {}, put or {}, delete, owner)
        keys = ", ".join(f"{operation.key!r:.100}" for operation in request.success[:3])
        response = await self._requests.transact(request, f"changing {keys}", timeout)
        if lock is not None and not response.succeeded and not response.results[0].entries:
            raise lock._on_gone()
        return response.succeeded

    async def watch(
        self, prefix: str = "", *, from_revision: int | None = None
    ) -> AsyncGenerator[StateChange, None]:
        """Yield each change of the keys that begin with ``prefix``, in order and without gaps.

        Args:
            from_revision: the first revision of interest: ``snapshot.revision + 1`` after
                ``entries``. By default, the changes from now on.

        Raises:
            OffsetOutOfRangeError: the brokers no longer know the changes from there on, or have
                never had that revision, as after a restore. Read the entries, and watch from then
                on. ``follow`` does that by itself.
        """
        async with aclosing(self._changes(prefix, as_int(from_revision))) as responses:
            async for events in responses:
                for event in events:
                    yield event

    async def follow(self, prefix: str = "") -> AsyncGenerator[dict[str, bytes], None]:
        """Yield all values whose keys begin with ``prefix``, now and after each change::

            async for settings in client.state.follow("billing/"):
                apply(settings)

        Changes that follow each other quickly may arrive together.
        """
        snapshot = await self.entries(prefix)
        yielded = None
        while True:
            values = {key: entry.value for key, entry in snapshot.entries.items()}
            if values != yielded:
                yield dict(values)
            with suppress(OffsetOutOfRangeError):
                async with aclosing(self._changes(prefix, snapshot.revision + 1)) as responses:
                    async for events in responses:
                        if not events:  # a restored cluster may have reached the same revision
                            break
                        for event in events:
                            if event.entry is None:
                                values.pop(event.key, None)
                            else:
                                values[event.key] = event.entry.value
                        yield dict(values)
            yielded, snapshot = values, await self._retrying(lambda: self.entries(prefix))

    async def _changes(
        self, prefix: str, from_revision: int | None
    ) -> AsyncGenerator[list[StateChange], None]:
        """As ``watch``; all changes of one transaction come together.

        An empty list means that the cluster responds again after an interruption.
        """
        if from_revision is None:
            from_revision = await self._revision() + 1
        key, range_end = range_of(prefix)
        at_least, was_interrupted = 0, False
        with Watch(self._watches, StateRange(key=key, range_end=range_end)) as watch:
            while True:
                response = await watch.poll(from_revision)
                if response is not None and was_interrupted:
                    yield []
                was_interrupted = response is None
                if response is not None:
                    from_revision = response.revision + 1
                    if response.events:
                        yield [change_of(event) for event in response.events]
                        continue
                    # A broker that is cut off from the controllers does not hear of changes.
                    if response.revision < at_least:
                        watch.move_on()
                at_least = await self._retrying(self._revision)
                # A broker would assume that it is behind, and wait for that revision.
                if at_least < from_revision - 1:
                    raise _went_back(at_least, from_revision - 1)

    async def _retrying(self, read: Callable[[], Awaitable[T]]) -> T:
        """Retry ``read`` through an outage of any length, because a watch must survive one."""
        attempts = 0
        while True:
            try:
                return await read()
            except PegelError as error:
                if not error.retriable:
                    raise
            await asyncio.sleep(self._watches.cluster.retry_pause(attempts))
            attempts += 1

    async def _revision(self) -> int:
        """Return a revision that includes every change confirmed before this call."""
        request = StateTransactionRequest(success=[])
        return (await self._requests.transact(request, "reading shared state")).revision


def _went_back(revision: int, seen: int) -> OffsetOutOfRangeError:
    return OffsetOutOfRangeError(
        f"shared state is at revision {revision}, but this watch has already reached {seen}: the "
        "cluster was restored or replaced. Read the entries again, and watch from their revision"
    )
