"""Which broker a watch asks."""

from __future__ import annotations

import asyncio
from contextlib import aclosing

import pytest

from dev.support.fake_broker import Fault
from pegel.errors import OffsetOutOfRangeError
from pegel.locks.requests import StateRequests
from pegel.locks.state import State
from pegel.locks.watching import Watch, Watches
from pegel.protocol.api_keys import APIS, ApiKey
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.state_transaction import (
    StateEntryData,
    StateResult,
    StateTransactionResponse,
)
from pegel.protocol.messages.watch_state import (
    StateEventData,
    StateRange,
    WatchStateRequest,
    WatchStateResponse,
)
from tests.client.locks.clients import three_brokers

API = ApiKey.WATCH_STATE
STATE_APIS = {API: APIS[API].max_version, ApiKey.STATE_TRANSACTION: 0}
FOUND = WatchStateResponse(revision=7, events=[StateEventData(revision=7, key="a")])


def watched(*script, seed: int = 0) -> tuple[list[bool], list[int]]:
    """Two polls of a watch, and one of the next: whether each succeeded, and who was asked."""

    async def main():
        async with three_brokers(seed, {API: APIS[API].max_version}) as (brokers, cluster):
            brokers.script(API, *script, *[FOUND] * 3)
            await cluster.metadata.refresh()
            watches, found = Watches(cluster), []
            for polls in 2, 1:
                with Watch(watches, StateRange(key="a")) as watch:
                    found += [await watch.poll(1) == FOUND for _ in range(polls)]
            return found, [n for n, m in brokers.log if isinstance(m, WatchStateRequest)]

    return asyncio.run(main())


def test_clients_spread_over_all_brokers_and_each_stays_with_its_own() -> None:
    runs = [watched(seed=seed) for seed in range(12)]
    assert all(found == [True] * 3 and len(set(asked)) == 1 for found, asked in runs)
    assert len({asked[0] for _, asked in runs}) > 1


@pytest.mark.parametrize("fault", [Fault.DROP, Fault.SILENCE])
def test_if_its_broker_fails_this_watch_and_the_next_go_on_at_another(
    fault: Fault, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("pegel.cluster.metadata._SUSPECTED", 3_600.0)
    monkeypatch.setattr("pegel.locks.watching._WAIT", 0.5)
    found, (failed, *others) = watched(fault)
    assert found == [False, True, True]
    assert failed not in others


def test_a_poll_goes_on_after_a_response_without_changes(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("pegel.locks.watching.POLL_TIME", 3_600.0)
    found, asked = watched(WatchStateResponse(revision=3))
    assert (found, len(asked)) == ([True] * 3, 4)


def reads(revision: int, value: bytes = b"") -> StateTransactionResponse:
    entries = [StateEntryData(key="a", value=value, mod_revision=revision)]
    return StateTransactionResponse(revision=revision, results=[StateResult(entries=entries)])


async def test_a_watch_that_is_ahead_of_its_cluster_says_so() -> None:
    """As after a restore; a broker would just wait for that revision."""
    async with three_brokers(0, STATE_APIS) as (brokers, cluster):
        brokers.clear_scripts()
        brokers.script(API, WatchStateResponse(error_code=ErrorCode.REQUEST_TIMED_OUT))
        brokers.script(ApiKey.STATE_TRANSACTION, reads(12))
        changes = State(StateRequests(cluster), Watches(cluster)).watch(from_revision=101)
        with pytest.raises(OffsetOutOfRangeError, match="restored or replaced"):
            await anext(changes)


@pytest.mark.parametrize("revision", [12, 100, 101])
async def test_after_an_interruption_follow_yields_the_values_of_a_restored_cluster(
    revision: int,
) -> None:
    async with three_brokers(0, STATE_APIS) as (brokers, cluster):
        brokers.clear_scripts()
        failed = WatchStateResponse(error_code=ErrorCode.REQUEST_TIMED_OUT)
        other = WatchStateResponse(revision=101, events=[StateEventData(revision=101, key="b")])
        brokers.script(API, failed, other)
        after = [reads(revision, b"restored")] * 2
        brokers.script(ApiKey.STATE_TRANSACTION, reads(100, b"old"), *after)
        async with aclosing(State(StateRequests(cluster), Watches(cluster)).follow()) as values:
            assert [await anext(values), await anext(values)] == [
                {"a": b"old"},
                {"a": b"restored"},
            ]
