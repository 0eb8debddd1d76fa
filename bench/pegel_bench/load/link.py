"""A connection for produce requests, with its unanswered ones."""

from __future__ import annotations

from collections import deque
from itertools import islice

from pegel.errors import PegelError
from pegel_bench.load.blocking_client import Address
from pegel_bench.load.rejected_requests import Attempt
from pegel_bench.load.wire import Prepared, Receiver, connect

_IOV = 64
# Responses are small, and there may be thousands of connections.
_BUFFER_BYTES = 32 * 1024


class Link:
    """One connection to one leader, and the partitions that are written through it."""

    def __init__(self, address: Address) -> None:
        self.address = address
        self.socket = connect(address)
        self.receiver = Receiver(_BUFFER_BYTES)
        self.requests: list[Prepared] = []
        self.next_request = 0
        self.unsent: deque[memoryview] = deque()
        self.waiting: deque[Attempt] = deque()  # in sending order
        self.wants_write = False
        self.closed = False

    def next(self) -> Prepared:
        request = self.requests[self.next_request]
        self.next_request = (self.next_request + 1) % len(self.requests)
        return request

    def flush(self) -> bool:
        """Send what the kernel accepts; True once nothing is left. Raises PegelError."""
        unsent = self.unsent
        while unsent:
            try:
                sent = self.socket.sendmsg([*islice(unsent, _IOV)])
            except BlockingIOError:
                return False
            except OSError as error:
                if self.waiting:  # the next read reports it too, and they are sent again
                    unsent.clear()
                    return True
                raise PegelError(
                    f"a broker closed its connection ({error}); with acks=0, this can mean that it "
                    "refused a batch: see the broker's log"
                ) from error
            while unsent and sent >= len(unsent[0]):
                sent -= len(unsent.popleft())
            if sent:
                unsent[0] = unsent[0][sent:]
        return True
