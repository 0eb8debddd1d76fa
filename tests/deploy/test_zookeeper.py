"""Brokers that were configured for ZooKeeper meet in a real one, and form one cluster."""

from __future__ import annotations

import json
import subprocess
import sys
from pathlib import Path

import pytest

from dev.support.waiting import wait_until
from pegel_bench.chaos.lan import Lan, why_not
from pegel_bench.systems import kafka
from pegel_deploy.image.zookeeper import accepts_connections
from tests.deploy.compose_up import up

_ARTIFACTS = {
    "org.apache.zookeeper:zookeeper": "3.9.3",
    "io.dropwizard.metrics:metrics-core": "4.1.12.1",
    "org.xerial.snappy:snappy-java": "1.1.10.5",
}
# The second has no id. A topic with three replicas can only be created in one cluster of all.
_FILE = """
services:
  one:
    image: confluentinc/cp-kafka:7.6.0
    ports: ["19092:19092"]
    volumes: ["one:/var/lib/kafka/data"]
    environment:
      KAFKA_BROKER_ID: 1
      KAFKA_ZOOKEEPER_CONNECT: real-zookeeper:2181/shop
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://one:9092,HOST://localhost:19092
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: PLAINTEXT:PLAINTEXT,HOST:PLAINTEXT
  two:
    image: wurstmeister/kafka
    ports: ["29092:29092"]
    volumes: ["two:/kafka"]
    environment:
      KAFKA_ZOOKEEPER_CONNECT: real-zookeeper:2181/shop
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://two:9092,HOST://localhost:29092
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: PLAINTEXT:PLAINTEXT,HOST:PLAINTEXT
  three:
    image: bitnami/kafka:3.4
    ports: ["39092:39092"]
    volumes: ["three:/bitnami/kafka"]
    environment:
      KAFKA_CFG_BROKER_ID: 3
      KAFKA_CFG_ZOOKEEPER_CONNECT: real-zookeeper:2181/shop
      KAFKA_CFG_ADVERTISED_LISTENERS: PLAINTEXT://three:9092,HOST://localhost:39092
      KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP: PLAINTEXT:PLAINTEXT,HOST:PLAINTEXT
  topics:
    image: confluentinc/cp-kafka:5.5.0
    command: >
      sh -c "cub zk-ready real-zookeeper:2181 60
      && cub kafka-ready -z real-zookeeper:2181/shop 3 300
      && kafka-topics --zookeeper real-zookeeper:2181/shop --create --if-not-exists --topic orders
      --replication-factor 3"
"""


@pytest.mark.nightly
@pytest.mark.java
@pytest.mark.process
@pytest.mark.skipif(bool(why_not()), reason=why_not())
def test_three_brokers_form_one_cluster_and_keep_it(tmp_path: Path) -> None:
    """The second time, the containers and ZooKeeper are new, and only the volumes are left."""
    jars = kafka.classpath("zookeeper-3.9.3", _ARTIFACTS)
    (tmp_path / "compose.yml").write_text(_FILE)
    for run, record in ("first", "10 euros"), ("recreated", "10 euros again"):
        command = [sys.executable, "-m", "tests.deploy.test_zookeeper", jars, str(tmp_path / run)]
        done = subprocess.run(command, capture_output=True, text=True, timeout=280, check=False)
        logs = "".join(log.read_text() for log in tmp_path.glob(f"{run}/*.*"))
        assert done.returncode == 0, done.stderr + logs
        found = json.loads(done.stdout)
        assert (found["topics"], found["localhost:19092"]) == ("exit 0", record), logs
        assert {found[f"{name} stops"] for name in ("one", "two", "three")} == {"exit 0"}, logs


def _up_with_zookeeper(jars: str, root: Path) -> dict[str, str]:
    Lan.enter()
    java = ["java", "-XX:TieredStopAtLevel=1", "-Dzookeeper.admin.enableServer=false", "-cp", jars]
    server = ["org.apache.zookeeper.server.ZooKeeperServerMain", "2181", f"{root}-zookeeper"]
    with subprocess.Popen([*java, *server], stdout=sys.stderr) as zookeeper:
        try:
            wait_until(lambda: accepts_connections(("127.0.0.1", 2181)), "ZooKeeper listens")
            return up(root.parent / "compose.yml", root)
        finally:
            zookeeper.kill()


if __name__ == "__main__":
    print(json.dumps(_up_with_zookeeper(sys.argv[1], Path(sys.argv[2]))))
