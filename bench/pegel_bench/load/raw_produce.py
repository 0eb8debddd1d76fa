"""Sends produce requests encoded before the run, over plain sockets, to measure only the broker.

It is one loop over non-blocking sockets, without asyncio: its timers are exact to a microsecond,
those of an event loop only to a millisecond, and an open loop must send on time.

Closed loop: every connection keeps ``in_flight`` requests unanswered. Open loop: request ``i`` is
due at ``start + i / rate``, whatever happened to earlier ones, and its latency counts from that
moment. So if a broker stalls for a second, this shows in every request that was due in that second,
not only in the one that happened to be in flight (no coordinated omission). Requests that a leader
rejects temporarily are sent again, with the same due time; those that are never acknowledged count
for as long as they were waited for.
"""

from __future__ import annotations

import selectors
import time
from collections import Counter
from collections.abc import Callable
from itertools import chain

from pegel.errors import PegelError, error_name
from pegel.protocol.errors import ErrorCode
from pegel_bench.load.blocking_client import Address, BlockingClient
from pegel_bench.load.budget import Allowance
from pegel_bench.load.control import Control
from pegel_bench.load.latencies import Latencies
from pegel_bench.load.ledger import Ledger
from pegel_bench.load.link import Link
from pegel_bench.load.rejected_requests import Attempt, RejectedRequests
from pegel_bench.load.replication import await_replicas
from pegel_bench.load.selector import exact_selector
from pegel_bench.load.spec import LoadResult, ProduceLoad, by_error
from pegel_bench.load.values import Values
from pegel_bench.load.verification import check
from pegel_bench.load.wire import (
    Prepared,
    answer_offset,
    is_retriable,
    is_throttled,
    prepare,
    read_answer,
)
from pegel_bench.shared.processes import total_cpu_seconds

# select() only supports descriptors below this.
_SELECT_LIMIT = 1000
_UNACKNOWLEDGED_AT_ONCE = 16
_IDLE_WAIT = 0.05
# How quickly new leaders, which are looked up in another thread, are noticed.
_REFUSED_WAIT = 0.002
_CLOSED = "connection closed"


