"""Many consumer groups with one member each: they join together, then commit and heartbeat.

Every member has its own connection to its coordinator. The requests are an open loop, half of them
commits and half heartbeats; latencies count from when a request was due.
"""

from __future__ import annotations

import selectors
import time
import uuid
from collections import deque
from collections.abc import Generator
from typing import Any

from pegel.errors import PegelError, error_name
from pegel.protocol.codec import decode_response, encode_request
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages import RESPONSES
from pegel.protocol.messages.heartbeat import HeartbeatRequest
from pegel.protocol.messages.join_group import JoinGroupRequest, JoinGroupRequestProtocol
from pegel.protocol.messages.offset_commit import (
    OffsetCommitRequest,
    OffsetCommitRequestPartition,
    OffsetCommitRequestTopic,
)
from pegel.protocol.messages.offset_fetch import (
    OffsetFetchRequest,
    OffsetFetchRequestTopic,
    OffsetFetchResponse,
)
from pegel.protocol.messages.sync_group import SyncGroupRequest, SyncGroupRequestAssignment
from pegel.protocol.schema import Message
from pegel_bench.load.blocking_client import Address, BlockingClient
from pegel_bench.load.control import Control
from pegel_bench.load.latencies import Latencies
from pegel_bench.load.link import Link
from pegel_bench.load.selector import exact_selector
from pegel_bench.load.spec import GroupsLoad, LoadResult
from pegel_bench.load.wire import CLIENT_ID, is_retriable
from pegel_bench.shared.processes import total_cpu_seconds

# Supported by Pegel, and by Apache Kafka since 3.0.
_VERSIONS: dict[type[Message], int] = {
    JoinGroupRequest: 7,
    SyncGroupRequest: 5,
    HeartbeatRequest: 4,
    OffsetCommitRequest: 8,
    OffsetFetchRequest: 7,
}
_SESSION_MS = 45_000
_JOINED_WITHIN = 120.0
_IDLE_WAIT = 0.05
# A busy coordinator may start another generation before a member has heard of the first.
_JOIN_AGAIN = {
    ErrorCode.MEMBER_ID_REQUIRED,
    ErrorCode.REBALANCE_IN_PROGRESS,
    ErrorCode.ILLEGAL_GENERATION,
}

# Yields a member's requests, and is sent their responses.
Conversation = Generator[Message, Any, None]


def run(spec: GroupsLoad, control: Control) -> LoadResult:
    """Run ``spec.groups`` groups that together send ``spec.rate`` requests a second.

    Raises:
        OSError, PegelError.
    """
    return _Grouping(spec, control).run()


class _Member:
    """The only member of its group; ``committed`` is the last offset that was acknowledged."""

    def __init__(self, group: str, address: Address) -> None:
        self.group, self.link = group, Link(address)
        self.id = ""
        self.generation = -1
        self.tried = self.committed = 0
        # Unanswered requests in sending order: type, due time, and whether it is measured.
        self.waiting: deque[tuple[Message, float, bool]] = deque()

    def join(self) -> Conversation:
        """Join the group. Raises PegelError: the coordinator rejects it permanently."""
        while True:
            answer = yield JoinGroupRequest(
                group_id=self.group,
                session_timeout_ms=_SESSION_MS,
                rebalance_timeout_ms=_SESSION_MS,
                member_id=self.id,
                protocol_type="consumer",
                protocols=[JoinGroupRequestProtocol(name="range", metadata=b"")],
            )
            self.id = answer.member_id
            if answer.error_code in _JOIN_AGAIN or _refused(answer):
                continue
            self.generation = answer.generation_id
            assignment = SyncGroupRequestAssignment(member_id=self.id, assignment=b"")
            sync = SyncGroupRequest(
                group_id=self.group,
                generation_id=self.generation,
                member_id=self.id,
                protocol_type="consumer",
                protocol_name="range",
                assignments=[assignment],
            )
            while (answer := (yield sync)).error_code not in _JOIN_AGAIN:
                if not _refused(answer):
                    return

    def heartbeat(self) -> Message:
        return HeartbeatRequest(
            group_id=self.group, generation_id=self.generation, member_id=self.id
        )

    def commit(self, topic: str) -> Message:
        """Commit the next offset."""
        self.tried += 1
        partition = OffsetCommitRequestPartition(
            partition_index=0, committed_offset=self.tried, committed_metadata=None
        )
        return OffsetCommitRequest(
            group_id=self.group,
            generation_id_or_member_epoch=self.generation,
            member_id=self.id,
            topics=[OffsetCommitRequestTopic(name=topic, partitions=[partition])],
        )


def _refused(answer: Any) -> bool:
    """Whether to retry. Raises PegelError: that would not help."""
    if answer.error_code and not is_retriable(answer.error_code):
        raise PegelError(f"a member cannot join its group: {error_name(answer.error_code)}")
    return bool(answer.error_code)


