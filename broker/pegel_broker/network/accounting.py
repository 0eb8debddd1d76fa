"""Request metrics: where each request spends its time, and log lines for slow and refused ones.

The phases of a request follow one another without a gap:

- *queue*: from its last byte until its handler starts, behind earlier requests;
- *local*: in the handler;
- *remote*: until the response is available: waiting for replicas, the disk or new data. A write
  waits first for the leader's *disk*, and for the rest of this phase for *followers*;
- *throttle*: held back by a quota;
- *send*: until the response can be written: behind earlier responses, or because the client does
  not read.
"""

from __future__ import annotations

import logging
from collections.abc import Hashable, Iterable
from typing import TYPE_CHECKING, Any, Final, NamedTuple
from uuid import UUID

from pegel.protocol.api_keys import APIS, ApiKey
from pegel.protocol.codec import RequestHeader
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages import REQUESTS
from pegel.protocol.messages.fetch import FetchRequest, FetchResponse
from pegel.protocol.messages.produce import ProduceResponse
from pegel.protocol.schema import Message
from pegel.runtime.logging.log_events import Event, LogLimit
from pegel_broker.handlers.fetched_topics import topics_of
from pegel_broker.handlers.registry import advertised
from pegel_broker.handlers.request import RequestTimes
from pegel_broker.log.stats import ApiStats
from pegel_broker.network.client_stats import BROKERS, ClientStats, ClientTable
from pegel_broker.network.error_codes import count_errors, finder, is_failure
from pegel_broker.replication.partition.partition import Leader
from pegel_broker.replication.results import ACKS_ALL, ACKS_LEADER, ACKS_NONE, NOT_YET
from pegel_broker.security.errors import CloseConnectionError

if TYPE_CHECKING:
    from pegel_broker.handlers.context import Broker

_log = logging.getLogger("pegel.request")

FOLLOWER_FETCH = "FetchFollower"
# Slow requests logged per second. The next line has the number of those left out.
MAX_SLOW_LINES = 10
# The same for refused requests, of which each kind is logged once in ten seconds.
MAX_REFUSED_LINES = 10
# These wait for other members of a group or for a change, so their duration means nothing.
_WAITS_FOR_OTHERS = {
    ApiKey.JOIN_GROUP,
    ApiKey.SYNC_GROUP,
    ApiKey.CONSUMER_GROUP_HEARTBEAT,
    ApiKey.WATCH_STATE,
    ApiKey.DESCRIBE_EVENTS,
}
_EVER = float("inf")
_FETCH: Final = int(ApiKey.FETCH)
_PRODUCE: Final = int(ApiKey.PRODUCE)


class Sender(NamedTuple):
    """The client at the other end of a connection, and its address."""

    client: ClientStats
    peer: str


class ResponseSlot(RequestTimes):
    """The place of one response in the order of responses, and the timestamps of its request.

    Times are monotonic seconds. ``allowed_wait`` is how long the client was willing to wait.
    ``throttled``: for how long before it was ``started`` its client was held back by a quota.
    """

    __slots__ = (
        "allowed_wait",
        "arrived",
        "correlation_id",
        "message",
        "ready",
        "returned",
        "started",
        "stats",
        "throttled",
        "version",
    )

    def __init__(
        self, correlation_id: int, version: int, stats: ApiStats, arrived: float, started: float
    ) -> None:
        self.correlation_id = correlation_id
        self.version = version
        self.message: Message | None = None
        self.stats = stats
        self.allowed_wait = self.throttled = 0.0
        self.arrived = arrived
        self.started = self.returned = self.ready = started
        self.stored = NOT_YET


class _LinesPerSecond:
    """Limits the log lines in each second."""

    def __init__(self, most: int) -> None:
        self._most = most
        self._second = 0
        self._lines = 0

    def take(self, now: float) -> bool:
        """Count one more line; false if that line would be too many."""
        if int(now) != self._second:
            self._second, self._lines = int(now), 0
        self._lines += 1
        return self._lines <= self._most


