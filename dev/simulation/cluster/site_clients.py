"""What clients do in the histories with wrong clocks and with power cuts."""

from __future__ import annotations

from dataclasses import replace

import pegel
from dev.simulation.cluster.disaster_site import TOPIC, DisasterSite
from pegel import TopicPartition
from pegel.producer import unclosed

PLACE = TopicPartition(TOPIC, 0)
# A reader has everything once it gets nothing for this many seconds.
QUIET = 2.0


CACHING = {"write.caching": "true"}


def start_with(site: DisasterSite, settings: dict[str, str]) -> None:
    """Start all nodes with these settings. Each has a replica of the topic."""
    for machine in site.nodes.values():
        machine.config = replace(machine.config, settings={**machine.config.settings, **settings})
    site.start({0: site.random.sample(sorted(site.nodes), len(site.nodes))})


def commit(site: DisasterSite, group: str, offset: int) -> None:
    """Commit without a leader epoch, as older clients do."""
    site.do(site.client.admin.alter_group_offsets(group, {PLACE: offset}))


def committed(site: DisasterSite, group: str) -> int | None:
    found = site.do(site.client.admin.group_offsets(group, [PLACE], missing_ok=True)).get(PLACE)
    return None if found is None else int(found.offset)


def read(site: DisasterSite, topic: str = TOPIC) -> list[bytes | None]:
    """The values that a ``read_committed`` consumer gets from the beginning."""

    async def consume() -> list[bytes | None]:
        values: list[bytes | None] = []
        async with site.client.consumer(
            partitions=[(topic, 0)], offset_reset="earliest", isolation="read_committed"
        ) as consumer:
            while (batch := await consumer.next_batch(timeout=QUIET)) is not None:
                values += batch.values
        return values

    found: list[bytes | None] = site.do(consume())
    return found


class Teller:
    """A program with a transactional id, on a machine of its own."""

    def __init__(self, site: DisasterSite, transactional_id: str, timeout: float) -> None:
        self._cluster = site.cluster
        self._name = transactional_id
        self._loop, client, _ = site.cluster.client(transactional_id)

        async def begin() -> pegel.AsyncProducer:
            made = client.producer(transactional_id=transactional_id, transaction_timeout=timeout)
            return await made.__aenter__()

        self._producer = self._cluster.complete(self._loop, begin(), 30.0)
        # The end of the real process must not report what a simulated one has left open.
        unclosed.forget(self._producer._sender)

    def write(self, value: bytes, *, commits: bool) -> None:
        async def transact() -> None:
            await self._producer.begin_transaction()
            await self._producer.send(TOPIC, value, partition=0)

        self._cluster.complete(self._loop, transact(), 30.0)
        if commits:
            self.commit()

    def commit(self) -> None:
        self._cluster.complete(self._loop, self._producer.commit_transaction(), 30.0)

    def abort(self) -> None:
        self._cluster.complete(self._loop, self._producer.abort_transaction(), 30.0)

    def die(self) -> None:
        self._cluster.clients[self._name].end_process()


def expect(site: DisasterSite, what: str, found: object, wanted: object) -> None:
    """Report the violation ``what`` unless the two are equal."""
    if found != wanted:
        site.cluster.fail(f"{what}: {found!r} instead of {wanted!r}")
