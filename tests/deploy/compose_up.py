"""Does what `docker compose up` would, and prints who can reach the brokers, as JSON."""

from __future__ import annotations

import json
import subprocess
import sys
from contextlib import suppress
from pathlib import Path
from typing import Any

import pegel
from dev.support.certificates import ALICE, AUTHORITY
from dev.support.waiting import wait_until
from tests.deploy.compose_file import Service, services
from tests.deploy.containers import Containers
from tests.deploy.podman import Podman

STARTED = "Kafka Server started"
GOOD = {"started", "healthy", "connected", "exit 0", "10 euros", "10 euros again"}
# How clients connect to published ports that need more than an address.
CLIENTS: dict[str, dict[str, Any]] = {
    "sasl-file": {"credentials": pegel.Plain("alice", '"alice\\secret"')},
    "sasl-environment": {"credentials": pegel.Plain("app", "app\\secret")},
    "bitnami": {"credentials": pegel.Scram256("shop", "shop-secret")},
    "tls": {"tls": pegel.Tls(ca=AUTHORITY, certificate=ALICE)},
}


def up(
    file: Path, root: Path, engine: type[Containers] | type[Podman] = Containers
) -> dict[str, str]:
    """By service, what came of it."""
    every = services(file)
    root.mkdir(exist_ok=True)
    nodes = [one for one in every if one.is_kafka and not one.command]
    logs = {node.name: root / f"{node.name}.log" for node in nodes}
    running: list[subprocess.Popen[bytes]] = []
    found = {}
    with engine(every, root) as containers:

        def run(service: Service, command: list[str]) -> int:
            return containers.start(service, command, root / f"{service.name}.checks").wait()

        try:
            for node in nodes:
                running.append(containers.start(node, ["/etc/kafka/docker/run"], logs[node.name]))
            for node, process in zip(nodes, running, strict=True):
                log = logs[node.name]
                wait_until(
                    lambda log=log, process=process: (
                        STARTED in log.read_text() or process.poll() is not None
                    ),
                    f"{node.name} starts",
                )
                assert process.poll() is None, log.read_text()  # a port is in use, for example
                if node.check:
                    wait_until(
                        lambda node=node: run(node, node.check) == 0, f"{node.name} is healthy"
                    )
                found[node.name] = "healthy" if node.check else "started"
            for one in every:
                if one.is_kafka and one.command:
                    found[one.name] = f"exit {run(one, one.command)}"
                elif not one.is_kafka:
                    (address,) = (v for k, v in one.environment.items() if "BOOTSTRAP" in k)
                    script = "/opt/kafka/bin/kafka-broker-api-versions.sh"
                    asked = run(one, [script, "--bootstrap-server", address.rpartition("//")[2]])
                    found[one.name] = "connected" if asked == 0 else "failed"
            for node in nodes:
                containers.publish(node)
            for port in [port for node in nodes for port in node.ports]:
                found[f"localhost:{port}"] = round_trip(port, CLIENTS.get(file.stem, {}))
        finally:
            for process in running:  # all at once, as `docker compose down` does
                process.terminate()
            for node, process in zip(nodes, running, strict=False):
                found[f"{node.name} stops"] = f"exit {process.wait()}"
    return found


def round_trip(port: int, options: dict[str, Any]) -> str:
    """Says "again" if the topic had a record before."""
    with pegel.Client(f"localhost:{port}", **options) as client:
        with suppress(pegel.TopicExistsError):
            client.create_topic("orders")
        offset = client.send("orders", b"10 euros", partition=0).offset
        with client.consumer("orders", offset_reset="earliest") as consumer:
            return next(record.value.decode() for record in consumer) + " again" * bool(offset)


if __name__ == "__main__":
    print(json.dumps(up(Path(sys.argv[1]), Path(sys.argv[2]))))
