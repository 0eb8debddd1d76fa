"""Kept members that subscribe before a test creates their topic; run with ``kafka_env=BROKERS``."""

import time
from contextlib import closing

import kept_clients
import pytest

MEMBERS = ["confluent:classic", "confluent:consumer", "kafka_python:classic", "aiokafka:classic"]


@pytest.fixture(scope="module", params=MEMBERS)
def polls(request):
    library, kind = request.param.split(":")
    with closing(getattr(kept_clients, f"poll_{library}")(kind)) as polls:
        ends = time.monotonic() + 1
        while time.monotonic() < ends:
            next(polls)
        yield polls


@pytest.mark.parametrize("partitions", [2, 3, 1])
def test_new_partitions_are_read(kafka, polls, partitions):
    value = b"of %d" % partitions
    kafka.topic("orders", partitions=partitions).write(value, partition=partitions - 1)
    while value not in next(polls):
        pass
