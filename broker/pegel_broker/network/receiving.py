"""Limits the memory used by requests that are still arriving, over all connections."""

from __future__ import annotations

from typing import Protocol


class Receiver(Protocol):
    """A connection that can be told to stop reading."""

    def hold_receiving(self) -> None: ...

    def release_receiving(self) -> None: ...


class ReceivingMemory:
    """Counts the bytes received of incomplete frames.

    Above ``limit`` bytes (negative: no limit) only the connection with the oldest incomplete frame
    is read, so that there is always one that can continue. So memory use stays below the limit plus
    one frame. Only bytes that have arrived count, not the announced size, so announcing a large
    request does not affect others. If a client does not send the rest of its frame, the listener
    closes its connection, and the next one can continue.

    A complete request counts too while it waits for its turn, for the disk or for the check of its
    batches. If such requests take half of the limit, even the oldest frame waits. They drain
    without any client's help, so producers are slowed down instead of being refused.
    """

    def __init__(self, limit: int) -> None:
        self.limit = limit
        self.bytes = 0
        self._queued_bytes = 0
        self._frames: dict[Receiver, int] = {}  # in the order in which the frames started
        self._held: dict[Receiver, None] = {}

    @property
    def is_full(self) -> bool:
        """Whether any connection has to wait for the oldest frame."""
        return bool(self._held)

    def may_allocate(self, size: int) -> bool:
        """Whether a new frame may take all of its memory before its bytes have arrived.

        The allocator's memory is quicker than new pages, but has mostly been used before, so all of
        it counts. A frame may have it if all incomplete frames would fit into half of the limit
        at this size.
        """
        return self.limit < 0 or size * (len(self._frames) + 1) <= self.limit // 2

    def on_received(self, receiver: Receiver, size: int) -> None:
        """``size`` bytes of its frame have arrived; 0 if the frame is complete or was given up."""
        self.bytes += size - self._frames.get(receiver, 0)
        if size:
            self._frames[receiver] = size
        else:
            self._frames.pop(receiver, None)
            if receiver in self._held:
                del self._held[receiver]
                receiver.release_receiving()
        self._hold_or_release()

    def on_queued(self, size: int) -> None:
        """A complete request has begun to wait; a negative ``size`` means that its wait is over."""
        self._queued_bytes += size
        self._hold_or_release()

    def _hold_or_release(self) -> None:
        if 0 <= self.limit < 2 * self._queued_bytes:
            self._hold_all_but(None)
        elif 0 <= self.limit < self.bytes + self._queued_bytes:
            self._hold_all_but(next(iter(self._frames)))
        elif self._held:
            held, self._held = self._held, {}
            for one in held:
                one.release_receiving()

    def _hold_all_but(self, first: Receiver | None) -> None:
        for receiver in self._frames:
            if receiver is not first and receiver not in self._held:
                self._held[receiver] = None
                receiver.hold_receiving()
        if first is not None and first in self._held:
            del self._held[first]
            first.release_receiving()
