"""Committed offsets of a group: fetches them, commits them, and commits automatically."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Awaitable, Callable, Iterable, Mapping
from contextlib import suppress
from typing import Literal

from pegel.arguments.integers import with_ints
from pegel.cluster.cancelled_tasks import on_cancelled
from pegel.cluster.coordinator import Coordinator
from pegel.cluster.metadata import Metadata
from pegel.cluster.request_splitting import by_key, in_portions
from pegel.consumer.commits.topic_ids import TopicIds, add_ids, add_names
from pegel.consumer.members.classic_heartbeats import Identity
from pegel.errors import CommitFailedError, PegelError, broker_error, check_result, to_error_code
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.offset_commit import (
    OffsetCommitRequest,
    OffsetCommitRequestPartition,
    OffsetCommitRequestTopic,
    OffsetCommitResponse,
)
from pegel.protocol.messages.offset_fetch import (
    OffsetFetchRequest,
    OffsetFetchRequestGroup,
    OffsetFetchRequestTopic,
    OffsetFetchRequestTopics,
    OffsetFetchResponse,
)
from pegel.protocol.messages.txn_offset_commit import TxnOffsetCommitResponse
from pegel.runtime.scheduling.timeouts import BroadcastEvent, time_limit, time_limit_at
from pegel.text.plurals import span
from pegel.types import CommittedOffset, TopicPartition, as_partition

_log = logging.getLogger("pegel.consumer")

_FENCED = {
    ErrorCode.ILLEGAL_GENERATION,
    ErrorCode.UNKNOWN_MEMBER_ID,
    ErrorCode.FENCED_INSTANCE_ID,
    ErrorCode.REBALANCE_IN_PROGRESS,
    ErrorCode.STALE_MEMBER_EPOCH,
}
_REBALANCING = (
    "the group is rebalancing; read on, because a later commit includes these records unless "
    "another member gets their partition and reads them again"
)
_RETRY_PAUSE = 0.1
# Seconds between automatic commits: one takes as long as reading a thousand records.
_COMMIT_GAP = 0.02
# Signature of ``commit_offsets``: commits offsets to the group, or as part of a transaction.
Keep = Callable[
    [Coordinator, Mapping[TopicPartition, CommittedOffset], Identity | None, float, TopicIds],
    Awaitable[None],
]
_OFFSET_MAX = 2**63 - 1


async def fetch_offsets(
    coordinator: Coordinator,
    partitions: Iterable[TopicPartition] | None,
    *,
    timeout: float,
    require_stable: bool = True,
) -> dict[TopicPartition, CommittedOffset]:
    """The group's committed offsets; partitions without one are omitted.

    Args:
        partitions: ``None`` requests all that the group has.
        require_stable: wait until open transactions that commit offsets have ended (KIP-447).

    Raises:
        PegelError: they cannot be read.
    """
    if partitions is None:
        return await _fetch(coordinator, None, timeout, require_stable)
    found: dict[TopicPartition, CommittedOffset] = {}
    ends = asyncio.get_running_loop().time() + timeout
    for portion in in_portions(partitions):
        left = ends - asyncio.get_running_loop().time()
        found |= await _fetch(coordinator, by_key(portion), left, require_stable)
    return found


async def _fetch(
    coordinator: Coordinator,
    wanted: Mapping[str, list[int]] | None,
    timeout: float,
    require_stable: bool,
) -> dict[TopicPartition, CommittedOffset]:
    """Send one request."""
    request = _fetch_request(coordinator.name, wanted, require_stable)
    response = await coordinator.ask(request, OffsetFetchResponse, _fetch_error, timeout=timeout)
    code = _fetch_error(response)
    if code:
        raise broker_error(
            code,
            f"offsets of group {coordinator.name!r}",
            needs=coordinator.needs,
            name=coordinator.name,
        )
    found: dict[TopicPartition, CommittedOffset] = {}
    for answer in response.groups[0].topics if response.groups else response.topics:
        for p in answer.partitions:
            tp = TopicPartition(answer.name, p.partition_index)
            what = f"offset of {tp} in {coordinator.name!r}"
            check_result(p, what, needs=coordinator.needs, name=tp.topic)
            if p.committed_offset >= 0:
                found[tp] = CommittedOffset(
                    p.committed_offset, p.committed_leader_epoch, p.metadata or ""
                )
    return found


def _fetch_request(
    group: str, wanted: Mapping[str, list[int]] | None, require_stable: bool
) -> OffsetFetchRequest:
    """Valid for every version: a single group up to 7, a list of groups from 8 on."""
    return OffsetFetchRequest(
        group_id=group,
        topics=None
        if wanted is None
        else [OffsetFetchRequestTopic(name=t, partition_indexes=p) for t, p in wanted.items()],
        groups=[
            OffsetFetchRequestGroup(
                group_id=group,
                topics=None
                if wanted is None
                else [
                    OffsetFetchRequestTopics(name=t, partition_indexes=p) for t, p in wanted.items()
                ],
            )
        ],
        require_stable=require_stable,
    )


def _fetch_error(response: OffsetFetchResponse) -> int:
    """The group's error, or a partition's if a retry can help."""
    answer = response.groups[0] if response.groups else response
    if answer.error_code:
        return answer.error_code
    for topic in answer.topics:
        for p in topic.partitions:
            if p.error_code and to_error_code(p.error_code).retriable:
                return p.error_code
    return 0


async def commit_offsets(
    coordinator: Coordinator,
    offsets: Mapping[TopicPartition, CommittedOffset],
    who: Identity | None,
    timeout: float,
    ids: TopicIds | None = None,
) -> None:
    """Commit these offsets; a large number is split into several requests.

    Args:
        who: the member that commits; ``None`` for a group without members.
        ids: of the topics that the offsets belong to; by default, the names decide.

    Raises:
        CommitFailedError: the group went on without this member.
        PegelError: not all of them were committed.
    """
    ends, ids = asyncio.get_running_loop().time() + timeout, ids or {}
    for portion in in_portions(sorted(offsets.items())) if offsets else [[]]:
        left = ends - asyncio.get_running_loop().time()
        request, newest = commit_request(coordinator.name, dict(portion), who, ids)
        response = await coordinator.ask(
            request, OffsetCommitResponse, commit_error, timeout=left, newest=newest
        )
        if commit_error(response):
            add_names(response, ids)
            check_commit(coordinator.name, response, is_member=who is not None)


def commit_request(
    group: str,
    offsets: Mapping[TopicPartition, CommittedOffset],
    who: Identity | None,
    ids: TopicIds,
) -> tuple[OffsetCommitRequest, int | None]:
    """Return the request, and the version that it should have if the broker supports that."""
    topics: dict[str, OffsetCommitRequestTopic] = {}
    for tp, committed in offsets.items():
        if (topic := topics.get(tp.topic)) is None:
            topic = topics[tp.topic] = OffsetCommitRequestTopic(name=tp.topic)
        topic.partitions.append(
            OffsetCommitRequestPartition(
                partition_index=tp.partition,
                committed_offset=committed.offset,
                committed_leader_epoch=committed.leader_epoch,
                committed_metadata=committed.metadata,
            )
        )
    request = OffsetCommitRequest(
        group_id=group,
        generation_id_or_member_epoch=-1 if who is None else who.generation,
        member_id="" if who is None else who.member_id,
        group_instance_id=None if who is None else who.instance_id,
        topics=list(topics.values()),
    )
    return request, add_ids(request, ids)


def check_commit(
    group: str, response: OffsetCommitResponse | TxnOffsetCommitResponse, *, is_member: bool = False
) -> None:
    """Raises CommitFailedError or BrokerError if the group rejected any of them."""
    number = commit_error(response)
    code = to_error_code(number)
    if is_member and code is ErrorCode.GROUP_ID_NOT_FOUND:
        # The group was deleted while this member was away. Before version 9, brokers say this:
        code = ErrorCode.ILLEGAL_GENERATION
    if code in _FENCED:
        why = (
            f"{code.message} Records read since the last commit will be read again, maybe by "
            "another member"
        )
        if code is ErrorCode.REBALANCE_IN_PROGRESS:
            why = _REBALANCING
        raise CommitFailedError(
            f"the commit for group {group!r} was refused: {why}",
            code,
            retriable=code is ErrorCode.REBALANCE_IN_PROGRESS,
        )
    if code is not ErrorCode.NONE:
        refused = [
            TopicPartition(t.name, p.partition_index)
            for t in response.topics
            for p in t.partitions
            if p.error_code == number
        ]
        what = f"commit of group {group!r}: {', '.join(map(str, refused))}"
        name = group if code is ErrorCode.GROUP_AUTHORIZATION_FAILED else refused[0].topic
        raise broker_error(number, what, needs="read", name=name)


def next_offsets(
    offsets: Mapping[TopicPartition, int | CommittedOffset]
    | Mapping[tuple[str, int], int | CommittedOffset],
) -> dict[TopicPartition, CommittedOffset]:
    """Validate the offsets that a caller wants to commit.

    Raises:
        TypeError, ValueError: an invalid offset; the message names its partition.
    """
    if not isinstance(offsets, Mapping):
        raise TypeError(
            "offsets to commit must be a dict, "
            f"{{(topic, partition): offset of the next record}}, not {type(offsets).__name__}"
        )
    chosen: dict[TopicPartition, CommittedOffset] = {}
    for key, value in offsets.items():
        tp = as_partition(key)
        committed = value if isinstance(value, CommittedOffset) else CommittedOffset(value)
        if type(committed.offset) is not int or type(committed.leader_epoch) is not int:
            committed = with_ints(committed)
        offset: object = committed.offset
        if not isinstance(offset, int) or isinstance(offset, bool):
            raise TypeError(
                f"{tp}: an offset must be an int or a CommittedOffset, not {type(offset).__name__}"
            )
        if not 0 <= offset <= _OFFSET_MAX:
            raise ValueError(f"{tp}: offsets to commit must be 0 to {_OFFSET_MAX}, not {offset}")
        chosen[tp] = committed
    return chosen


def not_deleted(
    metadata: Metadata, offsets: Mapping[TopicPartition, CommittedOffset]
) -> dict[TopicPartition, CommittedOffset]:
    """Without deleted topics: the coordinator would reject them for ever."""
    return {tp: o for tp, o in offsets.items() if tp.topic in metadata.view.topics}


def commit_error(response: OffsetCommitResponse | TxnOffsetCommitResponse) -> int:
    """The first partition's error; 0 if there is none."""
    for topic in response.topics:
        for partition in topic.partitions:
            if partition.error_code:
                return partition.error_code
    return 0


