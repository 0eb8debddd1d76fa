"""A live cluster moves to Apache Kafka and back: ``python -m dev.campaigns.mirror.move``.

A producer writes transactions, and a group reads more slowly than that. The mirror is killed once
in each direction. In the end, the group must have read every committed record once and in order.
Needs Java, and Maven unless ``PEGEL_KAFKA_CLASSPATH`` names Kafka's jars.
"""

from __future__ import annotations

import argparse
import asyncio
import sys
import tempfile
from pathlib import Path

import pegel
from dev.campaigns.mirror import programs
from dev.campaigns.mirror.programs import EVENTS, PARTITIONS, PEGEL, Program, Writer, say
from dev.support import kafka_jars
from dev.support.processes import PATIENT
from pegel.testing import LocalCluster
from pegel_bench.kafka import KafkaCluster

GROUP = "billing"


async def read(
    client: pegel.AsyncClient, seen: list[list[int]], stop: asyncio.Event | None
) -> None:
    """Slowly until ``stop``, or without one to the end; commits all that it has read."""
    async with client.consumer(
        EVENTS,
        group=GROUP,
        offset_reset="earliest",
        isolation="read_committed",
        commit="manual",
        max_records=7,
    ) as consumer:
        await consumer.wait_for_assignment()
        ends = await consumer.end_offsets()
        while not (stop.is_set() if stop else consumer.reached(ends)):
            for record in await consumer.next_batch(timeout=0.2) or ():
                seen[record.partition].append(int(record.value or b""))
            if stop:
                await consumer.commit()
                await asyncio.sleep(0.2)


async def campaign(ours: str, kafka: str, seconds: float, folder: Path) -> list[str]:
    writer, faults = Writer(seed=1), []
    seen: list[list[int]] = [[] for _ in range(PARTITIONS)]
    sites = [("pegel", ours), ("kafka", kafka)]
    for (old, old_address), (new, new_address) in (sites, reversed(sites)):
        route = [f"{old}={old_address}", f"{new}={new_address}", "--same-names"]
        async with pegel.AsyncClient(old_address) as client:
            if old == "pegel":
                await programs.create_topics(client)
            stop = asyncio.Event()
            applications = asyncio.gather(writer.write(client, stop), read(client, seen, stop))
            await asyncio.sleep(seconds / 3)
            mirror = Program([*PEGEL, "mirror", "run", *route], folder / "mirror.log")
            try:
                while f"{old} -> {new}: connected" not in mirror.log.read_text():
                    assert mirror.process.poll() is None, mirror.log.read_text()
                    await asyncio.sleep(0.2)
                await asyncio.sleep(seconds / 3)
                mirror.kill()
                mirror.start()
                await asyncio.sleep(seconds / 3)
                if not await programs.run(*PEGEL, "mirror", "check", *route):
                    faults.append(f"the check before the move to {new} failed")
                switch = asyncio.create_task(programs.run(*PEGEL, "mirror", "switch", *route))
                await asyncio.sleep(10)
                stop.set()
                await applications
                lag = len(writer.committed) - sum(map(len, seen))
                say(f"moving to {new}; the group is {lag:,} records behind")
                if not await switch:
                    faults.append(f"the switch to {new} failed")
                async with pegel.AsyncClient(new_address) as there:
                    faults += await programs.compare(writer, client, there, "")
            finally:
                mirror.kill()
    async with pegel.AsyncClient(ours) as client:
        await read(client, seen, None)
    say(f"the group has read {sum(map(len, seen)):,} of {len(writer.committed):,} records")
    print((folder / "mirror.log").read_text(), end="")
    return faults + writer.faults(seen)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seconds", type=float, default=30, help="in each cluster")
    options = parser.parse_args()
    kafka_jars.fetch()
    kafka = KafkaCluster(1, programs.SETTINGS, "384m", jars=kafka_jars.CLASSPATH)
    with (
        LocalCluster(settings=programs.SETTINGS | PATIENT) as ours,
        tempfile.TemporaryDirectory() as folder,
    ):
        kafka.start()
        try:
            work = campaign(ours.bootstrap, kafka.bootstrap, options.seconds, Path(folder))
            return programs.conclude(asyncio.run(work))
        finally:
            kafka.stop()


if __name__ == "__main__":
    sys.exit(main())
