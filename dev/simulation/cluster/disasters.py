"""Histories that the faults of a seed must not produce, because its invariants forbid them.

Those invariants assume one process for each node id, one metadata log, and that committed metadata
stays. Here, disks are lost with the only copy of some metadata, and machines are cloned. So some
seeds also run one of these histories, on a small cluster of its own (``disaster_site``).
``wrong_clocks`` and ``power_cuts`` have further histories, in which records expire or are lost.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from functools import partial

from dev.simulation.cluster import (
    dead_host,
    journal_faults,
    power_cuts,
    synced_writes,
    wrong_clocks,
)
from dev.simulation.cluster.cluster import CLIENT_PORT, CONTROLLER_PORT
from dev.simulation.cluster.disaster_site import TOPIC, DisasterSite, is_ready
from dev.simulation.cluster.lifecycle import run_scenario
from dev.simulation.cluster.lost_directories import directories_lack_records
from dev.simulation.cluster.site_faults import give_votes_back, recover_quorum
from pegel import TopicPartition
from pegel.runtime import Network

# Of so many seeds in a row, one runs each disaster.
PERIOD = 50
LOST_DIRECTORIES = "lost-directories"
# Seconds within which a node is called after the network is repaired.
CALLED_WITHIN = 3.0
PROBE_INTERVAL = 0.15


def _founder_loses_its_disk(site: DisasterSite, *, still_votes: bool) -> None:
    """One controller has grown to three, but the settings of the first name only itself."""
    site.configure_founder(others_vote=True)
    if site.random.random() < 0.5:  # the first leader chooses one
        for machine in site.nodes.values():
            machine.config = replace(machine.config, cluster_id="")
    site.start({0: [1, 2, 3]})
    if not still_votes:
        site.do(site.client.admin.remove_controller(1))
        site.cluster.controllers = (2, 3)
    site.switch_off(1)
    site.nodes[1].replace_disk()
    site.wait(0.1 + 3.0 * site.random.random())
    site.switch_on(1)
    site.wait(2.0, site.check_one_cluster)
    site.until_healthy()
    site.write()
    site.check_records()


def _only_controller_loses_its_disk(site: DisasterSite, *, is_called: bool) -> None:
    """As in a Compose file with ZooKeeper. Later, the operator finds a copy of the disk."""
    site.configure_founder(others_vote=False)
    site.start({0: [1, 2, 3]})
    controller = site.nodes[1]
    site.switch_off(1, *(() if is_called else (2, 3)))
    copy = controller.copy_disk()
    controller.replace_disk()
    site.wait(0.1 + 2.0 * site.random.random())
    site.switch_on(1)
    if not is_called:
        site.until("forming a cluster", partial(is_ready, controller))
        site.switch_on(2, 3)
        site.wait(CALLED_WITHIN)
        site.switch_off(2, 3)  # from now on, the node has to remember
    site.wait(2.0, site.check_one_cluster)
    controller.restore_disk(copy)
    controller.start_if_wanted()
    if not is_called:
        site.switch_on(2, 3)
    site.until_healthy()
    site.check_records()


def _only_controller_is_restored(site: DisasterSite) -> None:
    """From a copy whose metadata still has broker 2 in the ISR. It leads without some records."""
    site.configure_founder(others_vote=False)
    site.start({0: [2, 3, 4]})
    # Broker 2 has to accept writes by itself.
    site.do(site.client.admin.alter_config("topic", TOPIC, {"min.insync.replicas": 1}))
    controller = site.nodes[1]
    copy = controller.copy_disk()
    site.switch_off(2)
    site.until("leaving the ISR", lambda: 2 not in site.partition.isr)
    site.write()
    site.wait(0.5)
    site.switch_off(1, 3, 4)
    controller.restore_disk(copy)
    recover_quorum(controller)
    site.switch_on(1, 2)
    site.wait(4.0)
    site.until("an election", lambda: site.partition.leader == 2)
    site.write()
    site.switch_on(3, 4)
    site.wait(2.0)
    site.until_healthy()
    site.wait(1.0)
    site.check_records()


def _survivor_lacks_metadata(site: DisasterSite, *, is_moved: bool, stays_up: bool) -> None:
    """Broker 4 gets records while controller 3 is off; then controllers 1 and 2 are lost.

    ``is_moved``: broker 4 only gets its replica then. Otherwise, the recovered metadata has broker
    3 in the ISR, which leads without those records.
    """
    site.start({0: [1, 2, 3] if is_moved else [1, 3, 4]})
    site.switch_off(3)
    if is_moved:
        site.do(site.client.admin.alter_reassignments({TopicPartition(TOPIC, 0): [1, 2, 4]}))
    site.until("leaving the ISR", lambda: 3 not in site.partition.isr and 4 in site.partition.isr)
    site.write()
    site.wait(0.5)
    site.switch_off(1, 2, *(() if stays_up else (4,)))
    for n in (1, 2):
        site.nodes[n].replace_disk()
    recover_quorum(site.nodes[3])
    if stays_up:  # the recovered log becomes longer than the lost one before the broker sees it
        site.nodes[4].pause()
    site.switch_on(3, 1, 2)
    site.do(give_votes_back(site.cluster, site.client))
    site.until("an election", lambda: site.partition.unclean_epochs)
    site.write()
    if stays_up:
        site.nodes[4].resume()
    else:
        site.switch_on(4)
    site.wait(2.0)
    site.until_healthy()
    site.wait(1.0)
    site.check_one_history()
    site.check_records()


def _recovered_log_moves_on(site: DisasterSite, *, is_past_its_end: bool) -> None:
    """As above, but the new leader has deleted its oldest records when broker 4 returns.

    So the leader can no longer tell where the two logs diverge.
    """
    site.start({0: [1, 3, 4]})
    site.switch_off(3)
    site.until("leaving the ISR", lambda: 3 not in site.partition.isr)
    shared = len(site.acknowledged)
    site.write()
    unshared = len(site.acknowledged) - shared
    site.write()
    site.wait(0.5)
    site.switch_off(1, 2, 4)
    for n in (1, 2):
        site.nodes[n].replace_disk()
    recover_quorum(site.nodes[3])
    site.switch_on(3, 1, 2)
    site.do(give_votes_back(site.cluster, site.client))
    site.until("an election", lambda: site.partition.leader == 3 and 4 not in site.partition.isr)
    del site.acknowledged[:shared]  # these are deleted on request
    site.do(site.client.send_many(TOPIC, [b"consumed"] * 20, partition=0))
    start = shared + (20 if is_past_its_end else unshared)
    site.do(site.client.admin.delete_records({TopicPartition(TOPIC, 0): start}))
    site.switch_on(4)
    site.wait(2.0)
    site.until_healthy()
    site.wait(1.0)
    site.check_records()


async def _probe(network: Network, host: str, seconds: float) -> None:
    """Connect a few times a second, like the health checks of load balancers."""
    for _ in range(round(seconds / PROBE_INTERVAL)):
        with suppress(OSError):
            transport, _ = await network.connect(asyncio.Protocol, host, CLIENT_PORT)
            asyncio.get_running_loop().call_later(PROBE_INTERVAL, transport.close)
        await asyncio.sleep(PROBE_INTERVAL)


def _machine_is_cloned(site: DisasterSite, *, boots_first: bool, is_probed: bool = False) -> None:
    """The clone listens at another address. ``boots_first``: while the original is down."""
    cluster, original = site.cluster, site.nodes[3]
    site.start({0: [3, 1, 2]})
    config = replace(
        original.config,
        listen=("clone", CLIENT_PORT),
        advertise=original.config.listen,
        controller_listen=("clone", CONTROLLER_PORT),
    )
    clone = cluster.new_node(config, "clone")
    cluster.clients[clone.name] = clone
    clone.restore_disk(original.copy_disk())

    def check_clone_is_out() -> None:
        if is_ready(clone):
            cluster.fail("a clone that nobody can reach is the broker")

    if boots_first:
        site.switch_off(3)
        clone.start()
        site.until("the clone's start", partial(is_ready, clone))
    else:
        clone.start()
        if is_probed:
            loop, _, _ = cluster.client("balancer")
            loop.start(_probe(cluster.network.for_process(loop, "balancer"), clone.name, 10.0))
        site.wait(4.0)
        if (node := clone.node) and node.controller and not node.controller.is_second_process:
            cluster.fail("a clone takes itself for the original")
        site.switch_off(3)
        site.wait(3.0 + site.random.random(), check_clone_is_out)
    site.switch_on(3)
    site.until("the original's return", partial(is_ready, original))
    site.until_healthy()
    site.write()
    site.wait(4.0, check_clone_is_out)
    reported = {node.node_id: node.second_process for node in site.reports()}
    if reported.get(3) != cluster.network.names.address_of(clone.name):
        cluster.fail("health does not name a second process")
    site.check_records()


# By name: the number of nodes, and what happens to them.
DISASTERS: dict[str, tuple[int, Callable[[DisasterSite], None]]] = {
    "founder": (3, partial(_founder_loses_its_disk, still_votes=True)),
    "former-founder": (3, partial(_founder_loses_its_disk, still_votes=False)),
    "only-controller": (3, partial(_only_controller_loses_its_disk, is_called=True)),
    "only-controller-first": (3, partial(_only_controller_loses_its_disk, is_called=False)),
    "lost-move": (4, partial(_survivor_lacks_metadata, is_moved=True, stays_up=False)),
    "lost-isr": (4, partial(_survivor_lacks_metadata, is_moved=False, stays_up=False)),
    "lost-history": (4, partial(_survivor_lacks_metadata, is_moved=True, stays_up=True)),
    "clone": (3, partial(_machine_is_cloned, boots_first=False)),
    "clone-first": (3, partial(_machine_is_cloned, boots_first=True)),
    "lost-isr-trimmed": (4, partial(_recovered_log_moves_on, is_past_its_end=True)),
    "lost-isr-half-trimmed": (4, partial(_recovered_log_moves_on, is_past_its_end=False)),
    "clone-probed": (3, partial(_machine_is_cloned, boots_first=False, is_probed=True)),
    "restored-controller": (4, _only_controller_is_restored),
    "clock-ahead": (3, partial(wrong_clocks.one_clock_is_wrong, sign=1)),
    "clock-behind": (3, partial(wrong_clocks.one_clock_is_wrong, sign=-1)),
    "clocks-jump": (3, partial(wrong_clocks.all_clocks_jump, while_off=False)),
    "only-clock-jumps": (1, partial(wrong_clocks.all_clocks_jump, while_off=True)),
    "follower-retention": (3, wrong_clocks.follower_would_keep_less),
    "future-transaction": (3, wrong_clocks.transaction_begins_in_the_future),
    "power-groups": (3, power_cuts.group_is_beyond_the_end),
    "power-groups-alone": (1, power_cuts.group_is_beyond_the_end),
    "power-queue": (3, power_cuts.queue_is_beyond_the_end),
    "power-orphan": (3, partial(power_cuts.coordinator_forgets_transaction, is_back_at_once=False)),
    "power-repeat": (5, partial(power_cuts.coordinator_forgets_transaction, is_back_at_once=True)),
    "power-synced": (3, power_cuts.only_the_topic_is_synced),
    "power-markers": (3, partial(power_cuts.markers_are_lost, version=2)),
    "power-old-markers": (3, partial(power_cuts.markers_are_lost, version=1)),
    "power-late": (5, power_cuts.sole_replica_returns_late),
    "split-ahead": (3, partial(wrong_clocks.clocks_are_split, sign=1)),
    "split-behind": (3, partial(wrong_clocks.clocks_are_split, sign=-1)),
    "power-in-syncs": (3, synced_writes.power_fails_during_syncs),
    "power-dead-host": (3, dead_host.one_host_stays_dead),
    "journal-new-replica": (3, journal_faults.replica_is_made_again),
    "journal-damaged": (3, journal_faults.journals_are_damaged),
    "journal-other-release": (1, journal_faults.another_release_runs),
    LOST_DIRECTORIES: (3, directories_lack_records),
}


def disaster_of(seed: int) -> str | None:
    """The name of the disaster that this seed also runs, if any."""
    return dict(enumerate(DISASTERS)).get(seed % PERIOD)


def run_disaster(name: str, seed: int) -> list[str]:
    """Returns the violations."""
    nodes, happen = DISASTERS[name]
    site = DisasterSite(seed, nodes)
    found = run_scenario(site.cluster, partial(happen, site))
    return [f"{violation} (disaster {name})" for violation in found]
