"""A transaction keeps its outcome without its marker, also if it has no epoch of its own."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from dev.simulation.cluster.disaster_site import TOPIC, DisasterSite
from dev.simulation.cluster.power_cuts import cut_power, write_back
from dev.simulation.cluster.site_clients import Teller, read, start_with
from pegel.admin.types import ConfigResourceType

TRANSACTIONS = "__transaction_state"


@pytest.fixture
def site() -> Iterator[DisasterSite]:
    made = DisasterSite(seed=1, nodes=1)
    settings = {
        "transaction.state.log.segment.bytes": "1000000",
        "transaction.state.log.num.partitions": "1",
        "log.cleaner.backoff.ms": "100",
    }
    start_with(made, settings)
    made.do(made.client.admin.update_feature("transaction.version", 1, downgrade=True))
    made.wait(0.5)
    yield made
    assert not made.cluster.problems()
    made.cluster.close()


def _transact(site: DisasterSite, teller: Teller, value: bytes, *, commits: bool) -> None:
    """The disk has the record, but not its marker."""
    teller.write(value, commits=False)
    site.wait(0.1)
    write_back(site)
    if commits:
        teller.commit()
        site.acknowledged.append(value)
    else:
        teller.abort()
    site.wait(0.1)


def _check_after_power_cut(site: DisasterSite, loses: str) -> None:
    cut_power(site, loses=loses)
    site.until_healthy()
    site.write()
    site.wait(2.0)
    assert read(site) == site.acknowledged
    assert site.reports()[0].correction_count == 1


@pytest.mark.parametrize("commits", [True, False])
@pytest.mark.parametrize(("ahead_ms", "earlier"), [(2_000, 0), (2_000, 2), (-2_000, 2)])
def test_the_producers_clock_does_not_change_the_outcome(
    site: DisasterSite, ahead_ms: int, earlier: int, commits: bool
) -> None:
    teller = Teller(site, "bank", 600.0)
    site.cluster.clients["bank"].clock.wall_offset_ms = (
        site.nodes[1].clock.wall_offset_ms + ahead_ms
    )
    for _ in range(earlier):
        _transact(site, teller, b"earlier", commits=not commits)
    _transact(site, teller, b"unmarked", commits=commits)
    if not commits:
        site.wait(2.5)
        teller.write(b"lost", commits=True)
        site.wait(0.1)
    _check_after_power_cut(site, TOPIC)


def _compact_decisions(site: DisasterSite) -> None:
    eager = {"segment.ms": 100, "min.cleanable.dirty.ratio": 0}
    site.do(site.client.admin.alter_config(ConfigResourceType.TOPIC, TRANSACTIONS, eager))
    site.wait(0.5)
    Teller(site, "other", 600.0)
    site.wait(2.0)
    lazy = {"segment.ms": 1_000_000}
    site.do(site.client.admin.alter_config(ConfigResourceType.TOPIC, TRANSACTIONS, lazy))
    site.wait(0.5)


@pytest.mark.parametrize("commits", [True, False])
def test_the_last_outcome_survives_compaction(site: DisasterSite, commits: bool) -> None:
    teller = Teller(site, "bank", 600.0)
    _transact(site, teller, b"earlier", commits=not commits)
    _transact(site, teller, b"unmarked", commits=commits)
    _compact_decisions(site)
    _check_after_power_cut(site, TOPIC)


@pytest.mark.parametrize("is_compacted", [True, False])
def test_a_forgotten_transaction_does_not_take_the_previous_outcome(
    site: DisasterSite, is_compacted: bool
) -> None:
    teller = Teller(site, "bank", 600.0)
    _transact(site, teller, b"earlier", commits=True)
    if is_compacted:
        _compact_decisions(site)
    write_back(site)
    teller.write(b"half", commits=False)
    _check_after_power_cut(site, TRANSACTIONS)
