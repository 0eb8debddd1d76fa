"""Descriptions of a transaction that delays read_committed consumers."""

from __future__ import annotations

from dataclasses import replace

import pytest

from pegel.admin.listings import why_unlisted
from pegel.admin.types import HeldBack, ProducerDescription, TransactionDescription
from pegel.protocol.messages.list_transactions import ListTransactionsResponse, TransactionState
from pegel.types import TopicPartition
from pegel_tools.health.judging.checks.groups import hanging_problems
from pegel_tools.health.judging.problem import Health
from pegel_tools.health.wording.partitions import explain_held_back

HERE = TopicPartition("orders", 3)
KNOWN = TransactionDescription("it's", "Ongoing", 7, 1, 60.0, 5_000, (HERE,), 2)
HELD = HeldBack(HERE, ProducerDescription(7, 1, 0, 9_000, 0, 120), KNOWN, 1500)


def test_a_transaction_that_its_coordinator_knows() -> None:
    found = explain_held_back(HELD)
    assert found.text == (
        "read_committed consumers wait at offset 120, 1,500 records before the end: a "
        'transaction of "it\'s" is open; the brokers abort it after 60 s'
    )
    assert (found.since_ms, found.command) == (5_000, "pegel transactions abort 'it'\"'\"'s'")
    assert (
        "being ended"
        in explain_held_back(replace(HELD, transaction=replace(KNOWN, state="PrepareCommit"))).text
    )


def test_a_hanging_transaction() -> None:
    hangs = replace(HELD, transaction=None)
    found = explain_held_back(hangs)
    assert "will not end by itself" in found.text
    assert (found.since_ms, found.command) == (9_000, "pegel transactions hanging orders --abort")
    (problem,) = hanging_problems(
        [HELD, hangs, replace(hangs, partition=TopicPartition("orders", 4))]
    )
    assert problem.health is Health.DEGRADED
    assert problem.text.startswith("orders: 2 hanging transactions, so")


@pytest.mark.parametrize(
    ("second_broker", "last_written_ms", "is_in_doubt"),
    [
        ({"names_left_out": True}, 1_000_000, False),
        ({"names_left_out": True, "hidden": [7]}, 0, True),
        ({"names_left_out": True, "hidden": [8]}, 0, False),
        ({}, 100_000, True),
        ({}, 99_999, False),
        ({}, -1, True),
        ({"transaction_states": [TransactionState(producer_id=7)]}, 1_000_000, False),
    ],
)
def test_whether_the_lists_prove_anything(second_broker, last_written_ms, is_in_doubt):
    responses = [
        ListTransactionsResponse(names_left_out=True),
        ListTransactionsResponse(**second_broker),
    ]
    producer = replace(HELD.producer, last_written_ms=last_written_ms)
    assert (HERE in why_unlisted({HERE: producer}, responses, (), 1_000_000)) == is_in_doubt
