"""The metrics page of real nodes: complete, valid, and correct."""

from __future__ import annotations

import asyncio
import json
import re
import socket
import subprocess
import urllib.error
import urllib.request
from collections.abc import Iterator
from typing import Any

import pytest
from prometheus_client.openmetrics.parser import text_string_to_metric_families as read_openmetrics
from prometheus_client.parser import text_string_to_metric_families as read_text

import pegel
import pegel_broker.node.installed  # noqa: F401 (add-ons declare metrics too)
from dev.support.processes import PATIENT, WAIT
from dev.support.prometheus import tool
from dev.support.waiting import wait_until
from grafana.document import document, fixed, growing
from pegel.metrics.http import MAX_API_REQUESTS, MAX_CONNECTIONS
from pegel.testing import LocalCluster
from pegel_addons.locks.broker.metrics import last_backup
from pegel_broker.monitoring.metrics import declared as d

pytestmark = pytest.mark.process

RECORDS = 500


@pytest.fixture(scope="module")
def cluster() -> Iterator[LocalCluster]:
    with LocalCluster(brokers=3, settings=PATIENT) as started:
        asyncio.run(_load(started.bootstrap))
        yield started


async def _load(bootstrap: str) -> None:
    async with pegel.AsyncClient(bootstrap) as client:
        await client.create_topic("orders", partitions=3, replication=3)
        await client.send_many("orders", [b"x" * 100] * RECORDS)


def get(cluster: LocalCluster, node_id: int, path: str, accept: str = "") -> str:
    url = f"http://{cluster.nodes[node_id].http}{path}"
    request = urllib.request.Request(url, headers={"accept": accept})
    with urllib.request.urlopen(request, timeout=WAIT) as response:
        return str(response.read().decode())


def values(cluster: LocalCluster, name: str) -> dict[str, float]:
    """The sum of all nodes, by labels."""
    found: dict[str, float] = {}
    for node_id in cluster.nodes:
        for family in read_text(get(cluster, node_id, "/metrics")):
            for sample in family.samples:
                if sample.name == name:
                    labels = ",".join(v for _, v in sorted(sample.labels.items()))
                    found[labels] = found.get(labels, 0) + sample.value
    return found


def test_the_page_contains_exactly_the_declared_metrics(cluster: LocalCluster) -> None:
    absent = {d.certificate_expiry.name, last_backup.name}  # it has neither
    declared = {metric.name for metric in d.BROKER} - absent
    seen: set[str] = set()
    for node_id in cluster.nodes:
        page = get(cluster, node_id, "/metrics")
        seen |= set(re.findall(r"^# TYPE (\S+)", page, re.MULTILINE))
    assert declared <= seen, sorted(declared - seen)
    others = {name for name in seen - declared if not name.startswith(("process_", "python_"))}
    assert not others


def test_no_node_has_more_series_than_documented(cluster: LocalCluster) -> None:
    """The limit depends on its replicas, topics, APIs and errors, plus a constant."""
    each = {what.split()[0]: count for what, count, _ in growing()}
    for node_id in cluster.nodes:
        page = get(cluster, node_id, "/metrics")
        samples = [
            s for family in read_text(page) for s in family.samples if s.name.startswith("pegel_")
        ]
        found = {
            "replica": {
                (s.labels["topic"], s.labels["partition"])
                for s in samples
                if "partition" in s.labels
            },
            "topic": {s.labels["topic"] for s in samples if "topic" in s.labels},
            "API": {s.labels["api"] for s in samples if "api" in s.labels},
            "error": {(s.labels["api"], s.labels["error"]) for s in samples if "error" in s.labels},
        }
        assert len(found["replica"]) == 3
        allowed = fixed() + sum(each[what] * len(those) for what, those in found.items())
        assert 200 < len(samples) <= allowed


def test_both_formats_contain_the_same_metrics(cluster: LocalCluster) -> None:
    text = {f.name for f in read_text(get(cluster, 1, "/metrics"))}
    accept = "application/openmetrics-text;version=1.0.0"
    openmetrics = {f.name for f in read_openmetrics(get(cluster, 1, "/metrics", accept))}
    assert text == openmetrics


