"""Throttle times, and what the broker remembers about clients."""

from __future__ import annotations

import tracemalloc

import pytest

from pegel_broker.quota import clients
from pegel_broker.quota.clients import ClientQuotas, Throttle
from pegel_broker.quota.rate import Windows
from pegel_controller.metadata.quotas import (
    CONSUMER_BYTE_RATE,
    IP,
    MAX_NAME_BYTES,
    PRODUCER_BYTE_RATE,
    REQUEST_PERCENTAGE,
    entity_of,
    setting,
)


def limits(*rows: tuple[dict[str, str | None], str, float]) -> dict[str, str]:
    return {setting(entity_of(parts), key): repr(value) for parts, key, value in rows}


def with_limits(*rows: tuple[dict[str, str | None], str, float]) -> ClientQuotas:
    quotas = ClientQuotas(Windows())
    quotas.set_limits(limits(*rows))
    return quotas


def test_without_quotas_nothing_is_computed() -> None:
    quotas = ClientQuotas(Windows())
    assert not quotas.active
    quotas.set_limits(limits(({IP: "127.0.0.1"}, "connection_creation_rate", 5)))
    assert not quotas.active
    quotas.set_limits(limits(({"user": None}, PRODUCER_BYTE_RATE, 5)))
    assert quotas.active


def test_bytes_beyond_the_quota_throttle_the_client() -> None:
    quotas = with_limits(({"user": "alice"}, PRODUCER_BYTE_RATE, 1000))
    assert quotas.charge(0, PRODUCER_BYTE_RATE, "alice", "a", 10_000) is None
    wait = quotas.charge(0, PRODUCER_BYTE_RATE, "alice", "b", 1_000)
    assert wait is not None
    assert (wait.seconds, wait.tell) == (pytest.approx(1.0), False)
    assert quotas.charge(0, CONSUMER_BYTE_RATE, "alice", "a", 10**9) is None
    assert quotas.charge(0, PRODUCER_BYTE_RATE, "bob", "a", 10**9) is None
    (waiting,) = quotas.throttled(0.25)
    assert waiting.user, waiting.client_id == ("alice", None)
    assert waiting.seconds_left == pytest.approx(0.75)
    assert quotas.throttled(1.5) == []
    assert quotas.counters[PRODUCER_BYTE_RATE].requests == 1


def test_a_throttled_client_is_shown_with_the_rate_that_caused_it() -> None:
    """The average over the last seconds falls below the quota before a long throttle time is
    over."""
    quotas = with_limits(({"user": "alice"}, PRODUCER_BYTE_RATE, 1000))
    quotas.charge(0, PRODUCER_BYTE_RATE, "alice", "a", 40_000)
    quotas.charge(20, PRODUCER_BYTE_RATE, "alice", "a", 1_000)  # sent before it heard of the wait
    (waiting,) = quotas.throttled(25)
    assert (waiting.rate, waiting.limit) == (4_000, 1_000)
    assert waiting.seconds_left == pytest.approx(5)


def test_the_default_quota_applies_to_each_client_separately() -> None:
    quotas = with_limits(({"client-id": None}, PRODUCER_BYTE_RATE, 1000))
    assert quotas.charge(0, PRODUCER_BYTE_RATE, "alice", "a", 20_000) is not None
    assert quotas.charge(0, PRODUCER_BYTE_RATE, "alice", "b", 5_000) is None
    assert quotas.charge(0, PRODUCER_BYTE_RATE, "bob", "a", 1) is not None


def test_request_time_throttles_for_a_window_at_most() -> None:
    quotas = with_limits(({"user": "alice"}, REQUEST_PERCENTAGE, 0.001))
    wait = quotas.charge(0, REQUEST_PERCENTAGE, "alice", "", 500)
    assert wait is not None
    assert wait.seconds == 1.0


def test_a_changed_quota_applies_at_once() -> None:
    quotas = with_limits(({"user": "alice"}, PRODUCER_BYTE_RATE, 1000))
    assert quotas.charge(0, PRODUCER_BYTE_RATE, "alice", "", 20_000) is not None
    quotas.set_limits(limits(({"user": "alice"}, PRODUCER_BYTE_RATE, 10_000)))
    assert quotas.charge(0, PRODUCER_BYTE_RATE, "alice", "", 1) is None
    quotas.set_limits({})
    assert (quotas.active, len(quotas)) == (False, 0)


def test_the_log_mentions_a_throttled_client_once_a_minute_and_only_a_few() -> None:
    quotas = with_limits(({"client-id": None}, PRODUCER_BYTE_RATE, 10))

    def tell(now: float, client_id: str) -> bool:
        wait = quotas.charge(now, PRODUCER_BYTE_RATE, "", client_id, 100_000)
        assert isinstance(wait, Throttle)
        return wait.tell

    assert [tell(0, "a"), tell(1, "a"), tell(59, "a"), tell(60, "a")] == [True, False, False, True]
    assert sum(tell(61, f"c{i}") for i in range(50)) == clients.MAX_LOGGED - 1
    assert quotas.not_logged == 50 - clients.MAX_LOGGED + 1


def test_inactive_clients_are_forgotten() -> None:
    quotas = with_limits(({"client-id": None}, PRODUCER_BYTE_RATE, 1000))
    for number in range(1_000):
        quotas.charge(number / 100, PRODUCER_BYTE_RATE, "", f"client-{number}", 10)
    assert len(quotas) == 1_000
    quotas.forget(21.0)
    assert len(quotas) == 0


def test_a_throttled_client_is_remembered_longer_than_inactive_ones() -> None:
    quotas = with_limits(({"client-id": None}, PRODUCER_BYTE_RATE, 1))
    quotas.charge(0, PRODUCER_BYTE_RATE, "", "greedy", 10**9)
    for number in range(100):
        quotas.charge(1, PRODUCER_BYTE_RATE, "", f"client-{number}", 1)
    quotas.forget(100)
    assert [one.client_id for one in quotas.throttled(100)] == ["greedy"]
    assert len(quotas) == 1
    quotas.forget(clients.MAX_WAIT + 1)
    assert len(quotas) == 0


def test_clients_take_little_memory_and_their_number_is_limited(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    quotas = with_limits(({"client-id": None}, PRODUCER_BYTE_RATE, 1000))
    tracemalloc.start()
    try:
        for number in range(500):
            quotas.charge(1.0, PRODUCER_BYTE_RATE, "", f"client-{number}", 10)
        assert tracemalloc.get_traced_memory()[0] < 500 * 1_200
    finally:
        tracemalloc.stop()
    monkeypatch.setattr(clients, "MAX_METERS", 500)
    for number in range(500, 600):
        quotas.charge(1.0, PRODUCER_BYTE_RATE, "", f"client-{number}", 10)
    assert len(quotas) == 500


def test_a_very_long_client_id_is_not_kept_and_gets_no_other_quota():
    longest = "x" * MAX_NAME_BYTES
    quotas = ClientQuotas(Windows(11, 1.0))
    quotas.set_limits(
        {
            f"client-id={longest}:{PRODUCER_BYTE_RATE}": "5",
            f"client-id=<default>:{PRODUCER_BYTE_RATE}": "1",
        }
    )
    for client_id in (longest, longest * 30):
        quotas.charge(0.0, PRODUCER_BYTE_RATE, "", client_id, 1_000)
    found = {len(one.client_id): one.limit for one in quotas.throttled(0.0)}
    assert found == {MAX_NAME_BYTES: 5, MAX_NAME_BYTES + 1: 1}
