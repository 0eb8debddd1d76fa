"""Measure how fast replicas move, and the effect on producers: ``python -m dev.measure.moving``.

Three brokers have a topic with batches of mixed sizes (200 B to 1 MB, equally many of each order of
magnitude), and a fourth broker is empty. Each round uses a new topic and measures everything, so
that the speed of the machine cancels out:

1. ordinary replication: the topic is written with acks=all, as fast as the brokers accept it;
2. a move without clients: all replicas of broker 3 move to broker 4 while nobody writes;
3. a move during writes: they move back while an open loop writes, which begins before the move and
   goes on after it. Latencies are measured from the time at which a write was scheduled.

The results are medians of the rounds' ratios.
"""

from __future__ import annotations

import argparse
import asyncio
import os
import random
import sys
import time
from collections.abc import Sequence
from dataclasses import dataclass
from statistics import median

import pegel
from dev.measure.healing import Writes, point
from pegel.cluster.network.connection import Connection
from pegel.protocol.messages.produce import (
    PartitionProduceData,
    ProduceRequest,
    ProduceResponse,
    TopicProduceData,
)
from pegel.protocol.record_batch.encode import encode_batch
from pegel.runtime.clock import RealClock
from pegel.runtime.network import RealNetwork
from pegel.testing import LocalCluster
from pegel_bench.load.wire import CONNECT_TIMEOUT, PRODUCE_VERSION
from pegel_tools.balance.execution import replica_sizes

PARTITIONS = 12
GIVER, RECEIVER = 3, 4
SMALLEST, LARGEST = 200, 1_000_000
RECORD = 1_000
DIFFERENT_BATCHES = 200
IN_FLIGHT = 8
WARM_UP_SECONDS = 3.0
# Writes are measured for this long before a move, and again after it.
CALM_SECONDS = 10.0
REFUSED_SECONDS = 0.5
# Each check takes a little of the brokers' time too.
LOOK_INTERVAL = 0.25
# Brokers consider clients active for a while after their last request.
PRESENCE_SECONDS = 2.0
# The goals: a move is at least this fast relative to normal replication, and writes take at most
# this many times as long during a move.
RATE_LEAST = 0.5
LATENCY_MOST = 2.0
QUANTILES = (0.5, 0.99)


