"""A topic whose segments keep expiring. Each seed draws its settings and its producers' clocks.

Nobody reads it. The background check compares what each replica has derived with its batches.
"""

from __future__ import annotations

import asyncio
from contextlib import suppress
from random import Random

import pegel
from dev.simulation.cluster.cluster import CLIENT_PORT, Cluster
from dev.simulation.cluster.workload import EXPIRING
from dev.support.drawn_logs import CLOCKS_MS, draw_batch, draw_settings
from pegel.cluster.network.pool import Endpoint
from pegel.errors import PegelError
from pegel.protocol.messages import produce as p


async def create_expiring(cluster: Cluster, client: pegel.AsyncClient) -> None:
    config = draw_settings(Random(f"{cluster.seed}-settings")) | {"min.insync.replicas": 2}
    config["write.caching"] = cluster.shape.write_caching
    await client.create_topic(EXPIRING, partitions=1, replication=3, config=config)


async def write_expiring(cluster: Cluster, client: pegel.AsyncClient, r: Random) -> None:
    """Write until the faults have ended. Pegel's producer would not send all of these batches."""
    clocks = r.sample(CLOCKS_MS, 2)
    while not cluster.healed:
        topic = cluster.image().topics_by_name.get(EXPIRING)
        if topic is not None and (leader := topic.partitions[0].leader) > 0:
            batch = draw_batch(r, client._cluster.clock.wall_ms(), r.choice(clocks))
            data = [p.PartitionProduceData(index=0, records=batch)]
            request = p.ProduceRequest(
                acks=-1,
                timeout_ms=2_000,
                topic_data=[
                    p.TopicProduceData(name=EXPIRING, topic_id=topic.topic_id, partition_data=data)
                ],
            )
            with suppress(PegelError, TimeoutError):
                await client._cluster.pool.ask(
                    Endpoint(leader, f"n{leader}", CLIENT_PORT),
                    request,
                    p.ProduceResponse,
                    purpose=EXPIRING,
                    timeout=3.0,
                )
        await asyncio.sleep(0.8 * r.random())