@pytest.mark.prometheus
def test_promtool_finds_no_problem(cluster: LocalCluster) -> None:
    page = get(cluster, 1, "/metrics")
    # ``process_`` and ``python_`` come from the client library.
    done = subprocess.run(
        [tool("promtool"), "check", "metrics"],
        input=page,
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 0, done.stdout + done.stderr


def test_the_values_match_what_was_done(cluster: LocalCluster) -> None:
    assert values(cluster, "pegel_topic_received_records_total")["orders"] == RECORDS
    received = values(cluster, "pegel_topic_received_bytes_total")["orders"]
    assert received > 100 * RECORDS * 0.01  # compressed or not
    assert values(cluster, "pegel_replication_received_bytes_total")[""] == 2 * received
    assert values(cluster, "pegel_replication_sent_bytes_total")[""] == 2 * received
    ends = values(cluster, "pegel_partition_log_end_offset")
    assert sum(ends.values()) == 3 * RECORDS
    wait_until(lambda: values(cluster, "pegel_controller_active")[""] == 1, "one active controller")
    assert values(cluster, "pegel_leader_partitions")[""] == 3
    assert values(cluster, "pegel_requests_total")["Produce"] >= 1
    phases = values(cluster, "pegel_request_phase_seconds_total")
    total = sum(v for k, v in phases.items() if k.startswith("Produce,"))
    taken = values(cluster, "pegel_request_duration_seconds_sum")["Produce"]
    assert total == pytest.approx(taken, rel=1e-6)
    assert values(cluster, "pegel_produce_duration_seconds_sum") == {"0": 0, "1": 0, "all": taken}
    of_writes = values(cluster, "pegel_produce_phase_seconds_total")
    assert sum(of_writes.values()) == pytest.approx(taken, rel=1e-6)
    assert values(cluster, "pegel_produce_bytes_total")["all"] > received


def test_every_listener_is_counted(cluster: LocalCluster) -> None:
    for name in (
        "connections",
        "connections_opened_total",
        "network_receive_bytes_total",
        "network_transmit_bytes_total",
    ):
        found = values(cluster, f"pegel_{name}")
        assert set(found) == {"client", "controller", "http"}
        assert min(found["client"], found["controller"]) > 0, name


@pytest.mark.linux("other systems have only some of these metrics")
def test_metrics_of_the_client_library_are_documented(cluster: LocalCluster) -> None:
    page = get(cluster, 1, "/metrics")
    added = set(re.findall(r"^# TYPE ((?:process|python)_\S+)", page, re.MULTILINE))
    assert added
    assert added == set(re.findall(r"`((?:process|python)_\w*[a-z])`", document()))


async def test_errors_are_counted_by_name(cluster: LocalCluster) -> None:
    async with pegel.AsyncClient(cluster.bootstrap) as client:
        with pytest.raises(pegel.PegelError):
            await client.create_topic("orders", partitions=1, replication=1)
    found = values(cluster, "pegel_request_errors_total")
    assert found["CreateTopics,TOPIC_ALREADY_EXISTS"] == 1


def test_the_json_views(cluster: LocalCluster) -> None:
    assert json.loads(get(cluster, 1, "/healthz")) == {"status": "ok"}
    assert json.loads(get(cluster, 1, "/readyz")) == {"ready": True}
    node: dict[str, Any] = json.loads(get(cluster, 1, "/v1/node"))
    assert len(node["broker"]["partitions"]) == 3
    assert node["log_directories"][0]["offline"] is None
    listed = json.loads(get(cluster, 1, "/v1/partitions?topic=orders"))["partitions"]
    assert [p["partition"] for p in listed] == [0, 1, 2]
    assert json.loads(get(cluster, 1, "/v1/partitions?topic=none"))["partitions"] == []
    assert json.loads(get(cluster, 1, "/v1/groups"))["groups"] == []
    quorum = json.loads(get(cluster, 1, "/v1/quorum"))
    assert quorum["voters"] == [1, 2, 3]
    assert [b["fenced"] for b in quorum["brokers"]] == [False] * 3
    with pytest.raises(urllib.error.HTTPError):
        get(cluster, 1, "/v1/nothing")


@pytest.mark.long
def test_slow_and_malicious_scrapers_do_not_affect_clients() -> None:
    """Every node has incomplete requests, unread responses and invalid bytes, and one has more
    connections than allowed. Writes continue, and so do health checks once those are closed."""
    # Its own topic: the other tests count what they write, in any order.
    with LocalCluster(brokers=3, settings=PATIENT) as cluster:
        asyncio.run(_load(cluster.bootstrap))
        _hang_and_lie(cluster)


def _overfill(address: str, held: list[socket.socket]) -> None:
    """Begin requests until the node refuses a connection, as all others are busy."""
    host, _, port = address.rpartition(":")
    for number in range(MAX_CONNECTIONS + MAX_API_REQUESTS + 200):
        try:
            held.append(socket.create_connection((host, int(port)), WAIT))
            held[-1].sendall(b"GET /metrics HTTP/1.1\r\n")
            if number >= MAX_API_REQUESTS:
                held[-1].settimeout(0.05)  # for the node to read all earlier ones
                if not held[-1].recv(1):
                    return
        except TimeoutError:
            continue
        except ConnectionError:
            return


def _hang_and_lie(cluster: LocalCluster) -> None:
    held = []
    for node in cluster.nodes.values():
        host, _, port = node.http.rpartition(":")
        for number in range(2 * MAX_CONNECTIONS):
            connection = socket.create_connection((host, int(port)), WAIT)
            connection.sendall(
                (
                    b"GET /metrics HTTP/1.1\r\n",
                    b"GET /metrics HTTP/1.1\r\nhost: x\r\n\r\n" * 20,
                    b"\x16\x03\x01" * 500,
                )[number % 3]
            )
            held.append(connection)

    async def write() -> None:
        async with pegel.AsyncClient(cluster.bootstrap) as client:
            for _ in range(20):
                await client.send_many("orders", [b"y"] * 20, timeout=WAIT)

    try:
        _overfill(cluster.nodes[1].http, held)
        asyncio.run(write())
    finally:
        for connection in held:
            connection.close()
    for node_id in cluster.nodes:
        assert json.loads(get(cluster, node_id, "/healthz")) == {"status": "ok"}
    assert values(cluster, "pegel_connections_refused_total")["http"] > 0
