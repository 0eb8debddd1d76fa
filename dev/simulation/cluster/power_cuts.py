"""Histories in which all nodes lose power, and with it the ends of logs; see ``disasters``.

The sites use ``write.caching``, so the newest records are gone. Whatever is written afterwards
has to be read.
"""

from __future__ import annotations

import asyncio
from contextlib import suppress

from dev.simulation.cluster.disaster_site import TOPIC, DisasterSite
from dev.simulation.cluster.machine import LOGS
from dev.simulation.cluster.site_clients import (
    CACHING,
    PLACE,
    Teller,
    commit,
    committed,
    expect,
    read,
    start_with,
)
from pegel import TopicPartition
from pegel.admin.types import ConfigResourceType
from pegel.protocol.partitioning import partition_for
from pegel_broker.coordinator.lost_ends.retrying import RetriedCheck

_TRANSACTIONS = "__transaction_state"


def write_back(site: DisasterSite, *, except_for: str | None = None) -> None:
    """The kernels write their page caches to the disks, except for the segments of one topic."""
    for machine in site.nodes.values():
        disk = machine.disk
        for path, file in disk.files.items():
            if except_for is None or not _is_segment(path, except_for):
                file.durable = bytes(file.data)
        for directory in sorted(disk.directories):
            disk.sync_directory(directory)


def _is_segment(path: str, topic: str) -> bool:
    return path.startswith(f"{LOGS}/{topic}-") and path.endswith(".log")


def cut_power(
    site: DisasterSite, *, loses: str, late: int | None = None, spared: int | None = None
) -> None:
    """The topic ``loses`` keeps only what was synced. All nodes but ``late`` return.

    The node ``spared`` keeps its power.
    """
    write_back(site, except_for=loses)
    hit = sorted(site.nodes.keys() - {spared})
    for machine in (site.nodes[n] for n in hit):
        for file in machine.disk.files.values():
            del file.data[len(file.durable) :]
        machine.down = 1
        machine.power_off()
    for n in site.random.sample(hit, len(hit)):
        site.wait(site.random.random())
        if n != late:
            site.switch_on(n)


def _start(site: DisasterSite) -> None:
    start_with(
        site, CACHING | {"transaction.state.log.segment.bytes": "1000000"}
    )  # a roll would sync


def _corrections(site: DisasterSite) -> int:
    site.wait(0.5)
    return sum(node.correction_count for node in site.reports())


def group_is_beyond_the_end(site: DisasterSite) -> None:
    """Twice, the offsets of groups survive and the last records do not."""
    _start(site)
    commit(site, "behind", 1)
    end = len(site.acknowledged)
    for cut in range(2):
        write_back(site)
        site.do(site.client.send_many(TOPIC, [b"lost"] * 5, partition=0))
        for group in ("eager", f"late-{cut}"):
            commit(site, group, end + site.random.randint(1, 5))
        cut_power(site, loses=TOPIC)
        _watch_offset(site, "eager", end)
        site.until_healthy()
        site.do(site.client.send_many(TOPIC, [b"new"] * 10, partition=0))
        expect(site, "a group skips new records", committed(site, f"late-{cut}"), end)
        if not _corrections(site):
            site.cluster.fail("health does not say what was corrected")
        end += 10
    commit(site, "on purpose", 1_000)
    leader = site.partition.leader
    site.switch_off(leader)
    site.wait(0.5)
    site.switch_on(leader)
    site.until_healthy()
    for group, offset in {"behind": 1, "on purpose": 1_000}.items():
        expect(site, "a valid offset was changed", committed(site, group), offset)


def _watch_offset(site: DisasterSite, group: str, end: int) -> None:
    """Clients ask all the time while the cluster returns, and never get the old offset."""
    loop, client, _ = site.cluster.client("eager")

    async def ask(delay: float) -> None:
        await asyncio.sleep(delay)
        found = await client.admin.group_offsets(group, [PLACE], missing_ok=True)
        expect(site, "a group skips new records", found[PLACE].offset, end)

    async def ask_often() -> None:
        await asyncio.gather(*(ask(number / 20) for number in range(60)))

    for machine in site.nodes.values():
        machine.disk.slow = 0.02  # corrections take a while
    site.cluster.complete(loop, ask_often(), 60.0)
    for machine in site.nodes.values():
        machine.disk.slow = 0.0


def queue_is_beyond_the_end(site: DisasterSite) -> None:
    """The jobs were done, and are lost. New jobs take their offsets before a worker returns."""

    async def work() -> list[bytes | None]:
        done = []
        async with site.client.queue(TOPIC, group="workers") as queue:
            with suppress(TimeoutError):
                async with asyncio.timeout(12.0):
                    async for job in queue:
                        done.append(job.value)
        return done

    _start(site)
    settings = {"share.auto.offset.reset": "earliest"}
    site.do(site.client.admin.alter_config(ConfigResourceType.GROUP, "workers", settings))
    write_back(site)
    site.write()
    expect(site, "a queue skips jobs", site.do(work()), site.acknowledged)
    cut_power(site, loses=TOPIC)
    site.until_healthy()
    new = [b"new %d" % number for number in range(10)]
    site.do(site.client.send_many(TOPIC, new, partition=0))
    expect(site, "a queue skips new jobs", site.do(work()), new)


