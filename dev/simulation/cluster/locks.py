"""Programs that use shared state under faults: values, locks and watches.

Reads and writes of each value must be linearizable. At no time do two programs believe that they
have the lock, and its token grows with each owner. Who watches from the beginning learns of every
change once, in order, whichever brokers it asks.
"""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from contextlib import suppress
from random import Random
from typing import TypeVar

import pegel
from dev.simulation.cluster.cluster import Cluster
from dev.simulation.cluster.fenced import FencedTopic
from dev.support import shared_values
from dev.support.linearizability import Operation
from pegel.errors import PegelError
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages import state_session as s
from pegel.protocol.messages import state_transaction as t
from pegel.protocol.messages import watch_state as w
from pegel.protocol.schema import Message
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
from pegel_addons.locks.controller.shared_state import state_of

# Seeds with this remainder by eight have such programs.
REMAINDER = 3
LOCK = "only-one"
KEYS = ("a", "b")
WRITERS, OWNERS = 3, 3
ANSWER_WITHIN = 1.5
REPEATED_WITHIN = 12.0  # less than the 15 s for which responses are kept
TTL = 3.0
CLOCK_DRIFT = 1.05

M = TypeVar("M", bound=Message)


def has_locks(seed: int) -> bool:
    return seed % 8 == REMAINDER


class NoAnswerError(Exception):
    """Nobody knows whether the request was carried out."""


