"""The releases of clients that distributions ship, over TLS and with SCRAM."""

from __future__ import annotations

import shutil
import subprocess
import sys
from contextlib import contextmanager
from functools import partial
from pathlib import Path

import pytest

import pegel
from dev.support.losses import offsets_if_any
from dev.support.waiting import wait_until
from pegel.testing import LocalCluster
from pegel_bench.systems.kafka import classpath

# The clients come from the indexes of Go, Maven and Python.
pytestmark = [pytest.mark.interop, pytest.mark.process, pytest.mark.nightly]

PROGRAMS = Path(__file__).parent / "old_clients"
PATIENCE = 180.0
TOPIC = GROUP = "orders"
# Debian 12 has the first of these, which cannot be imported from Python 3.12 on.
KAFKA_PYTHON = "2.0.2" if sys.version_info < (3, 12) else "2.0.6"


# Each of these returns the command for an action. "write" sends the lines of its input, and "read"
# prints the values that it gets in a group, which has the name of the topic.


def kcat(cluster, _folder):
    settings = {
        "security.protocol": "SASL_SSL",
        "ssl.ca.location": cluster.authority,
        "sasl.mechanism": "SCRAM-SHA-512",
        "sasl.username": cluster.credentials.user,
        "sasl.password": cluster.credentials.password,
        "auto.offset.reset": "earliest",
    }
    common = ["kcat", "-b", cluster.bootstrap, *(f"-X{k}={v}" for k, v in settings.items())]
    return {"write": [*common, "-P", "-t", TOPIC], "read": [*common, "-u", "-G", GROUP, TOPIC]}.get


def sarama(cluster, folder):
    subprocess.run(["go", "build", "-o", folder / "sarama", "."], cwd=PROGRAMS / "go", check=True)
    return partial(command, [folder / "sarama"], cluster)


def kafka_python(cluster, folder):
    install = ["-m", "pip", "install", "-q", "--target", folder, f"kafka-python=={KAFKA_PYTHON}"]
    subprocess.run([sys.executable, *install], check=True)
    program = ["env", f"PYTHONPATH={folder}", sys.executable, PROGRAMS / "with_kafka_python.py"]
    return partial(command, program, cluster)


def java(version, cluster, _folder):
    # For SCRAM, release 0.11 needs a class that Java 11 has removed.
    artifacts = {"org.apache.kafka:kafka-clients": version, "javax.xml.bind:jaxb-api": "2.3.1"}
    jars = classpath(f"old-client-{version}", artifacts)
    return partial(command, ["java", "-Xmx128m", "-cp", jars, PROGRAMS / "OldClient.java"], cluster)


def command(program, cluster, action):
    login = cluster.credentials
    return [
        *program,
        action,
        cluster.bootstrap,
        cluster.authority,
        login.user,
        login.password,
        TOPIC,
    ]


def needs(program):
    return pytest.mark.skipif(not shutil.which(program), reason=f"there is no {program} here")


@pytest.fixture
def cluster():
    with LocalCluster(3, sasl=True, tls=True) as cluster:
        yield cluster


@pytest.fixture
def client(cluster):
    tls = pegel.Tls(ca=cluster.authority)
    with pegel.Client(cluster.bootstrap, credentials=cluster.credentials, tls=tls) as client:
        yield client


@contextmanager
def running(words, output):
    with (
        output.open("w") as file,
        subprocess.Popen(words, stdin=subprocess.PIPE, stdout=file, text=True) as process,
    ):
        try:
            yield process
        finally:
            process.terminate()


def send(writer, values):
    print(*values, sep="\n", file=writer.stdin, flush=True)


def finish(writer):
    writer.stdin.close()
    assert writer.wait(PATIENCE) == 0


@pytest.mark.parametrize(
    "prepare",
    [
        pytest.param(kcat, marks=needs("kcat")),
        pytest.param(sarama, marks=needs("go")),
        kafka_python,
        pytest.param(partial(java, "0.11.0.3"), marks=pytest.mark.java, id="java-0.11"),
        pytest.param(partial(java, "2.8.2"), marks=pytest.mark.java, id="java-2.8"),
    ],
)
def test_a_client_writes_reads_commits_and_resumes_through_a_killed_leader(
    prepare, cluster, client, tmp_path
):
    words, output = prepare(cluster, tmp_path), tmp_path / "read.txt"
    # The lines are long, because kcat reads its input in blocks.
    before, after, later = ([f"{lot}-{n:0100}" for n in range(60)] for lot in "abc")
    client.create_topic(TOPIC, partitions=1)

    def read():
        return set(output.read_text().split())

    def has_committed_everything():
        (end,) = client.admin.list_offsets({pegel.TopicPartition(TOPIC, 0): -1}).values()
        return [each.offset for each in offsets_if_any(client, GROUP).values()] == [end.offset]

    with running(words("read"), output), running(words("write"), tmp_path / "unused") as writer:
        send(writer, before)
        wait_until(lambda: read() >= set(before[:30]), within=PATIENCE)
        leader = cluster.leader_of(TOPIC, 0)
        cluster.kill(leader)
        send(writer, after)
        finish(writer)
        wait_until(lambda: read() == {*before, *after}, within=PATIENCE)
        wait_until(has_committed_everything, within=PATIENCE, pause=0.2)
    cluster.restart(leader)
    with running(words("read"), output), running(words("write"), tmp_path / "unused") as writer:
        send(writer, later)
        finish(writer)
        wait_until(lambda: read() >= set(later), within=PATIENCE)
    assert read() == set(later)


@pytest.mark.java
def test_the_admin_client_of_kafka_0_11_creates_describes_and_deletes_a_topic(cluster, client):
    words = java("0.11.0.3", cluster, None)("administer")
    done = subprocess.run(words, stdout=subprocess.PIPE, text=True, timeout=PATIENCE, check=True)
    described = ["2 partitions", "retention.ms=5000"]  # only the topic's own settings
    assert sorted(done.stdout.splitlines()) == described
    assert client.admin.list_topics() == []
