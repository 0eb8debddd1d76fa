"""The socket of one client: who is at its other end, and why the broker does not read from it."""

from __future__ import annotations

import logging
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from enum import IntEnum, auto
from functools import partial

from pegel.metrics.listener import ListenerCounters
from pegel.protocol.framing import FrameProtocol
from pegel.protocol.schema import Buffer
from pegel.runtime.networks.network import name_of_peer
from pegel_broker.config.principal import ANONYMOUS
from pegel_broker.handlers.context import Broker
from pegel_broker.network.accounting import Accounting, Sender
from pegel_broker.network.client_stats import ClientStats
from pegel_broker.network.metering import Metering
from pegel_broker.network.receiving import ReceivingMemory
from pegel_broker.network.throttle import Throttle
from pegel_broker.replication.partition.move_pace import MOVE_FETCHER
from pegel_broker.security.sasl.session import SaslServer

_log = logging.getLogger("pegel.broker")


@dataclass(frozen=True, slots=True)
class ListenerState:
    """What all connections of one listener share.

    With a ``sasl_server``, clients have to authenticate.

    ``called`` maps a client certificate (DER) to the name of its user.
    """

    broker: Broker
    accounting: Accounting
    counters: ListenerCounters
    receiving: ReceivingMemory
    sasl_server: SaslServer | None
    now: Callable[[], float]  # monotonic seconds
    metering: Metering
    listener: str = ""  # its name
    called: Callable[[bytes], str] | None = None
    # Other brokers can authenticate even if clients need not.
    brokers: SaslServer | None = None


class Pause(IntEnum):
    """A reason not to read requests."""

    STARTING = auto()  # The broker has no metadata yet.
    REQUEST = auto()  # An earlier request waits for its turn or the disk, or takes several turns.
    RESPONSES = auto()  # Too many responses are outstanding, or one takes long to send.
    MEMORY = auto()  # Other connections use up the memory for incoming requests.
    THROTTLED = auto()  # The client has exceeded a quota.
    CLOSING = auto()  # The connection only waits for its last responses.


class Channel(FrameProtocol):
    """What the reading and the sending side of a connection share.

    Attributes:
        pauses: the socket is read only while this set is empty.
        has_request: whether a request with a valid header has arrived.
        is_follower: whether a follower has fetched here.
        copies_for_move: whether the peer calls itself a throttled fetcher.
        read_at: when the last bytes arrived, in monotonic seconds.
        unsent_bytes: what the transport still had when it paused writing.
    """

    is_low_priority = True

    def __init__(self, shared: ListenerState, listening_host: str, max_frame_bytes: int) -> None:
        super().__init__(max_frame_bytes)
        self._listening_host = listening_host
        self.shared = shared
        self.peer = "?"
        self.sender = Sender(ClientStats(), self.peer)
        self.pauses: set[Pause] = set()
        self.throttle = Throttle(shared.now)
        self.has_request = False
        self.is_follower = False
        self.copies_for_move = False
        self.read_at = 0.0
        self.unsent_bytes = 0
        self._held_bytes = 0  # see ``hold_request``
        self._reported_bytes = 0  # of the incomplete frame, as ``ReceivingMemory`` knows them

    def on_connected(self) -> None:
        assert self.transport is not None
        self.peer = name_of_peer(self.transport.get_extra_info("peername"), self._listening_host)
        client = self.shared.accounting.clients.attach(None, ANONYMOUS, self.peer)
        self.sender = Sender(client, self.peer)

    def identify(self, client_id: str | None, principal: str) -> None:
        """Count further requests and responses for this client."""
        clients = self.shared.accounting.clients
        clients.detach(self.sender.client)
        self.sender = Sender(clients.attach(client_id, principal, self.peer), self.peer)
        self.queue_key = client_id
        self.copies_for_move = client_id is not None and client_id.endswith(MOVE_FETCHER)

    def on_disconnected(self, exc: Exception | None) -> None:
        if self._reported_bytes:
            self.shared.receiving.on_received(self, 0)
        self.shared.accounting.clients.detach(self.sender.client)
        self.throttle.close()

    def close_for(self, error: Exception) -> None:
        """Close at once, because the client has sent a request that cannot be answered."""
        if self.transport is not None:
            self.shared.accounting.on_cut_off(error, self.sender, self.shared.now())
            self.shared.counters.protocol_errors += 1
            self.abort()

    def close_for_bug(self, error: Exception) -> None:
        """Close at once. A bug in a handler must cost one connection, not the node."""
        _log.error("closing the connection of %s: a request failed", self.peer, exc_info=error)
        self.abort()

    # -- pauses

    def begin_pause(self, reason: Pause) -> None:
        self.pauses.add(reason)
        self.pause_reading()

    def end_pause(self, reason: Pause) -> None:
        self.pauses.discard(reason)
        if not self.pauses:
            self.resume_reading()

    def hold_request(self, size: int) -> None:
        """Count the memory of an unfinished request, and read no other until it is released.

        Calls may overlap, as when a request goes from one wait to the next.
        """
        self._held_bytes += size
        self.begin_pause(Pause.REQUEST)
        self.shared.receiving.on_queued(size)

    def release_request(self, size: int) -> None:
        self._held_bytes -= size
        self.shared.receiving.on_queued(-size)
        if not self._held_bytes:
            self.end_pause(Pause.REQUEST)

    def hold_receiving(self) -> None:
        self.begin_pause(Pause.MEMORY)

    def release_receiving(self) -> None:
        self.end_pause(Pause.MEMORY)

    def mute(self, seconds: float) -> None:
        """Stop reading for this long. Earlier requests still get their responses."""
        if self.transport is not None:
            self.throttle.pause(seconds, partial(self.end_pause, Pause.THROTTLED))
            self.begin_pause(Pause.THROTTLED)

    # -- counting bytes

    def may_allocate(self, size: int) -> bool:
        return super().may_allocate(size) and self.shared.receiving.may_allocate(size)

    def buffer_updated(self, nbytes: int) -> None:
        self.read_at = self.shared.now()
        self.shared.counters.received_bytes += nbytes
        super().buffer_updated(nbytes)
        if self.partial_bytes != self._reported_bytes:
            self._reported_bytes = self.partial_bytes
            self.shared.receiving.on_received(self, self.partial_bytes)

    def _time(self) -> float:
        return self.shared.now()

    def write(self, buffers: Sequence[Buffer]) -> int:
        """Like ``FrameProtocol.write``. Bytes are counted once the kernel has accepted them."""
        size = super().write(buffers)
        left = 0
        if self.paused and self.transport is not None:
            left = min(size, self.transport.get_write_buffer_size())
            self.unsent_bytes += left
        self.shared.counters.sent_bytes += size - left
        return size

    def resume_writing(self) -> None:
        super().resume_writing()
        self.shared.counters.sent_bytes += self.unsent_bytes
        self.unsent_bytes = 0
