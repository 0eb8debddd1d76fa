"""Makes leaders or followers treat a full disk as those of release 0.2.0 do."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from typing import Any
from unittest.mock import patch

from pegel_broker.handlers import fetch
from pegel_broker.replication.follower import fetcher
from pegel_broker.replication.leader import reading
from pegel_broker.replication.results import FetchPlan

# Which side of a fetch runs the former release.
FORMER = ("neither", "leader", "follower")


@contextmanager
def former(side: str) -> Iterator[None]:
    """Such a leader answers a fetch for no bytes at once, with a batch if it has one.

    Such a follower does not pause between those fetches.
    """
    assert side in FORMER
    with ExitStack() as patched:
        if side == "leader":
            patched.enter_context(patch.object(fetch, "FetchPlan", _plan_without_wait))
            patched.enter_context(patch.object(reading, "NO_ROOM_BYTES", -1))
        elif side == "follower":
            patched.enter_context(patch.object(fetcher, "NO_ROOM_FETCH_INTERVAL", 0.0))
        yield


def _plan_without_wait(**fields: Any) -> FetchPlan:
    return FetchPlan(**fields | {"min_bytes": min(fields["min_bytes"], fields["max_bytes"])})