class Locks:
    """``owners``: until when each program may believe that it has the lock, by token."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self.history: list[Operation] = []
        self.owners: dict[int, float] = {}
        self.watched: list[tuple[int, str, bytes | None]] = []
        self.watched_to = 0
        # If no topic demands the lock, its next owner relies on what any broker knows.
        is_demanded = cluster.seed % 16 == REMAINDER
        self.fenced = FencedTopic(cluster, LOCK if is_demanded else "another")

    async def prepare(self, client: pegel.AsyncClient) -> None:
        """Wait until the cluster offers shared state. A topic demands the lock's token."""
        first = Caller(client, "setup", Random(0))
        while (await first.transact([t.StateOperation(key="a")])).error_code:
            await asyncio.sleep(0.05)
        await self.fenced.prepare(client)

    def start(self) -> list[asyncio.Task[None]]:
        tasks = []
        for number in range(WRITERS):
            loop, client, r = self.cluster.client(f"work-{1 + number % 2}")
            tasks.append(loop.start(self._write(Caller(client, f"writer-{number}", r))))
        for number in range(OWNERS):
            loop, client, r = self.cluster.client(f"work-{1 + number % 2}")
            tasks.append(loop.start(self._own(Caller(client, f"owner-{number}", r))))
        loop, client, r = self.cluster.client("work-1")
        tasks.append(loop.start(self._watch(Caller(client, "watcher", r))))
        return tasks

    # -- values

    async def _write(self, caller: Caller) -> None:
        r, number = caller.random, 0
        while not self.cluster.work_ends:
            number += 1
            key, value = r.choice(KEYS), f"{caller.name}/{number}".encode()
            work = r.choice((self._read, self._read, self._write_value, self._swap))
            await work(caller, key, value)
            await asyncio.sleep(0.4 * r.random())

    async def _read(self, caller: Caller, key: str, _: bytes = b"") -> None:
        called = self.cluster.now
        with suppress(NoAnswerError):
            (found,) = (await caller.sure([t.StateOperation(key=key)])).results
            self._note(caller, key, None, called, found)

    async def _write_value(self, caller: Caller, key: str, value: bytes) -> None:
        """Write, and learn what was there before."""
        called = self.cluster.now
        try:
            put = t.StateOperation(kind=OperationKind.PUT, key=key, value=value)
            (found,) = (await caller.sure([put])).results
            self._note(caller, key, value, called, found)
        except NoAnswerError:
            self.history.append(Operation(caller.name, key, value, called=called))

    def _note(
        self, caller: Caller, key: str, value: bytes | None, called: float, found: t.StateResult
    ) -> None:
        before = found.entries[0].value if found.entries else None
        # A write that returns the previous value says as much as a successful swap.
        asked, told = (None, before) if value is None else ((before, value), True)
        self.history.append(Operation(caller.name, key, asked, told, called, self.cluster.now))

    async def _swap(self, caller: Caller, key: str, value: bytes) -> None:
        """Write if the value is still the one that was read before."""
        called = self.cluster.now
        try:
            await self._swap_since(called, caller, key, value)
        except NoAnswerError:
            self.history.append(Operation(caller.name, key, value, called=called))

    async def _swap_since(self, called: float, caller: Caller, key: str, value: bytes) -> None:
        (found,) = (await caller.sure([t.StateOperation(key=key)])).results
        before = found.entries[0] if found.entries else None
        same = t.StateComparison(
            key=key,
            target=CompareTarget.MOD_REVISION,
            operator=CompareOperator.EQUAL,
            number=before.mod_revision if before else 0,
        )
        put = t.StateOperation(kind=OperationKind.PUT, key=key, value=value)
        response = await caller.sure([put], [same], [t.StateOperation(key=key)])
        (found,) = response.results
        self._note(caller, key, value if response.succeeded else None, called, found)
        if response.succeeded and found.entries != ([before] if before else []):
            self.cluster.fail(f"{key} was written although it had changed")

    # -- the lock

    async def _own(self, caller: Caller) -> None:
        r = caller.random
        while not self.cluster.work_ends:
            session = Session(caller, self.cluster)
            try:
                await session.open()
                key = queue_key(LOCKS, LOCK, session.session_id)
                put = t.StateOperation(
                    kind=OperationKind.PUT, key=key, session_id=session.session_id
                )
                token = (await caller.sure([put])).revision
                await self._wait_for_turn(caller, session, key, token)
                self.fenced.write(caller.client, token)
                await self._hold(session, token, r.choice((0.1, 0.5, 2.0)))
                if r.random() < 0.7:  # otherwise, it just falls silent
                    await session.close()
            except (NoAnswerError, SessionEndedError) as error:
                self.cluster.note(f"{caller.name}: {type(error).__name__}")
            finally:
                session.stop()
            await asyncio.sleep(0.2 * r.random())

    async def _wait_for_turn(self, caller: Caller, session: Session, key: str, token: int) -> None:
        prefix = queue_prefix(LOCKS, LOCK)
        before = t.StateOperation(
            key=prefix,
            range_end=prefix_end(prefix),
            created_before=token,
            limit=1,
            order=Order.NEWEST_FIRST,
            keys_only=True,
        )
        look = [before, t.StateOperation(key=key)]
        response: t.StateTransactionResponse | w.WatchStateResponse | None = None
        while True:
            session.check()
            if response is None or not response.results:
                response = await caller.sure(look, everywhere=True)
            if not response.results[1].entries:
                raise SessionEndedError
            ahead = response.results[0].entries
            if not ahead:
                return
            previous = w.StateRange(key=ahead[0].key)
            response = await caller.watch([previous], response.revision + 1, 1.0, look)

    async def _hold(self, session: Session, token: int, seconds: float) -> None:
        """Believe that it has the lock, for as long as the session certainly lasts."""
        cluster, owners = self.cluster, self.owners
        if cluster.now >= session.lasts_until:
            return
        others = [other for other, until in owners.items() if until > cluster.now]
        if others:
            cluster.fail(f"the lock has two owners, with tokens {others[0]} and {token}")
        if token <= max(owners, default=0):
            cluster.fail(f"the lock's token does not grow: {token} follows {max(owners)}")
        released_at = cluster.now + seconds
        while cluster.now < min(released_at, session.lasts_until):
            owners[token] = session.lasts_until
            await asyncio.sleep(0.05)
        owners[token] = min(cluster.now, session.lasts_until)

    # -- watches

    async def _watch(self, caller: Caller) -> None:
        while not self.cluster.work_ends:
            await self._follow(caller)

    async def _follow(self, caller: Caller) -> None:
        everything = [w.StateRange(range_end=EVERYTHING)]
        response = await caller.watch(everything, self.watched_to + 1, 1.0)
        if response is None:
            return
        for event in response.events:
            value = None if event.entry is None else event.entry.value
            self.watched.append((event.revision, event.key, value))
        self.watched_to = max(self.watched_to, response.revision)

    # -- the end

    async def finish(self, client: pegel.AsyncClient) -> None:
        """Read everything once more, and watch up to there."""
        caller = Caller(client, "final", Random(0))
        for key in KEYS:
            await self._read(caller, key)
        last = (await caller.sure([t.StateOperation(key="a")])).revision
        while self.watched_to < last:
            await self._follow(caller)
        await self.fenced.finish(client)

    def judge(self) -> None:
        self.fenced.judge()
        verdict = shared_values.judge(self.history)
        if not verdict.linearizable:
            self.cluster.fail(f"shared state is not linearizable: {verdict.stuck[0]}")
        made = [
            (revision, event.key, None if event.entry is None else event.entry.value)
            for revision, events in state_of(self.cluster.image()).events(0)
            if revision <= self.watched_to
            for event in events
        ]
        if self.watched != made:
            gap = next((a for a, b in zip(made, self.watched, strict=False) if a != b), None)
            self.cluster.fail(f"who watched learned of {len(self.watched)} of {len(made)}: {gap}")


class SessionEndedError(Exception):
    """The controller has ended it, or nobody has confirmed it for too long."""


