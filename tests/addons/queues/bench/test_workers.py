"""The judge of a share group's workers notices each broken promise, and accuses nobody wrongly."""

from __future__ import annotations

import asyncio
import contextlib
import time
import uuid
from collections.abc import Callable
from types import SimpleNamespace
from typing import Any

import pytest

import pegel
from pegel.errors import ConnectionFailedError, RequestTimeoutError
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages import share_acknowledge as a
from pegel.protocol.messages import share_fetch as f
from pegel.queues.job import Outcome
from pegel_addons.queues.bench.workers import LIMIT, QueueWorkers
from pegel_bench.chaos import share_group
from pegel_bench.load.workers import GroupPosition

TOPIC_ID = uuid.UUID(int=1)
PLACE = ("t", 0)
LOG = [(offset, b"%d" % offset) for offset in range(10)]


class Brokers:
    """Answers what a test wants, to the workers of a group."""

    def __init__(self) -> None:
        view = SimpleNamespace(names_by_id={TOPIC_ID: "t"})
        cluster = SimpleNamespace(
            pool=SimpleNamespace(ask=self._answer, reach=self._reach),
            metadata=SimpleNamespace(view=view),
        )
        self._next: Any = None
        self.reachable = True
        self.before_answer: Callable[[], None] = lambda: None
        self.workers = QueueWorkers(SimpleNamespace(_cluster=cluster), "t", 1, "g", "seed")  # type: ignore[arg-type]
        self._pool = cluster.pool

    async def _reach(self, _endpoint: object, _purpose: str, *, timeout: float) -> Any:
        if not self.reachable:
            raise ConnectionFailedError("cannot connect")
        return None, timeout

    async def _answer(self, *_: object, **_options: object) -> Any:
        self.before_answer()
        if self._next is None:
            raise RequestTimeoutError("no answer")
        return self._next

    def _ask(self, request: Any, answer: Any) -> None:
        self._next = answer
        try:
            asyncio.run(self._pool.ask(None, request, type(answer), purpose="queue", timeout=1.0))
        except (RequestTimeoutError, ConnectionFailedError):
            assert answer is None

    def deliver(self, first: int, last: int, count: int = 1, *, heard: bool = True) -> None:
        acquired = f.AcquiredRecords(first_offset=first, last_offset=last, delivery_count=count)
        data = f.PartitionData(partition_index=0, acquired_records=[acquired])
        topic = f.ShareFetchableTopicResponse(topic_id=TOPIC_ID, partitions=[data])
        self._ask(f.ShareFetchRequest(), f.ShareFetchResponse(responses=[topic]) if heard else None)

    def accept(self, first: int, last: int, error: int = 0) -> None:
        said = a.AcknowledgementBatch(
            first_offset=first, last_offset=last, acknowledge_types=[Outcome.ACCEPT]
        )
        part = a.AcknowledgePartition(partition_index=0, acknowledgement_batches=[said])
        topic = a.AcknowledgeTopic(topic_id=TOPIC_ID, partitions=[part])
        told = a.ShareAcknowledgeTopicResponse(
            topic_id=TOPIC_ID, partitions=[a.PartitionData(partition_index=0, error_code=error)]
        )
        self._ask(
            a.ShareAcknowledgeRequest(topics=[topic]), a.ShareAcknowledgeResponse(responses=[told])
        )

    def accept_and_fetch(self, first: int, last: int) -> None:
        """The response comes when there are other jobs."""
        said = f.AcknowledgementBatch(
            first_offset=first, last_offset=last, acknowledge_types=[Outcome.ACCEPT]
        )
        part = f.FetchPartition(partition_index=0, acknowledgement_batches=[said])
        topic = f.FetchTopic(topic_id=TOPIC_ID, partitions=[part])
        self._ask(f.ShareFetchRequest(topics=[topic]), f.ShareFetchResponse())

    def judge(self, start: int, epoch: int = 0) -> list[str]:
        """``start``: everything before this offset is done, say the brokers."""
        standing = GroupPosition(time.monotonic(), {PLACE: 10}, {PLACE: start}, {PLACE: epoch})
        return [line.partition(":")[0] for line in self.workers.judge(standing, {PLACE: LOG})]