class _Turn(asyncio.Lock):
    """A lock that counts its holder and its waiters. ``locked`` is false between two holders."""

    users = 0
    _locked: bool

    def take_if_free(self) -> bool:
        """Like ``acquire``, but False instead of a wait. asyncio has no such plain function."""
        if self.users:
            return False
        self.users, self._locked = 1, True
        return True

    async def acquire(self) -> Literal[True]:
        self.users += 1
        try:
            return await super().acquire()
        except BaseException:
            self.users -= 1
            raise

    def release(self) -> None:
        self.users -= 1
        super().release()


class AutoCommit:
    """Commits what was processed soon afterwards: one commit at a time, with the latest offsets.

    A fast reader does not wait for a commit after each batch; the next commit includes whatever was
    processed in the meantime. ``flush`` waits until everything is committed, before partitions are
    revoked.

    Args:
        commit: makes one commit; raises PegelError.
        on_error: called once with an error that retries will not fix.
    """

    def __init__(
        self,
        commit: Callable[[Mapping[TopicPartition, CommittedOffset]], asyncio.Task[object]],
        on_error: Callable[[PegelError], None],
    ) -> None:
        self._commit, self._on_error = commit, on_error
        self._finished: dict[TopicPartition, CommittedOffset] = {}
        self._under_way: dict[TopicPartition, CommittedOffset] = {}
        self.turn = _Turn()
        self._task: asyncio.Task[None] | None = None
        self._not_before = 0.0  # loop time
        self._is_awaited = asyncio.Event()
        self._closed = False
        # Why the latest commit has failed, if it has.
        self.failure: PegelError | None = None
        self._attempted = BroadcastEvent()
        self.commits = 0  # that have succeeded
        # Since the last of them, a commit of the program has timed out.
        self.is_overdue = False

    def finished(self, tp: TopicPartition, committed: CommittedOffset) -> None:
        """Everything before ``committed`` has been processed."""
        self._finished[tp] = committed
        self._start()

    def forget(self, partitions: Iterable[TopicPartition]) -> None:
        """These have new owners, which may have committed more: do not commit them again."""
        for tp in partitions:
            self._finished.pop(tp, None)
            self._under_way.pop(tp, None)

    def on_replaced(self, partitions: Iterable[TopicPartition]) -> None:
        """The program has committed offsets of these partitions itself."""
        self.forget(partitions)
        self.is_overdue = False

    async def flush(self, timeout: float) -> None:
        """Return when everything that was processed is committed, or cannot be.

        Offsets that can still be committed later are kept for another ``flush``.

        Raises:
            CommitFailedError: the group went on without this member.
            PegelError: not committed within ``timeout`` seconds.
        """
        try:
            async with time_limit(timeout):
                if self._task is not None:  # it retries by itself
                    self._is_awaited.set()
                    await asyncio.wait([self._task])
                while self._finished or self.turn.locked():
                    await self._commit_finished()
        except TimeoutError:
            raise not_in_time(timeout) from None

    async def deliver(self) -> None:
        """Wait for the commits that are due, unless the group refuses one because it rebalances.

        A closing member must not delay a rebalance, in which records may be repeated anyway.

        Raises:
            PegelError: a commit has failed for another reason.
        """
        if self._task is None:
            return
        self._is_awaited.set()
        while self._task is not None and not isinstance(self.failure, CommitFailedError):
            await self._attempted.wait()
        if self.failure is not None and not isinstance(self.failure, CommitFailedError):
            raise self.failure

    async def close(self) -> None:
        self._closed = True
        if self._task is not None:
            self._task.cancel()
            await asyncio.wait([self._task])

    def _start(self) -> None:
        if self._finished and self._task is None and not self._closed:
            self.failure = None
            self._task = asyncio.get_running_loop().create_task(self._run())
            on_cancelled(self._task, self._on_cancelled)

    def _on_cancelled(self) -> None:
        """Clean up after a task that was cancelled before its first step."""
        if self._task is not None and self._task.done():
            self._task = None
            self._attempted.notify_all()

    async def _run(self) -> None:
        try:
            while self._finished:
                await self._keep_gap()
                try:
                    await self._commit_finished()
                    self.failure = None
                except PegelError as error:
                    self.failure = error
                    self._attempted.notify_all()
                    if not error.retriable:
                        self._give_up(error)
                        return
                    await asyncio.sleep(_RETRY_PAUSE)
        finally:
            self._task = None
            self._is_awaited.clear()
            self._attempted.notify_all()

    async def _keep_gap(self) -> None:
        loop = asyncio.get_running_loop()
        if loop.time() < self._not_before:
            with suppress(TimeoutError):
                async with time_limit_at(self._not_before):
                    await self._is_awaited.wait()
        self._not_before = loop.time() + _COMMIT_GAP

    async def _commit_finished(self) -> None:
        """Make one commit; offsets that a retry could commit are put back."""
        async with self.turn:
            offsets, self._finished = self._finished, {}
            if not offsets:
                return
            self._under_way = offsets
            try:
                await self._commit({**offsets})
                self.commits += 1
                self.is_overdue = False
            except (PegelError, asyncio.CancelledError) as error:
                if not isinstance(error, PegelError) or error.retriable:
                    # Offsets processed in the meantime are higher and take precedence.
                    self._finished = {**offsets, **self._finished}
                    self._start()
                raise
            finally:
                self._under_way = {}

    def _give_up(self, error: PegelError) -> None:
        if isinstance(error, CommitFailedError):
            _log.warning("%s", error)
        else:
            self._on_error(error)


