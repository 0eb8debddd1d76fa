"""A transaction keeps its outcome without its marker, with or without an epoch of its own."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from dev.simulation.cluster.disaster_site import TOPIC, DisasterSite
from dev.simulation.cluster.power_cuts import cut_power, delay_orphan_checks, write_back
from dev.simulation.cluster.site_clients import CACHING, Teller, read, start_with
from pegel.admin.admin import Admin
from pegel.admin.types import ConfigResourceType
from pegel.errors import BrokerError
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.list_transactions import ListTransactionsRequest
from pegel_broker.coordinator.lost_ends import transactions as orphans
from pegel_tools.health.collecting.hanging import abort_all_hanging

TRANSACTIONS = "__transaction_state"


@pytest.fixture(params=[1, pytest.param(2, marks=pytest.mark.ci)])
def site(request: pytest.FixtureRequest) -> Iterator[DisasterSite]:
    made = DisasterSite(seed=1, nodes=1)
    settings = {
        "transaction.state.log.segment.bytes": "1000000",
        "transaction.state.log.num.partitions": "1",
        "log.cleaner.backoff.ms": "100",
    }
    start_with(made, CACHING | settings)
    made.do(
        made.client.admin.update_feature(
            "transaction.version", request.param, downgrade=request.param < 2
        )
    )
    made.wait(0.5)
    yield made
    assert not made.cluster.problems()
    made.cluster.close()


def _transact(site: DisasterSite, teller: Teller, value: bytes, *, commits: bool) -> None:
    """The disk has the record, but not a commit marker."""
    teller.write(value, commits=False)
    site.wait(0.1)
    write_back(site)
    if commits:
        teller.commit()
        site.acknowledged.append(value)
    else:
        teller.abort()
    site.wait(0.1)


def _check_after_power_cut(site: DisasterSite, loses: str, corrections: int = 1) -> None:
    cut_power(site, loses=loses)
    site.until_healthy()
    site.write()
    site.wait(2.0)
    assert read(site) == site.acknowledged
    assert site.reports()[0].correction_count == corrections


@pytest.mark.parametrize("commits", [True, pytest.param(False, marks=pytest.mark.ci)])
@pytest.mark.parametrize(
    ("ahead_ms", "earlier"), [(2_000, 0), pytest.param(-2_000, 2, marks=pytest.mark.ci)]
)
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
    _check_after_power_cut(site, TOPIC, corrections=int(commits))


def _compact_decisions(site: DisasterSite) -> None:
    eager = {"segment.ms": 100, "min.cleanable.dirty.ratio": 0}
    site.do(site.client.admin.alter_config(ConfigResourceType.TOPIC, TRANSACTIONS, eager))
    site.wait(0.5)
    Teller(site, "other", 600.0)
    site.wait(2.0)
    lazy = {"segment.ms": 1_000_000}
    site.do(site.client.admin.alter_config(ConfigResourceType.TOPIC, TRANSACTIONS, lazy))
    site.wait(0.5)


@pytest.mark.parametrize("commits", [True, pytest.param(False, marks=pytest.mark.ci)])
def test_an_outcome_survives_compaction(site: DisasterSite, commits: bool) -> None:
    teller = Teller(site, "bank", 600.0)
    _transact(site, teller, b"earlier", commits=not commits)
    _transact(site, teller, b"unmarked", commits=commits)
    for _ in range(3):
        teller.write(b"lost", commits=True)
    _compact_decisions(site)
    _check_after_power_cut(site, TOPIC, corrections=int(commits))


@pytest.mark.parametrize("is_compacted", [True, pytest.param(False, marks=pytest.mark.ci)])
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


def test_a_commit_survives_a_later_abort_and_commit(site: DisasterSite) -> None:
    teller = Teller(site, "bank", 600.0)
    _transact(site, teller, b"paid", commits=True)
    teller.write(b"aborted", commits=False)
    teller.abort()
    teller.write(b"lost", commits=True)
    site.wait(0.1)
    _check_after_power_cut(site, TOPIC, corrections=0)


def test_a_step_of_the_brokers_clock_does_not_change_the_outcome(site: DisasterSite) -> None:
    teller = Teller(site, "bank", 600.0)
    _transact(site, teller, b"earlier", commits=False)
    site.nodes[1].clock.wall_offset_ms -= 20_000
    _transact(site, teller, b"unmarked", commits=True)
    _check_after_power_cut(site, TOPIC)


@pytest.mark.parametrize("begins_before", [True, pytest.param(False, marks=pytest.mark.ci)])
def test_the_next_transaction_does_not_take_a_commit_with_it(
    site: DisasterSite, begins_before: bool
) -> None:
    teller = Teller(site, "bank", 600.0)
    _transact(site, teller, b"unmarked", commits=True)
    if begins_before:
        teller.write(b"lost", commits=False)
    cut_power(site, loses=TOPIC)
    delay_orphan_checks(site)
    if not begins_before:
        teller.write(b"aborted", commits=False)
    teller.abort()
    site.wait(4.0)
    assert read(site) == site.acknowledged


def test_a_commit_survives_the_loss_of_its_second_marker(site: DisasterSite) -> None:
    teller = Teller(site, "bank", 600.0)
    _transact(site, teller, b"unmarked", commits=True)
    cut_power(site, loses=TOPIC)
    site.until_healthy()
    teller.write(b"lost", commits=True)
    site.wait(0.1)
    _check_after_power_cut(site, TOPIC)


def test_a_receipt_does_not_cover_new_records_at_lost_offsets(site: DisasterSite) -> None:
    teller = Teller(site, "bank", 600.0)
    write_back(site)
    for _ in range(3):
        teller.write(b"lost", commits=True)
    site.wait(0.1)
    teller.die()
    cut_power(site, loses=TOPIC)
    site.until_healthy()
    teller = Teller(site, "bank", 600.0)
    write_back(site)
    teller.write(b"half", commits=False)
    _check_after_power_cut(site, TRANSACTIONS)


@pytest.mark.parametrize(
    ("error", "is_older"),
    [
        (ErrorCode.NOT_COORDINATOR, False),
        (ErrorCode.NOT_COORDINATOR, True),
        (ErrorCode.COORDINATOR_LOAD_IN_PROGRESS, False),
    ],
)
def test_an_operator_cannot_abort_a_commit_while_its_coordinator_is_away(
    site, monkeypatch, error, is_older
):
    _transact(site, Teller(site, "bank", 600.0), b"paid", commits=True)
    cut_power(site, loses=TOPIC)
    delay_orphan_checks(site)
    site.wait(1.0)
    admin = site.client.admin
    found = site.do(admin.held_back([(TOPIC, 0)]))

    async def trusted(*_, **__):
        return found

    async def abort():
        with pytest.raises(BrokerError) as caught:
            await admin.abort_hanging(found[TOPIC, 0])
        return caught.value.code

    def untagged(producer_id_filters, **_):
        return ListTransactionsRequest(producer_id_filters=producer_id_filters)

    aborted, unknown = site.do(abort_all_hanging(admin, [TOPIC], 5.0))
    assert (aborted, list(unknown)) == ([], [(TOPIC, 0)])
    with monkeypatch.context() as patch:
        if is_older:
            patch.setattr(orphans, "ListTransactionsRequest", untagged)
        patch.setattr(Admin, "held_back", trusted)  # Kafka's own tool does not look again.
        patch.setattr(site.nodes[1].node.broker.coordinators.transactions, "check", lambda _: error)
        site.wait(4.0)
        assert site.do(abort()) == ErrorCode.REQUEST_TIMED_OUT
    site.wait(4.0)
    assert read(site) == site.acknowledged


def test_an_operator_aborts_what_no_coordinator_knows(site: DisasterSite) -> None:
    _transact(site, Teller(site, "bank", 600.0), b"paid", commits=True)
    write_back(site)
    Teller(site, "forgotten", 600.0).write(b"half", commits=False)
    cut_power(site, loses=TRANSACTIONS)
    site.until_healthy()
    site.write()
    site.wait(2.0)
    (held,) = site.do(site.client.admin.held_back([(TOPIC, 0)])).values()
    assert site.do(site.client.admin.abort_hanging(held))
    assert read(site) == site.acknowledged
