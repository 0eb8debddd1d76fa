"""A mirror writes only where it owns the route, and only while what it knows is current."""

from __future__ import annotations

from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock, call

import pytest

import pegel
from pegel.batches import BatchProducer
from pegel.errors import AuthorizationError, GroupNotEmptyError
from pegel_addons.mirror.progress.ledger import Owner, as_batches, create_ledger, owner_record
from pegel_addons.mirror.routing.routes import MirrorError
from pegel_addons.mirror.running import mirror as module
from pegel_addons.mirror.running.mirror import Mirror, ReplacedError
from tests.addons.mirror.sites import ROUTE, Sites, with_sites


@pytest.fixture
def mirror() -> Mirror:
    """Has owned its route since the time 100."""
    mirror = Mirror(
        ROUTE,
        {"a": AsyncMock(), "b": AsyncMock()}.get,
        SimpleNamespace(monotonic=lambda: 0.0),
        "me",
    )
    mirror._owned_since_ms, mirror._sees_source = 100, True
    return mirror


@with_sites
async def test_a_mirror_of_the_wrong_cluster_creates_nothing_and_fences_nobody(
    sites: Sites,
) -> None:
    await sites.a.create_topic("t", partitions=1)
    await create_ledger(sites.b, ROUTE, [])
    rightful = BatchProducer(sites.b, ROUTE.transactional_id)
    await rightful.start()

    async def claim_route() -> None:
        record = owner_record(Owner("rightful", "another cluster", 1))
        await rightful.send(
            {pegel.TopicPartition(ROUTE.positions_topic, 0): as_batches([record], 1)}
        )
        await rightful.commit()

    async def assert_refused(destination: pegel.AsyncClient) -> None:
        before = {topic.name for topic in await destination.admin.list_topics()}
        mirror = sites.new_mirror()
        sites.on_connect = lambda site, client: mirror.stop()  # after one session at most
        with pytest.raises(MirrorError):
            await mirror.run()
        assert {topic.name for topic in await destination.admin.list_topics()} == before
        assert (mirror.is_connected, mirror.verdict()) == (False, None)

    await claim_route()
    await sites.new_mirror().ledger.refresh(sites.b, settled=True)  # waits for the commit's marker
    await assert_refused(sites.b)
    await claim_route()
    sites.addresses["b"] = sites.addresses["a"]
    await assert_refused(sites.a)


@pytest.mark.parametrize(
    ("owner", "error"),
    [
        pytest.param(None, None, id="nobody"),
        pytest.param(Owner("me", "source", 101), None, id="itself"),
        pytest.param(Owner("other", "source", 99), None, id="a predecessor"),
        pytest.param(Owner("other", "source", 100), ReplacedError, id="a successor"),
        pytest.param(Owner("other", "elsewhere", 99), MirrorError, id="another source"),
    ],
)
async def test_a_takeover_fences_first_and_then_heeds_the_last_commit(
    mirror, monkeypatch, owner, error
):
    producer = AsyncMock()
    monkeypatch.setattr(module, "BatchProducer", make := Mock(return_value=producer))

    async def refresh(client, *, settled=False) -> None:
        assert (client, settled, producer.start.await_count) == ("b", True, 1)
        mirror.ledger.owner = owner

    mirror.ledger.refresh = refresh
    if error is None:
        assert await mirror._take_over("b", "source") is producer
    else:
        with pytest.raises(MirrorError) as refusal:
            await mirror._take_over("b", "source")
        assert refusal.type is error
    assert make.call_args == call("b", ROUTE.transactional_id, transaction_timeout=60)


async def test_a_session_ends_as_soon_as_what_it_knows_is_outdated(mirror, monkeypatch):
    session = AsyncMock(has_problems=True)
    mirror.source = SimpleNamespace(topics=["t"], hidden=[])
    mirror.ledger.positions = {"t": 5, "moved on": 8}
    mirror._contradicted = {"moved on": 7}
    await mirror._copy_until_outdated(session, mirror.source, 2.0)
    (is_outdated,) = session.run.call_args.args
    mirror._clock.monotonic = lambda: 29.0
    for change in (
        (mirror, "_contradicted", {"t": 5}),
        (mirror, "source", SimpleNamespace(topics=["u"], hidden=[])),
        (mirror, "source", SimpleNamespace(topics=["t"], hidden=["u"])),
        (mirror, "_sees_source", False),
        (mirror.totals, "slowest", 31.0),
        (mirror._clock, "monotonic", lambda: 30.0),
    ):
        assert not is_outdated()
        with monkeypatch.context() as patch:
            patch.setattr(*change)
            assert is_outdated(), change


async def test_a_group_that_has_moved_keeps_no_other_group_from_following(mirror, monkeypatch):
    plan = SimpleNamespace(offsets={"moved": {"t": 1}, "idle": {"t": 2}}, problems=[])
    rounds = AsyncMock(side_effect=[AuthorizationError("passes"), plan, MirrorError("the end")])
    monkeypatch.setattr(module.GroupTranslator, "plan_takeover", rounds)
    a, b = (mirror._connect(site).__aenter__.return_value for site in "ab")
    b.admin.alter_group_offsets.side_effect = [GroupNotEmptyError("moved"), None]
    mirror._interval, mirror._is_copying = 0, True
    with pytest.raises(MirrorError):
        await mirror._follow_groups()
    assert b.admin.alter_group_offsets.mock_calls == [
        call("moved", {"t": 1}),
        call("idle", {"t": 2}),
    ]
    assert a.admin.mock_calls == []


async def test_failed_sessions_are_repeated_after_ever_longer_pauses(mirror, monkeypatch):
    outage = [AuthorizationError("passes")] * 7
    mirror._run_session = AsyncMock(side_effect=[*outage, ReplacedError("the end")])
    monkeypatch.setattr(module, "asyncio", SimpleNamespace(sleep=(sleep := AsyncMock())))
    with pytest.raises(ReplacedError):
        await mirror._copy()
    assert sleep.mock_calls == [call(pause) for pause in (0.1, 0.2, 0.4, 0.8, 1, 1, 1)]


def test_a_missing_right_ends_only_a_mirror_that_has_never_copied(mirror):
    mirror._on_error("copy", AuthorizationError("refused"))
    mirror._owned_since_ms = None
    with pytest.raises(MirrorError):
        mirror._on_error("copy", AuthorizationError("refused"))