class RawProduce:
    """One worker's load; ``run`` returns what it measured."""

    def __init__(self, spec: ProduceLoad, control: Control, more_sockets: int = 0) -> None:
        """``more_sockets``: how many a subclass is going to add to the selector."""
        self.spec, self.control, self._more_sockets = spec, control, more_sockets
        self.result = LoadResult()
        self.latencies = Latencies()
        self.behind = Latencies()
        self.ledger = Ledger()
        self._allowance = Allowance(spec)
        self._client = BlockingClient(spec.bootstrap)
        # Only an open loop needs exact timing; otherwise the default selector is enough.
        self._selector = exact_selector() if spec.rate > 0 else selectors.DefaultSelector()
        self._prepared: dict[int, list[Prepared]] = {}
        self._links: list[Link] = []
        # Connections to brokers that lead a partition.
        self._active: list[Link] = []
        self._refused = RejectedRequests(spec)
        self._sent_again: Counter[str] = Counter()
        self._answer_at = answer_offset(spec.topic)
        self._correlation_id = 0
        self._measuring = False
        self._sent_to: Counter[int] = Counter()
        self._started = self._last_answer = 0.0
        self._broker_cpu = 0.0
        self._errors: Counter[str] = Counter()

    def run(self) -> LoadResult:
        """Connect, warm up, measure, wait for open requests, and verify the log.

        Raises:
            OSError, PegelError: a broker cannot be reached, or goes away.
        """
        spec = self.spec
        self._connect()
        self.control.wait_for_go()
        cpu = time.process_time()
        if spec.rate > 0:
            self._open_loop()
        else:
            self._closed_loop()
        self.result.cpu_seconds = time.process_time() - cpu
        self.result.broker_cpu_seconds = total_cpu_seconds(spec.pids) - self._broker_cpu
        self.result.interrupted = self.control.stopped
        self._finish()
        return self.result

    # -- setup

    def _connect(self) -> None:
        spec = self.spec
        source = Values(spec)
        for partition in spec.own_partitions:
            self._prepared[partition] = prepare(spec, partition, source)
        self._assign(self._client.leaders(spec.topic, spec.partitions))
        highest = max(link.socket.fileno() for link in self._links) + self._more_sockets
        if spec.rate > 0 and highest < _SELECT_LIMIT:
            self._selector.close()
            self._selector = selectors.SelectSelector()
        for link in self._links:
            self._selector.register(link.socket, selectors.EVENT_READ, link)

    def _assign(self, leaders: list[Address]) -> list[Link]:
        """Assign every partition to a connection to its leader; returns new connections.

        Raises:
            OSError: a leader cannot be reached; nothing has changed.
        """
        by_leader: dict[Address, list[list[Prepared]]] = {}
        for partition, requests in self._prepared.items():
            by_leader.setdefault(leaders[partition], []).append(requests)
        links = {address: self._links_to(address) for address in by_leader}
        made = [
            Link(address)
            for address, there in links.items()
            for _ in range(self.spec.connections - len(there))
        ]
        for link in made:
            links[link.address].append(link)
        self._links += made
        self._active = []
        for address, of_leader in sorted(by_leader.items()):
            # Consecutive requests of a connection go to different partitions.
            mixed = list(chain.from_iterable(zip(*of_leader, strict=True)))
            for link in links[address]:
                link.requests = mixed
                link.next_request = len(self._active) % len(mixed)
                self._active.append(link)
        return made

    def _links_to(self, address: Address) -> list[Link]:
        return [link for link in self._links if link.address == address and not link.closed]

    # -- the two loops

    def _closed_loop(self) -> None:
        spec = self.spec
        refill = self._fill if spec.acks else self._fill_unacknowledged
        now = time.perf_counter()
        warm_end, end = now + spec.warm_up, float("inf")
        for link in self._active:
            refill(link)
        while True:
            self._poll(_IDLE_WAIT, refill)
            now = time.perf_counter()
            if not self._measuring and (now >= warm_end or self._allowance.is_spent):
                # Work that is left over from the warm-up must not be measured.
                if spec.acks >= 0 or self._allowance.is_spent:
                    self._drain()
                    now = time.perf_counter()
                self._begin(now)
                end = now + spec.seconds
                for link in self._active:  # they may have become idle in the meantime
                    refill(link)
            if now >= end or (spec.max_bytes and self.result.bytes >= spec.max_bytes):
                break
            if self._tick(now) or self._allowance.is_spent:
                break
        self.result.notes += self._allowance.notes
        self._drain()

    def _fill(self, link: Link) -> None:
        now = time.perf_counter()
        # A rejected request is unanswered too: start nothing new before it has succeeded.
        while len(link.waiting) < self.spec.in_flight and not self._refused:
            if not self._allowance.take(self.spec.batch_records):
                return
            self._send(link, now)

    def _fill_unacknowledged(self, link: Link) -> None:
        """Without responses, only the socket limits sending: keep it full, and the loop alive."""
        for _ in range(_UNACKNOWLEDGED_AT_ONCE):
            if link.wants_write or not self._allowance.take(self.spec.batch_records):
                return
            self._send(link, 0.0)
        self._want_write(link)

    def _open_loop(self) -> None:
        spec = self.spec
        start = time.perf_counter() + 0.005
        interval = 1 / spec.rate
        warm_count = int(spec.warm_up * spec.rate)
        count = warm_count + max(1, int(spec.seconds * spec.rate))
        number = 0
        due = start
        cpu = time.process_time()
        while number < count:
            now = time.perf_counter()
            while due <= now and number < count:
                if number == warm_count:
                    self._begin(due)
                if self._measuring:
                    self.behind.add(now - due)
                self._send(self._active[number % len(self._active)], due)
                number += 1
                due = start + number * interval
            self._poll(max(0.0, min(due - time.perf_counter(), _IDLE_WAIT)), None)
            if self._tick(now):
                break
        self.result.busy_share = (time.process_time() - cpu) / max(
            time.perf_counter() - start, interval
        )
        sent = time.perf_counter() - (start + warm_count * interval)
        self.result.sent_rate = max(0, number - warm_count) / max(sent, interval)
        self._drain()

    def _begin(self, now: float) -> None:
        """End the warm-up."""
        self._broker_cpu = total_cpu_seconds(self.spec.pids)
        self._measuring = True
        self._allowance.end_warm_up()
        self._started = self._last_answer = now

    def _tick(self, now: float) -> bool:
        if self.control.due(now):
            self._tell()
        return self.control.stopped

    def _tell(self) -> None:
        self.control.tell(self.result, self.latencies, is_measuring=self._measuring, **self._more())

    def _more(self) -> dict[str, object]:
        """Additional progress figures (for subclasses)."""
        return {}

    # -- sending and receiving

    def _send(self, link: Link, due: float) -> None:
        request = link.next()
        if self._measuring:
            self.result.requests += 1
            self.result.sent += request.records
            if not self.spec.acks:
                self.result.bytes += request.record_bytes
        attempt = (due, request, self._measuring)
        if not self.spec.acks:  # no other load uses the topic, so the offset is known
            self._on_acknowledged(attempt, self._sent_to[request.partition])
        self._sent_to[request.partition] += request.records
        if request.partition in self._refused:
            self._refused.hold(attempt)
        else:
            self._transmit(link, attempt)

    def _transmit(self, link: Link, attempt: Attempt) -> None:
        if link.closed:  # another connection to its leader is still open
            self._refused.doubt(attempt[1].partition, _CLOSED)
            self._refused.hold(attempt)
            return
        self._correlation_id = (self._correlation_id + 1) & 0x7FFFFFFF
        link.unsent.extend(map(memoryview, attempt[1].frame(self._correlation_id)))
        if self.spec.acks:
            link.waiting.append(attempt)
        if not link.wants_write and not link.flush():
            self._want_write(link)

    def _want_write(self, link: Link) -> None:
        link.wants_write = True
        self._selector.modify(link.socket, selectors.EVENT_READ | selectors.EVENT_WRITE, link)

    def _poll(self, timeout: float, refill: Callable[[Link], None] | None) -> None:
        held_back = bool(self._refused)
        if held_back:
            timeout = min(timeout, _REFUSED_WAIT)
            leaders = self._refused.leaders(time.perf_counter())
            if leaders is not None:
                self._on_leaders(leaders)
        for key, events in self._selector.select(timeout):
            link: Link = key.data
            if events & selectors.EVENT_WRITE and link.flush():
                link.wants_write = False
                self._selector.modify(link.socket, selectors.EVENT_READ, link)
            if events & selectors.EVENT_READ:
                self._receive(link)
            if refill is not None:
                refill(link)
        if held_back and refill is not None and not self._refused:
            for link in self._active:  # they became idle in the meantime
                refill(link)

    def _on_leaders(self, leaders: list[Address]) -> None:
        """The leaders were looked up after a rejection: try again."""
        try:
            made = self._assign(leaders)
        except OSError:  # the leader is gone, but the cluster has not noticed yet
            return
        for link in made:
            self._selector.register(link.socket, selectors.EVENT_READ, link)
        for attempt in self._refused.first_of_each():
            self._transmit(self._links_to(leaders[attempt[1].partition])[0], attempt)

    def _receive(self, link: Link) -> None:
        frames = link.receiver.receive(link.socket)
        if frames is None:
            self._on_closed(link)
            return
        now = time.perf_counter()
        result = self.result
        if frames and is_throttled(frames[-1]):
            result.is_throttled = True
        for frame in frames:
            if not link.waiting:  # it was already given up
                return
            attempt = link.waiting.popleft()
            due, request, measured = attempt
            error, offset = read_answer(frame, self._answer_at)
            if error:
                self._on_refusal(attempt, error)
                continue
            self.ledger.add(request.partition, offset, request.records, request.crc)
            self._on_acknowledged(attempt, offset)
            if measured:
                result.acknowledged += request.records
                result.bytes += request.record_bytes
                self.latencies.add(now - due)
                self._last_answer = now
            if request.partition in self._refused:
                for held in self._refused.release(request.partition):
                    self._transmit(link, held)

    def _on_closed(self, link: Link) -> None:
        """The broker is gone, or rejects requests this way: retry them with the next leader."""
        if not self.spec.acks:
            raise PegelError(
                "a broker closed its connection: it has failed, or has refused a batch; "
                "acks=0 has no responses, so use --acks 1 to see the reason"
            )
        self._selector.unregister(link.socket)
        link.socket.close()
        link.closed = True
        link.unsent.clear()
        for partition in {request.partition for request in link.requests}:
            self._refused.doubt(partition, _CLOSED)
        while link.waiting:
            self._sent_again[_CLOSED] += 1
            self._refused.doubt(link.waiting[0][1].partition, _CLOSED)
            self._refused.hold(link.waiting.popleft())

    def _on_acknowledged(self, attempt: Attempt, offset: int) -> None:
        """Called when a batch is in the log or, with acks=0, is sent (for subclasses)."""

    def _on_refusal(self, attempt: Attempt, error: int) -> None:
        name = error_name(error)
        if error == ErrorCode.KAFKA_STORAGE_ERROR:  # more load would harm the other clients
            raise PegelError(
                f"a broker's disk is full or has failed ({name}): see `pegel cluster health`"
            )
        if is_retriable(error):
            self._sent_again[name] += 1
            self._refused.doubt(attempt[1].partition, name)
            self._refused.hold(attempt)
        else:
            self._give_up(attempt, name)

    def _give_up(self, attempt: Attempt, reason: str) -> None:
        """The request will never be acknowledged; it counts for as long as the run lasts."""
        due, request, measured = attempt
        self._errors[reason] += 1
        if measured:
            self.result.failed += request.records
            self.latencies.give_up(due)

    def _drain(self) -> None:
        deadline = time.perf_counter() + self.spec.drain
        while (now := time.perf_counter()) <= deadline:
            held = self._refused.waiting and not self.control.stopped
            if not held and not any(link.waiting or link.unsent for link in self._links):
                break
            self._poll(_IDLE_WAIT, None)
            self._tick(now)
        for link in self._links:
            while link.waiting:
                self._give_up(link.waiting.popleft(), f"unanswered after {self.spec.drain:g} s")
        for attempt, reason in self._refused.give_up():
            self._give_up(attempt, reason)
        self._client.leaders(self.spec.topic, self.spec.partitions)  # they may have moved
        if self.spec.acks >= 0:
            self._await_replicas()

    def _await_replicas(self) -> None:
        """With acks=0 and 1, brokers still have work to do after the last response, if any."""

        def pause(seconds: float) -> None:
            self._poll(seconds, None)
            self._tick(time.perf_counter())

        ends = self.ledger.ends() if self.spec.acks else self._sent_to
        seconds, self.result.unreplicated = await_replicas(
            self._client, self.spec.topic, ends, self.spec.drain, pause
        )
        if self.spec.acks:
            self.result.replication_seconds = seconds
        else:
            self._last_answer = time.perf_counter()

    # -- results

    def _finish(self) -> None:
        result, spec = self.result, self.spec
        for link in self._links:
            if not link.closed:
                self._selector.unregister(link.socket)
                link.socket.close()
        if self._measuring:
            result.stop_clock(spec, self._started, self._last_answer)
        result.shortest_unacknowledged_ms = self.latencies.close(time.perf_counter())
        self._tell()  # the final figures, before the check takes its time
        result.histogram = self.latencies.encode()
        result.errors = dict(self._errors)
        if spec.rate > 0:
            behind = self.behind.histogram
            result.behind_ms = behind.at(99) / 1000
            if not result.interrupted and result.sent_rate < 0.97 * spec.rate:
                result.notes.append(
                    f"this machine sent only {result.sent_rate:,.0f} of {spec.rate:,.0f} requests "
                    "a second: latencies include the wait for the load generator itself"
                )
        if not spec.acks:
            result.acknowledged = 0
            for partition, records in self._sent_to.items():  # no other load uses the topic
                self.ledger.add(partition, 0, records)
        self._refused.close()
        if self._sent_again:
            result.notes.append(f"rejected at first, and sent again: {by_error(self._sent_again)}")
        check(self._client, spec, self.control, self.ledger, result)
        self._client.close()
