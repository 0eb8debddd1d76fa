"""Whichever address "localhost" resolves to, local clusters and their pages answer there."""

import socket
import urllib.request
from http.server import SimpleHTTPRequestHandler
from threading import Thread

import pytest

import pegel
from dev.support.ipv6 import needs_ipv6
from dev.support.processes import PATIENT
from pegel.protocol.codec import encode_request
from pegel.protocol.messages.api_versions import ApiVersionsRequest
from pegel.runtime.networks.threaded_http import ThreadedHttpServer
from pegel.testing import LocalCluster

pytestmark = [pytest.mark.process, needs_ipv6]

HOSTS = ["127.0.0.1", "::1"]
WAIT = 120


def port_of(address):
    return int(address.rstrip("/").rpartition(":")[2])


def greet(host, port):
    connection = socket.create_connection((host, port), timeout=WAIT)
    connection.sendall(b"".join(encode_request(ApiVersionsRequest(), 0, 1, "test")))
    return connection


def answers(host, port):
    try:
        with greet(host, port) as connection:
            return bool(connection.recv(1))
    except ConnectionError:
        return False


def status(host, port):
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    name = f"[{host}]" if ":" in host else host
    with opener.open(f"http://{name}:{port}/", timeout=WAIT) as response:
        return response.status


def test_a_local_cluster_and_its_pages_answer_at_both_addresses():
    with LocalCluster(1, settings=PATIENT) as cluster:
        port, page = port_of(cluster.bootstrap), port_of(cluster.page)
        with pegel.Client(f"[::1]:{port}") as client:
            client.create_topic("t", partitions=1)
            assert client.send("t", b"x").offset == 0
        # Browsers that wait at both addresses start one process for the page.
        waiting = [socket.create_connection((host, page), timeout=WAIT) for host in HOSTS]
        for host in HOSTS:
            assert status(host, page) == status(host, port_of(cluster.nodes[1].http)) == 200
        for connection in waiting:
            connection.close()
        cluster.kill(1)
        assert not any(answers(host, port) for host in HOSTS)


def test_the_fixtures_brokers_answer_at_both_addresses_and_a_cut_affects_both(kafka):
    topic = kafka.topic("orders")
    assert answers("::1", port_of(kafka.bootstrap.split(",")[0]))
    leader = kafka.leader(topic)
    with pegel.Client(**kafka.pegel()) as client:
        port = next(
            b.port for b in client.admin.describe_cluster().brokers if b.node_id == leader.id
        )
    with leader.cut():
        connections = [greet(host, port) for host in HOSTS]
        for connection in connections:
            connection.settimeout(0.15)
            with pytest.raises(TimeoutError):
                connection.recv(1)
    for connection in connections:
        connection.close()
    assert all(answers(host, port) for host in HOSTS)


def test_the_threaded_server_answers_at_both_addresses():
    with ThreadedHttpServer(("127.0.0.1", 0), SimpleHTTPRequestHandler) as server:
        Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        assert [status(host, server.server_port) for host in HOSTS] == [200, 200]
        server.shutdown()
    assert not any(answers(host, server.server_port) for host in HOSTS)