class _Grouping:
    def __init__(self, spec: GroupsLoad, control: Control) -> None:
        self._spec, self._control = spec, control
        self._result, self._latencies, self._behind = LoadResult(), Latencies(), Latencies()
        self._selector = exact_selector()
        self._client = BlockingClient(spec.bootstrap)
        self._members: list[_Member] = []
        self._joining: dict[str, Conversation] = {}
        self._last_answer = 0.0

    def run(self) -> LoadResult:
        spec, result, control = self._spec, self._result, self._control
        run = uuid.uuid4().hex[:12]
        groups = [f"{spec.topic}-{run}-{n}" for n in range(spec.groups)]
        coordinators = self._client.coordinators(groups, _JOINED_WITHIN)
        control.wait_for_go()
        began = time.perf_counter()
        for group, address in coordinators.items():
            member = _Member(group, address)
            self._members.append(member)
            self._selector.register(member.link.socket, selectors.EVENT_READ, member)
            self._joining[group] = member.join()
            self._send(member, next(self._joining[group]), began, False)
        while self._joining and not control.stopped:
            self._poll(_IDLE_WAIT)
            self._tell("joining")
            if time.perf_counter() > began + _JOINED_WITHIN:
                raise PegelError(
                    f"{len(self._joining)} groups have no member after {_JOINED_WITHIN:g} s"
                )
        result.joined_seconds = time.perf_counter() - began
        cpu = time.process_time()
        self._open_loop()
        result.cpu_seconds = time.process_time() - cpu
        result.interrupted = control.stopped
        result.shortest_unacknowledged_ms = self._latencies.close(time.perf_counter())
        result.histogram = self._latencies.encode()
        result.behind_ms = self._behind.histogram.at(99) / 1000
        if not result.interrupted:
            self._check()
        for member in self._members:
            member.link.socket.close()
        self._client.close()
        return result

    def _open_loop(self) -> None:
        spec, result = self._spec, self._result
        start = time.perf_counter()
        warm_count = int(spec.warm_up * spec.rate)
        count = warm_count + max(1, int(spec.seconds * spec.rate))
        broker_cpu = 0.0
        measured_from = start + warm_count / spec.rate
        number = 0
        while number < count and not self._control.stopped:
            now = time.perf_counter()
            while number < count and (due := start + number / spec.rate) <= now:
                if number == warm_count:
                    broker_cpu = total_cpu_seconds(spec.pids)
                measured = number >= warm_count
                member = self._members[number // 2 % len(self._members)]
                request = member.commit(spec.topic) if number % 2 else member.heartbeat()
                self._send(member, request, due, measured)
                result.requests += measured
                result.sent += measured and number % 2
                self._behind.add(now - due)
                number += 1
            self._poll(max(0.0, min(start + number / spec.rate - time.perf_counter(), _IDLE_WAIT)))
            self._tell("measure" if number > warm_count else "warm-up")
        result.sent_rate = (number - warm_count) / max(time.perf_counter() - measured_from, 1e-9)
        deadline = time.perf_counter() + spec.drain
        while any(m.waiting for m in self._members) and time.perf_counter() < deadline:
            self._poll(_IDLE_WAIT)
            self._tell("measure")
        self._tell("measure", is_last=True)
        result.broker_cpu_seconds = total_cpu_seconds(spec.pids) - broker_cpu
        result.began_at = measured_from
        result.seconds = max(self._last_answer - measured_from, 1e-9)
        for member in self._members:
            for _, due, measured in member.waiting:
                if measured:
                    self._fail(f"unanswered after {spec.drain:g} s", due)

    def _send(self, member: _Member, request: Message, due: float, measured: bool) -> None:
        member.waiting.append((request, due, measured))
        frame = encode_request(request, _VERSIONS[type(request)], 1, CLIENT_ID)
        member.link.unsent.extend(map(memoryview, frame))
        member.link.flush()  # only a few hundred bytes, which the kernel accepts at once

    def _poll(self, timeout: float) -> None:
        for key, _ in self._selector.select(timeout):
            member: _Member = key.data
            frames = member.link.receiver.receive(member.link.socket)
            if frames is None:
                raise PegelError("a coordinator closed the connection of a member")
            now = time.perf_counter()
            for frame in frames:
                request, due, measured = member.waiting.popleft()
                answer: Any = decode_response(
                    RESPONSES[request.api_key], _VERSIONS[type(request)], frame
                )
                if member.group in self._joining:
                    self._go_on(member, answer, now)
                    continue
                self._on_answer(member, request, answer, measured)
                if measured:
                    self._latencies.add(now - due)
                    self._last_answer = now

    def _go_on(self, member: _Member, answer: Any, now: float) -> None:
        """Continue to join the group."""
        try:
            self._send(member, self._joining[member.group].send(answer), now, False)
        except StopIteration:
            del self._joining[member.group]

    def _on_answer(self, member: _Member, request: Message, answer: Any, measured: bool) -> None:
        if isinstance(request, OffsetCommitRequest):
            error = answer.topics[0].partitions[0].error_code
            if not error:
                committed = request.topics[0].partitions[0].committed_offset
                member.committed = max(member.committed, committed)
                self._result.acknowledged += measured
        else:
            error = answer.error_code
        if error:
            self._fail(error_name(error), None)

    def _fail(self, reason: str, due: float | None) -> None:
        self._result.failed += 1
        self._result.errors[reason] = self._result.errors.get(reason, 0) + 1
        if due is not None:
            self._latencies.give_up(due)

    def _tell(self, phase: str, *, is_last: bool = False) -> None:
        if is_last or self._control.due(time.perf_counter()):
            self._control.progress(
                phase,
                acknowledged=self._result.acknowledged,
                failed=self._result.failed,
                buckets=self._latencies.buckets,
                latency_sum=self._latencies.total,
            )

    def _check(self) -> None:
        """Check that each coordinator has what it acknowledged. Raises OSError, PegelError."""
        wanted = [OffsetFetchRequestTopic(name=self._spec.topic, partition_indexes=[0])]
        # Coordinators may have moved.
        groups = [member.group for member in self._members]
        coordinators = self._client.coordinators(groups, _JOINED_WITHIN)
        for member in self._members:
            answer = self._client.ask(
                coordinators[member.group],
                OffsetFetchRequest(group_id=member.group, topics=wanted),
                _VERSIONS[OffsetFetchRequest],
                OffsetFetchResponse,
            )
            if answer.error_code:
                raise PegelError(f"the commits cannot be read: {error_name(answer.error_code)}")
            found = answer.topics[0].partitions[0].committed_offset
            self._result.lost += member.committed > max(found, 0)
        self._result.verified = True