def mixed_batches(seed: int) -> list[bytes]:
    """Batches whose sizes are spread evenly over the orders of magnitude."""
    rng = random.Random(seed)
    noise = rng.randbytes(2 * RECORD)
    made = []
    for _ in range(DIFFERENT_BATCHES):
        size = int(SMALLEST * (LARGEST / SMALLEST) ** rng.random())
        records = max(1, size // RECORD)
        at = rng.randrange(RECORD)
        value = noise[at : at + min(size, RECORD)]
        made.append(bytes(encode_batch([value] * records, timestamps=int(time.time() * 1000))))
    return made


async def fill(client: pegel.AsyncClient, topic_name: str, megabytes: float) -> float:
    """Write this much with acks=all, and return megabytes per second."""
    batches = mixed_batches(1)
    left = megabytes * 1_000_000
    began = time.perf_counter()

    async def write(link: Connection, partitions: Sequence[int], rng: random.Random) -> None:
        """Write until done, or until a leader refuses because another one may have taken over."""
        nonlocal left
        while left > 0:
            chosen = [rng.choice(batches) for _ in partitions]
            data = [
                PartitionProduceData(index=p, records=batch)
                for p, batch in zip(partitions, chosen, strict=True)
            ]
            topic = TopicProduceData(name=topic_name, partition_data=data)
            request = ProduceRequest(acks=-1, timeout_ms=30_000, topic_data=[topic])
            try:
                answer = await link.request(request, version=PRODUCE_VERSION, timeout=60)
            except pegel.PegelError:  # a leader that resigns closes the connections of producers
                await asyncio.sleep(REFUSED_SECONDS)
                return
            assert isinstance(answer, ProduceResponse)
            for batch, result in zip(chosen, answer.responses[0].partition_responses, strict=True):
                if result.error_code:
                    await asyncio.sleep(REFUSED_SECONDS)
                    return
                left -= len(batch)

    while left > 0:
        led: dict[int, list[int]] = {}
        for p in (await client.admin.describe_topic(topic_name)).partitions:
            led.setdefault(p.leader, []).append(p.partition)
        brokers = {b.node_id: b for b in (await client.admin.describe_cluster()).brokers}
        links = {
            leader: await Connection.open(
                RealNetwork(),
                RealClock(),
                brokers[leader].host,
                brokers[leader].port,
                client_id="moving",
                timeout=CONNECT_TIMEOUT,
            )
            for leader in led
            if leader in brokers
        }
        await asyncio.gather(
            *(
                write(link, led[leader], random.Random(f"{leader}/{lane}"))
                for leader, link in links.items()
                for lane in range(IN_FLIGHT)
            )
        )
        for link in links.values():
            link.close()
    return megabytes / (time.perf_counter() - began)


async def move(client: pegel.AsyncClient, topic: str, giver: int, receiver: int) -> float:
    """Move all replicas of the topic from ``giver`` to ``receiver``; returns MB per second."""
    admin = client.admin
    target = {}
    for p in (await admin.describe_topic(topic)).partitions:
        if giver in p.replicas:
            replicas = tuple(receiver if b == giver else b for b in p.replicas)
            target[pegel.TopicPartition(topic, p.partition)] = replicas
    began = time.perf_counter()
    for result in await admin.alter_reassignments(target):
        if result.error is not None:
            raise pegel.PegelError(f"{result.partition}: {result.error}")
    while await admin.list_reassignments():
        await asyncio.sleep(LOOK_INTERVAL)
    took = time.perf_counter() - began
    sizes = await replica_sizes(admin, 10.0)
    copied = sum(s for (name, _, b), s in sizes.items() if (name, b) == (topic, receiver))
    return copied / took / 1e6


@dataclass(frozen=True, slots=True)
class Round:
    """Megabytes per second, and sorted latencies of writes in seconds."""

    ordinary: float
    alone: float
    beside: float
    calm: list[float]
    moving: list[float]
    failed: int

    def longer(self, quantile: float) -> float:
        """How many times as long a write takes during a move."""
        return point(self.moving, quantile) / point(self.calm, quantile)


async def settle() -> None:
    """Wait until the disk has what was written, which would slow down the next measurement."""
    await asyncio.to_thread(os.sync)
    await asyncio.sleep(PRESENCE_SECONDS)


async def measure(client: pegel.AsyncClient, topic: str, megabytes: int, rate: int) -> Round:
    """Fill a new topic, move it without clients, and move it back during writes."""
    held = {n: tuple((n + i) % 3 + 1 for i in range(3)) for n in range(PARTITIONS)}
    await client.admin.create_topic(topic, assignment=held, config={"min.insync.replicas": 2})
    ordinary = await fill(client, topic, megabytes)
    await settle()
    alone = await move(client, topic, GIVER, RECEIVER)
    await settle()
    writes, stop = Writes(client, topic, PARTITIONS, rate), asyncio.Event()
    running = asyncio.create_task(writes.run(stop))
    await asyncio.sleep(WARM_UP_SECONDS)
    writes.phase = "calm"
    await asyncio.sleep(CALM_SECONDS)
    writes.phase = "moving"
    beside = await move(client, topic, RECEIVER, GIVER)
    writes.phase = "calm"
    await asyncio.sleep(CALM_SECONDS)
    stop.set()
    await running
    await client.admin.delete_topic(topic)
    calm, moving = (sorted(writes.latencies[phase]) for phase in ("calm", "moving"))
    return Round(ordinary, alone, beside, calm, moving, writes.failed)


def show(number: int, found: Round) -> None:
    """Print one line for a round."""
    times = "".join(
        f"{point(sample, q) * 1000:8.1f}"
        for sample in (found.calm, found.moving)
        for q in QUANTILES
    )
    print(
        f"{number:5}{found.ordinary:10.1f}{found.alone:8.1f}{found.beside:8.1f}  {times}",
        flush=True,
    )


async def rounds(cluster: LocalCluster, megabytes: int, rate: int, number: int) -> list[Round]:
    """Measure several rounds with the same brokers, and print each."""
    found = []
    async with pegel.AsyncClient(cluster.bootstrap) as client:
        for n in range(1, number + 1):
            found.append(await measure(client, f"moving-{n}", megabytes, rate))
            show(n, found[-1])
    return found


def main() -> None:
    """Exit code 1: a goal is missed, or a write failed."""
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0] if __doc__ else "")
    parser.add_argument("--megabytes", type=int, default=500, help="size of a replica")
    parser.add_argument("--rate", type=int, default=50, help="writes per second during moves")
    parser.add_argument("--rounds", type=int, default=3, help="number of rounds")
    options = parser.parse_args()
    print(
        f"MB/s of replication and of moves; ms of {options.rate} writes of 1 kB a second, acks=all"
    )
    print("round  ordinary   alone  beside  calm p50     p99  moving p50   p99", flush=True)
    with LocalCluster(brokers=3, observers=1) as cluster:
        found = asyncio.run(rounds(cluster, options.megabytes, options.rate, options.rounds))
    alone = median(r.alone / r.ordinary for r in found)
    beside = median(r.beside / r.ordinary for r in found)
    p50, p99 = (median(r.longer(q) for r in found) for q in QUANTILES)
    failed = sum(r.failed for r in found)
    print(
        f"speed of moves, relative to replication: {alone:.2f} without clients, {beside:.2f} "
        f"during writes (goal: {RATE_LEAST:g})\n"
        f"latency of writes during moves, relative to without: p50 {p50:.2f}, "
        f"p99 {p99:.2f} (goal: below {LATENCY_MOST:g}); {failed} failed"
    )
    met = min(alone, beside) >= RATE_LEAST and p99 < LATENCY_MOST
    sys.exit(0 if met and not failed else 1)


if __name__ == "__main__":
    main()
