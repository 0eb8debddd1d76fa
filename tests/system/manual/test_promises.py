"""What guides promise of their examples in situations that the page itself does not bring about."""

from __future__ import annotations

import asyncio
import os
import signal
import threading
from collections.abc import Iterator

import pytest

import pegel
from dev.support.manual import examples
from dev.support.processes import PATIENT
from pegel import Client, ConsumerRecord, TopicPartition
from pegel.testing import LocalCluster
from tests.client.sync.served import served


class _Enough(Exception):
    """Ends an example that would run for ever."""


def test_a_failed_record_is_retried_in_order() -> None:
    with served() as cluster, Client(cluster.bootstrap) as client:
        client.create_topic("emails", partitions=2)
        for partition in (0, 1):
            client.send_many("emails", [b"%d" % i for i in range(5)], partition=partition)
        attempts: list[tuple[int, int]] = []

        def deliver(record: ConsumerRecord) -> None:
            attempts.append((record.partition, record.offset))
            if attempts.count((0, 3)) in {1, 2} and attempts[-1] == (0, 3):
                raise ConnectionError
            if len(attempts) == 12:
                raise _Enough

        [code] = examples(
            "guides/dead-letters.md",
            "Retry in a consumer group",
            **{
                "localhost:9092": cluster.bootstrap,
                "+ 5.0": "+ 0.05",
                'print("delivering", record.value)': "handle(record)",
            },
        )
        with pytest.raises(_Enough):
            exec(code, {"handle": deliver})
        assert [offset for partition, offset in attempts if partition == 0] == [0, 1, 2, 3, 3, 3, 4]
        assert [offset for partition, offset in attempts if partition == 1] == [0, 1, 2, 3, 4]
        committed = client.admin.group_offsets("delivery")
        assert committed[TopicPartition("emails", 0)].offset >= 3


def test_a_stopped_loop_commits_its_last_record() -> None:
    before = {number: signal.getsignal(number) for number in (signal.SIGTERM, signal.SIGINT)}
    with served() as cluster, Client(cluster.bootstrap) as client:
        client.create_topic("sales")
        client.send_many("sales", [b"%d" % i for i in range(5)])
        code, _ = examples(
            "guides/services.md",
            "Process every record at least once",
            **{
                "localhost:9092,localhost:9093": cluster.bootstrap,
                "logging.basicConfig(level=logging.INFO)": "",
                '"baskets", group="shipping"': '"sales", group="archive"',
                '"processed", record.value': "record.offset == 2 and os.kill(os.getpid(), 15)",
            },
        )
        try:
            exec(code, {"os": os})
        finally:
            for number, handler in before.items():
                signal.signal(number, handler)
        # The signal may arrive shortly after the next record.
        assert client.admin.group_offsets("archive")[TopicPartition("sales", 0)].offset >= 3


@pytest.fixture(scope="module")
def cluster() -> Iterator[LocalCluster]:
    with LocalCluster(brokers=1, settings=PATIENT) as cluster:
        yield cluster


@pytest.mark.process
def test_a_job_runs_once(cluster: LocalCluster, capsys: pytest.CaptureFixture[str]) -> None:
    [code] = examples(
        "guides/locks.md",
        "A job that runs once",
        **{
            "localhost:9092": cluster.bootstrap,
            "datetime.date.today()": "datetime.date(2026, 1, 1)",  # also around midnight
        },
    )
    copies = [threading.Thread(target=exec, args=(code, {})) for _ in range(3)]
    for copy in copies:
        copy.start()
    for copy in copies:
        copy.join()
    assert capsys.readouterr().out == "writing the report\n"


@pytest.mark.process
def test_a_leader_is_elected(cluster: LocalCluster) -> None:
    [code] = examples(
        "guides/locks.md",
        "Leader election",
        **{
            "localhost:9092": cluster.bootstrap,
            "socket.gethostname()": '"host-1"',
            'print("in charge")': "await enough()",
        },
    )

    async def enough() -> None:
        async with pegel.AsyncClient(cluster.bootstrap) as client:
            leader = await client.election("scheduler").leader()
        assert leader is not None
        assert leader.me == "host-1"
        raise _Enough

    with pytest.raises(_Enough):
        exec(code, {"enough": enough})
    asyncio.run(_nobody_leads(cluster))


async def _nobody_leads(cluster: LocalCluster) -> None:
    async with pegel.AsyncClient(cluster.bootstrap) as client:
        assert await client.election("scheduler").leader() is None
