"""``pegel page`` with a real Apache Kafka: what it shows, and that it changes nothing."""

from __future__ import annotations

import asyncio
import json
import subprocess
import sys
import urllib.error
import urllib.request
from collections.abc import Iterator
from typing import Any

import pytest

import pegel
from dev.support.asking import ask_page
from dev.support.browser import open_page
from dev.support.kafka_jars import CLASSPATH
from dev.support.processes import WAIT
from pegel_bench.systems.kafka import KafkaCluster

pytestmark = [pytest.mark.interop, pytest.mark.java, pytest.mark.process, pytest.mark.nightly]

RECORDS = 30


@pytest.fixture(scope="module")
def kafka() -> Iterator[KafkaCluster]:
    cluster = KafkaCluster(3, {"min.insync.replicas": "2"}, heap="256m", jars=CLASSPATH)
    cluster.start()
    try:
        with pegel.Client(cluster.bootstrap) as client:
            client.create_topic("orders", partitions=1, replication=3, timeout=WAIT)
            client.send_many("orders", [b'{"n":%d}' % n for n in range(RECORDS)], timeout=WAIT)
            at: Any = {pegel.TopicPartition("orders", 0): 10}
            client.admin.alter_group_offsets("billing", at, timeout=WAIT)
        yield cluster
    finally:
        cluster.stop()


@pytest.fixture(scope="module")
def address(kafka: KafkaCluster) -> Iterator[str]:
    command = [sys.executable, "-m", "pegel", "page", "--listen", "127.0.0.1:0"]
    with subprocess.Popen(
        [*command, "--bootstrap", kafka.bootstrap], stdout=subprocess.PIPE, text=True
    ) as running:
        assert running.stdout is not None
        yield running.stdout.readline().partition(": ")[2].partition(";")[0]
        running.terminate()


def _view(address: str) -> dict[str, Any]:
    """The first event with the state of the cluster."""
    with urllib.request.urlopen(f"{address}page/api/live", timeout=WAIT) as stream:
        for line in stream:
            if line.startswith(b'data: {"view"'):
                found: dict[str, Any] = json.loads(line.removeprefix(b"data: "))["view"]
                return found
    raise AssertionError("the stream ended")


def test_it_shows_what_any_kafka_cluster_reports(address: str) -> None:
    quorum = ask_page(address, "cluster")["quorum"]
    view = _view(address)
    assert view["controller"] == quorum["leader_id"]  # brokers may name any of them
    assert [broker["id"] for broker in view["brokers"]] == [1, 2, 3]
    assert "__consumer_offsets" in view["internal"]
    (row,) = view["topics"]["orders"]
    _, leader, _, replicas, isr, start, committed, ends, size, async_replicas = row
    assert leader in replicas
    assert sorted(isr) == [1, 2, 3]
    assert (start, committed, ends) == (0, RECORDS, [RECORDS] * 3)
    assert size > 0
    assert not async_replicas
    told = ask_page(address, "explain?topic=orders&partition=0")
    assert (told["leader"], told["min_insync_replicas"], told["timeline"]) == (leader, 2, [])
    records = ask_page(address, "records?topic=orders&limit=2")["records"]
    assert [record["value"]["text"] for record in records] == ['{"n":29}', '{"n":28}']
    (partition,) = ask_page(address, "group?group=billing")["partitions"]
    assert (partition["committed"], partition["lag"]) == (10, RECORDS - 10)
    settings = {
        s["name"]: s["value"] for s in ask_page(address, "settings?topic=orders")["settings"]
    }
    assert settings["min.insync.replicas"] == "2"


def test_it_changes_nothing(address: str) -> None:
    assert ask_page(address, "about") == {"access": "read"}
    for what, order in (
        ("produce", {"topic": "orders", "value": "x"}),
        ("reset", {"group": "billing", "to": "latest", "execute": True}),
    ):
        with pytest.raises(urllib.error.HTTPError) as refused:
            ask_page(address, what, order)
        assert refused.value.code == 403


@pytest.mark.browser
def test_a_browser_shows_dead_brokers_and_the_next_leaders(
    kafka: KafkaCluster, address: str
) -> None:
    before = _view(address)["topics"]["orders"][0][1]

    async def main() -> None:
        async with open_page(address, locale="en") as page:
            gauge = page.locator("#p-orders-0")
            await gauge.get_by_text(f"broker {before} leads").wait_for()
            await asyncio.to_thread(kafka.kill, before)
            try:
                await page.locator(".broker.gone", has_text=f"Broker {before}").wait_for()
                await gauge.get_by_text(f"broker {before} leads").wait_for(state="detached")
                await gauge.get_by_text("leads, epoch 1").wait_for()
                await page.goto(f"{address}#/cluster")
                await page.get_by_text(f"broker {before} ").first.wait_for()
            finally:
                await asyncio.to_thread(kafka.restart, before)
            for view, shown in (("topics", "orders"), ("groups", "billing")):
                await page.goto(f"{address}#/{view}")
                await page.get_by_role("link", name=shown).wait_for()
            await page.goto(address)
            await page.locator(".headline.good").wait_for()

    asyncio.run(main())
