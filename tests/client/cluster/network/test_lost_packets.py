"""A broker has come back with a new address: its old connections lose every packet."""

from __future__ import annotations

import asyncio
import ctypes
import socket
import struct

import pytest

from dev.support.fake_broker import FakeCluster
from dev.support.waiting import until
from pegel import AsyncClient, ClientOptions
from pegel.runtime.networks.network import RealNetwork, is_unheard
from pegel_broker.node.isolation import IS_POSSIBLE

pytestmark = [
    pytest.mark.real_time,
    pytest.mark.linux("asks Linux about its packets"),
]

# No request may be rescued by its time-out.
PATIENT = ClientOptions(request_timeout=3600)
SO_ATTACH_FILTER = 26
DROP_EVERYTHING = ctypes.create_string_buffer(struct.pack("HBBI", 0x06, 0, 0, 0))  # BPF: ret #0


def lose_packets(cluster):
    program = struct.pack("HP", 1, ctypes.addressof(DROP_EVERYTHING))
    for connection in cluster.brokers[1].connections:
        accepted = connection.transport.get_extra_info("socket")
        accepted.setsockopt(socket.SOL_SOCKET, SO_ATTACH_FILTER, program)


@pytest.mark.skipif(not IS_POSSIBLE, reason="sockets have no filters here")
@pytest.mark.ci
async def test_every_kind_of_request_goes_on_over_a_new_connection():
    async with (
        FakeCluster() as cluster,
        AsyncClient(cluster.bootstrap, options=PATIENT) as client,
    ):
        log = cluster.add_topic("t").partitions[0]
        await client.send("t", b"before")
        async with client.consumer("t", offset_reset="earliest") as consumer:
            assert (await anext(consumer)).value == b"before"
            lose_packets(cluster)
            async with asyncio.timeout(120):
                _, ends, record = await asyncio.gather(
                    client.send("t", b"after"), consumer.beginning_offsets(), anext(consumer)
                )
        assert ends == {("t", 0): 0}
        assert record.value == b"after"
        assert log.values() == [b"before", b"after"]


@pytest.mark.ci
async def test_a_peer_that_does_not_read_is_still_heard():
    class Deaf(asyncio.Protocol):
        def connection_made(self, transport):
            accepted.append(transport)

    accepted = []
    listener = await RealNetwork().listen(Deaf, "127.0.0.1", 0)
    transport, _ = await RealNetwork().connect(asyncio.Protocol, *listener.address)
    await until(lambda: accepted)
    accepted[0].pause_reading()  # Python 3.11.2 ignores this call in ``connection_made``.
    transport.write(bytes(32 * 1024 * 1024))
    for _ in range(20):  # for longer than the retransmissions would take
        await asyncio.sleep(0.1)
        assert not is_unheard(transport)
    assert transport.get_write_buffer_size() > 0
    for each in (transport, *accepted):
        each.abort()
    listener.close()
