"""A broker's name or a Service may lead to a dead broker, or to another broker than expected."""

from __future__ import annotations

import asyncio
import socket
from random import Random

import pytest

import pegel
from dev.support.fake_broker import FakeCluster
from dev.support.tiers import marked
from pegel.runtime.networks.happy_eyeballs import Address
from tests.client.consumer.simulated import simulated

# What happens to a connection, unless it goes to a host.
DROPPED, UNANSWERED, REFUSED = "its SYN is dropped", "it is never answered", "it is refused"
_SILENT_PORT = 7000
_SINGLE = pegel.TopicPartition("single", 0)


class Misleading:
    """A network in which ``route(host)`` chooses the fate of each connection."""

    def __init__(self, site, route, delay=0.0):
        self._network = site.cluster.network.for_process(asyncio.get_running_loop(), "client")
        self._site, self._route, self._delay = site, route, delay
        self._silent = None
        self.attempts = 0
        self.transports = []

    def client(self, bootstrap=None, **options):
        return pegel.AsyncClient(
            bootstrap or self._site.cluster.bootstrap,
            options=pegel.ClientOptions(**options),
            network=self,
            clock=self._site.cluster.clients["client"].clock,
            rng=Random(1),
        )

    async def connect(self, factory, host, port):
        self.attempts += 1
        host = self._route(host)
        if host == REFUSED:
            raise ConnectionRefusedError("refused")
        if host == DROPPED:
            await asyncio.Event().wait()
        if host == UNANSWERED:
            host, port = "client", _SILENT_PORT
            self._silent = self._silent or await self._network.listen(asyncio.Protocol, host, port)
        await asyncio.sleep(self._delay)
        transport, protocol = await self._network.connect(factory, host, port)
        self.transports.append(transport)
        return transport, protocol


def _service(*fates):
    """The name "service" meets these fates in turn, and then always the last one."""
    left = list(fates)
    return lambda host: host if host != "service" else left.pop(0) if len(left) > 1 else left[0]


@pytest.mark.parametrize("dead", [[DROPPED], [UNANSWERED], [DROPPED, UNANSWERED, REFUSED, DROPPED]])
@pytest.mark.parametrize("first", marked(["list", "send"], pytest.mark.ci, except_for=["send"]))
@simulated
async def test_a_client_gets_past_dead_brokers_behind_a_service(site, dead, first):
    network = Misleading(site, _service(*dead, "n1"))
    async with network.client("service", request_timeout=10.0) as client:
        if first == "list":
            assert "orders" in await client.admin.list_topics()
        assert (await client.send("orders", b"order", timeout=10.0)).offset == 0
    assert all(transport.is_closing() for transport in network.transports)


@pytest.mark.parametrize("call", ["list_topics", "describe_quorum", "describe_features"])
@simulated
async def test_a_first_call_gets_past_a_broker_that_refuses_behind_a_service(site, call):
    async with Misleading(site, _service(REFUSED, REFUSED, "n1")).client("service") as client:
        assert await getattr(client.admin, call)()


@pytest.mark.parametrize("others", ["n1", REFUSED])
@simulated
async def test_later_attempts_do_not_keep_a_client_from_a_slow_broker(site, others):
    network = Misleading(site, _service("n1", others), delay=9.0)
    async with network.client("service") as client:
        pool, (service,) = client._cluster.pool, client._cluster.metadata.endpoints()
        assert not (await pool.get(service)).closed
        await asyncio.sleep(20.0)
        assert len(network.transports) == 1


@simulated
async def test_a_broker_that_is_known_to_be_slow_gets_no_further_attempts(site):
    network = Misleading(site, _service("n1"), delay=3.0)
    async with network.client("service") as client:
        pool, (service,) = client._cluster.pool, client._cluster.metadata.endpoints()
        await pool.get(service)
        network.attempts = 0
        await pool.get(service, "other")
        assert network.attempts == 1


@simulated
async def test_attempts_end_with_the_time_out(site):
    network = Misleading(site, _service(UNANSWERED))
    async with network.client("service") as client:
        pool, (service,) = client._cluster.pool, client._cluster.metadata.endpoints()
        with pytest.raises(pegel.RequestTimeoutError, match="did not answer in 10 s"):
            await pool.get(service)
        await asyncio.sleep(20.0)
        assert network.attempts == 6
        assert all(transport.is_closing() for transport in network.transports)


async def test_a_client_gets_past_an_address_that_only_accepts(monkeypatch):
    with socket.create_server(("127.0.0.1", 0)) as silent:
        async with FakeCluster() as cluster:
            cluster.add_topic("t")
            places = silent.getsockname(), ("127.0.0.1", cluster.brokers[1].port)

            async def resolve(name, _port):
                return [Address(socket.AF_INET, one) for one in places] if name == "both" else []

            monkeypatch.setattr("pegel.runtime.networks.network.resolve", resolve)
            monkeypatch.setattr("pegel.cluster.network.attempts._PAUSE_FIRST", 0.01)
            async with pegel.AsyncClient("both") as client:
                assert "t" in await client.admin.list_topics()


async def _consume(client):
    async with client.consumer("single", offset_reset="earliest") as consumer:
        await anext(consumer)


async def _join(client):
    async with client.consumer("single", group="g", offset_reset="earliest") as consumer:
        await anext(consumer)


async def _work(client):
    done = asyncio.Event()

    async def handle(_job):
        done.set()

    await client.work("single", handle, group="workers", stop=done)


CALLS = {
    "send": lambda client: client.send("single", b"order"),
    "consume": _consume,
    "join": _join,
    "work": _work,
    "group offsets": lambda client: client.admin.group_offsets("g", missing_ok=True),
    "list offsets": lambda client: client.admin.list_offsets({_SINGLE: -1}),
    "delete": lambda client: client.admin.delete_records({_SINGLE: 1}),
}


@pytest.mark.parametrize(
    "call", marked(CALLS, pytest.mark.ci, except_for=["send", "join", "delete"])
)
@simulated
async def test_a_client_recovers_when_names_have_led_to_other_brokers(site, call):
    await site.client.create_topic("single", partitions=1, replication=1)
    await site.write(b"order", 0, topic="single")
    wrong = {"n1": "n2", "n2": "n3", "n3": "n1"}
    async with Misleading(site, lambda host: wrong.get(host, host)).client() as client:
        calling = asyncio.ensure_future(CALLS[call](client))
        await asyncio.sleep(5.0)
        assert not calling.done()
        wrong.clear()
        await asyncio.wait_for(calling, 15.0)


@simulated
async def test_no_broker_lists_its_groups_in_the_place_of_another(site):
    groups = [f"group-{number}" for number in range(6)]
    for group in groups:
        await site.client.admin.alter_group_offsets(group, {("orders", 0): 0})
    wrong = {"n1": "n3", "n2": "n3"}
    async with Misleading(site, lambda host: wrong.get(host, host)).client("n3:9092") as client:
        listing = asyncio.ensure_future(client.admin.list_groups())
        await asyncio.sleep(2.0)
        wrong.clear()
        assert sorted(group.group for group in await listing) == groups


@pytest.mark.parametrize("call", ["send", "group offsets"])
@simulated
async def test_a_client_goes_on_with_a_new_cluster_at_the_same_addresses(site, call):
    await site.client.create_topic("single", partitions=1, replication=1)
    network = Misleading(site, lambda host: host)
    async with network.client() as client:
        await CALLS[call](client)
        client._cluster.pool.cluster_id = "the earlier cluster"
        for transport in network.transports:
            transport.abort()
        await asyncio.wait_for(CALLS[call](client), 5.0)