def coordinator_forgets_transaction(site: DisasterSite, *, is_back_at_once: bool) -> None:
    """Half of a transaction is in the topic, and its coordinator has lost its note of that.

    If the producer is back at once, a replica of the topic has kept its power. No unclean election
    then points to the orphan, and only the producer's next transaction does.
    """
    _start(site)
    teller = Teller(site, "bank", 600.0)
    spared = None
    if is_back_at_once:
        partitions = site.cluster.image().topics_by_name[_TRANSACTIONS].partitions
        replicas = partitions[partition_for("bank", len(partitions))].replicas
        spared = min(site.nodes.keys() - replicas)
    write_back(site)
    teller.write(b"half", commits=False)
    teller.die()
    cut_power(site, loses=_TRANSACTIONS, spared=spared)
    site.until_healthy()
    if is_back_at_once:
        Teller(site, "bank", 600.0).write(b"whole", commits=True)
        site.acknowledged.append(b"whole")
    site.write()
    site.wait(5.0)
    expect(site, "a forgotten transaction is not aborted", read(site), site.acknowledged)
    expect(site, "health does not say what was corrected", _corrections(site), 1)


def delay_orphan_checks(site: DisasterSite) -> None:
    """Let the producer win its race with the brokers' background check, which begins late."""
    waiting = dict(site.nodes)
    while waiting:
        site.cluster.advance(0.001)
        for n, machine in list(waiting.items()):
            if machine.loop and machine.node and machine.node.broker:
                _delay(machine.node.broker.coordinators.orphans.task)
                del waiting[n]


def _delay(task: RetriedCheck) -> None:
    check = task._check

    async def late() -> bool:
        await asyncio.sleep(3.0)
        return await check()

    task._check = late


def markers_are_lost(site: DisasterSite, *, version: int) -> None:
    """The topic keeps the records of three transactions, and loses their commits and successors."""
    _start(site)
    site.do(site.client.admin.update_feature("transaction.version", version, downgrade=version < 2))
    site.wait(0.5)
    idle, busy, unlucky = (Teller(site, name, 600.0) for name in ("idle", "busy", "unlucky"))
    for teller, value in ((idle, b"paid"), (busy, b"paid too"), (unlucky, b"aborted")):
        teller.write(value, commits=False)
    site.wait(0.1)
    write_back(site)
    unlucky.abort()
    unlucky.write(b"lost", commits=True)
    idle.commit()
    busy.commit()
    busy.write(b"lost", commits=False)
    site.wait(0.5)
    busy.die()
    cut_power(site, loses=TOPIC)
    delay_orphan_checks(site)
    site.until_healthy()
    if version < 2:  # The next transaction has the orphan's epoch.
        idle.write(b"aborted", commits=False)
        idle.abort()
    Teller(site, "busy", 600.0).write(b"new", commits=True)
    site.wait(15.0)
    wanted = [*site.acknowledged, b"paid", b"paid too", b"new"]
    expect(site, "a transaction has changed its outcome", read(site), wanted)


def sole_replica_returns_late(site: DisasterSite) -> None:
    """The coordinator is back while the dead broker is still listed as leader, and long after."""
    site.start({0: [1]})
    commit(site, "billing", 0)
    partitions = site.cluster.image().topics_by_name["__consumer_offsets"].partitions
    late = min(site.nodes.keys() - partitions[partition_for("billing", len(partitions))].replicas)
    site.do(site.client.admin.create_topic("sole", assignment={0: [late]}, config=CACHING))
    place = TopicPartition("sole", 0)
    site.do(site.client.send("sole", b"kept"))
    write_back(site)
    site.do(site.client.send("sole", b"lost"))
    site.do(site.client.admin.alter_group_offsets("billing", {place: 2}))
    cut_power(site, loses="sole", late=late)
    loop, client, _ = site.cluster.client("billing")
    asking = loop.start(
        client.admin.group_offsets("billing", [place], missing_ok=True, timeout=120.0)
    )
    site.wait(40.0)
    site.switch_on(late)
    site.until("the response", asking.done)
    expect(site, "a group skips new records", asking.result()[place].offset, 1)


def only_the_topic_is_synced(site: DisasterSite) -> None:
    """If the topic alone is synced, an open transaction survives and is committed."""
    _start(site)
    teller = Teller(site, "bank", 600.0)
    synced = {"write.caching": "false"}
    site.do(site.client.admin.alter_config(ConfigResourceType.TOPIC, TOPIC, synced))
    site.wait(0.5)
    write_back(site)
    teller.write(b"earlier", commits=True)
    teller.write(b"open", commits=False)
    cut_power(site, loses=_TRANSACTIONS)
    site.until_healthy()
    site.wait(3.0)
    expect(site, "a synced transaction was aborted", _corrections(site), 0)
    teller.commit()
    expect(site, "a synced transaction is lost", read(site)[-2:], [b"earlier", b"open"])
