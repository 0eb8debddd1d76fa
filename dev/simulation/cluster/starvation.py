"""A cluster without faults on slow processors: it may be slow, but must not break itself.

Nobody is fenced, no group loses its coordinator, and all is well once the load has gone.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from random import Random

import pegel
from dev.simulation.cluster.checks import Observer
from dev.simulation.cluster.cluster import CLIENT_PORT, Cluster, Shape
from dev.simulation.cluster.lifecycle import run_scenario
from dev.simulation.cluster.story import Story, begin_story
from dev.simulation.cluster.workload import coordinator_of
from dev.support import certificates
from pegel.cluster.network.connection import Connection
from pegel.errors import PegelError
from pegel.runtime import Network
from pegel.runtime.tls.encryption import EncryptedNetwork
from pegel.security.tls import client_contexts

# Seeds with this remainder have the trial. They have no lease trial.
PERIOD, REMAINDER = 50, 35
STARVED_FOR = 12.0  # simulated seconds
# The bounds of each node's share of a core. Without handshakes, the same load needs a smaller one.
SHARES_WITH_TLS, SHARES_WITHOUT_TLS = (0.02, 0.05), (0.01, 0.02)
# The bounds of the number of clients that connect together.
CROWD = 90, 180
ARRIVES_WITHIN = 2.0  # seconds
GROUP = "bystanders"

TLS = pegel.Tls(ca=certificates.AUTHORITY, check_names=False)


def has_starvation(seed: int) -> bool:
    return seed % PERIOD == REMAINDER


def run_starvation(seed: int) -> list[str]:
    """Return the violations."""
    random = Random(f"{seed}-starvation")
    cluster = Cluster(seed, Shape(nodes=random.choice((3, 3, 4))))
    tls = TLS if random.random() < 0.7 else None
    if tls is not None:
        encrypt(cluster)
    with Observer(cluster).installed():
        found = run_scenario(cluster, lambda: _starve(begin_story(cluster, tls), tls, random))
    return [f"{violation} (starvation)" for violation in found]


def encrypt(cluster: Cluster) -> None:
    """Make all nodes use TLS. Call this before they start."""
    node = Path(certificates.NODE).read_text()
    settings = {
        "ssl.keystore.certificate.chain": node,
        "ssl.keystore.key": node,
        "ssl.truststore.certificates": Path(certificates.AUTHORITY).read_text(),
        "ssl.endpoint.identification.algorithm": "",  # The certificate is not for simulated hosts.
    }
    for machine in cluster.nodes.values():
        machine.config = replace(
            machine.config,
            settings={**machine.config.settings, **settings},
            encrypts_clients=True,
            encrypts_controllers=True,
        )


def _starve(told: Story, tls: pegel.Tls | None, random: Random) -> None:
    cluster = told.cluster
    share = random.uniform(*(SHARES_WITHOUT_TLS if tls is None else SHARES_WITH_TLS))
    written: list[bytes] = []
    read: set[bytes] = set()
    work = [told.loop.start(_write(told, written)), told.loop.start(_read(told, read))]
    _until(told, lambda: bool(read), "the group reads nothing")
    coordinator = _coordinator(cluster)
    processors = [m.slow_down(share * random.uniform(0.8, 1.2)) for m in cluster.nodes.values()]
    _start_crowd(cluster, tls, random)
    _watch(told, STARVED_FOR, coordinator)
    for processor in processors:
        processor.remove()
    _watch(told, 3.0, coordinator)
    told.until_healthy()
    count = len(written) + 1
    _until(told, lambda: len(written) >= count, "writes do not resume")
    _until(told, lambda: read >= set(written[:count]), "the group does not read all records")
    for task in work:
        if task.done():
            task.result()


def _watch(told: Story, seconds: float, coordinator: tuple[int, int]) -> None:
    cluster, end = told.cluster, told.cluster.now + seconds
    while cluster.now < end and not cluster.violations:
        cluster.advance(0.1)
        for node_id, broker in cluster.image().brokers.items():
            if broker.fenced:
                cluster.fail(f"a live broker is fenced: {node_id}")
        if _coordinator(cluster) != coordinator:
            cluster.fail("a group loses its coordinator")


def _until(told: Story, goal: Callable[[], bool], otherwise: str) -> None:
    if not told.cluster.reaches(goal, lambda: told.pass_time(0.1), 20.0):
        raise TimeoutError(otherwise)


def _coordinator(cluster: Cluster) -> tuple[int, int]:
    state = cluster.image().partition(*coordinator_of(GROUP))
    assert state is not None
    return state.leader, state.leader_epoch


async def _write(told: Story, written: list[bytes]) -> None:
    async with told.client.producer(linger_ms=0) as producer:
        while True:
            value = b"%d" % len(written)
            await producer.send("t", value, partition=0)
            written.append(value)
            await asyncio.sleep(0.5)


async def _read(told: Story, read: set[bytes]) -> None:
    async with told.client.consumer("t", group=GROUP, offset_reset="earliest") as consumer:
        async for record in consumer:
            read.add(bytes(record.value))


def network_of_crowd(network: Network, tls: pegel.Tls | None) -> Network:
    if tls is None:
        return network
    context = client_contexts(tls)()
    context.set_ecdh_curve("prime256v1")  # Some builds of OpenSSL are slow with the default.
    return EncryptedNetwork(network, to_connect=lambda: context)


def _start_crowd(cluster: Cluster, tls: pegel.Tls | None, random: Random) -> None:
    """Connect many clients. Each tries again until it has a connection."""
    machine = cluster.new_machine("crowd")
    loop = machine.new_loop()
    network = network_of_crowd(machine.new_world(loop).network, tls)

    async def connect(host: str) -> Connection:
        await asyncio.sleep(random.uniform(0.0, ARRIVES_WITHIN))
        while True:
            with suppress(PegelError):
                return await Connection.open(network, machine.clock, host, CLIENT_PORT)
            await asyncio.sleep(0.1)

    hosts = [node.name for node in cluster.nodes.values()]
    for _ in range(random.randint(*CROWD)):
        loop.start(connect(random.choice(hosts)))
