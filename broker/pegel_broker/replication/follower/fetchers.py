"""All replica fetchers of a broker: up to three for each leader, each with its own connection.

A fetcher's next request acknowledges the records of all its partitions. So replicas with much to
copy get other fetchers than the in-sync replicas, for which producers wait. Once a replica has
caught up, it moves to the regular fetcher.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from enum import IntEnum, auto

from pegel.runtime import World
from pegel_broker.log.stats import ReplicationStats
from pegel_broker.replication.follower.fetcher import ReplicaFetcher
from pegel_broker.replication.follower.throttled import ThrottledFetchers
from pegel_broker.replication.options import ReplicationOptions
from pegel_broker.replication.partition.metadata_cache import MetadataCache
from pegel_broker.replication.partition.move_pace import ClientActivity, FollowerShare, MoveWork
from pegel_broker.replication.partition.partition import Follower
from pegel_broker.replication.partition.pending_replicas import PendingReplicas
from pegel_broker.replication.partition.replica import LocalReplica
from pegel_broker.replication.partition.throttle import RateLimit

# A leader counts as unresponsive if it has not answered within the fetch's maximum wait plus this
# many seconds.
SILENCE_MARGIN = 0.5


class FetcherKind(IntEnum):
    REGULAR = auto()
    # For followers that have returned with a backlog. They copy as fast as they can.
    CATCH_UP = auto()
    # For replicas that a reassignment adds, or that have a quota; see ``throttled.py``.
    THROTTLED = auto()


class ReplicaFetchers:
    """Assigns each follower replica to a fetcher."""

    def __init__(
        self,
        world: World,
        options: ReplicationOptions,
        metadata: MetadataCache,
        pending_replicas: PendingReplicas,
        stats: ReplicationStats,
        clients: ClientActivity,
        move_work: MoveWork,
        has_room: Callable[[], bool],
        on_refused: Callable[[LocalReplica, int], None],
    ) -> None:
        # This limit enforces the setting follower.replication.throttled.rate.
        self.limit = RateLimit()
        self._throttled = ThrottledFetchers(
            self.limit,
            asyncio.Lock(),
            FollowerShare(),
            clients,
            move_work,
            lambda: max(1, len(self._throttled_fetchers())),
            self._copy_progress,
        )
        self._world = world
        self._options = options
        self._metadata = metadata
        self._pending_replicas = pending_replicas
        self._stats = stats
        self._has_room = has_room
        self._on_refused = on_refused
        self._fetchers: dict[tuple[int, FetcherKind], ReplicaFetcher] = {}  # by leader and kind
        self._is_closed = False
        self._closing: dict[asyncio.Task[None], None] = {}

    def unanswered(self, now: float) -> set[int]:
        """Return the leaders that do not respond, not even with an empty response."""
        silence_max = self._options.fetch_wait_max_ms / 1000 + SILENCE_MARGIN
        return {
            leader
            for (leader, kind), fetcher in self._fetchers.items()
            if kind is not FetcherKind.THROTTLED
            and len(fetcher)
            and fetcher.silent_seconds(now) > silence_max
        }

    def follow(self, replica: LocalReplica) -> None:
        """Assign the replica to the right fetcher for its current leader."""
        self._assign(replica, FetcherKind.THROTTLED if replica.throttled else FetcherKind.REGULAR)

    def _on_backlog(self, replica: LocalReplica) -> None:
        if replica.may_fetch:
            self._assign(replica, FetcherKind.CATCH_UP)

    def _assign(self, replica: LocalReplica, kind: FetcherKind) -> None:
        assert isinstance(replica.core.state, Follower)
        if self._is_closed:  # A fetcher may give a replica away while another one is being closed.
            return
        self.forget(replica)
        key = (replica.core.state.leader_id, kind)
        fetcher = self._fetchers.get(key)
        if fetcher is None:
            is_in_sync = kind is FetcherKind.REGULAR
            fetcher = self._fetchers[key] = ReplicaFetcher(
                leader_id=key[0],
                world=self._world,
                options=self._options,
                metadata=self._metadata,
                pending_replicas=self._pending_replicas,
                stats=self._stats,
                throttled=self._throttled if kind is FetcherKind.THROTTLED else None,
                has_room=self._has_room,
                on_refused=self._on_refused,
                on_backlog=self._on_backlog if is_in_sync else None,
                on_caught_up=None if is_in_sync else self._on_caught_up,
            )
        fetcher.add(replica)

    def reassign(self, replica: LocalReplica) -> None:
        """Move a follower to the right fetcher, after its throttling has begun or ended."""
        if replica.may_fetch:
            self.follow(replica)

    def _on_caught_up(self, replica: LocalReplica) -> None:
        """Move a replica to the regular fetcher, because the replica has caught up."""
        replica.caught_up = True
        self.reassign(replica)

    def forget(self, replica: LocalReplica) -> None:
        for fetcher in self._fetchers.values():
            fetcher.remove(replica)

    def on_no_room(self) -> None:
        """Report a full disk to the leaders, so that they do not wait for this broker."""
        for fetcher in self._fetchers.values():
            fetcher.on_no_room()

    def _throttled_fetchers(self) -> list[ReplicaFetcher]:
        return [f for (_, kind), f in self._fetchers.items() if kind is FetcherKind.THROTTLED]

    def _copy_progress(self) -> tuple[int, int]:
        """Return the totals over all throttled fetchers; see ``ThrottledFetchers``."""
        found = [fetcher.copy_progress() for fetcher in self._throttled_fetchers()]
        return sum(position for position, _ in found), sum(lag for _, lag in found)

    def close_idle(self) -> None:
        """Close the connections of fetchers without partitions."""
        for key in [key for key, fetcher in self._fetchers.items() if not len(fetcher)]:
            task = asyncio.ensure_future(self._fetchers.pop(key).close())
            self._closing[task] = None
            task.add_done_callback(lambda done: self._closing.pop(done, None))

    async def close(self) -> None:
        self._is_closed = True
        fetchers, self._fetchers = self._fetchers, {}
        for _, fetcher in sorted(fetchers.items()):
            await fetcher.close()