class Accounting:
    """The requests of one broker, by API.

    Attributes:
        by_acks: the Produce requests with a valid value of acks; ``by_api`` has only the others.
        in_flight: requests whose response has not been written.
        ahead: those among them that are not the first of their connection.
    """

    def __init__(self, broker: Broker) -> None:
        self._broker = broker
        self.by_api = {
            key: ApiStats(APIS[key].name, _EVER if key in _WAITS_FOR_OTHERS else 0.0)
            for key in sorted(advertised())
        }
        # The requests of these APIs say how long they may wait.
        self._long_polls = {
            key
            for key in self.by_api.keys() - _WAITS_FOR_OTHERS
            if "max_wait_ms" in REQUESTS[key].__annotations__
        }
        self.follower_fetch = ApiStats(FOLLOWER_FETCH)
        self.by_acks = {acks: ApiStats("Produce") for acks in (ACKS_NONE, ACKS_LEADER, ACKS_ALL)}
        self.clients = ClientTable()
        self.postponed = 0  # decoded requests that wait for a turn of their own
        self.in_flight = 0
        self.ahead = 0
        self._configs: object = None  # those of the image for which ``_slow_above`` was looked up
        self._slow_above = _EVER
        self._slow_lines = _LinesPerSecond(MAX_SLOW_LINES)
        self._unlogged = 0
        self._refused_at = 0.0
        self._refused_lines = _LinesPerSecond(MAX_REFUSED_LINES)
        self._refusals = LogLimit(lambda: self._refused_at)

    def all(self) -> Iterable[ApiStats]:
        """The statistics of each API. Those of Produce are a sum, which does not change."""
        produce = ApiStats("Produce")
        for part in (self.by_api[ApiKey.PRODUCE], *self.by_acks.values()):
            produce.add(part)
        return (*(self.by_api | {ApiKey.PRODUCE: produce}).values(), self.follower_fetch)

    def slot_for(
        self, header: RequestHeader, message: Message, arrived: float, started: float
    ) -> ResponseSlot:
        """Begin to time a request."""
        stats = self.by_api[header.api_key]
        slot = ResponseSlot(header.correlation_id, header.api_version, stats, arrived, started)
        untyped: Any = message
        if header.api_key == _PRODUCE:
            if untyped.acks in self.by_acks:
                slot.stats = self.by_acks[untyped.acks]
        elif header.api_key == _FETCH:
            assert isinstance(message, FetchRequest)
            slot.allowed_wait = message.max_wait_ms / 1000
            if message.replica_id >= 0 or message.replica_state.replica_id >= 0:
                slot.stats = self.follower_fetch
        elif header.api_key in self._long_polls:
            slot.allowed_wait = untyped.max_wait_ms / 1000
        else:
            slot.allowed_wait = stats.allowed_wait
        return slot

    def on_added(self, in_flight: int) -> None:
        """A connection now has this many requests in flight, one more than before."""
        self.in_flight += 1
        self.ahead += in_flight > 1

    def on_gone(self, in_flight: int) -> None:
        """A connection was closed with this many requests in flight."""
        self.in_flight -= in_flight
        self.ahead -= max(0, in_flight - 1)

    def finished(self, slot: ResponseSlot, sent: float, sender: Sender, in_flight: int = 0) -> None:
        """The response has been written, or there is none.

        After a response, ``in_flight`` is the number of requests that its connection has left.
        """
        stats = slot.stats
        arrived, ready = slot.arrived, slot.ready
        remote = ready - slot.returned
        taken = sent - arrived
        stats.count += 1
        stats.queue += slot.started - arrived - slot.throttled
        stats.local += slot.returned - slot.started
        stats.remote += remote
        if slot.stored >= ready:
            stats.disk += remote
        elif slot.stored <= slot.returned:
            stats.followers += remote
        else:
            stats.disk += slot.stored - slot.returned
            stats.followers += ready - slot.stored
        stats.send += sent - ready
        stats.duration.observe(taken)
        message = slot.message
        if message is not None:
            self.in_flight -= 1
            self.ahead -= in_flight > 0
            if stats.has_errors is None:
                stats.has_errors = finder(type(message))
            if stats.has_errors(message) and (code := count_errors(message, stats.errors)):
                stats.failed += 1
                self._on_refused(stats.name, code, sender, sent)
        if self._broker.image.configs is not self._configs:
            self._look_up_threshold()
        wanted = min(remote, slot.allowed_wait) + slot.throttled
        if taken - wanted > self._slow_above:
            stats.slow += 1
            self._log_slow(slot, sent, sender)

    # -- refused requests

    def on_cut_off(self, error: Exception, sender: Sender, now: float) -> None:
        """A connection is closed, because its request cannot be answered."""
        client, failed = sender.client, True
        if isinstance(error, CloseConnectionError) and error.refused is not None:
            api_key, code = error.refused
            failed = is_failure(api_key, code)
            if stats := self.by_api.get(api_key):
                stats.count += 1
                stats.failed += failed
                stats.errors[code] = stats.errors.get(code, 0) + 1
        client.refused += failed
        # A log handler that kept the error, instead of its text, would keep the request too.
        self._warn("closing the connection", str(error), sender, now)

    def on_oversized(self, reason: str, sender: Sender, now: float) -> None:
        """A request is beyond a limit. Many responses have no room to name that limit."""
        self._warn("refusing a request", reason, sender, now)

    def _warn(self, action: str, reason: str, sender: Sender, now: float) -> None:
        name, host = sender.client.name, sender.peer.rpartition(":")[0]
        if (unlogged := self._due((name, host, reason), now)) is not None:
            more = f" not_logged={unlogged}" if unlogged else ""
            _log.warning("%s of %s: %s; client=%r%s", action, sender.peer, reason, name, more)

    def _on_refused(self, api: str, code: int, sender: Sender, now: float) -> None:
        client = sender.client
        client.refused += 1
        if client.name == BROKERS:  # they log their own problems
            return
        unlogged = self._due((client.name, api, code), now)
        if unlogged is None or not self._refused_lines.take(now):
            return
        _log.info(
            Event(
                "request_refused",
                api=api,
                error=ErrorCode(code).name,
                client=repr(client.name),
                peer=sender.peer,
                **({"not_logged": unlogged} if unlogged else {}),
            )
        )

    def _due(self, kind: Hashable, now: float) -> int | None:
        """Like ``LogLimit.due``, for a refusal at the time ``now``."""
        self._refused_at = now
        return self._refusals.due(kind)

    # -- slow requests

    def _look_up_threshold(self) -> None:
        self._configs = self._broker.image.configs  # images share them until one changes
        milliseconds = self._broker.number_now("request.slow.log.ms")
        self._slow_above = milliseconds / 1000 if milliseconds > 0 else _EVER

    def _log_slow(self, slot: ResponseSlot, sent: float, sender: Sender) -> None:
        if not self._slow_lines.take(sent):
            self._unlogged += 1
            return
        unlogged, self._unlogged = self._unlogged, 0
        phases = {
            "queue": slot.started - slot.arrived - slot.throttled,
            "local": slot.returned - slot.started,
            "remote": max(0.0, slot.ready - slot.returned - slot.allowed_wait),
            "send": sent - slot.ready,
        }
        longest = max(phases, key=lambda name: phases[name])
        topic, partition = self._first_partition(slot.message)
        where = {"partition": f"{topic}-{partition}"} if topic else {}
        more = {"not_logged": unlogged} if unlogged else {}
        milliseconds = {f"{name}_ms": round(seconds * 1000) for name, seconds in phases.items()}
        milliseconds["remote_ms"] = round((slot.ready - slot.returned) * 1000)
        if slot.throttled:
            milliseconds["throttle_ms"] = round(slot.throttled * 1000)
        _log.warning(
            Event(
                "slow_request",
                api=slot.stats.name,
                took_ms=round((sent - slot.arrived) * 1000),
                **milliseconds,
                **where,
                client=repr(sender.client.name),
                peer=sender.peer,
                **more,
                phase=longest,
                reason=self._why(slot, longest, topic, partition),
            )
        )

    def _why(self, slot: ResponseSlot, longest: str, topic: str, partition: int) -> str:
        if longest == "queue":
            return "it waited behind other requests of its connection, or for the event loop"
        if longest == "local":
            return "the event loop was busy in its handler"
        if longest == "send":
            return "its client does not read, or an earlier response was late"
        if not isinstance(slot.message, ProduceResponse):
            return "it waited for the disk, for data, for the controller or for a processor"
        errors: dict[int, int] = {}
        count_errors(slot.message, errors)
        replica = self._broker.replicas.replica(topic, partition)
        if replica is None or not isinstance(replica.core.state, Leader):
            return "the leader changed while it waited"
        if slot.stored - slot.returned > slot.ready - slot.stored:
            isr = list(replica.core.state.isr)
            return f"it waited for this broker's disk, or for a processor; the ISR is {isr}"
        return _whom_it_waited_for(
            replica.core.state, slot.returned, slot.ready, ErrorCode.REQUEST_TIMED_OUT in errors
        )

    def _first_partition(self, message: Message | None) -> tuple[str, int]:
        """The first partition of a request, to be logged; ('', -1) if the API has none."""
        if isinstance(message, ProduceResponse):
            for topic in message.responses:
                for answer in topic.partition_responses:
                    return topic.name or self._name(topic.topic_id), answer.index
        elif isinstance(message, FetchResponse) and (topics := topics_of(message)) is not None:
            for item, _ in topics.found:
                return item.topic or self._name(item.topic_id), item.partition
        return "", -1

    def _name(self, topic_id: UUID) -> str:
        """Newer versions identify topics by id."""
        topic = self._broker.image.topics_by_id.get(topic_id)
        return str(topic_id) if topic is None else topic.name


def _whom_it_waited_for(leader: Leader, began: float, ended: float, timed_out: bool) -> str:
    """What delayed an acknowledgement that was waited for from ``began`` to ``ended``.

    A follower that hangs delays it until it has left the ISR. In that case the remaining replicas
    are not to blame.
    """
    isr, followers = list(leader.isr), leader.followers
    gone = sorted(i for i, at in leader.left_isr_at.items() if began <= at <= ended)
    if gone:
        names = " and ".join(f"broker {i}" for i in gone)
        return f"it waited for replicas, {names} left the ISR meanwhile; the ISR is {isr}"
    waited_for = [i for i in isr if i in followers]
    if not waited_for:
        return f"it waited for replicas; the ISR is {isr}"
    if timed_out:  # it is still waiting, for the replica that is furthest behind
        last = min(waited_for, key=lambda i: (followers[i].stored_offset, followers[i].reported_at))
    else:  # the last confirmation has completed it
        last = max(waited_for, key=lambda i: followers[i].confirmed_at)
    return f"it waited for replicas, broker {last} was last; the ISR is {isr}"
