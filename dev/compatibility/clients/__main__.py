"""Compare the transactions of other clients on Apache Kafka and on Pegel."""

from __future__ import annotations

import argparse
import subprocess
import sys
import tempfile
from collections import Counter
from collections.abc import Mapping
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pegel
from dev.compatibility import client_results
from dev.compatibility.clients.programs import PROGRAMS, Program, lines
from dev.support.losses import offsets_if_any
from pegel.testing import LocalCluster
from pegel_bench.systems.kafka import KafkaCluster

# Kafka looks for transactions that are too late every 10 seconds.
_KAFKA = {"transaction.abort.timed.out.transaction.cleanup.interval.ms": "500"}


def main() -> int:
    parser = argparse.ArgumentParser(prog="make tool NAME=clients", description=__doc__)
    parser.add_argument("only", nargs="*", help="clients whose title contains one of these")
    only = parser.parse_args().only
    found = dict(client_results.load()) if only else {}
    kafka = KafkaCluster(brokers=1, settings=_KAFKA, heap="512m")
    with LocalCluster(brokers=1) as ours, tempfile.TemporaryDirectory() as folder:
        kafka.start()
        try:
            sides = dict(zip(client_results.SIDES, (kafka.bootstrap, ours.bootstrap), strict=True))
            for number, program in enumerate(PROGRAMS):
                if not only or any(word in program.title for word in only):
                    print(f"{program.title} …", file=sys.stderr, flush=True)
                    program.command(Path(folder))  # built before both use it
                    found[program.title] = _try(program, Path(folder), sides, f"tx-{number}")
        finally:
            kafka.stop()
    titles = [program.title for program in PROGRAMS]
    found = {title: found[title] for title in titles if title in found}
    client_results.save(found)
    print(client_results.table(found))
    different = client_results.differences(found)
    print("\n".join(different), file=sys.stderr)
    return int(bool(different))


def _try(
    program: Program, folder: Path, sides: Mapping[str, str], topic: str
) -> dict[str, dict[str, str]]:
    """By scenario and side; both at the same time."""
    with ThreadPoolExecutor() as pool:
        told = pool.map(lambda address: _on(program, folder, address, topic), sides.values())
        by_side = dict(zip(sides, told, strict=True))
    scenarios = dict.fromkeys(scenario for said in by_side.values() for scenario in said)
    return {
        scenario: {side: said[scenario] for side, said in by_side.items() if scenario in said}
        for scenario in scenarios
    }


def _on(program: Program, folder: Path, bootstrap: str, topic: str) -> dict[str, str]:
    with pegel.Client(bootstrap) as client:
        client.create_topic(topic, partitions=2, replication=1)
        try:
            printed = lines(program, folder, bootstrap, topic)
        except subprocess.TimeoutExpired as late:
            printed = (late.stdout or b"").decode() + "it hangs\tfor minutes"
        seen: Counter[str] = Counter()
        with client.consumer(topic, offset_reset="earliest", isolation="read_committed") as reader:
            ends = reader.end_offsets()
            while not reader.reached(ends):
                batch = reader.next_batch(timeout=0.2)
                if batch is not None:
                    seen.update((value or b"").decode() for value in batch.values)
        offsets = offsets_if_any(client, topic)
        return client_results.outcomes(
            printed, seen, max((o.offset for o in offsets.values()), default=0)
        )


if __name__ == "__main__":
    sys.exit(main())
