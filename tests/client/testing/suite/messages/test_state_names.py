"""Each test has shared values and locks of its own."""

from __future__ import annotations

import random

import pytest

import pegel
from pegel.testing.suite.kafka import Kafka
from pegel.testing.suite.messages.state_names import StateNames


def test_keys_keep_their_order_and_stay_apart_from_those_of_others() -> None:
    rng = random.Random(0)
    pieces = ["locks", "locks/", "lock", "/", "-", ",", ".", "0", "a", "z", "\0", "é", "t1"]
    keys = sorted({"".join(rng.choices(pieces, k=rng.randint(1, 4))) for _ in range(2000)})
    keys = [key for key in keys if "locks/t1" not in key]  # real prefixes are random
    ours, theirs = StateNames("t1-"), StateNames("t2-")
    inside = [ours.key(key) for key in keys]
    assert inside == sorted(inside)
    assert [ours.stripped(key) for key in inside] == keys
    assert all(ours.first <= key < ours.end <= theirs.first for key in inside)


def settings(kafka: Kafka) -> None:
    with pegel.Client(**kafka.pegel()) as client:
        client.state.put("billing/currency", b"EUR")
        client.create_topic("reports", config={"fencing.lock": "nightly"})


@pytest.mark.process
@pytest.mark.parametrize("number", range(2))
def test_a_test_sees_only_what_was_prepared_and_what_it_writes(kafka: Kafka, number: int) -> None:
    kafka.start_with(settings)
    with pegel.Client(**kafka.pegel()) as client:
        before = client.state.entries()
        assert list(before.entries) == ["billing/currency"]
        with client.lock("nightly", timeout=0, ttl=120) as lock:
            client.state.put("report/done", b"today", lock=lock)
            assert list(client.state.entries().entries) == [
                "billing/currency",
                lock.key,
                "report/done",
            ]
            client.send("reports", b"1", headers=(("fencing-token", b"%d" % lock.token),))
        assert client.admin.topic_settings("fencing.lock", ["reports"]) == {"reports": "nightly"}
        change = next(client.state.watch("report/", from_revision=before.revision + 1))
        assert change.key == "report/done"
        with client.election("scheduler"):
            assert len(client.state.entries("elections/scheduler/").entries) == 1
