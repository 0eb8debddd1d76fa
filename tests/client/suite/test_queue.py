"""A topic as a work queue, on every system that has share groups, and with both clients."""

from __future__ import annotations

import threading
from collections.abc import Callable
from contextlib import suppress
from typing import Any

import pytest

from pegel import GroupError, Job, PegelError, TopicNotFoundError, UnsupportedVersionError
from pegel.admin.types import ConfigResourceType
from tests.client.suite.conftest import System
from tests.client.suite.flavours import connect

pytestmark = pytest.mark.process
New = Callable[..., str]


@pytest.fixture
def jobs(client: Any, new_topic: New) -> str:
    """A topic with ten jobs, and a group of its name that begins with the first."""
    topic = new_topic()
    try:
        client.admin.alter_config(
            ConfigResourceType.GROUP, topic, {"share.auto.offset.reset": "earliest"}
        )
    except PegelError as error:
        pytest.skip(f"this system has no share groups: {error}")
    client.send_many(topic, [b"%d" % number for number in range(10)])
    return topic


def test_each_job_is_done_once(client: Any, jobs: str) -> None:
    done = []
    with client.queue(jobs, group=jobs, prefetch=3) as queue:
        for job in queue:
            done.append((job.value, job.deliveries))
            if len(done) == 5:
                job.accept()
                break
    with client.queue(jobs, group=jobs) as queue:
        for job in queue:
            done.append((job.value, job.deliveries))
            if job.value == b"9":
                job.accept()
                break
    assert sorted({value for value, _ in done}) == [b"%d" % number for number in range(10)]
    assert len(done) == 10


def test_what_becomes_of_a_job(client: Any, jobs: str, new_topic: New) -> None:
    """It is given back, or fails, or is rejected."""
    failed = new_topic()
    seen: list[bytes] = []
    ids = {}

    def work() -> None:
        with client.queue(jobs, group=jobs, attempts=2, dead_letters=failed) as queue:
            for job in queue:
                ids[job.value] = job.id
                seen.append(job.value)
                if job.value == b"1" and job.deliveries == 1:
                    job.release()
                elif job.value == b"2":
                    job.reject()
                elif job.value in {b"3", b"9"}:
                    raise ZeroDivisionError

    for _ in range(3):
        with pytest.raises(ZeroDivisionError):
            work()
    assert seen.count(b"0") == 1
    assert seen.count(b"1") == seen.count(b"3") == 2
    with client.consumer(failed, offset_reset="earliest") as consumer:
        letters = [next(consumer) for _ in range(2)]
    assert [letter.value for letter in letters] == [b"2", b"3"]
    assert [(name, text.decode()) for name, text in letters[1].headers] == [
        ("pegel.origin", f"{jobs}-0@3"),
        ("pegel.attempts", "2"),
        ("__dlq.errors.topic", jobs),
        ("__dlq.errors.partition", "0"),
        ("__dlq.errors.offset", "3"),
        ("__dlq.errors.group", jobs),
        ("__dlq.errors.delivery.count", "2"),
        ("__dlq.errors.message", "ZeroDivisionError"),
        ("__dlq.errors.pegel.id", ids[b"3"]),
    ]


def test_another_worker_gets_what_one_has_left(
    client: Any, system: System, flavour: str, jobs: str
) -> None:
    with client.queue(jobs, group=jobs, prefetch=10) as queue:
        next(queue).accept()
    with connect(flavour, system.bootstrap) as other, other.queue(jobs, group=jobs) as queue:
        job = next(queue)
        # Only Pegel's brokers know that nobody has begun it.
        assert (job.value, job.deliveries) == (b"1", 1 if system.name == "pegel" else 2)


def test_a_worker_calls_a_function(system: System, new_topic: New) -> None:
    """It begins with the oldest job, and has more attempts than the group has deliveries."""
    topic, failed = new_topic(partitions=3), new_topic()
    calls: list[bytes | None] = []
    stop = threading.Event()

    def handle(job: Job) -> None:
        calls.append(job.value)
        if len(calls) == 2 + 7:
            stop.set()
        if job.value == b"0":
            raise ZeroDivisionError

    with connect("sync", system.bootstrap) as client:
        try:
            client.admin.describe_config(ConfigResourceType.GROUP, topic)
        except PegelError as error:
            pytest.skip(f"this system has no share groups: {error}")
        for partition in range(3):
            client.send(topic, b"%d" % partition, partition=partition)
        client.work(
            topic, handle, group=topic, attempts=7, backoff=(0, 0), dead_letters=failed, stop=stop
        )
        with client.consumer(failed, offset_reset="earliest") as consumer:
            letter = next(consumer)
    assert (letter.value, dict(letter.headers)["pegel.attempts"]) == (b"0", b"7")
    assert sorted(calls) == [*[b"0"] * 7, b"1", b"2"]


def test_jobs_of_aborted_transactions_are_left_out(client: Any, new_topic: New) -> None:
    topic = new_topic()
    settings = {"share.auto.offset.reset": "earliest", "share.isolation.level": "read_committed"}
    try:
        client.admin.alter_config(ConfigResourceType.GROUP, topic, settings)
    except PegelError as error:
        pytest.skip(f"this system has no share groups: {error}")
    with client.producer(transactional_id=topic) as producer:
        with suppress(ZeroDivisionError), producer.transaction():
            producer.send(topic, b"aborted")
            raise ZeroDivisionError
        with producer.transaction():
            producer.send(topic, b"committed")
    with client.queue(topic, group=topic) as queue:
        assert next(queue).value == b"committed"


@pytest.mark.ci
def test_a_missing_topic_for_dead_letters_is_told_before_the_first_job(
    client: Any, jobs: str
) -> None:
    with (
        pytest.raises(TopicNotFoundError, match="failed"),
        client.queue(jobs, group=jobs, dead_letters=f"{jobs}-failed") as queue,
    ):
        next(queue)


def test_a_group_of_consumers_is_no_queue(client: Any, jobs: str) -> None:
    group = f"{jobs}-read"
    with client.consumer(jobs, group=group, offset_reset="earliest") as consumer:
        next(consumer)
        consumer.commit()
        with (
            pytest.raises((GroupError, UnsupportedVersionError), match="consumer group"),
            client.queue(jobs, group=group) as queue,
        ):
            next(queue)
