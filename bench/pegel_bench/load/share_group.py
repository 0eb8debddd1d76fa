"""Workers of one share group, which take jobs from a single partition.

Each worker has its own connections, one job at a time, and nothing to do for it: the next request
says that the job is done, and asks for another. Its latency lasts until the worker has that one.
"""

from __future__ import annotations

import selectors
import time
import uuid
from heapq import heappop, heappush
from typing import Any

from pegel.errors import PegelError, error_name
from pegel.protocol.codec import decode_response, encode_request
from pegel.protocol.messages import share_fetch as f
from pegel.protocol.messages.share_group_heartbeat import (
    ShareGroupHeartbeatRequest,
    ShareGroupHeartbeatResponse,
)
from pegel.protocol.schema import Message
from pegel_bench.load.blocking_client import Address, BlockingClient
from pegel_bench.load.control import Control
from pegel_bench.load.latencies import Latencies
from pegel_bench.load.link import Link
from pegel_bench.load.spec import LoadResult, QueueLoad
from pegel_bench.load.wire import CLIENT_ID, is_retriable
from pegel_bench.shared.processes import total_cpu_seconds

_HEARTBEAT_VERSION = 1
# The first one that can limit the records strictly.
_FETCH_VERSION = 2
_JOINED_WITHIN = 120.0
# Seconds until members that have no partition yet ask again.
_SOON = 0.5
_WAIT_MS = 500
_IDLE_WAIT = 0.05
_STRICT, _ACCEPT = 1, 1
# Apache Kafka reads this much of the log for each request, also for a single record.
_MAX_BYTES = 16 * 1024
# Of one core: from there on, the load generator may be what is measured.
_SATURATED = 0.9


def run(spec: QueueLoad, control: Control) -> LoadResult:
    """``spec.members`` workers do jobs of partition 0, until the time is up or none is left.

    Raises:
        OSError, PegelError: the group does not get on, or there were too few jobs.
    """
    return _Sharing(spec, control).run()


class _Worker:
    """One member, with a connection to its ``coordinator`` and a ``link`` to the leader."""

    def __init__(self, number: int, group: str, coordinator: Address, leader: Address) -> None:
        self.number = number
        self.id = f"{uuid.uuid4()}"
        self.coordinator, self.link = Link(coordinator), Link(leader)
        self.topic_id: uuid.UUID | None = None  # once it has the partition
        self._group = group
        self._member_epoch = self._session_epoch = 0
        self.job: int | None = None
        self.asked = 0.0

    def heartbeat(self, topic: str) -> Message:
        return ShareGroupHeartbeatRequest(
            group_id=self._group,
            member_id=self.id,
            member_epoch=self._member_epoch,
            subscribed_topic_names=None if self._member_epoch else [topic],
        )

    def on_heartbeat(self, answer: ShareGroupHeartbeatResponse) -> float:
        """Seconds until the next one."""
        self._member_epoch = answer.member_epoch
        for assigned in () if answer.assignment is None else answer.assignment.topic_partitions:
            self.topic_id = assigned.topic_id
        return _SOON if self.topic_id is None else answer.heartbeat_interval_ms / 1000

    def next_job(self) -> Message:
        """The current job is done."""
        assert self.topic_id is not None
        done = (
            []
            if self.job is None
            else [
                f.AcknowledgementBatch(
                    first_offset=self.job, last_offset=self.job, acknowledge_types=[_ACCEPT]
                )
            ]
        )
        topics = []
        if done or not self._session_epoch:
            partition = f.FetchPartition(partition_index=0, acknowledgement_batches=done)
            topics = [f.FetchTopic(topic_id=self.topic_id, partitions=[partition])]
        request = f.ShareFetchRequest(
            group_id=self._group,
            member_id=self.id,
            share_session_epoch=self._session_epoch,
            max_wait_ms=_WAIT_MS,
            min_bytes=1,
            max_bytes=_MAX_BYTES,
            max_records=1,
            batch_size=1,
            share_acquire_mode=_STRICT,
            topics=topics,
        )
        self._session_epoch += 1
        return request


