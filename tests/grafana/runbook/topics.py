"""Topics for the trials of the runbook."""

from __future__ import annotations

import pegel
from tests.grafana.theatre import Scene


def two_replicas(scene: Scene, topic: str, **config: str) -> tuple[int, int]:
    """The leader and the follower of a new topic with one partition."""

    async def create(client: pegel.AsyncClient) -> None:
        settings = {key.replace("_", "."): value for key, value in config.items()}
        await client.create_topic(topic, partitions=1, replication=2, config=settings)

    scene.ask(create)
    leader = scene.cluster.leader_of(topic, 0)
    (replicas,) = [
        entry["replicas"]
        for entry in scene.cluster.view(leader)["broker"]["partitions"]
        if entry["topic"] == topic
    ]
    (follower,) = [r for r in replicas if r != leader]
    return leader, follower
