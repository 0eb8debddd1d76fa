"""Apache Kafka's own tool for transactions, and its decoder of the coordinator's log,
unmodified."""

from __future__ import annotations

import re
from collections.abc import Iterator

import pytest

import pegel
from pegel.testing import LocalCluster
from tests.system.interop.java_tools import tool

pytestmark = [pytest.mark.interop, pytest.mark.java, pytest.mark.process, pytest.mark.nightly]

NAME = "billing-1"


@pytest.fixture(scope="module")
def cluster() -> Iterator[LocalCluster]:
    settings = {"transaction.state.log.num.partitions": "1"}
    with LocalCluster(brokers=3, settings=settings) as cluster:
        yield cluster


def transactions(cluster: LocalCluster, *arguments: str) -> str:
    return tool("TransactionsCommand", "--bootstrap-server", cluster.bootstrap, *arguments)


def test_an_open_transaction_is_found_and_aborted(cluster: LocalCluster) -> None:
    with (
        pegel.Client(cluster.bootstrap) as client,
        client.producer(transactional_id=NAME, transaction_timeout=800) as producer,
    ):
        client.create_topic("orders", partitions=1, replication=3)
        producer.begin_transaction()
        producer.send("orders", b"left open")
        producer.flush()
        assert re.search(rf"{NAME}\s+[123]\s+\d+\s+Ongoing", transactions(cluster, "list"))
        described = transactions(cluster, "describe", "--transactional-id", NAME)
        assert re.search(rf"{NAME}\s+\d+\s+0\s+Ongoing\s+800000\s.*orders-0", described), described
        of = ("--topic", "orders", "--partition", "0")
        known = transactions(cluster, "describe-producers", *of)
        assert re.search(r"\d+\s+0\s+-?\d+\s+0\s+\d+\s+0\s", known), known
        transactions(cluster, "abort", *of, "--start-offset", "0")
        assert re.search(r"\s(None|-1)\s", transactions(cluster, "describe-producers", *of))
        with client.consumer("orders", offset_reset="earliest", isolation="read_committed") as one:
            assert one.next_batch(timeout=0.2) is None
        client.send("orders", b"nobody waits")
        with client.consumer("orders", offset_reset="earliest", isolation="read_committed") as one:
            batch = one.next_batch(timeout=20)
            assert batch is not None
            assert batch.values == [b"nobody waits"]
        producer.abort_transaction()  # its coordinator does not know


def test_kafkas_own_decoder_reads_the_transaction_log(cluster: LocalCluster) -> None:
    with (
        pegel.Client(cluster.bootstrap) as client,
        client.producer(transactional_id="decoded") as producer,
    ):
        client.create_topic("decoded", partitions=1, replication=3)
        with producer.transaction():
            producer.send("decoded", b"x")
    (file,) = cluster.data_dir.glob("node-1/log/__transaction_state-0/*.log")
    dumped = tool(
        "DumpLogSegments", "--files", str(file), "--transaction-log-decoder", "--print-data-log"
    )
    assert '{"transactionalId":"decoded"}' in dumped
    assert '"transactionPartitions":[{"topic":"decoded","partitionIds":[0]}]' in dumped
    assert '"clientTransactionVersion":2' in dumped
