"""A client that the program drops delivers its records, and releases its thread and sockets."""

import gc
import subprocess
import sys
from contextlib import suppress

import pytest

import pegel
from dev.support.waiting import wait_until
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.errors import ErrorCode
from tests.client.producer.harness import values_in
from tests.client.sync.served import served

pytestmark = pytest.mark.filterwarnings("ignore:a (client|producer).* not closed:ResourceWarning")


@pytest.fixture
def cluster():
    with served() as running:
        running.add_topic("t")
        yield running


def _client(cluster):
    client = pegel.Client(cluster.bootstrap)
    return client, client._portal._runner


def _wait_for_release(cluster, runner):
    def is_released():
        gc.collect()
        return runner.loop.is_closed() and not runner.thread.is_alive()

    wait_until(is_released, "the client's thread has ended")
    wait_until(lambda: not cluster.brokers[1].connections, "its connections are closed")


def test_a_failure_that_a_send_shares_with_another_record_keeps_nothing_alive(cluster):
    client, runner = _client(cluster)
    producer = client.producer(linger_ms=50)
    cluster.script(ApiKey.PRODUCE, *[ErrorCode.TOPIC_AUTHORIZATION_FAILED] * 2)
    producer.send_soon("t", b"unreported")
    with suppress(pegel.BrokerError):
        producer.send("t", b"refused")
    del client, producer
    _wait_for_release(cluster, runner)


def test_buffered_records_are_delivered_first():
    with served() as cluster, pytest.warns(ResourceWarning, match="not closed"):  # noqa: PT031
        cluster.add_topic("t")
        client, runner = _client(cluster)
        client.send("t", b"first")
        client.producer(linger_ms=600_000).send_soon("t", b"buffered")
        del client
        _wait_for_release(cluster, runner)
    assert values_in(cluster) == [b"first", b"buffered"]


def test_a_record_that_fails_is_logged(cluster, caplog):
    client, runner = _client(cluster)
    cluster.script(ApiKey.PRODUCE, ErrorCode.INVALID_RECORD)
    client.producer(linger_ms=600_000).send_soon("t", b"refused")
    del client
    _wait_for_release(cluster, runner)
    wait_until(lambda: "1 record that nobody awaited" in caplog.text)


PARTS = {
    "producer": (lambda client: client.producer(), lambda part: part.send("t", b"")),
    "admin": (lambda client: client.admin, lambda part: part.list_topics()),
    "pending": (lambda client: client.producer().send_soon("t", b""), lambda part: part.result(60)),
    "consumer": (
        lambda client: client.consumer("t", group="g", on_assigned=len),
        lambda part: part.wait_for_assignment(60),
    ),
}


@pytest.mark.parametrize("name", PARTS)
def test_each_part_keeps_its_client_open(cluster, name):
    (client, runner), (create, use) = _client(cluster), PARTS[name]
    part = create(client)
    del client
    gc.collect()
    assert use(part)
    assert runner._release is None
    del part
    _wait_for_release(cluster, runner)


@pytest.mark.process
@pytest.mark.parametrize("is_refused", [False, True])
def test_the_process_may_end_just_after_it_has_dropped_its_client(cluster, is_refused):
    program = """
import sys, pegel
def main():
    pegel.Client(sys.argv[1]).producer(linger_ms=600_000).send_soon("t", b"last")
main()
pegel.Client(sys.argv[1])  # which is still closing at the end
"""
    if is_refused:
        cluster.script(ApiKey.PRODUCE, ErrorCode.INVALID_RECORD)
    command = [sys.executable, "-c", program, cluster.bootstrap]
    ended = subprocess.run(command, capture_output=True, text=True, timeout=100, check=False)
    assert ended.returncode == (120 if is_refused else 0)
    if is_refused:
        assert "1 record that nobody awaited" in ended.stderr
    else:
        assert (values_in(cluster), ended.stderr) == ([b"last"], "")


def test_a_finalizer_that_is_collected_with_its_client_may_still_send(cluster):
    class Sink:
        def __del__(self):
            self.producer.send("t", b"last but one")
            self.producer.send("t", b"last")

    sink, (client, runner) = Sink(), _client(cluster)
    sink.producer, sink.cycle = client.producer(), sink
    del sink, client
    _wait_for_release(cluster, runner)
    assert values_in(cluster) == [b"last but one", b"last"]
