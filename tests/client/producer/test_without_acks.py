"""With acks=0, records are lost only if something fails, and not for long."""

import asyncio
import ssl
from dataclasses import replace
from pathlib import Path
from unittest import mock

import pytest

import pegel
from dev.support.certificates import AUTHORITY, NODE
from dev.support.fake_broker import FakeCluster, Fault, _Connection
from dev.support.waiting import until, wait_until
from pegel.cluster.network.connection import Connection
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.list_offsets import ListOffsetsRequest
from pegel.runtime.networks.network import RealNetwork
from pegel.runtime.tls.certificates import present
from pegel.runtime.tls.encryption import EncryptedNetwork
from tests.client.consumer.simulated import read, simulated
from tests.client.producer.harness import OPTIONS, connected, values_in
from tests.client.sync.served import in_thread


@pytest.fixture
def slow_link(monkeypatch):
    """Brokers pause after each request, so that the producer's buffers fill up."""
    on_frame = _Connection.on_frame

    def slowly(self, frame):
        on_frame(self, frame)
        self.pause_reading()
        asyncio.get_running_loop().call_later(0.02, self.resume_reading)

    monkeypatch.setattr(_Connection, "on_frame", slowly)


def _encrypted():
    context, text = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), Path(NODE).read_text()
    present(context, text, text)
    return EncryptedNetwork(RealNetwork(), to_accept=lambda: context)


@pytest.mark.parametrize("tls", [None, AUTHORITY], ids=["plain", "tls"])
@pytest.mark.parametrize("acks", [0, 1, "all"])
@pytest.mark.usefixtures("slow_link")
def test_flushed_records_arrive_through_a_link_that_is_slower_than_the_producer(acks, tls):
    values = [b"%100000d" % number for number in range(200)]
    with in_thread(FakeCluster(network=tls and _encrypted())) as cluster:
        cluster.add_topic("t")
        with pegel.Client(cluster.bootstrap, tls=tls) as client:
            producer = client.producer(acks=acks, batch_bytes=950_000)
            producer.send_many_soon("t", values)
            producer.flush()
        wait_until(lambda: not cluster.brokers[1].connections)
        assert list(map(int, values_in(cluster))) == list(range(200))


@pytest.mark.parametrize("slow", [1, 2])
async def test_a_flush_waits_for_the_link_to_every_broker(slow):
    async with connected(2) as (cluster, client), client.producer(acks=0) as producer:
        for partition in 0, 1:
            await producer.send("t", b"in the kernel's buffer", partition=partition)
        port = cluster.brokers[slow].port
        with mock.patch.object(Connection, "unreceived", lambda self, _: int(self.port == port)):
            flushing = asyncio.create_task(producer.flush())
            await asyncio.sleep(0.05)
            assert not flushing.done()
        await flushing


async def test_a_flush_waits_until_the_records_have_left_the_host():
    async with connected() as (_, client), client.producer(acks=0) as producer:
        await producer.send("t", b"in the kernel's buffer")
        with mock.patch.object(Connection, "unreceived", return_value=1):
            flushing = asyncio.create_task(producer.flush())
            await asyncio.sleep(0.05)
            assert not flushing.done()
        await flushing


async def test_a_send_returns_once_its_record_has_left_the_process(caplog):
    async with connected() as (_, client), client.producer(acks=0) as producer:
        await producer.send("t", b"first")
        with mock.patch.object(Connection, "unsent", return_value=1):
            sending = asyncio.create_task(producer.send("t", b"in the process's buffer"))
            await asyncio.sleep(0.05)
            assert not sending.done()
        await sending
    assert not [record for record in caplog.records if record.exc_info]


async def test_records_have_a_connection_on_which_the_broker_sends_nothing():
    """After a response, Linux delays the TCP acknowledgements that a flush waits for."""
    async with connected() as (cluster, client), client.producer(acks=0) as producer:
        await client.send("t", b"order")
        before = len(cluster.brokers[1].connections)
        await producer.send("t", b"metric")
        assert len(cluster.brokers[1].connections) == before + 1


async def test_a_producer_leaves_a_silent_leader_after_its_failover():
    async with connected(2) as (cluster, client), client.producer(acks=0) as producer:
        await producer.send("t", b"first", partition=0)
        partition = cluster.topics["t"].partitions[0]
        cluster.brokers[partition.leader].hung = True
        cluster.move("t", 0, 3 - partition.leader)
        for _ in range(10):
            await producer.send("t", b"later", partition=0)
            await asyncio.sleep(0.5)
        assert b"later" in values_in(cluster)


async def _send_during_outage(cluster, producer, answer):
    """The broker returns, and gives ``answer`` whenever it is asked whether it leads."""
    await producer.send("t", b"first")
    cluster.brokers[1].stop()
    await until(lambda: not cluster.brokers[1].connections)
    await asyncio.sleep(0.1)
    sending = asyncio.create_task(producer.send("t", b"queued"))
    await until(producer.obstacle)
    cluster.script(ApiKey.LIST_OFFSETS, *[answer] * 1000)
    await cluster.brokers[1].start()
    return sending


@pytest.mark.parametrize("answer", [Fault.SILENCE, ErrorCode.NOT_LEADER_OR_FOLLOWER])
async def test_a_record_is_kept_while_no_broker_confirms_that_it_leads(answer, caplog):
    async with connected(options=replace(OPTIONS, request_timeout=60.0)) as (cluster, client):
        producer = client.producer(acks=0, delivery_timeout=2)
        sending = await _send_during_outage(cluster, producer, answer)
        with pytest.raises(pegel.DeliveryTimeoutError):
            await sending
        asked = len(cluster.requests(ListOffsetsRequest))
        assert asked > 0
        assert asked == 1 or answer is not Fault.SILENCE, "one question at a time"
        assert b"queued" not in values_in(cluster)
    assert not [record for record in caplog.records if record.exc_info]


@pytest.mark.parametrize(
    "answer", [ErrorCode.OFFSET_NOT_AVAILABLE, ErrorCode.TOPIC_AUTHORIZATION_FAILED]
)
async def test_an_error_that_does_not_deny_the_leadership_holds_no_record_back(answer):
    async with connected() as (cluster, client):
        producer = client.producer(acks=0, delivery_timeout=10)
        await (await _send_during_outage(cluster, producer, answer))
        await until(lambda: b"queued" in values_in(cluster))
        assert cluster.requests(ListOffsetsRequest)


@simulated
async def test_the_backlog_of_an_outage_is_not_sent_to_a_former_leader(site):
    async with site.client.producer(acks=0) as producer:
        await producer.send("orders", b"first")
        for node_id in site.cluster.nodes:
            await site.kill(node_id)
        await asyncio.sleep(1.0)
        for number in range(30):
            await producer.send_soon("orders", b"queued", partition=number % 3)
        for node in site.cluster.nodes.values():
            site.cluster.scheduler.after(5.0, node.release)
    async with site.client.consumer("orders", offset_reset="earliest") as consumer:
        assert (await read(consumer, 10.0)).count(b"queued") == 30
