"""Tests of the correct programs, as a user writes them; ``make tool NAME=corrected`` runs them."""

from __future__ import annotations

import asyncio
import importlib
import inspect
import os
from typing import Any

import pytest

from pegel.testing.suite.kafka import Kafka
from pegel.testing.suite.matrix import HURTS

CLIENTS = ("confluent", "kafka_python", "aio", "own")
READING = ("reader-cut-off", "coordinator-moves", "duplicate-delivery", "rebalance", "program-dies")
WRITING = tuple(name for name in HURTS if name not in READING)
ORDERS = [b"%d" % number for number in range(1, 6)]

pytestmark = pytest.mark.process  # with real time
times = pytest.mark.parametrize("time", range(int(os.environ.get("TIMES", "1"))))
clients = pytest.mark.parametrize("client", CLIENTS)


def _module(name: str) -> Any:
    return importlib.import_module(f"tests.client.testing.suite.correct.{name}")


@pytest.mark.kafka_faults(*WRITING)
@clients
@times
def test_each_order_is_written_once(kafka: Kafka, client: str, time: int) -> None:
    program, todo = _module(client), list(ORDERS)
    kafka.topic("orders")
    written = kafka.run(program.write, program.settings(kafka), todo)
    if inspect.iscoroutine(written):
        asyncio.run(written)
    assert not todo
    assert sorted(order.value or b"" for order in kafka.read("orders")) == ORDERS
    assert not kafka.deliveries.problems


@pytest.mark.kafka_faults(*READING)
@clients
@times
def test_each_order_is_handled(kafka: Kafka, client: str, time: int) -> None:
    program, bills = _module(client), dict[int, bytes]()
    kafka.write("orders", *ORDERS)
    with kafka.running(program.handle, program.settings(kafka, "billing"), bills):
        kafka.wait_until_done("billing")
    assert list(bills.values()) == ORDERS
    assert not kafka.deliveries.problems


@pytest.mark.kafka_faults(*READING)
@pytest.mark.parametrize("client", ["confluent", "own"])
@times
def test_each_job_is_done(kafka: Kafka, client: str, time: int) -> None:
    program, bills = _module(client), dict[int, bytes]()
    kafka.write("orders", *ORDERS)
    with (
        kafka.running(program.work, program.settings(kafka), bills),
        kafka.running(program.work, program.settings(kafka), bills),
    ):
        kafka.wait_until_done("billing")
    assert [bills[offset] for offset in sorted(bills)] == ORDERS
    assert not kafka.deliveries.problems


@pytest.mark.kafka_faults
@clients
@times
def test_each_bill_is_written_exactly_once(
    kafka: Kafka, client: str, time: int, kafka_fault: str
) -> None:
    if client == "aio" and kafka_fault in {"duplicate-delivery", "rebalance"}:
        pytest.skip("aiokafka does not say which member commits: nobody can fence it (KIP-447)")
    if client == "kafka_python" and kafka_fault in {"leader-killed", "reader-cut-off"}:
        pytest.skip("kafka-python 3.0 forgets a commit if the coordinator refuses connections")
    program = _module(client)
    kafka.topic("bills")
    kafka.write("orders", *ORDERS)
    with kafka.running(program.transform, program.settings(kafka, "billing"), "till"):
        kafka.wait_until_done("billing")
    assert [bill.value for bill in kafka.read("bills")] == ORDERS
    assert not kafka.deliveries.problems
