"""The table shows what works on each system."""

from __future__ import annotations

from dev.compatibility import kept
from dev.compatibility.table import WORKS, failures, read, table

_REPORT = """<testsuites><testsuite>
<testcase name="test_every_codec[kafka-asyncio-zstd]"><failure message="pegel.errors.\
UnsupportedVersionError: 127.0.0.1:9000 is too old for zstd">trace</failure></testcase>
<testcase name="test_every_codec[kafka-sync-zstd]"/>
<testcase name="test_every_codec[kafka-sync-lz4]"/>
<testcase name="test_command[kafka-seq 9 | pegel produce -b sync]"><failure message="\
AssertionError: pegel: topic 'orders-0123456789ab': these brokers are older than defaults\
&#10;assert 1 == 0">trace</failure></testcase>
<testcase name="test_groups[kafka-sync]"><error message="assert 1 == 2">trace</error></testcase>
<testcase name="test_transactions[kafka]"><skipped message="there are none yet"/></testcase>
</testsuite></testsuites>"""


def test_both_clients_share_a_result_and_tests_with_the_same_results_share_a_row() -> None:
    found = {"Kafka 1": read(_REPORT), "Kafka 4": {"every codec (lz4)": WORKS}}
    assert table(found).splitlines() == [
        "| Kafka 1 | Kafka 4 | tests |",
        "| --- | --- | --- |",
        "| yes | yes | every codec (lz4) |",
        "| no | – | every codec (zstd); transactions; `seq 9 \\| pegel produce -b sync` |",
        "| **fails** | – | groups |",
    ]
    assert failures(found) == ["Kafka 1: groups: assert 1 == 2"]


def test_a_row_names_only_its_first_tests() -> None:
    found = {"Pegel": dict.fromkeys("abcde", WORKS)}
    assert table(found).endswith("| yes | a; b; c; and 2 more |")


def test_the_kept_results_have_no_failure() -> None:
    assert not failures(kept.load())


def test_pegel_has_run_every_test_in_the_table() -> None:
    found = kept.load()
    assert {thing for outcomes in found.values() for thing in outcomes} == found["Pegel"].keys()
