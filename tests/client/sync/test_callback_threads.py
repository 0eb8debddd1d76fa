"""Each kind of callback runs in the thread that the manual names."""

from __future__ import annotations

import threading

import pytest

import pegel
from tests.client.sync.served import served


@pytest.mark.parametrize("method", ["send", "send_soon"])
def test_callbacks_of_the_synchronous_client(method):
    threads = {}

    def noting(name, result=None):
        def note(*_):
            threads.setdefault(name, set()).add(threading.current_thread().name)
            return result

        return note

    with served() as cluster, pegel.Client(cluster.bootstrap) as client:
        client.create_topic("t")
        with client.producer(
            value_serializer=noting("serializer", b""), partitioner=noting("partitioner", 0)
        ) as producer:
            getattr(producer, method)("t", "value", key=b"key")
            producer.send_soon("t", None, on_delivery=noting("on_delivery"))
        with client.consumer(
            "t", offset_reset="earliest", value_deserializer=noting("deserializer")
        ) as consumer:
            assert consumer.next_batch().values[0] is None
    mine, clients = {threading.current_thread().name}, {"pegel-client"}
    assert threads == {
        "serializer": mine,
        "partitioner": mine if method == "send_soon" else clients,
        "on_delivery": clients,
        "deserializer": mine,
    }
