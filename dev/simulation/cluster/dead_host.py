"""A history in which all nodes lose power, and one stays away; see ``disasters``.

Synced partitions have to get a leader. Whichever partition gets one has to keep every acknowledged
record, unless all of its in-sync replicas have returned with unsynced logs.
"""

from __future__ import annotations

import asyncio
import itertools
from collections import defaultdict
from contextlib import suppress

import pegel
from dev.simulation.cluster.disaster_site import TOPIC, DisasterSite
from dev.simulation.cluster.site_clients import Teller, commit, committed, expect, read, start_with
from dev.simulation.cluster.synced_writes import cut_power_in_a_disk_call
from pegel.admin.types import ConfigResourceType
from pegel_controller.metadata.image import PartitionState

PARTITIONS = 3
# By topic: its replicas, min.insync.replicas, and whether it syncs each write at first.
TOPICS = {
    "synced": (3, 2, True),
    "synced-pair": (2, 1, True),
    "unsynced": (3, 2, False),
    "switched": (3, 2, False),
    "switched-pair": (2, 1, True),
}
# Seconds after which the brokers have followed a change of write.caching.
SETTLED = 1.0

_Place = tuple[str, int]
_PLACES = list(itertools.product(TOPICS, range(PARTITIONS)))


class _History:
    def __init__(self, site: DisasterSite) -> None:
        self._site = site
        self._loop, self._client, _ = site.cluster.client("writer")
        self._numbers = itertools.count()
        self._acknowledged: defaultdict[_Place, list[bytes]] = defaultdict(list)
        self._synced_since = {name: 0.0 for name, (*_, is_synced) in TOPICS.items() if is_synced}
        self._writers: list[asyncio.Task[None]] = []

    def create_topics(self) -> None:
        for name, (replicas, minimum, is_synced) in TOPICS.items():
            config = {"min.insync.replicas": minimum, "write.caching": not is_synced}
            create = self._site.client.admin.create_topic
            self._site.do(create(name, partitions=PARTITIONS, replication=replicas, config=config))

    def start_writing(self) -> None:
        self._writers = [self._loop.start(self._write(place)) for place in _PLACES]

    def stop_writing(self) -> None:
        for writer in self._writers:
            self._loop.call_soon(writer.cancel)

    async def _write(self, place: _Place) -> None:
        while True:
            await asyncio.sleep(0.4 * self._site.random.random())
            value = b"<value %d>" % next(self._numbers)
            with suppress(pegel.PegelError):
                await self._client.send(place[0], value, partition=place[1])
                self._acknowledged[place].append(value)

    def switch(self, topic: str) -> None:
        is_synced = self._synced_since.pop(topic, None) is None
        config = {"write.caching": not is_synced}
        self._site.do(self._site.client.admin.alter_config(ConfigResourceType.TOPIC, topic, config))
        if is_synced:
            self._synced_since[topic] = self._site.cluster.now

    def states(self) -> dict[_Place, PartitionState]:
        topics = self._site.cluster.image().topics_by_name
        return {(name, number): topics[name].partitions[number] for name, number in _PLACES}

    def synced(self) -> list[_Place]:
        settled = self._site.cluster.now - SETTLED
        return [p for p in _PLACES if self._synced_since.get(p[0], float("inf")) < settled]

    def check_records(self, places: list[_Place]) -> None:
        for (topic, number), state in self.states().items():
            if (topic, number) in places and state.leader >= 0:
                files = self._site.nodes[state.leader].copy_disk().items()
                kept = b"".join(data for path, data in files if f"/{topic}-{number}/" in path)
                if lost := [v for v in self._acknowledged[topic, number] if v not in kept]:
                    why = f"{topic}-{number} on broker {state.leader}: {state.reason}"
                    self._site.cluster.fail(f"an elected replica lacks {lost[0]!r}: {why}")


def one_host_stays_dead(site: DisasterSite) -> None:
    """The site syncs, except for some topics. A further node may have fallen behind before."""
    random, nodes = site.random, sorted(site.nodes)
    start_with(site, {})
    history = _History(site)
    history.create_topics()
    commit(site, "billing", 1)
    teller = Teller(site, "bank", 600.0)
    teller.write(b"committed", commits=True)
    teller.write(b"open", commits=False)
    for machine in site.nodes.values():
        machine.disk.flush_seconds = random.choice((0.001, 0.005))
        machine.disk.torn = True
    history.start_writing()
    site.wait(SETTLED)
    behind = random.choice([None, None, *nodes])
    if behind is not None:
        site.switch_off(behind)
        site.until(
            "leaving the ISRs", lambda: all(behind not in s.isr for s in history.states().values())
        )
    for _ in range(random.randint(1, 4)):
        history.switch(random.choice(["switched", "switched-pair"]))
        site.wait(random.choice((0.0, 0.05, 0.5, 1.5)) * random.random())

    before, synced, dead = history.states(), history.synced(), random.choice(nodes)
    cut_power_in_a_disk_call(site, [n for n in nodes if n != behind], may_stop=False)
    history.stop_writing()
    for n in random.sample(nodes, len(nodes)):
        site.wait(2.0 * random.random())
        if n != dead:
            site.switch_on(n)
    back = [p for p in synced if {*before[p].isr, *before[p].elr} != {dead}]
    site.wait(4.0)  # The metadata still names the old leaders at first.
    site.until(
        "electing synced replicas",
        lambda: all(history.states()[p].leader not in {-1, dead} for p in back),
    )
    site.wait(2.0)
    history.check_records([p for p in _PLACES if p in synced or dead in before[p].isr])
    if behind in {None, dead}:  # Otherwise the dead host may be the only in-sync replica.
        expect(site, "a group has lost its offset", committed(site, "billing"), 1)
        teller.commit()
        expect(site, "a synced transaction is lost", read(site)[-2:], [b"committed", b"open"])
        site.do(site.client.send(TOPIC, b"new", partition=0))
    site.switch_on(dead)
    site.until_healthy()
    history.check_records(synced)
