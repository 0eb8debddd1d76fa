"""Reads and writes the state of share partitions, at whichever broker coordinates them.

All writes of one event loop turn share one request to each broker.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Iterable, Iterator
from typing import NamedTuple

from pegel.errors import PegelError
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.codec import max_request_elements
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages import delete_share_group_state as d
from pegel.protocol.messages import initialize_share_group_state as i
from pegel.protocol.messages import read_share_group_state_summary as s
from pegel.protocol.messages import write_share_group_state as w
from pegel.protocol.messages.read_share_group_state import (
    PartitionData,
    ReadShareGroupStateRequest,
    ReadShareGroupStateResponse,
    ReadStateData,
)
from pegel.protocol.schema import Message
from pegel.runtime.scheduling.timeouts import end_tasks
from pegel.runtime.scheduling.turn_budget import TurnBudget
from pegel_addons.queues.broker.leader.partition import StateChanges
from pegel_addons.queues.broker.state.records import SharePartitionKey
from pegel_addons.queues.broker.state.runs import StateBatch
from pegel_broker.coordinator.inter_broker_client import InterBrokerClient
from pegel_broker.coordinator.manager import CoordinatorManager
from pegel_broker.coordinator.runtime.kinds import SHARE_STATES

_log = logging.getLogger("pegel.broker")

# Seconds.
TIMEOUT = 5.0
# If this broker is the coordinator too, this many requests take about 10 ms.
REQUESTS_PER_TURN = 50


class PersistedState(NamedTuple):
    """The stored state of a share partition. ``start`` is -1 if the group has not begun."""

    error: ErrorCode
    state_epoch: int = 0
    start: int = -1
    batches: tuple[StateBatch, ...] = ()


class StateSummary(NamedTuple):
    """How far a group is in a partition; ``start`` is -1 if it has not begun."""

    error: ErrorCode
    state_epoch: int = 0
    leader_epoch: int = -1
    start: int = -1
    completed: int = 0


class _Write(NamedTuple):
    """A write that waits to be sent with others."""

    key: SharePartitionKey
    data: w.PartitionData
    done: asyncio.Future[ErrorCode]


def _portions(writes: Iterable[_Write]) -> Iterator[list[_Write]]:
    """As many at a time as fit into a request."""
    portion: list[_Write] = []
    size = 0
    for write in writes:
        elements = 2 + len(write.data.state_batches)  # with its topic and partition
        if portion and size + elements > max_request_elements(ApiKey.WRITE_SHARE_GROUP_STATE):
            yield portion
            portion, size = [], 0
        portion.append(write)
        size += elements
    yield portion


class Persister:
    """This broker's client of the coordinators of ``__share_group_state``."""

    def __init__(self, coordinators: CoordinatorManager, peers: InterBrokerClient) -> None:
        self._coordinators = coordinators
        self._peers = peers
        # For callers that send a request for each of many partitions.
        self.budget = TurnBudget(REQUESTS_PER_TURN)
        self._writes: list[_Write] = []
        self._tasks: set[asyncio.Task[None]] = set()
        self._initializing: dict[SharePartitionKey, asyncio.Task[ErrorCode]] = {}

    async def read(self, key: SharePartitionKey, leader_epoch: int) -> PersistedState:
        await self.budget.take()
        asked = PartitionData(partition=key.partition, leader_epoch=leader_epoch)
        request = ReadShareGroupStateRequest(
            group_id=key.group_id,
            topics=[ReadStateData(topic_id=key.topic_id, partitions=[asked])],
        )
        response = await self._ask(key, request)
        if isinstance(response, ErrorCode):
            return PersistedState(response)
        assert isinstance(response, ReadShareGroupStateResponse)
        found = response.results[0].partitions[0]
        return PersistedState(
            ErrorCode(found.error_code),
            found.state_epoch,
            found.start_offset,
            tuple(
                StateBatch(b.first_offset, b.last_offset, b.delivery_state, b.delivery_count)
                for b in found.state_batches
            ),
        )

    # -- for coordinators of groups

    async def summary(self, key: SharePartitionKey) -> StateSummary:
        asked = PartitionData(partition=key.partition, leader_epoch=-1)
        request = s.ReadShareGroupStateSummaryRequest(
            group_id=key.group_id,
            topics=[ReadStateData(topic_id=key.topic_id, partitions=[asked])],
        )
        response = await self._ask(key, request)
        if isinstance(response, ErrorCode):
            return StateSummary(response)
        assert isinstance(response, s.ReadShareGroupStateSummaryResponse)
        found = response.results[0].partitions[0]
        return StateSummary(
            ErrorCode(found.error_code),
            found.state_epoch,
            found.leader_epoch,
            found.start_offset,
            found.delivery_complete_count,
        )

    async def initialize(self, key: SharePartitionKey, start: int) -> ErrorCode:
        """Let the group begin at ``start``; leaders that know another state have to read again."""
        known = await self.summary(key)
        return known.error or await self._initialize(key, known.state_epoch + 1, start)

    def initialize_added(self, key: SharePartitionKey) -> asyncio.Task[ErrorCode]:
        """Let the group begin at offset 0, unless it has begun.

        Concurrent callers share one task: a second request could undo what members have done.
        """
        task = self._initializing.get(key)
        if task is None:
            task = asyncio.create_task(self._initialize_added(key), name="initialize share state")
            self._initializing[key] = task
            task.add_done_callback(lambda _: self._initializing.pop(key))
        return task

    async def _initialize_added(self, key: SharePartitionKey) -> ErrorCode:
        known = await self.summary(key)
        if known.error or known.start >= 0:
            return known.error
        return await self._initialize(key, known.state_epoch + 1, 0)

    async def _initialize(self, key: SharePartitionKey, state_epoch: int, start: int) -> ErrorCode:
        asked = i.PartitionData(
            partition=key.partition, state_epoch=state_epoch, start_offset=start
        )
        request = i.InitializeShareGroupStateRequest(
            group_id=key.group_id,
            topics=[i.InitializeStateData(topic_id=key.topic_id, partitions=[asked])],
        )
        response = await self._ask(key, request)
        if isinstance(response, ErrorCode):
            return response
        assert isinstance(response, i.InitializeShareGroupStateResponse)
        return ErrorCode(response.results[0].partitions[0].error_code)

    async def delete(self, key: SharePartitionKey) -> ErrorCode:
        request = d.DeleteShareGroupStateRequest(
            group_id=key.group_id,
            topics=[
                d.DeleteStateData(
                    topic_id=key.topic_id, partitions=[d.PartitionData(partition=key.partition)]
                )
            ],
        )
        response = await self._ask(key, request)
        if isinstance(response, ErrorCode):
            return response
        assert isinstance(response, d.DeleteShareGroupStateResponse)
        return ErrorCode(response.results[0].partitions[0].error_code)

    async def _ask(self, key: SharePartitionKey, request: Message) -> Message | ErrorCode:
        error, node = self._coordinators.locate(SHARE_STATES, key.name)
        if error:
            return error
        try:
            return await self._peers.ask(node, request, TIMEOUT)
        except PegelError as failed:
            _log.info("cannot reach the persister of %s on broker %d: %s", key, node, failed)
            return ErrorCode.COORDINATOR_NOT_AVAILABLE

    def write(
        self, key: SharePartitionKey, state_epoch: int, leader_epoch: int, changes: StateChanges
    ) -> asyncio.Future[ErrorCode]:
        loop = asyncio.get_running_loop()
        data = w.PartitionData(
            partition=key.partition,
            state_epoch=state_epoch,
            leader_epoch=leader_epoch,
            start_offset=changes.start,
            delivery_complete_count=changes.completed,
            state_batches=[
                w.StateBatch(
                    first_offset=first,
                    last_offset=last,
                    delivery_state=state,
                    delivery_count=deliveries,
                )
                for first, last, state, deliveries in changes.batches
            ],
        )
        if not self._writes:
            loop.call_soon(self._send)
        write = _Write(key, data, loop.create_future())
        self._writes.append(write)
        return write.done

    def _send(self) -> None:
        writes, self._writes = self._writes, []
        together: dict[tuple[int, str], list[_Write]] = {}
        for write in writes:
            error, node = self._coordinators.locate(SHARE_STATES, write.key.name)
            if error:
                write.done.set_result(error)
            else:
                together.setdefault((node, write.key.group_id), []).append(write)
        for (node, group_id), sent in together.items():
            for portion in _portions(sent):
                task = asyncio.create_task(self._write(node, group_id, portion), name="share state")
                self._tasks.add(task)
                task.add_done_callback(self._tasks.discard)

    async def _write(self, node: int, group_id: str, writes: list[_Write]) -> None:
        request = w.WriteShareGroupStateRequest(
            group_id=group_id,
            topics=[w.WriteStateData(topic_id=e.key.topic_id, partitions=[e.data]) for e in writes],
        )
        errors = [ErrorCode.COORDINATOR_NOT_AVAILABLE] * len(writes)
        try:
            response = await self._peers.ask(node, request, TIMEOUT)
        except PegelError as failed:
            _log.info("cannot write share group state to broker %d: %s", node, failed)
        else:
            assert isinstance(response, w.WriteShareGroupStateResponse)
            errors = [ErrorCode(each.partitions[0].error_code) for each in response.results]
        finally:
            for write, error in zip(writes, errors, strict=True):
                if not write.done.done():
                    write.done.set_result(error)

    async def close(self) -> None:
        await end_tasks([*self._tasks, *self._initializing.values()])
