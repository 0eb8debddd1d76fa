"""Membership in a share group: heartbeats, and the partitions that they assign."""

from __future__ import annotations

import asyncio
import logging
import uuid
from base64 import urlsafe_b64encode
from collections.abc import Sequence
from contextlib import suppress

from pegel.cluster.cancelled_tasks import cancelled_message, on_cancelled
from pegel.cluster.cluster import Cluster
from pegel.cluster.coordinator import Coordinator
from pegel.errors import PegelError, UnsupportedVersionError, broker_error, to_error_code
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.share_group_heartbeat import (
    ShareGroupHeartbeatRequest,
    ShareGroupHeartbeatResponse,
)
from pegel.runtime.scheduling.timeouts import end_tasks, time_limit

_log = logging.getLogger("pegel.consumer")

_JOINS, _LEAVES = 0, -1
# Seconds between heartbeats while there are no partitions: Kafka assigns them after the first one.
_SOON = 0.5
# Seconds to leave: for the heartbeat that is on its way, and again for the last one.
_LEAVE_TIMEOUT = 5.0
# The coordinator has forgotten this member: it joins again, with the same id.
_FORGOTTEN = (ErrorCode.UNKNOWN_MEMBER_ID, ErrorCode.FENCED_MEMBER_EPOCH)

# A partition, by the id of its topic.
Place = tuple[uuid.UUID, int]


class ShareMember:
    """One member of a share group; ``start`` it before use.

    Attributes:
        places: the partitions to take jobs from. Others may have them too.
        failure: why it cannot be a member (any more).
        changed: set when ``places`` or ``failure`` change.
    """

    def __init__(self, cluster: Cluster, group: str, topics: Sequence[str]) -> None:
        number = uuid.UUID(int=cluster.random.getrandbits(128), version=4)
        self.member_id = urlsafe_b64encode(number.bytes).rstrip(b"=").decode()
        self.group = group
        self.places: frozenset[Place] = frozenset()
        self.failure: PegelError | None = None
        self.changed = asyncio.Event()
        self._cluster = cluster
        self._topics = list(topics)
        self._coordinator = Coordinator(cluster, group, needs="read")
        self._epoch = _JOINS
        # Whether the last answer may be lost, and an assignment with it.
        self._is_unsure = True
        self._beating: asyncio.Task[None] | None = None
        self._leaving = asyncio.Event()

    def start(self) -> None:
        if self._beating is None:
            self._beating = asyncio.create_task(self._beat(), name=f"member of {self.group}")
            on_cancelled(self._beating, self._on_cancelled)

    def _on_cancelled(self) -> None:
        if not self._leaving.is_set():
            self.failure = PegelError(cancelled_message("queue"))
            self.changed.set()

    async def _beat(self) -> None:
        while not self._leaving.is_set():
            try:
                pause = await self._heartbeat()
            except PegelError as error:
                if error.retriable:
                    _log.info("a heartbeat for share group %r failed: %s", self.group, error)
                    pause = self._cluster.options.retry_backoff_max
                else:
                    self.failure = error
                    self.changed.set()
                    return
            with suppress(TimeoutError):
                async with time_limit(pause):
                    await self._leaving.wait()

    async def _heartbeat(self) -> float:
        """Returns the seconds until the next one. Raises PegelError.

        The coordinator tells an assignment once, and again only to a member that names its topics.
        """
        everything = self._request(self._epoch, self._topics)
        request = everything if self._is_unsure else self._request(self._epoch, None)
        self._is_unsure = True
        timeout = self._cluster.options.request_timeout
        response = await self._ask(request, timeout, again=everything)
        code = to_error_code(response.error_code)
        if code in _FORGOTTEN:
            self._epoch = _JOINS
            return 0.0
        if code:
            raise _error(self.group, code, response.error_message)
        self._epoch, self._is_unsure = response.member_epoch, False
        if response.assignment is not None:
            self.places = frozenset(
                (topic.topic_id, partition)
                for topic in response.assignment.topic_partitions
                for partition in topic.partitions
            )
            self.changed.set()
        pause = response.heartbeat_interval_ms / 1000
        return pause if self.places else min(pause, _SOON)

    def _request(self, epoch: int, topics: list[str] | None) -> ShareGroupHeartbeatRequest:
        return ShareGroupHeartbeatRequest(
            group_id=self.group,
            member_id=self.member_id,
            member_epoch=epoch,
            subscribed_topic_names=topics,
        )

    async def _ask(
        self,
        request: ShareGroupHeartbeatRequest,
        timeout: float,
        again: ShareGroupHeartbeatRequest | None = None,
    ) -> ShareGroupHeartbeatResponse:
        try:
            return await self._coordinator.ask(
                request, ShareGroupHeartbeatResponse, timeout=timeout, again=again
            )
        except UnsupportedVersionError:
            raise _error(self.group, ErrorCode.UNSUPPORTED_VERSION, None) from None

    def fall_silent(self) -> None:
        """Stop the heartbeats, without leaving the group."""
        self._leaving.set()
        if self._beating is not None:
            self._beating.cancel()

    async def close(self, timeout: float = 2 * _LEAVE_TIMEOUT) -> None:
        """Leave the group, if the coordinator can be reached within ``timeout`` seconds.

        Also if the first heartbeat has not been answered: the coordinator may know this member, and
        would keep partitions for it until its session ends. So the member leaves after the
        heartbeat that is on its way, which must not arrive later.
        """
        if self._beating is None:
            return
        self._leaving.set()
        now = asyncio.get_running_loop().time
        deadline = now() + timeout
        if self._coordinator.was_asked:
            await asyncio.wait([self._beating], timeout=min(_LEAVE_TIMEOUT, timeout / 2))
        await end_tasks([self._beating])
        if self._coordinator.was_asked and (self.failure is None or self._beating.cancelled()):
            try:
                left = min(_LEAVE_TIMEOUT, max(0.0, deadline - now()))
                await self._ask(self._request(_LEAVES, None), left)
            except PegelError as error:
                _log.info("cannot leave share group %r: %s", self.group, error)


def _error(group: str, code: ErrorCode, message: str | None) -> PegelError:
    if code is ErrorCode.UNSUPPORTED_VERSION:
        return UnsupportedVersionError(
            f"queue of group {group!r}: this cluster does not offer share groups. They need Pegel, "
            "or Apache Kafka 4.2 with the feature share.version"
        )
    if code is ErrorCode.GROUP_ID_NOT_FOUND:
        message = (
            "a consumer group already has this name: choose another name for the queue's workers"
        )
    return broker_error(code, f"share group {group!r}", message, needs="read")
