"""Overloads three real brokers, and checks that Pegel does not take the load for a slow broker.

After the first minute, no leader may move for slowness, and the cluster has to be healthy within
30 s of the end. "hot" and "even" offer twice the measured capacity, to one partition or to all
brokers. "neighbours" offers half of it, beside busy processes.
"""

from __future__ import annotations

import argparse
import json
import subprocess
import sys
import threading
import time
from contextlib import ExitStack, suppress
from functools import partial
from itertools import cycle
from pathlib import Path

import psutil
from confluent_kafka import Producer

import pegel
from dev.campaigns.runner import PEGEL, TIMEOUT, Program, conduct, say
from dev.support.background import in_background
from dev.support.command import count
from pegel.monitoring.reasons import Reason
from pegel.testing import LocalCluster

SETTLED_AFTER, HEALTHY_WITHIN = 60, 30
LOOK_INTERVAL = 5.0
PARTITIONS, CONNECTIONS = 6, 300
KINDS = ("hot", "even", "neighbours")


def _bench(cluster: LocalCluster, kind: str, *options: str) -> list[str]:
    partitions, leaders = (1, 1) if kind == "hot" else (PARTITIONS, len(cluster.nodes))
    shape = [f"--partitions={partitions}", f"--connections={CONNECTIONS // leaders}", "--acks=all"]
    return [*PEGEL, "bench", "latency", "-b", cluster.bootstrap, *shape, *options]


def _capacity(cluster: LocalCluster, kind: str) -> float:
    """Measure the requests per second that the cluster can acknowledge."""
    command = _bench(cluster, kind, "--mode=pipelined", "--in-flight=5", "--json")
    done = subprocess.run(command, capture_output=True, check=True, timeout=TIMEOUT)
    return float(json.loads(done.stdout)["rows"][0]["figures"]["requests_per_s"])


def _logged(cluster: LocalCluster, *words: str) -> int:
    lines = "".join(map(cluster.log_of, cluster.nodes)).splitlines()
    return sum(all(word in line for word in words) for line in lines)


def _seconds_until_healthy(cluster: LocalCluster) -> float:
    began, command = time.monotonic(), [*PEGEL, "cluster", "health", "-b", cluster.bootstrap]
    while time.monotonic() < began + TIMEOUT:
        if subprocess.run(command, capture_output=True, check=False).returncode == 0:
            break
    return time.monotonic() - began


def _write_a_little(bootstrap: str, stopped: threading.Event) -> None:
    """Keep writes waiting at every leader, because a broker is measured as their follower."""
    producer = Producer({"bootstrap.servers": bootstrap, "log_level": 0})
    for partition in cycle(range(PARTITIONS)):
        producer.produce("quiet", b"value", partition=partition)
        producer.poll(0)
        if stopped.wait(0.03):
            break
    producer.flush(TIMEOUT)


def _overload(kind: str, seconds: int, neighbours: int, folder: Path) -> list[str]:
    overloaded: set[int] = set()
    with LocalCluster(3, folder / "cluster") as cluster, pegel.Client(cluster.bootstrap) as client:
        moves = partial(_logged, cluster, " elected partition=", Reason.LEADER_IS_SLOW)
        client.create_topic("quiet", partitions=PARTITIONS)
        capacity = _capacity(cluster, kind)
        rate = capacity * (0.5 if kind == "neighbours" else 2)
        say(f"the capacity is {capacity:.0f} requests/s; offering {rate:.0f}")
        command = _bench(cluster, kind, "--mode=open", f"--rate={rate}", f"--seconds={2 * seconds}")
        with in_background(partial(_write_a_little, cluster.bootstrap)), ExitStack() as running:
            load = running.enter_context(Program(command, folder / "load.log"))
            for _ in range(neighbours if kind == "neighbours" else 0):
                spin = [sys.executable, "-c", "while True: pass"]
                running.enter_context(Program(spin, folder / "neighbours.log"))
            began, early = time.monotonic(), 0
            while (elapsed := time.monotonic() - began) < seconds:
                load.check_running()
                if elapsed <= SETTLED_AFTER:
                    early = moves()
                with suppress(pegel.BrokerError):  # The controllers are overloaded too.
                    nodes = client.admin.describe_nodes(timeout=TIMEOUT)
                    overloaded |= {node.node_id for node in nodes if node.overloaded}
                time.sleep(LOOK_INTERVAL)
            for worker in psutil.Process(load.process.pid).children():
                worker.kill()  # It would go on sending its backlog.
            running.close()
            recovery = _seconds_until_healthy(cluster)
        late = moves() - early
        say(f"leaders moved for slowness: {early} in the first minute, {late} later")
        say(f"brokers fenced for silence: {_logged(cluster, ' fenced broker=', Reason.HUNG)}")
        say(f"elections of a controller: {_logged(cluster, ' active_controller ') - 1}")
        say(f"reported as overloaded: {sorted(overloaded)}; healthy after {recovery:.0f} s")
    findings = ["leaders have moved for slowness after the first minute"] if late else []
    if recovery > HEALTHY_WITHIN:
        findings.append(f"the cluster was not healthy within {HEALTHY_WITHIN} s")
    return findings


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("kind", choices=KINDS, nargs="?", default="hot")
    parser.add_argument("--seconds", type=count, default=300, help="length of the overload")
    parser.add_argument("--neighbours", type=count, default=20, help="number of busy processes")
    options = parser.parse_args()
    return conduct(partial(_overload, options.kind, options.seconds, options.neighbours))


if __name__ == "__main__":
    sys.exit(main())
