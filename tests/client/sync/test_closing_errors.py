"""Closing the synchronous client raises what no other call has reported."""

from __future__ import annotations

from unittest.mock import patch

import pytest

import pegel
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


def test_a_commit_that_was_refused_after_the_last_read_is_raised():
    with served() as cluster, pegel.Client(cluster.bootstrap) as client:
        client.create_topic("t")
        client.send("t", b"first")
        consumer = client.consumer("t", group="g", offset_reset="earliest")
        for _ in consumer.batches():
            cluster.script(ApiKey.OFFSET_COMMIT, *[ErrorCode.GROUP_AUTHORIZATION_FAILED] * 5)
            consumer.stop()
        wait_until(lambda: consumer._inner._fetcher.error, "the commit has failed")
        with pytest.raises(pegel.PegelError) as raised:
            consumer.close()
        assert raised.value.code == ErrorCode.GROUP_AUTHORIZATION_FAILED
