"""Processor time per record of the synchronous client, for several builds in one run.

    python -m dev.measure.client_cost [--rounds 5] [FOLDER ...]

Each FOLDER contains the package ``pegel``: ``client`` of a checkout, or the target of
``pip install --target``. The builds take turns, each in a new process, with the same broker.
"""

from __future__ import annotations

import argparse
import json
import os
import random
import subprocess
import sys
import time
from collections.abc import Iterator
from itertools import islice
from statistics import median

import pegel
from pegel.testing import LocalCluster

RECORDS = 60_000
SENDS = 1000
SHAPES = ("equal", "varied", "headers", "small-batches")
_VALUE = b"x" * 100
_MEASURE = "--measure"


def fill(client: pegel.Client) -> None:
    """Create a topic for each shape of records, and one to write to."""
    rng = random.Random(1)
    keys = [b"key-%08d" % number for number in range(RECORDS)]
    values = [b"x" * rng.randrange(10, 300) for _ in keys]
    for topic in (*SHAPES, "written"):
        client.create_topic(topic, partitions=1)
    client.send_many("equal", [_VALUE] * RECORDS, keys=keys)
    client.send_many("varied", values, keys=keys)
    client.send_many("headers", values, keys=keys, headers=[[("trace", b"y" * 16)]] * RECORDS)
    with client.producer(batch_bytes=1900) as producer:  # about ten records
        producer.send_many("small-batches", values, keys=keys)


def measure(client: pegel.Client) -> Iterator[tuple[str, float]]:
    """Seconds per record: processor time of all threads, except for the latency."""
    with client.producer() as producer:
        for _ in range(SENDS // 10):
            producer.send("written", _VALUE)
        latencies, began = [], time.process_time()
        for _ in range(SENDS):
            called = time.perf_counter()
            producer.send("written", _VALUE)
            latencies.append(time.perf_counter() - called)
        yield "send", (time.process_time() - began) / SENDS
        yield "send, median latency", median(latencies)
    for topic in SHAPES:
        with client.consumer(topic, offset_reset="earliest") as consumer:
            count, began = 0, time.process_time()
            for batch in consumer.batches():
                count += len(batch)
                if count == RECORDS:
                    break
            yield f"{topic}, batches", (time.process_time() - began) / RECORDS
        with client.consumer(topic, offset_reset="earliest") as consumer:
            began = time.process_time()
            for _ in islice(consumer, RECORDS):
                pass
            yield f"{topic}, single records", (time.process_time() - began) / RECORDS


def measure_build(folder: str, bootstrap: str) -> dict[str, float]:
    # -P: the modules beside this file must not hide those of the standard library.
    command = [sys.executable, "-P", __file__, _MEASURE, bootstrap]
    figures: dict[str, float] = json.loads(
        subprocess.check_output(command, env=os.environ | {"PYTHONPATH": folder})
    )
    return figures


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folders", nargs="*", default=["client"], metavar="FOLDER")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument(_MEASURE, help=argparse.SUPPRESS)
    arguments = parser.parse_args()
    if arguments.measure:
        with pegel.Client(arguments.measure) as client:
            print(json.dumps(dict(measure(client))))
        return
    folders = arguments.folders
    for folder in folders:
        if not os.path.isdir(os.path.join(folder, "pegel")):
            parser.error(f"{folder} does not contain the package pegel")
    rounds: dict[str, list[dict[str, float]]] = {folder: [] for folder in folders}
    with LocalCluster(brokers=1) as cluster:
        with pegel.Client(cluster.bootstrap) as client:
            fill(client)
        for number in range(arguments.rounds):
            print(f"round {number + 1} of {arguments.rounds}", file=sys.stderr)
            for folder in reversed(folders) if number % 2 else folders:
                rounds[folder].append(measure_build(folder, cluster.bootstrap))
    print("µs per record: median (range)", *folders, sep=" | ")
    for name in rounds[folders[0]][0]:
        columns = ([one[name] * 1e6 for one in rounds[folder]] for folder in folders)
        cells = (f"{median(each):.2f} ({min(each):.2f}-{max(each):.2f})" for each in columns)
        print(name, *cells, sep=" | ")


if __name__ == "__main__":
    main()