class ByHand:
    """A context in which ``partitions`` are committed explicitly.

    No older automatic commit of them can follow. Entering returns the remaining time.

    Raises:
        CommitFailedError: the commit in progress used up all of the time.
    """

    __slots__ = ("_auto", "_partitions", "_timeout")

    def __init__(
        self, auto: AutoCommit | None, partitions: Iterable[TopicPartition], timeout: float
    ) -> None:
        self._auto, self._partitions, self._timeout = auto, partitions, timeout

    async def __aenter__(self) -> float:
        auto, timeout = self._auto, self._timeout
        if auto is None or auto.turn.take_if_free():
            return timeout
        now = asyncio.get_running_loop().time
        ends = now() + timeout
        try:
            async with time_limit(timeout):
                await auto.turn.acquire()
        except TimeoutError:
            raise not_in_time(timeout) from None
        return max(0.0, ends - now())

    async def __aexit__(self, kind: type[BaseException] | None, *_: object) -> None:
        if self._auto is not None:
            if kind is None:
                self._auto.on_replaced(self._partitions)
            self._auto.turn.release()


def not_in_time(timeout: float) -> CommitFailedError:
    return CommitFailedError(
        f"the coordinator confirmed no commit within {span(timeout)}; records read since the last "
        "commit may be read again",
        ErrorCode.REQUEST_TIMED_OUT,
    )
