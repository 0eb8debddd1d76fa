"""Histories in which retention runs while clocks are wrong by years; see ``disasters``."""

from __future__ import annotations

from dataclasses import replace

from dev.simulation.cluster.disaster_site import TOPIC, DisasterSite
from dev.simulation.cluster.site_clients import Teller, commit, committed, expect, read, start_with
from pegel.admin.types import ConfigResourceType

YEAR_MS = 365 * 86_400_000
TABLE = "table"
DOUBT = 15.0  # seconds
_SETTINGS = {
    "log.retention.check.interval.ms": "300",
    "offsets.retention.check.interval.ms": "300",
    "transaction.remove.expired.transaction.cleanup.interval.ms": "300",
    "log.cleaner.backoff.ms": "300",
    "offsets.topic.num.partitions": "1",
    "transaction.state.log.num.partitions": "1",
}


def _years_ms(site: DisasterSite) -> int:
    return site.random.randint(YEAR_MS, 30 * YEAR_MS)


def _restart(site: DisasterSite, n: int) -> None:
    site.switch_off(n)
    site.wait(0.3)
    site.switch_on(n)
    site.wait(0.3)
    site.until_healthy()


def _compact(site: DisasterSite) -> None:
    """Give the cleaner a reason and the time for another pass over the table."""
    for _ in range(3):
        site.do(site.client.send(TABLE, bytes(100), key=b"filler"))
    site.wait(0.8)


def _check_replicas(site: DisasterSite) -> None:
    for n, replica in site.cluster.replica():
        if replica.log.topic == TOPIC:
            expect(
                site,
                f"young records have expired: node {n} starts at",
                replica.log.log_start_offset,
                0,
            )
            if not len(replica.log.producers):
                site.cluster.fail(f"a young producer has expired: on node {n}")


def one_clock_is_wrong(site: DisasterSite, *, sign: int) -> None:
    """Each node in turn has a wrong clock, whatever it leads. Nothing young expires."""
    start_with(site, _SETTINGS | {"clock.doubt.ms": "0"})  # the majority alone has to be enough
    config = {"cleanup.policy": "compact", "segment.bytes": 250, "min.cleanable.dirty.ratio": 0}
    site.do(site.client.create_topic(TABLE, partitions=1, replication=3, config=config))
    site.do(site.client.send(TABLE, None, key=b"first"))
    _compact(site)
    commit(site, "idle", 1)
    Teller(site, "idle", 5.0).die()
    for n in site.random.sample(sorted(site.nodes), len(site.nodes)):
        site.nodes[n].clock.wall_offset_ms = sign * _years_ms(site)
        commit(site, f"group-{n}", 1)
        site.do(site.client.send(TABLE, None, key=b"%d" % n))
        site.write()
        _compact(site)
        site.nodes[n].clock.wall_offset_ms = 0
        _compact(site)
    n = site.random.choice(sorted(site.nodes))
    site.nodes[n].clock.wall_offset_ms = sign * _years_ms(site)
    _restart(site, n)
    _compact(site)
    _check_replicas(site)
    for group in ("idle", *(f"group-{n}" for n in site.nodes)):
        expect(site, "a young offset has expired", committed(site, group), 1)
    expect(site, "a young tombstone has expired", read(site, TABLE).count(None), 4)
    listed = site.do(site.client.admin.list_transactions())
    expect(site, "a young transactional id has expired", len(listed), 1)
    _check_that_retention_works(site)


def _check_that_retention_works(site: DisasterSite) -> None:
    site.do(site.client.admin.alter_config(ConfigResourceType.TOPIC, TOPIC, {"retention.ms": 500}))
    _until_empty(site)


def _until_empty(site: DisasterSite) -> None:
    site.until(
        "retention",
        lambda: not any(r.log.size_bytes for _, r in site.cluster.replica() if r.key[0] == TOPIC),
    )


def clocks_are_split(site: DisasterSite, *, sign: int) -> None:
    """One broker is down, and the leader starts with a wrong clock. Neither clock can win."""
    start_with(site, _SETTINGS | {"clock.doubt.ms": "1000"})
    commit(site, "idle", 1)
    wrong, _, down = site.partition.replicas
    config = {"retention.bytes": 250, "segment.bytes": 250}
    site.do(
        site.client.admin.create_topic(
            TABLE, assignment={0: site.partition.replicas}, config=config
        )
    )
    site.switch_off(down)
    site.wait(12.0)
    site.switch_off(wrong)
    site.nodes[wrong].clock.wall_offset_ms = sign * _years_ms(site)
    site.wait(1.0)
    site.switch_on(wrong)
    site.wait(3.0)
    site.until("the leader's return", lambda: site.partition.leader == wrong)
    commit(site, "busy", 1)
    _compact(site)
    site.wait(3.0)
    _check_replicas(site)
    expect(site, "retention by size waits for the clocks", len(read(site, TABLE)), 2)
    if not any(node.expiry_held_back_ms for node in site.reports()):
        site.cluster.fail("health does not say that deletions wait")
    site.switch_on(down)
    site.until_healthy()
    site.wait(3.0)
    _check_replicas(site)
    for group in ("idle", "busy"):
        expect(site, "a young offset has expired", committed(site, group), 1)
    _check_that_retention_works(site)


def all_clocks_jump(site: DisasterSite, *, while_off: bool) -> None:
    """Nobody knows better. Deletions wait and health says so, but only for a limited time."""
    start_with(site, _SETTINGS | {"clock.doubt.ms": str(int(DOUBT * 1000))})
    commit(site, "idle", 1)
    jump_ms = _years_ms(site)
    for n, machine in site.nodes.items():
        machine.clock.wall_offset_ms = jump_ms
        if while_off:
            _restart(site, n)
    site.wait(2.0)
    _check_replicas(site)
    expect(site, "a young offset has expired", committed(site, "idle"), 1)
    if not all(node.expiry_held_back_ms > jump_ms / 2 for node in site.reports()):
        site.cluster.fail("health does not say that deletions wait")
    _until_empty(site)
    site.until(
        "the end of the doubt", lambda: not any(n.expiry_held_back_ms for n in site.reports())
    )


def follower_would_keep_less(site: DisasterSite) -> None:
    """By a follower's own settings, all records are too old."""
    start_with(site, _SETTINGS)
    n = site.partition.replicas[-1]
    config = site.nodes[n].config
    site.nodes[n].config = replace(config, settings={**config.settings, "log.retention.ms": "1"})
    _restart(site, n)
    site.wait(1.0)
    _check_replicas(site)
    _check_that_retention_works(site)


def transaction_begins_in_the_future(site: DisasterSite) -> None:
    """The next coordinator aborts the transaction after one timeout at the latest."""
    start_with(site, _SETTINGS)
    teller = Teller(site, "till", 4.0)
    n = site.cluster.image().topics_by_name["__transaction_state"].partitions[0].leader
    site.nodes[n].clock.wall_offset_ms = _years_ms(site)
    teller.write(b"never committed", commits=False)
    teller.die()
    site.nodes[n].clock.wall_offset_ms = 0
    _restart(site, n)
    site.write()
    site.wait(8.0)
    expect(site, "a transaction hides records", read(site), site.acknowledged)
