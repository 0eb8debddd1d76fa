"""Copies that share a topic, each stopped at a chosen step of a write while another one writes."""

from __future__ import annotations

import asyncio
import random
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import AsyncExitStack, asynccontextmanager

import pytest

from dev.support.node import TIMEOUT, running_node
from dev.support.registry_client import record
from pegel import (
    AsyncClient,
    AsyncProducer,
    ClientOptions,
    ConnectionFailedError,
    RequestTimeoutError,
)
from pegel.runtime.clock import RealClock
from pegel_addons.registry.server.core import decisions
from pegel_addons.registry.server.core.decisions import Policy, Proposal
from pegel_addons.registry.server.core.errors import Code, RegistryError
from pegel_addons.registry.server.core.model import Schema
from pegel_addons.registry.server.examiner import Examiner
from pegel_addons.registry.server.service import Registry
from pegel_addons.registry.server.storage import topic_store
from pegel_addons.registry.server.storage.reader import TopicReader
from pegel_addons.registry.server.storage.topic import UnsafeTopicError, prepare_topic
from pegel_addons.registry.server.storage.topic_store import TopicStore

TOPIC = "_schemas"


class JumpingClock(RealClock):
    ahead = 0.0

    def monotonic(self) -> float:
        return super().monotonic() + self.ahead


class Copies:
    def __init__(self, client: AsyncClient, stack: AsyncExitStack) -> None:
        self.client, self._stack = client, stack
        self.clock = JumpingClock()

    async def start(self) -> Registry:
        reader = TopicReader(
            self.client, TOPIC, self.clock, await prepare_topic(self.client, TOPIC)
        )
        store, examiner = TopicStore(self.client, TOPIC, reader, random.Random(0)), Examiner()
        self._stack.push_async_callback(reader.close)
        self._stack.push_async_callback(store.close)
        self._stack.callback(examiner.close)
        await reader.read_to_end()
        return Registry(store, examiner, Policy(level="NONE"))


@pytest.fixture(autouse=True)
def _patient(monkeypatch: pytest.MonkeyPatch) -> None:
    for name in "CATCH_UP_TIMEOUT", "WRITE_TIMEOUT", "_ATTEMPT_TIMEOUT":
        monkeypatch.setattr(topic_store, name, TIMEOUT)


@asynccontextmanager
async def cluster() -> AsyncIterator[Copies]:
    settings = {"broker_session_timeout_ms": 600_000, "transaction_state_log_num_partitions": 1}
    async with running_node(**settings) as node, AsyncExitStack() as stack:
        host, port = node.node.addresses.client or ("", 0)
        client = AsyncClient(f"{host}:{port}", options=ClientOptions(topic_grace=0.05))
        yield Copies(await stack.enter_async_context(client), stack)


async def register(registry: Registry, subject: str, name: str) -> tuple[int, int]:
    """Returns the id and the version."""
    version = await registry.register(Proposal(subject, Schema("AVRO", record(name))))
    return version.id, version.number


async def names(registry: Registry, subject: str) -> list[tuple[int, str]]:
    versions = await registry.read(lambda state: state.versions(subject))
    return [(version.id, version.schema.text.split('"')[7]) for version in versions]


def interrupt(
    monkeypatch: pytest.MonkeyPatch,
    method: str,
    call: int,
    instead: Callable[[Callable[[], Awaitable[object]]], Awaitable[object]],
) -> None:
    """At one call of a producer's method, counted from 1, run ``instead`` with the real call."""
    real, calls = getattr(AsyncProducer, method), 0

    async def replaced(*arguments: object, **named: object) -> object:
        nonlocal calls
        calls += 1
        if calls == call:
            return await instead(lambda: real(*arguments, **named))
        return await real(*arguments, **named)

    monkeypatch.setattr(AsyncProducer, method, replaced)


STEPS = {
    "before the NOOP": ("send", 1),
    "after deciding": ("send_many", 1),
    "before the commit": ("commit_transaction", 1),
}


