"""``pegel produce --acks 0`` exits with 0 only if the brokers have accepted its records."""

from __future__ import annotations

from contextlib import asynccontextmanager

import pytest

from dev.support.fake_broker import Fault
from dev.support.waiting import LIMIT, until
from pegel import AsyncClient
from pegel.protocol.api_keys import ApiKey
from pegel_tools.cli.records.refusals import RefusalWatch
from tests.tools.cli.harness import fake_cluster, node_and_commands, pegel, start


@pytest.mark.process
@pytest.mark.parametrize("compression", ["none", "gzip"])
async def test_a_refused_line_fails_the_command(compression):
    async with node_and_commands() as (client, run):
        await client.create_topic("t", config={"cleanup.policy": "compact"})
        command = f"produce t --acks 0 --compression {compression}"
        large = b"x" * 900_000 + b"\n"  # a thread of the broker checks such a batch
        await run(f"{command} --key k", stdin=large)
        refused = await run(command, code=1, stdin=large)  # it has no key
    assert "records may be lost" in refused.err
    assert "With --acks 1 or all" in refused.err


@pytest.mark.process
async def test_a_refusal_is_reported_at_once_and_later_lines_are_written():
    async with fake_cluster() as cluster:
        (partition,) = cluster.add_topic("t").partitions
        cluster.script(ApiKey.PRODUCE, Fault.DROP)
        process = await start(cluster, "produce", "t", "--acks", "0")
        process.stdin.write(b"lost\n")
        assert b"records may be lost" in await process.stderr.readline()
        await process.communicate(b"later\n")
        assert (process.returncode, partition.values()) == (1, [b"later"])


@asynccontextmanager
async def _after_a_write():
    """Yield a fake cluster, and a watched connection to it that has carried one write."""
    watch = RefusalWatch(print)
    async with fake_cluster() as cluster, AsyncClient(cluster.bootstrap) as client:
        cluster.add_topic("t")
        connections = []
        async with client.producer(acks=0) as producer:
            producer._watch_writes_without_acks(connections.append)
            await producer.send("t", b"a")
        watch.on_write(connections[0])
        yield cluster, connections[0], watch


async def test_a_broker_may_close_an_idle_connection():
    async with _after_a_write() as (cluster, connection, watch):
        written = connection.written_bytes
        await until(lambda: connection.written_bytes > written and not connection.in_flight)
        cluster.brokers[1].stop()
        await until(lambda: connection.hung_up)
        assert await watch.finish(LIMIT) == ""


@pytest.mark.parametrize("is_refused", [False, True])
async def test_a_connection_that_is_renewed_is_asked_first(is_refused):
    async with _after_a_write() as (cluster, connection, watch):
        if is_refused:
            cluster.brokers[1].stop()
        connection.retire()
        assert bool(await watch.finish(LIMIT)) is is_refused
        assert connection.closed


async def test_a_connection_that_the_client_gives_up_may_have_lost_records():
    async with _after_a_write() as (_, connection, watch):
        connection.close()
        assert "records may be lost" in await watch.finish(LIMIT)


@pytest.mark.process
async def test_a_broker_that_stops_reading_fails_the_command():
    def hang(broker, _request, _version):
        broker.hung = True

    async with fake_cluster() as cluster:
        cluster.add_topic("t")
        cluster.script(ApiKey.PRODUCE, hang)
        code, _, err = await pegel(cluster, "produce", "t", "--acks=0", "--timeout=3", stdin=b"a\n")
    assert code == 1
    assert "had not read them" in err


@pytest.mark.process
async def test_an_invalid_line_does_not_hide_a_refusal():
    async with fake_cluster() as cluster:
        cluster.add_topic("t")
        cluster.script(ApiKey.PRODUCE, Fault.DROP)
        command = "produce", "t", "--json-lines", "--acks", "0"
        _, _, err = await pegel(cluster, *command, stdin=b'{"value": "a"}\nno JSON\n')
    assert "records may be lost" in err
    assert "If you accept that loss, everything up to line 1 is sent" in err
