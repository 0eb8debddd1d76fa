"""A long round trip is not mistaken for a broker that hangs."""

from __future__ import annotations

from dev.campaigns.addons.mirror.simulated import World
from pegel.batches import BatchProducer
from pegel.cluster.network.pool import CONTROL
from pegel.protocol.record_batch import encode_batch
from pegel.types import TopicPartition
from pegel_addons.mirror.routing.routes import Route


def test_transactions_keep_their_connection_to_a_distant_coordinator():
    world = World(1, Route("a", "b"))

    async def story():
        await world.b.until_led()
        async with world.b.client() as client:
            await client.create_topic("t", partitions=1)
            await BatchProducer(client, "id").start()
        world.network.latency = (0.6, 0.6)
        async with world.b.client() as client:
            await client.admin.list_topics()
            producer = BatchProducer(client, "id")
            await producer.start()
            opened = client._cluster.pool.opened[1, CONTROL]
            for _ in range(3):
                await producer.send({TopicPartition("t", 0): [encode_batch([b"1"], timestamps=1)]})
                await producer.commit()
            assert client._cluster.pool.opened[1, CONTROL] == opened

    world.run(story())