class Session:
    """``lasts_until``: nobody can end it before, unless it is closed. Clients have loops that began
    at different times, so this is in the time of the simulation."""

    def __init__(self, caller: Caller, cluster: Cluster) -> None:
        self._caller = caller
        self._cluster = cluster
        self._renewing: asyncio.Task[None] | None = None
        self.session_id = 0
        self.lasts_until = 0.0

    async def open(self) -> None:
        sent_at = self._cluster.now
        request = s.StateSessionRequest(
            kind=SessionRequestKind.OPEN,
            ttl_ms=round(TTL * 1000),
            name=self._caller.name,
            request_id=self._caller.new_id(),
        )
        self.session_id = (
            await self._caller.until_answered(request, s.StateSessionResponse)
        ).session_id
        self.lasts_until = sent_at + TTL / CLOCK_DRIFT
        self._renewing = asyncio.create_task(self._renew())

    async def _renew(self) -> None:
        while True:
            await asyncio.sleep(TTL / 5)
            sent_at = self._cluster.now
            request = s.StateSessionRequest(
                kind=SessionRequestKind.RENEW, session_id=self.session_id
            )
            response = await self._caller.ask(request, s.StateSessionResponse)
            if response is not None and not response.error_code:
                self.lasts_until = sent_at + TTL / CLOCK_DRIFT

    def check(self) -> None:
        if self._cluster.now >= self.lasts_until:
            raise SessionEndedError

    async def close(self) -> None:
        self.stop()
        request = s.StateSessionRequest(
            kind=SessionRequestKind.CLOSE,
            session_id=self.session_id,
            request_id=self._caller.new_id(),
        )
        await self._caller.ask(request, s.StateSessionResponse)

    def stop(self) -> None:
        if self._renewing is not None:
            self._renewing.cancel()


class Caller:
    """Asks a random broker each time."""

    def __init__(self, client: pegel.AsyncClient, name: str, r: Random) -> None:
        self.client, self.name, self.random = client, name, r

    @staticmethod
    def now() -> float:
        return asyncio.get_running_loop().time()

    def new_id(self) -> bytes:
        return self.random.randbytes(16)

    async def ask(
        self, request: Message, response_type: type[M], more: float = 0.0, purpose: str = ""
    ) -> M | None:
        """None if there is no response in time."""
        metadata = self.client._cluster.metadata
        if not metadata.view.brokers:
            await metadata.refresh()
        endpoint = self.random.choice([at for _, at in sorted(metadata.view.brokers.items())])
        try:
            return await self.client._cluster.pool.ask(
                endpoint,
                request,
                response_type,
                purpose=f"{self.name}{purpose}",
                timeout=ANSWER_WITHIN + more,
            )
        except (PegelError, TimeoutError):
            metadata.request_refresh()
            await asyncio.sleep(0.05)
            return None

    async def until_answered(self, request: Message, response_type: type[M]) -> M:
        """Repeat the request until its outcome is known. Raises NoAnswerError."""
        end = self.now() + REPEATED_WITHIN
        while self.now() < end:
            response = await self.ask(request, response_type)
            if response is None or response.error_code == ErrorCode.REQUEST_TIMED_OUT:
                continue
            if response.error_code == ErrorCode.UNKNOWN_MEMBER_ID:
                raise SessionEndedError
            if not response.error_code:
                return response
            await asyncio.sleep(0.1)
        raise NoAnswerError

    async def transact(self, success: list[t.StateOperation]) -> t.StateTransactionResponse:
        request = t.StateTransactionRequest(success=success)
        response = await self.ask(request, t.StateTransactionResponse)
        return response or t.StateTransactionResponse(error_code=ErrorCode.REQUEST_TIMED_OUT)

    async def sure(
        self,
        success: list[t.StateOperation],
        compares: Sequence[t.StateComparison] = (),
        failure: Sequence[t.StateOperation] = (),
        *,
        everywhere: bool = False,
    ) -> t.StateTransactionResponse:
        """Raises NoAnswerError."""
        request = t.StateTransactionRequest(
            request_id=self.new_id(),
            compares=[*compares],
            success=success,
            failure=[*failure],
            everywhere=everywhere,
        )
        return await self.until_answered(request, t.StateTransactionResponse)

    async def watch(
        self,
        ranges: list[w.StateRange],
        from_revision: int,
        seconds: float,
        reads: Sequence[t.StateOperation] = (),
    ) -> w.WatchStateResponse | None:
        request = w.WatchStateRequest(
            ranges=ranges,
            from_revision=from_revision,
            max_wait_ms=round(seconds * 1000),
            reads=[*reads],
        )
        response = await self.ask(request, w.WatchStateResponse, seconds, "-watch")
        return None if response is None or response.error_code else response
