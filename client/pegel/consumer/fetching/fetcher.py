"""Prefetches records: one request at a time to each broker, within bounded memory.

Like the producer's sender, it has no task of its own: it runs when something happens, decides what
to fetch, and sends the requests.
"""

from __future__ import annotations

import asyncio
import itertools
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from operator import attrgetter

from pegel.cluster.cluster import Cluster
from pegel.cluster.network.pool import FETCH, Endpoint
from pegel.config import ConsumerOptions
from pegel.consumer.fetching.completed_fetch import CompletedFetch
from pegel.consumer.fetching.deletions import TopicDeletions
from pegel.consumer.fetching.fetch_session import FetchSession, PartitionRequest
from pegel.consumer.fetching.open_transactions import OpenTransactions
from pegel.consumer.fetching.positions import Positions
from pegel.consumer.fetching.prefetched import Prefetched
from pegel.consumer.subscription import PartitionState, Subscription
from pegel.errors import (
    AuthenticationError,
    ConnectionFailedError,
    CorruptResponseError,
    PegelError,
    RequestTimeoutError,
    broker_error,
    to_error_code,
)
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.fetch import FetchRequest, FetchResponse, PartitionData
from pegel.protocol.record_batch import CorruptBatchError
from pegel.protocol.record_batch.batch import advise_on_damage
from pegel.protocol.schema import NULL_UUID, Message
from pegel.runtime.scheduling.timeouts import BroadcastEvent
from pegel.types import TopicPartition

_WATCH_INTERVAL = 0.2
# Partitions with a backlog may fill this share of ``prefetch_bytes``; the rest is for the others.
_BACKLOG_SHARE = 0.75
# Seconds between requests to a broker while one of its partitions has no room for more data.
_POLL_INTERVAL = 0.1
# With data, a response arrives sooner than this; a fetch still waiting for data is dropped after a
# seek.
_HASTEN_AFTER = 0.005
# From this version on, topics are identified by id.
_TOPIC_ID_VERSION = 13
# A broker throttles a client by responding at once and asking for a pause; in older versions it
# delays the response itself (KIP-219).
_THROTTLED_FROM = 8
_SESSION_ERRORS = {
    ErrorCode.FETCH_SESSION_ID_NOT_FOUND,
    ErrorCode.INVALID_FETCH_SESSION_EPOCH,
    ErrorCode.FETCH_SESSION_TOPIC_ID_ERROR,
}
# Errors handled by a retry, after a metadata refresh if the error indicates stale metadata.
_RETRIED = {
    ErrorCode.UNKNOWN_LEADER_EPOCH,
    ErrorCode.OFFSET_NOT_AVAILABLE,
    ErrorCode.REPLICA_NOT_AVAILABLE,
    ErrorCode.KAFKA_STORAGE_ERROR,
    ErrorCode.UNKNOWN_SERVER_ERROR,
    ErrorCode.CORRUPT_MESSAGE,
}


class _Node:
    """A broker to fetch from; ``sent_at``: when the last request or connection attempt started."""

    __slots__ = (
        "connecting",
        "endpoint",
        "future",
        "generations",
        "given_up",
        "is_new",
        "names",
        "not_before",
        "sent_at",
        "session",
        "version",
    )

    def __init__(self, endpoint: Endpoint) -> None:
        self.endpoint = endpoint
        self.session = FetchSession()
        self.future: asyncio.Future[Message] | None = None
        self.connecting: asyncio.Task[None] | None = None
        self.given_up = False  # its connection was closed on purpose
        self.is_new = True  # it has neither responded nor failed
        self.sent_at = 0.0
        self.not_before = 0.0
        self.version = 0  # of the outstanding request
        self.generations: dict[TopicPartition, int] = {}
        self.names: dict[object, str] = {}

    @property
    def awaits_first_response(self) -> bool:
        return self.is_new and (self.future is not None or self.connecting is not None)


_numbers = itertools.count(1)


