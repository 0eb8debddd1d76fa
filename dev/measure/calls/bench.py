"""Three simulated brokers and a client, in which nothing happens but the request being counted."""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping
from contextlib import asynccontextmanager, closing
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import NamedTuple, TypeVar

import pegel
from dev.measure.calls.counter import Call, calls_by_function
from dev.simulation.cluster.cluster import Cluster, Shape
from dev.simulation.cluster.lifecycle import bring_up
from dev.support import certificates
from pegel.protocol.schema import Message
from pegel_broker.coordinator.runtime.kinds import BY_TOPIC

CLIENT = "client"
# Where things are decides how many requests brokers send each other, so it is not left to chance.
COORDINATOR, LEADER = 1, 2
# In simulated seconds. Brokers have done everything that follows from a request after SETTLED.
LATENCY, SETTLED, DONE_WITHIN = 0.0001, 0.002, 60.0

M = TypeVar("M", bound=Message)


class Bench:
    """What a scenario works with. ``counts`` has one entry for each ``counting`` block."""

    def __init__(self, client: pegel.AsyncClient, name: str) -> None:
        self.client = client
        self.name = name  # of its topic, its group and its transactional id
        self.counts: list[Counter[Call]] = []

    @asynccontextmanager
    async def counting(self) -> AsyncIterator[None]:
        """Count the block, and what follows from it after the client has its response."""
        await asyncio.sleep(SETTLED)
        with calls_by_function() as calls:
            yield
            await asyncio.sleep(SETTLED)
        self.counts.append(calls)

    async def ask(self, node_id: int, request: Message, response_type: type[M]) -> M:
        """Send one request to this broker."""
        cluster = self.client._cluster
        broker = cluster.metadata.view.brokers[node_id]
        return await cluster.pool.ask(broker, request, response_type, timeout=DONE_WITHIN)


Scenario = Callable[[Bench], Awaitable[None]]


class Counted(NamedTuple):
    """A scenario, and whose calls count: the client's, or those of all brokers."""

    scenario: Scenario
    of_client: bool = False


def count_calls(requests: Mapping[str, Counted], *, secure: bool) -> dict[str, Counter[Call]]:
    """The calls for one of each request. ``secure``: with TLS everywhere, and with ACLs."""
    with closing(Cluster(1, Shape(latency=(LATENCY, LATENCY)))) as cluster:
        cluster.look = lambda: None  # then no process counts as running between its turns
        for machine in cluster.nodes.values():
            machine.config = replace(
                machine.config,
                settings=_SETTINGS | (_security_settings() if secure else {}),
                encrypts_clients=secure,
                encrypts_controllers=secure,
            )
        bring_up(cluster, partial(cluster.advance, 0.1))
        loop, operator, _ = cluster.client(CLIENT, _tls(certificates.NODE) if secure else None)
        cluster.complete(loop, _prepare(operator, secure=secure), DONE_WITHIN)
        calls = {}
        for name, counted in requests.items():
            loop, client, _ = cluster.client(CLIENT, _tls(certificates.ALICE) if secure else None)
            calls[name] = cluster.complete(loop, _typical_calls(client, name, counted), DONE_WITHIN)
            assert not cluster.problems(), cluster.problems()
        return calls


async def _prepare(operator: pegel.AsyncClient, *, secure: bool) -> None:
    async with operator:
        for topic, kind in BY_TOPIC.items():
            await _create(operator, topic, COORDINATOR, dict(kind.configs))
        if secure:
            await operator.admin.allow("alice", "all", topic="*", group="*", transaction="*")


async def _typical_calls(client: pegel.AsyncClient, name: str, counted: Counted) -> Counter[Call]:
    """Count the median request: the first ones fill caches, and timers fall into some."""
    async with client:
        bench = Bench(client, name)
        await _create(client, name, LEADER, {})
        await asyncio.sleep(0.1)  # until the followers fetch
        await client._cluster.metadata.topic(name)
        await counted.scenario(bench)
    selected = [
        Counter({c: n for c, n in calls.items() if (c.machine == CLIENT) == counted.of_client})
        for calls in bench.counts
    ]
    return sorted(selected, key=Counter.total)[len(selected) // 2]


def _tls(certificate: str) -> pegel.Tls:
    return pegel.Tls(ca=certificates.AUTHORITY, certificate=certificate, check_names=False)


async def _create(
    client: pegel.AsyncClient, topic: str, leader: int, config: dict[str, str]
) -> None:
    replicas = [leader, *(n for n in (1, 2, 3) if n != leader)]
    await client.admin.create_topic(topic, assignment={0: replicas}, config=config)


_SETTINGS = {"group.initial.rebalance.delay.ms": "0"}


def _security_settings() -> dict[str, str]:
    node = Path(certificates.NODE).read_text()
    return {
        "ssl.keystore.certificate.chain": node,
        "ssl.keystore.key": node,
        "ssl.truststore.certificates": Path(certificates.AUTHORITY).read_text(),
        "ssl.client.auth": "required",
        "ssl.endpoint.identification.algorithm": "",  # the certificate is not for simulated hosts
        "ssl.principal.mapping.rules": "RULE:^CN=alice$/alice/,RULE:^.*$/operator/",
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users": "User:operator",
    }