@pytest.mark.parametrize("step", STEPS)
async def test_a_paused_copy_decides_again(step: str, monkeypatch: pytest.MonkeyPatch) -> None:
    async with cluster() as copies:
        paused, other = await copies.start(), await copies.start()

        async def let_the_other_write(go_on: Callable[[], Awaitable[object]]) -> object:
            assert await register(other, "s", "Other") == (1, 1)
            return await go_on()

        interrupt(monkeypatch, *STEPS[step], let_the_other_write)
        assert await register(paused, "s", "Paused") == (2, 2)
        for copy in paused, other, await copies.start():
            assert await names(copy, "s") == [(1, "Other"), (2, "Paused")]


@pytest.mark.parametrize("step", STEPS)
async def test_a_copy_that_never_goes_on_leaves_nothing(
    step: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with cluster() as copies:
        dead, other, has_died = await copies.start(), await copies.start(), asyncio.Event()

        async def die(_go_on: object) -> None:
            has_died.set()
            await asyncio.Event().wait()

        interrupt(monkeypatch, *STEPS[step], die)
        unanswered = asyncio.create_task(register(dead, "s", "Dead"))
        await has_died.wait()
        assert await register(other, "s", "Other") == (1, 1)
        assert await names(await copies.start(), "s") == [(1, "Other")]
        unanswered.cancel()
        await asyncio.wait([unanswered])


@pytest.mark.parametrize("is_committed", [True, False])
async def test_a_commit_without_a_response_takes_effect_once(
    is_committed: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with cluster() as copies:
        copy = await copies.start()
        await register(copy, "s", "First")
        await register(copy, "s", "Second")

        async def lose_the_response(commit: Callable[[], Awaitable[object]]) -> None:
            if is_committed:
                await commit()
            raise RequestTimeoutError("no response")

        interrupt(monkeypatch, "commit_transaction", 1, lose_the_response)
        latest = await copy.change(
            lambda state: decisions.delete_version(state, "s", -1, permanent=False)
        )
        assert (latest, await names(copy, "s")) == (2, [(1, "First")])


async def test_concurrent_copies_agree() -> None:
    async with cluster() as copies:
        three = [await copies.start() for _ in range(3)]
        # Each schema goes to two copies at once.
        results = await asyncio.gather(
            *(register(three[n % 3], "s", f"R{n // 2}") for n in range(12))
        )
        assert results[::2] == results[1::2]
        assert sorted(results[::2]) == [(n, n) for n in range(1, 7)]


async def test_a_copy_that_may_have_missed_tombstones_reads_everything_again() -> None:
    async with cluster() as copies:
        copy = await copies.start()
        await register(copy, "s", "First")
        before = copy.state
        assert await names(copy, "s") == [(1, "First")]
        assert copy.state is before
        copies.clock.ahead = 24 * 3600
        assert await names(copy, "s") == [(1, "First")]
        assert copy.state is not before


async def test_without_its_cluster_a_copy_serves_what_it_knows_and_denies_nothing(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    async with cluster() as copies:
        copy = await copies.start()
        await register(copy, "s", "First")

        async def fail(_reader: TopicReader) -> None:
            raise ConnectionFailedError("no broker")

        monkeypatch.setattr(TopicReader, "read_to_end", fail)
        assert await names(copy, "s") == [(1, "First")]
        with pytest.raises(RegistryError) as refused:
            await copy.read(lambda state: state.version("s", 2))
        assert refused.value.code == Code.STORE_FAILED
        with pytest.raises(RegistryError, match="cannot reach its cluster to check"):
            await copy.check(Proposal("unseen", Schema("AVRO", record("Second"))), None)


@pytest.mark.parametrize(
    ("partitions", "policy", "reason"),
    [(2, "compact", "2 partitions"), (1, "compact,delete", "--topic.*cleanup.policy=compact`")],
)
async def test_an_unsafe_topic_is_refused(partitions: int, policy: str, reason: str) -> None:
    async with cluster() as copies:
        config = {"cleanup.policy": policy}
        await copies.client.create_topic(TOPIC, partitions=partitions, config=config)
        with pytest.raises(UnsafeTopicError, match=reason):
            await copies.start()
