"""Health names clones, and records that were set aside."""

from __future__ import annotations

from pegel.admin.types import BrokerDescription, NodeDescription
from pegel_tools.health.judging.checks.node_findings import (
    second_process_problems,
    set_aside_problems,
    shared_address_problems,
)
from pegel_tools.health.judging.problem import Health


def test_a_second_process_is_named_with_its_host() -> None:
    nodes = [NodeDescription(1), NodeDescription(3, second_process="10.0.0.7")]
    (problem,) = second_process_problems(nodes)
    assert problem.health is Health.DEGRADED
    assert problem.text == "a second process, on 10.0.0.7, runs with the id of node 3"


def test_records_that_were_set_aside_are_named_with_the_command_that_salvages_them() -> None:
    paths = (f"/my data/log/eu.orders-0.{1:032x}-stray",)
    nodes = [NodeDescription(1), NodeDescription(4, set_aside_count=6, set_aside=paths)]
    (problem,) = set_aside_problems(nodes)
    assert problem.health is Health.DEGRADED
    assert "broker 4 has set aside records of eu.orders-0 and others (6 folders)" in problem.text
    assert "pegel backup salvage PLACE '/my data/log'" in problem.command


def test_live_brokers_that_advertise_one_address_are_named() -> None:
    brokers = [
        BrokerDescription(1, "a", 9092, None, fenced=False),
        BrokerDescription(2, "b", 9092, None, fenced=False),
        BrokerDescription(3, "b", 9092, None, fenced=False),
        BrokerDescription(4, "a", 9092, None, fenced=True),  # broker 1 has replaced it
    ]
    (problem,) = shared_address_problems(brokers)
    assert problem.health is Health.DEGRADED
    assert problem.text == "brokers 2 and 3 advertise the same address, b:9092"


def test_a_journal_that_was_set_aside_is_named() -> None:
    paths = (f"/log/journal.{1:032x}-stray", f"/log/journal-0.{1:032x}-stray")
    (problem,) = set_aside_problems([NodeDescription(4, set_aside_count=2, set_aside=paths)])
    assert "a journal that it could not replay in full and records of journal-0" in problem.text
