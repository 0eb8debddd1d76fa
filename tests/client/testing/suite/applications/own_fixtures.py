"""Fixtures of the application that know nothing of ``kafka``; run with ``kafka_env=BROKERS``."""

import os
from datetime import UTC, datetime

import freezegun
import pytest
import time_machine

import pegel

NOW = datetime.now(UTC)


@pytest.fixture(scope="module")
def client():
    with pegel.Client(os.environ["BROKERS"]) as kept:
        yield kept


@pytest.fixture
def started(client):
    client.create_topic("orders", partitions=1)
    client.send("orders", b"started")


def test_the_application_may_come_first(started, kafka):
    assert [record.value for record in kafka.read("orders")] == [b"started"]


@pytest.mark.parametrize(
    "frozen", [freezegun.freeze_time(NOW), time_machine.travel(NOW, tick=False)]
)
def test_the_clock_may_stand_at_the_time_of_the_import(kafka, client, frozen):
    kafka.topic("orders")
    with frozen:
        client.send("orders", b"now")
    assert [record.value for record in kafka.read("orders")] == [b"now"]
