"""Closing the synchronous client raises what no other call has reported."""

from __future__ import annotations

from unittest.mock import patch

import pytest

import pegel
from dev.support.fake_broker import Fault
from dev.support.waiting import wait_until
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.errors import ErrorCode
from tests.client.sync.served import served


@pytest.mark.parametrize("way", ["close", "block"])
def test_records_that_closing_gives_up_on_are_raised_once(way):
    with served() as cluster:
        client = pegel.Client(cluster.bootstrap)
        lost = pegel.ClosedError("the producer was closed before the record was sent")
        with (
            patch.object(pegel.AsyncClient, "_close_together", side_effect=lost),
            pytest.raises(pegel.ClosedError, match="before the record was sent"),
        ):
            client.close() if way == "close" else client.__exit__(None, None, None)
        client.close()


def test_a_client_can_be_closed_with_a_timeout_inside_its_blocks():
    with served() as cluster, pegel.Client(cluster.bootstrap) as client:
        client.create_topic("t")
        with client.producer() as producer, client.consumer("t"):
            producer.send("t", b"first")
            cluster.script(ApiKey.PRODUCE, *[Fault.SILENCE] * 10)
            producer.send_soon("t", b"lost")
            with pytest.raises(ValueError, match="timeout"):
                client.close(-1)
            with pytest.raises(pegel.ClosedError, match="1 record that nobody awaited"):
                client.close(0.05)


def test_waiting_for_one_record_again_does_not_hide_the_loss_of_others():
    with served() as cluster, pegel.Client(cluster.bootstrap) as client:
        client.create_topic("t", partitions=1)
        producer = client.producer(linger_ms=60_000)
        pending = [producer.send_soon("t", b"lost") for _ in range(3)]
        cluster.script(ApiKey.PRODUCE, *[Fault.SILENCE] * 10)
        for _ in range(3):
            with pytest.raises(pegel.RequestTimeoutError):
                pending[0].result(0.05)
        with pytest.raises(pegel.ClosedError, match="records that nobody awaited"):
            producer.close(0.05)


def test_a_commit_that_was_refused_after_the_last_read_is_raised():
    with served() as cluster, pegel.Client(cluster.bootstrap) as client:
        client.create_topic("t")
        client.send("t", b"first")
        consumer = client.consumer("t", group="g", offset_reset="earliest")
        for _ in consumer.batches():
            cluster.script(ApiKey.OFFSET_COMMIT, *[ErrorCode.GROUP_AUTHORIZATION_FAILED] * 5)
            consumer.stop()
        wait_until(lambda: consumer._inner._running.fetcher.error, "the commit has failed")
        with pytest.raises(pegel.PegelError) as raised:
            consumer.close()
        assert raised.value.code == ErrorCode.GROUP_AUTHORIZATION_FAILED