class _Sharing:
    def __init__(self, spec: QueueLoad, control: Control) -> None:
        self._spec, self._control = spec, control
        self._result, self._latencies = LoadResult(), Latencies()
        self._selector = selectors.DefaultSelector()
        self._client = BlockingClient(spec.bootstrap)
        self._workers: list[_Worker] = []
        # When heartbeats are due, with the worker's place in the list.
        self._heartbeats_due: list[tuple[float, int]] = []
        self._jobs = self._client.end_offset(spec.topic, 0)
        self._done = bytearray(self._jobs)
        self._left = self._jobs
        self._began = self._last = self._broker_cpu = self._cpu = 0.0

    def run(self) -> LoadResult:
        result, control = self._result, self._control
        self._connect()
        control.wait_for_go()
        joined_from = time.perf_counter()
        self._heartbeats_due = [(joined_from, number) for number in range(len(self._workers))]
        while any(worker.topic_id is None for worker in self._workers) and not control.stopped:
            self._turn()
            if time.perf_counter() > joined_from + _JOINED_WITHIN:
                raise PegelError(f"some workers have no partition after {_JOINED_WITHIN:g} s")
        self._last = now = time.perf_counter()
        result.joined_seconds = now - joined_from
        for worker in self._workers:
            self._ask(worker, now)
        warm_end = now + self._spec.warm_up
        while self._left and not control.stopped:
            now = time.perf_counter()
            if not self._began and now >= warm_end:
                self._began = now
                self._cpu = time.process_time()
                self._broker_cpu = total_cpu_seconds(self._spec.pids)
            elif self._began and now >= self._began + self._spec.seconds:
                break
            if now > self._last + _JOINED_WITHIN:
                raise PegelError(f"{self._left:,} jobs are left, but no worker gets them")
            self._turn()
        if not self._left and not result.acknowledged:
            raise PegelError(f"{self._jobs:,} jobs were done during the warm-up: raise --jobs")
        self._finish()
        return result

    def _connect(self) -> None:
        spec = self._spec
        coordinator = self._client.coordinators([spec.group], _JOINED_WITHIN)[spec.group]
        leader = self._client.leaders(spec.topic, 1)[0]
        for number in range(spec.members):
            worker = _Worker(number, spec.group, coordinator, leader)
            self._workers.append(worker)
            self._selector.register(worker.coordinator.socket, selectors.EVENT_READ, (worker, True))
            self._selector.register(worker.link.socket, selectors.EVENT_READ, (worker, False))

    def _turn(self) -> None:
        """Send heartbeats that are due, and handle what has arrived."""
        now = time.perf_counter()
        while self._heartbeats_due and self._heartbeats_due[0][0] <= now:
            worker = self._workers[heappop(self._heartbeats_due)[1]]
            self._send(worker.coordinator, worker.heartbeat(self._spec.topic), _HEARTBEAT_VERSION)
        for key, _ in self._selector.select(_IDLE_WAIT):
            worker, is_heart = key.data
            link = worker.coordinator if is_heart else worker.link
            frames = link.receiver.receive(link.socket)
            if frames is None:
                raise PegelError("a broker closed the connection of a worker")
            now = time.perf_counter()
            for frame in frames:
                (self._on_heartbeat if is_heart else self._on_job)(worker, frame, now)
        if self._control.due(now):
            self._tell()

    def _tell(self) -> None:
        self._control.progress(
            "measure" if self._began else "warm-up",
            acknowledged=self._result.acknowledged,
            buckets=self._latencies.buckets,
            latency_sum=self._latencies.total,
        )

    def _send(self, link: Link, request: Message, version: int) -> None:
        link.unsent.extend(map(memoryview, encode_request(request, version, 1, CLIENT_ID)))
        link.flush()  # only a few hundred bytes, which the kernel accepts at once

    def _ask(self, worker: _Worker, now: float) -> None:
        worker.asked = now
        self._send(worker.link, worker.next_job(), _FETCH_VERSION)

    def _on_heartbeat(self, worker: _Worker, frame: memoryview, now: float) -> None:
        answer = decode_response(ShareGroupHeartbeatResponse, _HEARTBEAT_VERSION, frame)
        pause = _SOON
        if answer.error_code:
            _check(answer.error_code, answer.error_message)
        else:
            pause = worker.on_heartbeat(answer)
        heappush(self._heartbeats_due, (now + pause, worker.number))

    def _on_job(self, worker: _Worker, frame: memoryview, now: float) -> None:
        answer = decode_response(f.ShareFetchResponse, _FETCH_VERSION, frame)
        if answer.error_code:
            raise PegelError(f"taking jobs: {error_name(answer.error_code)}")
        found: Any = [data for topic in answer.responses for data in topic.partitions]
        offsets = [job.first_offset for data in found for job in data.acquired_records]
        for data in found:
            _check(data.error_code, data.error_message)
            if data.acknowledge_error_code:
                raise PegelError(f"a job is done: {error_name(data.acknowledge_error_code)}")
        if worker.job is not None:
            self._done[worker.job] = 1
            self._left -= 1
            self._last = now
        if self._began and worker.job is not None and offsets:
            # Without another job, the broker has waited for one.
            self._latencies.add(now - worker.asked)
            self._result.acknowledged += 1
            self._result.began_at, self._result.seconds = self._began, now - self._began
        worker.job = offsets[0] if offsets else None
        if worker.job is not None and self._done[worker.job]:
            self._result.doubled += 1
        self._ask(worker, now)

    def _finish(self) -> None:
        result, spec = self._result, self._spec
        self._tell()
        result.cpu_seconds = time.process_time() - self._cpu
        result.broker_cpu_seconds = total_cpu_seconds(spec.pids) - self._broker_cpu
        result.interrupted = self._control.stopped
        result.verified = not result.interrupted
        result.sent = result.requests = result.acknowledged
        result.histogram = self._latencies.encode()
        if result.cpu_seconds > _SATURATED * result.seconds > 0:
            result.notes.append("the load generator was busy all the time: it may limit the rate")
        for worker in self._workers:
            worker.coordinator.socket.close()
            worker.link.socket.close()
        self._client.close()


def _check(error: int, message: str | None) -> None:
    """Raises PegelError: asking again will not help."""
    if error and not is_retriable(error):
        raise PegelError(f"a worker of a share group: {message or error_name(error)}")