class Fetcher:
    """Sends fetch requests, and puts what they return into ``ready`` for the ``FetchBuffer``.

    Args:
        moved: see ``Positions``.
    """

    def __init__(
        self,
        cluster: Cluster,
        subscription: Subscription,
        options: ConsumerOptions,
        moved: Callable[[PartitionState, int], None],
    ) -> None:
        self._cluster, self._subscription, self._options = cluster, subscription, options
        self._view = cluster.metadata.view
        self._loop = asyncio.get_running_loop()
        # Separate connections: another consumer's fetch may be waiting at the broker for long.
        self._purpose = f"{FETCH}-{next(_numbers)}"
        self._nodes: dict[int, _Node] = {}
        self.positions = Positions(
            cluster, subscription, options, wake=self.wake, stop=self.stop, moved=moved
        )
        self.deletions = TopicDeletions(cluster.metadata, subscription)
        self.open_transactions = OpenTransactions(cluster.clock)
        self.ready = Prefetched()
        self.buffered_bytes = 0
        self.error: BaseException | None = None
        self._stopped: dict[TopicPartition, PartitionState] = {}
        self._wakeup = BroadcastEvent()
        self._run_scheduled = False
        self._timer: asyncio.TimerHandle | None = None
        self._watch: asyncio.TimerHandle | None = None
        self._closed = False
        cluster.metadata.listen(self._on_metadata)

    # -- called by the consumer

    async def wait(self, ends: float | None) -> None:
        """Return when data or an error arrives, or at the next ``wake_readers``.

        Raises:
            TimeoutError: nothing happened before ``ends``, in seconds of the loop's clock.
        """
        await self._wakeup.wait(None if ends is None else ends - self._loop.time())

    def release(self, fetched: CompletedFetch) -> None:
        """The reader has finished with this data, or no longer wants it."""
        self.buffered_bytes -= fetched.size
        fetched.state.buffered_bytes -= fetched.size
        self.wake()

    def expects_more(self, only: PartitionState | None = None) -> bool:
        """Whether a backlog or a first response is on its way, for any partition or ``only``."""
        if self.buffered_bytes >= int(self._options.prefetch_bytes * _BACKLOG_SHARE):
            return False
        most, committed = self._partition_limit(), self._options.isolation_level == 1
        for state in self._subscription.states.values() if only is None else [only]:
            if state.paused or state.stopped or state.attempts or state.buffered_bytes >= most:
                continue
            end = state.last_stable_offset if committed else state.high_watermark
            if end > state.fetch_offset or state.looking_up:
                return True
        return only is None and any(node.awaits_first_response for node in self._nodes.values())

    def hasten(self, partition: TopicPartition) -> None:
        """After a seek: do not wait for a fetch that is waiting for data at the old position.

        A broker handles the fetches of a connection one after another, so a new connection takes
        over, unless the response arrives within moments anyway.
        """
        for node in self._nodes.values():
            if node.future is not None and partition in node.generations:
                self._loop.call_later(_HASTEN_AFTER, self._give_up_waiting, node, node.future)

    def _give_up_waiting(self, node: _Node, future: asyncio.Future[Message]) -> None:
        if node.future is future and not self._closed:
            node.given_up = True
            self._cluster.pool.drop(node.endpoint.node_id, self._purpose)

    def wake(self) -> None:
        if not self._run_scheduled and not self._closed:
            self._run_scheduled = True
            self._loop.call_soon(self._run)

    def wake_readers(self) -> None:
        """Let ``wait`` return."""
        self._wakeup.notify_all()

    def wake_readers_threadsafe(self) -> None:
        """As ``wake_readers``, from any thread or a signal handler."""
        with suppress(RuntimeError):  # the loop is closed, so nobody waits
            self._loop.call_soon_threadsafe(self.wake_readers)

    def fail(self, error: BaseException) -> None:
        """Report an error to the reader, once."""
        if self.error is None:
            self.error = error
        self._wakeup.notify_all()

    def stop(self, state: PartitionState, error: PegelError) -> None:
        """Stop fetching this partition; the reader gets the error repeatedly until it seeks."""
        state.stopped = error
        self._stopped[state.topic_partition] = state
        self._wakeup.notify_all()

    def trouble(self, *, of_partitions: bool) -> BaseException | None:
        """The error that the reader must see now: once, except for stopped partitions.

        A stopped partition first returns the records before its error, or a seek past the error
        would skip them.
        """
        error, self.error = self.error, None
        if self._stopped and of_partitions:
            states = self._subscription.states
            self._stopped = {
                tp: s
                for tp, s in self._stopped.items()
                if s.stopped is not None and states.get(tp) is s
            }
            if error is None:
                due = (s for s in self._stopped.values() if not s.paused and not s.has_unread)
                error = next((state.stopped for state in due), None)
        return error

    def close(self) -> None:
        self._closed = True
        self._cluster.metadata.unlisten(self._on_metadata)
        for handle in (self._timer, self._watch):
            if handle is not None:
                handle.cancel()
        for node in self._nodes.values():
            if node.connecting is not None:
                node.connecting.cancel()
            if node.future is not None:
                node.future.cancel()
        self._cluster.pool.drop_all(self._purpose)
        self.positions.close()
        self.ready.clear()
        self._wakeup.notify_all()

    # -- deciding what to fetch

    def _run(self) -> None:
        self._run_scheduled = False
        if self._closed:
            return
        if self._watch is None:
            self._watch = self._loop.call_later(_WATCH_INTERVAL, self._on_watch)
        now = self._loop.time()
        self.deletions.check()
        next_time = self.positions.run(now)
        wanted: dict[Endpoint, list[PartitionState]] = {}
        full: set[Endpoint] = set()
        busy: set[Endpoint] = set()
        most = self._partition_limit()
        room = self._options.prefetch_bytes - self.buffered_bytes
        backlog_room = int(self._options.prefetch_bytes * _BACKLOG_SHARE) - self.buffered_bytes
        is_tight = backlog_room <= 0 < self.buffered_bytes
        for tp, state in self._subscription.states.items():
            if state.paused or state.stopped or not self.positions.is_good(state):
                continue
            if state.retry_at > now:
                next_time = min(next_time, state.retry_at)
                continue
            source = self._source(state, now)
            if source is None:
                state.on_trouble(now, self._cluster.retry_pause(state.attempts))
                next_time = min(next_time, state.retry_at)
                self._cluster.metadata.want((tp.topic,))  # others may have stopped asking for it
                self._cluster.metadata.request_refresh()
                continue
            if state.buffered_bytes >= most or (is_tight and self._has_backlog(state)):
                full.add(source)
                continue
            node = self._nodes.get(source.node_id)
            if node is not None and (node.future is not None or node.connecting is not None):
                node.endpoint = source
                busy.add(source)
                continue
            wanted.setdefault(source, []).append(state)
        if room > 0:
            usable = room // 2 if is_tight else backlog_room
            limit = max(1, usable // max(1, len(wanted) + len(busy)))
            for endpoint, states in wanted.items():
                again = self._fetch(endpoint, states, limit, now, polls=endpoint in full)
                next_time = min(next_time, again)
        self._set_timer(next_time)

    def _partition_limit(self) -> int:
        """A partition with so many buffered bytes is not fetched."""
        share = self._options.prefetch_bytes // max(1, len(self._subscription.states))
        return max(2 * self._options.partition_fetch_bytes, share)

    def _has_backlog(self, state: PartitionState) -> bool:
        unfetched = state.high_watermark - state.fetch_offset
        return state.has_unread or unfetched > self._options.max_records

    def _requests(self, states: list[PartitionState]) -> dict[TopicPartition, PartitionRequest]:
        """Those that have waited longest come first, because a broker fills a response in order."""
        wanted: dict[TopicPartition, PartitionRequest] = {}
        for state in sorted(states, key=attrgetter("fetched_turn")):
            tp = state.topic_partition
            topic = self._view.topics[tp.topic]
            epoch = topic.partitions[tp.partition].leader_epoch
            wanted[tp] = PartitionRequest(
                topic.topic_id, state.fetch_offset, epoch, state.max_bytes
            )
        return wanted

    def _source(self, state: PartitionState, now: float) -> Endpoint | None:
        if state.read_replica >= 0:
            if now < state.read_replica_until:
                # An unknown broker needs new metadata: the leader would only name it again.
                return self._view.brokers.get(state.read_replica)
            state.read_replica = -1
        return self._view.leader(*state.topic_partition)

    def _fetch(
        self,
        endpoint: Endpoint,
        states: list[PartitionState],
        limit: int,
        now: float,
        *,
        polls: bool,
    ) -> float:
        """Send a request to a broker that has none outstanding; returns when to check again.

        Args:
            polls: another partition of this broker is left out for lack of room. The broker must
                not wait for data, because that partition may need the next request at any moment.
        """
        node = self._nodes.get(endpoint.node_id)
        if node is None:
            node = self._nodes[endpoint.node_id] = _Node(endpoint)
        node.endpoint = endpoint
        not_before = max(node.not_before, node.sent_at + _POLL_INTERVAL if polls else 0.0)
        if not_before > now:
            return not_before
        connection = self._cluster.pool.ready(endpoint, self._purpose)
        if connection is None:
            node.session.reset(keep_id=True)
            node.sent_at = now
            node.connecting = self._loop.create_task(self._connect(node))
            return float("inf")
        wanted = self._requests(states)
        names_only = any(w.topic_id == NULL_UUID for w in wanted.values())
        topics, forgotten = node.session.plan(wanted)
        # The broker's session may still have outdated positions for these.
        behind = node.session.behind
        options = self._options
        request = FetchRequest(
            replica_id=-1,
            max_wait_ms=0 if behind or polls else int(options.max_wait * 1000),
            min_bytes=options.min_bytes,
            max_bytes=min(options.fetch_bytes, limit),
            isolation_level=options.isolation_level,
            session_id=node.session.session_id,
            session_epoch=node.session.epoch,
            topics=topics,
            forgotten_topics_data=forgotten,
            rack_id=options.rack,
        )
        node.generations = {
            tp: self._subscription.states[tp].fetch_generation for tp in wanted if tp not in behind
        }
        node.names = {w.topic_id: tp.topic for tp, w in wanted.items()}
        node.sent_at = now
        try:
            highest = _TOPIC_ID_VERSION - 1 if names_only else None
            node.version = connection.version_for(ApiKey.FETCH, highest)
            node.future = connection.send(request, node.version)
        except PegelError as error:
            self._on_failed(node, error)
            return float("inf")
        node.future.add_done_callback(partial(self._on_done, node))
        return float("inf")

    async def _connect(self, node: _Node) -> None:
        try:
            await self._cluster.pool.get(node.endpoint, self._purpose)
        except PegelError as error:
            if isinstance(error, AuthenticationError):
                self.fail(error)
            self._on_failed(node, error)
        finally:
            node.connecting = None
            self.wake()

    # -- responses

    def _on_done(self, node: _Node, future: asyncio.Future[Message]) -> None:
        node.future, node.is_new = None, False
        given_up, node.given_up = node.given_up, False
        if self._closed:
            return
        if given_up and not future.cancelled() and future.exception() is not None:
            node.session.reset(keep_id=True)
            self.wake()
            return
        if future.cancelled():
            self._on_failed(node, RequestTimeoutError(f"{node.endpoint} did not answer a fetch"))
            return
        error = future.exception()
        if error is not None:
            assert isinstance(error, PegelError)
            self._on_failed(node, error)
            return
        response = future.result()
        assert isinstance(response, FetchResponse)
        now = self._loop.time()
        if response.throttle_time_ms > 0 and node.version >= _THROTTLED_FROM:
            node.not_before = now + response.throttle_time_ms / 1000
        if response.error_code:
            code = to_error_code(response.error_code)
            node.session.reset(keep_id=False)
            if code not in _SESSION_ERRORS:
                self._on_failed(
                    node, broker_error(response.error_code, f"fetch from {node.endpoint}")
                )
                return
            if code is ErrorCode.FETCH_SESSION_TOPIC_ID_ERROR:
                self._cluster.metadata.request_refresh()
            self.wake()
            return
        node.session.accept(response.session_id)
        endpoints = [Endpoint(n.node_id, n.host, n.port) for n in response.node_endpoints]
        for topic in response.responses:
            name = topic.topic or node.names.get(topic.topic_id) or ""
            for data in topic.partitions:
                tp = TopicPartition(name, data.partition_index)
                state = self._subscription.states.get(tp)
                if state is None or tp not in node.generations:
                    continue
                if not data.error_code:  # even after a seek, because a session sends only changes
                    state.high_watermark = data.high_watermark
                    state.last_stable_offset = data.last_stable_offset
                    state.log_start_offset = data.log_start_offset
                if node.generations[tp] != state.fetch_generation:
                    continue
                if data.error_code:
                    known = self._view.partition(*tp)
                    leads = known is not None and known.leader == node.endpoint.node_id
                    self._on_error(state, data, endpoints, now, is_from_leader=leads)
                else:
                    self._on_partition(state, data, now)
        self.wake()

    def _on_failed(self, node: _Node, error: PegelError) -> None:
        node.is_new = False
        node.session.reset(keep_id=isinstance(error, ConnectionFailedError))
        now = self._loop.time()
        if not error.retriable and error.code is not ErrorCode.UNKNOWN_SERVER_ERROR:
            self.fail(error)
        for state in self._subscription.states.values():
            if self._source(state, now) == node.endpoint:
                state.on_trouble(now, self._cluster.retry_pause(state.attempts))
        self._cluster.metadata.request_refresh()
        self.wake()

    def _on_partition(self, state: PartitionState, data: PartitionData, now: float) -> None:
        if data.diverging_epoch.end_offset >= 0:
            self.positions.on_truncated(state, data.diverging_epoch.end_offset)
            return
        if data.preferred_read_replica >= 0:
            state.read_replica = data.preferred_read_replica
            state.read_replica_until = now + self._cluster.options.metadata_max_age
            return
        records = data.records
        assert records is None or isinstance(records, bytes | bytearray | memoryview)
        if not records:
            return
        try:
            fetched = CompletedFetch(state, records, data.aborted_transactions)
        except CorruptBatchError as error:
            self._on_corrupt(state, error)
            return
        last = fetched.last
        if last is None:
            # Only part of a batch: this is how old brokers say that it is larger than the limit.
            state.max_bytes *= 2
            return
        if last.next_offset <= state.fetch_offset:
            return
        state.on_fetched(last.next_offset, last.partition_leader_epoch, fetched.size)
        self.buffered_bytes += fetched.size
        self.ready.append(fetched)
        self._wakeup.notify_all()

    def _on_error(
        self,
        state: PartitionState,
        data: PartitionData,
        endpoints: list[Endpoint],
        now: float,
        *,
        is_from_leader: bool,
    ) -> None:
        code = to_error_code(data.error_code)
        tp = state.topic_partition
        if code is ErrorCode.OFFSET_OUT_OF_RANGE:
            if not is_from_leader:
                # The follower may be behind, so ask the leader. Pause first, because the leader may
                # name the same follower again.
                state.on_trouble(now, self._cluster.retry_pause(state.attempts))
                return
            self.positions.on_out_of_range(state)
            return
        if code is ErrorCode.CORRUPT_MESSAGE:
            self._on_corrupt(state, CorruptBatchError(code, "the broker's replica is damaged"))
            return
        if not code.retriable and code not in _RETRIED:
            self.stop(state, broker_error(data.error_code, str(tp), needs="read", name=tp.topic))
            return
        hint = data.current_leader
        if self._view.apply_leader(
            tp.topic, tp.partition, hint.leader_id, hint.leader_epoch, endpoints
        ):
            self._cluster.metadata.notify()
            return
        state.on_trouble(now, self._cluster.retry_pause(state.attempts))
        self._cluster.metadata.request_refresh()

    def _on_corrupt(self, state: PartitionState, error: CorruptBatchError) -> None:
        self.stop(
            state,
            CorruptResponseError(
                f"{state.topic_partition} at offset {state.fetch_offset}: {error.message}; "
                f"{advise_on_damage()}"
            ),
        )

    # -- metadata and timers

    def _on_metadata(self) -> None:
        if self._cluster.metadata.refused is not None:
            self.fail(self._cluster.metadata.refused)
        self.deletions.check()
        now = self._loop.time()
        for state in self._subscription.states.values():
            known = self._view.partition(*state.topic_partition)
            if (
                known is not None
                and known.leader >= 0
                and known.leader_epoch > state.known_leader_epoch
            ):
                state.known_leader_epoch = known.leader_epoch
                # The new leader chooses the replica to read from.
                state.retry_at = state.read_replica_until = 0.0
        for node in self._nodes.values():
            stalled_after = self._options.max_wait + self._cluster.options.stall
            if node.future is not None and now - node.sent_at > stalled_after and self._moved(node):
                self._cluster.pool.drop(node.endpoint.node_id, self._purpose)
        self.wake()

    def _moved(self, node: _Node) -> bool:
        """Whether a partition that this broker does not respond about has a new leader."""
        for tp in node.generations:
            known = self._view.partition(*tp)
            state = self._subscription.states.get(tp)
            if known is None or state is None or state.read_replica == node.endpoint.node_id:
                continue
            if known.leader not in {-1, node.endpoint.node_id}:
                return True
        return False

    def _on_watch(self) -> None:
        self._watch = None
        if self._closed:
            return
        now = self._loop.time()
        for node in self._nodes.values():
            silent = now - node.sent_at - self._options.max_wait
            if node.future is not None and silent > self._cluster.options.request_timeout:
                node.future.cancel()
                self._cluster.pool.drop(node.endpoint.node_id, self._purpose)
            elif node.connecting is not None and node.connecting.cancelled():
                node.connecting = None  # other code has cancelled it before its first step
                self.wake()
            elif node.future is not None or node.connecting is not None:
                self._cluster.doubt(silent)
        if self._options.isolation_level == 1:
            self.open_transactions.check(self._subscription.states.values(), now)
        self._watch = self._loop.call_later(_WATCH_INTERVAL, self._on_watch)

    def _set_timer(self, when: float) -> None:
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
        if when != float("inf"):
            self._timer = self._loop.call_at(when, self._run)
