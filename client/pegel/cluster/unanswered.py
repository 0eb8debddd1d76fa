"""Explains why a request for the controller got no response, and what may become of it."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

from pegel.cluster.cluster import Cluster
from pegel.errors import ConnectionFailedError, PegelError, RequestTimeoutError

_NO_CONTROLLER = "brokers do not answer this request while no controller is active"
_OUTCOME_UNKNOWN = "the change may still take effect"


def explain_silence(
    cluster: Cluster, error: PegelError, *, is_change: bool, node_id: int | None = None
) -> None:
    """Add a note to ``error`` if it means that no broker has responded.

    Args:
        is_change: the request changes something.
        node_id: the broker that was asked; ``None`` if any broker would have done.
    """
    pool = cluster.pool
    if not (isinstance(error, ConnectionFailedError | RequestTimeoutError) and pool.greeted):
        return
    asked = [one for one in cluster.metadata.endpoints() if node_id in (None, one.node_id)]
    parts = [] if all(map(pool.is_failing, asked)) else [_NO_CONTROLLER]
    if is_change:
        parts.append(_OUTCOME_UNKNOWN)
    note = "; ".join(parts)
    # Calls that wait for the same connection get the same error object.
    if note and note not in getattr(error, "__notes__", ()):
        error.add_note(note)


@contextmanager
def needing_controller(
    cluster: Cluster, *, is_change: bool = True, node_id: int | None = None
) -> Iterator[None]:
    """Apply ``explain_silence`` to the error of a block."""
    try:
        yield
    except PegelError as error:
        explain_silence(cluster, error, is_change=is_change, node_id=node_id)
        raise
