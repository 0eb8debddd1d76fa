"""Tests whose clocks are frozen before the fixture is even imported."""

import asyncio
import time
from contextlib import closing

import freezegun
import pytest
import time_machine
from kafka import KafkaProducer

import pegel


@pytest.fixture(autouse=True, params=["2024-01-01", "2099-01-01", "time-machine"])
def frozen(request):
    if request.param == "time-machine":
        freezer = time_machine.travel(4e9, tick=False)
    else:
        freezer = freezegun.freeze_time(request.param, ignore=["kafka"])
    with freezer:
        yield


def test_faults_and_clients(kafka):
    kafka.topic("orders")
    kafka.delay("Produce", 0.2)
    with pegel.Client(kafka.bootstrap) as client:
        client.send("orders", b"1")
    with closing(KafkaProducer(**kafka.kafka_python(linger_ms=5))) as producer:
        producer.send("orders", b"2").get(60)
    with kafka.leader("orders").kill():
        kafka.write("orders", b"3")
    assert [record.value for record in kafka.read("orders")] == [b"1", b"2", b"3"]
    assert kafka.read("orders")[0].timestamp == time.time() * 1000


def test_programs_and_timeouts(kafka):
    async def work():
        await asyncio.sleep(0.01)
        async with pegel.AsyncClient(kafka.bootstrap) as client:
            await client.work("orders", print, group="g")

    kafka.write("orders", b"1")
    with kafka.running(work):
        asyncio.run(kafka.until_done("g"))
    with pytest.raises(TimeoutError):
        kafka.wait_until_done("nobody", timeout=0.1)
