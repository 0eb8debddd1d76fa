"""A history in which one data directory after the other lacks records; see ``disasters``.

In each round, one node may fall behind, and a second one suffers a fault. These two start first,
while the node that has everything stays away. Records are deleted in between. No acknowledged
record may be lost or set aside, and no deleted one may return.
"""

from __future__ import annotations

from dev.simulation.cluster.disaster_site import TOPIC, DisasterSite
from dev.simulation.cluster.site_clients import CACHING, PLACE, expect, read, start_with
from pegel.admin.types import ConfigResourceType

ROUNDS = 2
FAULTS = ("copy of a stopped node", "copy of a running node", "dropped volume", "failed sync")


def directories_lack_records(site: DisasterSite) -> None:
    start_with(site, CACHING if site.random.random() < 0.3 else {})
    minimum = {"min.insync.replicas": 2}
    site.do(site.client.admin.alter_config(ConfigResourceType.TOPIC, TOPIC, minimum))
    site.cluster.disks_replaced = True
    start = 0
    for fault in site.random.sample(FAULTS, ROUNDS):
        site.cluster.note(f"FAULT {fault}")
        start = _round(site, fault, start)
        expect(site, f"after a {fault}", read(site), site.acknowledged[start:])
        if any(node.set_aside for node in site.reports()):
            site.cluster.fail(f"a {fault} has overruled an intact replica")


def _round(site: DisasterSite, fault: str, start: int) -> int:
    """Play one round, and return the offset below which records are deleted by then."""
    random = site.random
    victim, behind, intact = random.sample(sorted(site.nodes), 3)
    machine = site.nodes[victim]
    if fault == "copy of a stopped node":
        _stop(site, victim)
        copy = machine.copy_disk()
        site.switch_on(victim)
        _until_restored(site)
    else:
        copy = machine.copy_disk()
    if random.random() < 0.8:
        site.switch_off(behind)
        site.until("leaving the ISR", lambda: behind not in site.partition.isr)
    if fault == "failed sync":
        machine.disk.failing = True
        site.cluster.scheduler.after(0.3, lambda _: setattr(machine.disk, "failing", False))
    site.write()
    if random.random() < 0.6:
        start = random.randint(start, len(site.acknowledged))
        site.do(site.client.admin.delete_records({PLACE: start}))
    if random.random() < 0.5:
        site.write()

    site.switch_off(victim, behind)
    if random.random() < 0.5:
        _stop(site, intact)
    site.switch_off(intact)
    machine.disk.failing = False
    if fault == "dropped volume":
        machine.disk.drop_volume()
    elif fault == "failed sync":
        machine.power_off()
    else:
        machine.restore_disk(copy)
    site.switch_on(victim, behind)
    site.wait(random.choice((0.0, 4.0, 14.0)))
    site.switch_on(intact)
    _until_restored(site)
    return start


def _stop(site: DisasterSite, node: int) -> None:
    site.nodes[node].down = 1
    site.nodes[node].stop()
    site.until("a clean stop", lambda: site.nodes[node].loop is None)


def _until_restored(site: DisasterSite) -> None:
    site.until_healthy()
    site.wait(1.0)  # A copied controller gets its vote back.
