"""The page shows what works, and why the rest does not."""

from __future__ import annotations

from dev.compatibility import kept
from dev.compatibility.table import WORKS, failures, fill, read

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


def test_both_clients_share_a_row_and_errors_are_quoted() -> None:
    found = {"Kafka 1": read(_REPORT), "Kafka 4": {"every codec (lz4)": WORKS}}
    assert fill("<everywhere>\n<table>\n<words>", found).splitlines() == [
        "- every codec (lz4)",
        "|  | Kafka 1 | Kafka 4 |",
        "| --- | --- | --- |",
        "| every codec (zstd) | no (1) | – |",
        "| groups | **fails** (2) | – |",
        "| transactions | no (3) | – |",
        "| `seq 9 \\| pegel produce -b sync` | no (4) | – |",
        "1. “broker:9092 is too old for zstd”",
        "2. “assert 1 == 2”",
        "3. “there are none yet”",
        "4. “topic 'orders': these brokers are older than defaults”",
    ]
    assert failures(found) == ["Kafka 1: groups: assert 1 == 2"]


def test_the_page_matches_the_results() -> None:
    """``make tool NAME=compatibility`` generates it."""
    assert kept.PAGE.read_text() == kept.page()
    assert not failures(kept.load())
