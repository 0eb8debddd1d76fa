"""Makes a node slow by stopping and resuming its process, as a noisy neighbour would."""

from __future__ import annotations

import threading
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Protocol

STOPPED_SECONDS, RUNNING_SECONDS = 0.4, 0.1


class Pausable(Protocol):
    """A cluster whose nodes can be stopped and resumed."""

    def pause(self, node_id: int, /) -> object: ...

    def resume(self, node_id: int, /) -> object: ...


@contextmanager
def stuttering(cluster: Pausable, node_id: int) -> Iterator[None]:
    """The node runs for a fifth of the time while the block runs, and normally afterwards."""
    is_over = threading.Event()

    def stutter() -> None:
        while not is_over.is_set():
            cluster.pause(node_id)
            is_over.wait(STOPPED_SECONDS)
            cluster.resume(node_id)
            is_over.wait(RUNNING_SECONDS)

    thread = threading.Thread(target=stutter, name="stutter")
    thread.start()
    try:
        yield
    finally:
        is_over.set()
        thread.join()