@pytest.fixture
def brokers() -> Brokers:
    return Brokers()


def test_jobs_that_are_done_or_may_still_come_are_correct(brokers: Brokers) -> None:
    brokers.deliver(0, 4)
    brokers.accept(0, 4)
    brokers.deliver(5, 6)
    assert brokers.judge(5) == []
    assert brokers.workers.accepted == 5


def test_jobs_are_done_before_the_response_says_so(brokers: Brokers) -> None:
    """The brokers count them at once, and wait for other jobs before they answer."""
    brokers.deliver(0, 4)
    found = [["not asked"]]
    brokers.before_answer = lambda: found.append(brokers.judge(5))
    brokers.accept_and_fetch(0, 4)
    assert found[1:] == [[]]


def test_lost_jobs_are_detected(brokers: Brokers) -> None:
    brokers.deliver(1, 2)
    brokers.accept(1, 1)
    brokers.accept(2, 2, ErrorCode.INVALID_RECORD_STATE)
    assert brokers.judge(3) == ["lost", "lost"]  # 0 was never delivered, and 2 once


def test_a_job_may_be_given_up_after_its_last_delivery(brokers: Brokers) -> None:
    for count in range(1, LIMIT):
        brokers.deliver(0, 0, count)
    assert brokers.judge(0) == []
    brokers.deliver(0, 0, LIMIT, heard=False)
    assert brokers.judge(1) == []


def test_lost_jobs_are_detected_while_brokers_fail(brokers: Brokers) -> None:
    """Nothing is delivered without a connection, and each lost response had one last delivery."""
    brokers.reachable = False
    for _ in range(LIMIT):
        brokers.deliver(0, 0, heard=False)
    assert brokers.judge(1) == ["lost"]
    brokers.reachable = True
    for _ in range(LIMIT):
        brokers.deliver(1, 9, heard=False)
    assert brokers.judge(10) == ["lost"] * (9 - LIMIT)


def test_too_many_deliveries_are_detected(brokers: Brokers) -> None:
    """A new leader may repeat the last one, of which it has not heard."""
    brokers.deliver(0, 0, 2)
    brokers.deliver(0, 0, 2)
    brokers.accept(0, 0)
    assert brokers.judge(0, epoch=1) == []
    assert brokers.judge(0, epoch=0) == ["too often"]
    brokers.deliver(1, 1, LIMIT + 1)
    assert brokers.judge(0, epoch=1) == ["too often"]


def test_accepted_jobs_that_come_again_are_detected(brokers: Brokers) -> None:
    """Also long after everything about them was forgotten."""
    brokers.deliver(0, 4)
    brokers.accept(0, 4)
    brokers.deliver(4, 4, 2)
    assert brokers.judge(5) == ["again"]
    assert brokers.judge(5) == []
    brokers.deliver(3, 3)
    assert brokers.judge(5) == ["again"]


def test_a_worker_that_fails_is_told_even_if_others_do_the_jobs(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    class Failing:
        def __init__(self, *_: object) -> None:
            pass

        async def prepare(self, _timeout: float) -> None:
            pass

        async def work(self) -> None:
            raise KeyError("a bug in the client")

        async def standing(self) -> GroupPosition:
            return GroupPosition(0.0, {PLACE: 10}, {PLACE: 10}, {PLACE: 0})

    monkeypatch.setattr(share_group, "new_workers", Failing)
    monkeypatch.setattr(pegel, "AsyncClient", lambda *_, **_options: contextlib.nullcontext())
    round_of_jobs = share_group.ShareGroupLoad("", "t", 1, "seed")
    round_of_jobs.start()
    assert round_of_jobs.stop()
    assert round_of_jobs.failed == "KeyError: 'a bug in the client'"
