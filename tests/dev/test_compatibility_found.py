"""The table of clients: identical results once, and differences for each cluster."""

from __future__ import annotations

from collections import Counter

from dev.compatibility.client_results import differences, load, outcomes, table

PRINTED = "commit\tok\nabort\tok\noffsets\tok\ntoo late\tProducerFenced\nreplaced\tok"


def test_a_clients_result_is_compared_with_the_committed_records() -> None:
    seen = Counter(commit=4, offsets=2)
    assert outcomes(PRINTED, seen, 1) == {
        "commit": "ok",
        "abort": "ok",
        "offsets": "ok",
        "too late": "ProducerFenced",
        "replaced": "ok",
    }
    wrong = outcomes(PRINTED, Counter(commit=3, abort=2, offsets=2, late=2), 0)
    assert wrong["commit"] == "ok, and 3 of its records are seen, not 4"
    assert wrong["abort"] == "ok, and 2 of its records are seen, not 0"
    assert wrong["offsets"] == "ok, and no offset is committed"
    assert wrong["too late"] == "ProducerFenced, and 2 of its records are seen, not 0"


def test_the_table_shows_both_results_if_they_differ() -> None:
    same, other = {"Apache Kafka": "ok", "Pegel": "ok"}, {"Apache Kafka": "ok", "Pegel": "X"}
    found = {"one": {"commit": same, "abort": other}, "two": {"commit": {"Pegel": "ok"}}}
    assert table(found).splitlines()[2:] == [
        "| one | yes | Apache Kafka: ok; Pegel: X | – | – | – | – |",
        "| two | yes | – | – | – | – | – |",
    ]
    assert differences(found) == [
        "one: abort: Apache Kafka: ok, Pegel: X",
        "two: commit: Pegel: ok",
    ]


def test_every_client_behaves_the_same_with_both() -> None:
    assert load()
    assert differences(load()) == []
