"""The persister of share groups (KIP-932): requests between brokers.

InitializeShareGroupState, ReadShareGroupState, WriteShareGroupState, DeleteShareGroupState and
ReadShareGroupStateSummary. Leaders of partitions read and write; group coordinators do the rest.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Any

from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages import delete_share_group_state as d
from pegel.protocol.messages import initialize_share_group_state as i
from pegel.protocol.messages import read_share_group_state as r
from pegel.protocol.messages import read_share_group_state_summary as s
from pegel.protocol.messages import write_share_group_state as w
from pegel.protocol.schema import Message
from pegel.runtime.scheduling.steps import listed
from pegel.runtime.scheduling.turns import completed
from pegel_addons.queues.broker.service import Queues
from pegel_addons.queues.broker.state.records import (
    SharePartitionKey,
    ShareStateBatch,
    ShareUpdateValue,
)
from pegel_addons.queues.broker.state.shard import ShareStateShard, StateResult
from pegel_broker.coordinator.runtime.effects import Effects, Moment
from pegel_broker.coordinator.runtime.kinds import SHARE_STATES
from pegel_broker.handlers.context import Broker
from pegel_broker.handlers.registry import handles
from pegel_broker.handlers.request import Request
from pegel_broker.handlers.turns import WRITE_COST

# With the moment, the key, the partition's part of the request, and who waits.
Operation = Callable[[ShareStateShard, Moment, SharePartitionKey, Any, object], Effects]
_REFUSED = StateResult(ErrorCode.CLUSTER_AUTHORIZATION_FAILED)


async def _each(
    request: Request[Message],
    operation: Operation,
    topic_result: Callable[..., Any],
    partition_result: Callable[[Any, StateResult], Any],
) -> list[Any]:
    """Run the operation for every partition of the request, and collect the results in order."""
    message: Any = request.message
    asked = [
        (SharePartitionKey(message.group_id, topic.topic_id, p.partition), p)
        for topic in message.topics
        for p in topic.partitions
    ]
    answers = [_REFUSED] * len(asked)
    if request.is_for_brokers:
        begun = (_ask(request.broker, key, operation, p) for key, p in asked)
        answers = [await handle for handle in await completed(listed(begun, WRITE_COST))]
    results = (
        topic_result(topic_id=key.topic_id, partitions=[partition_result(p, answer)])
        for (key, p), answer in zip(asked, answers, strict=True)
    )
    return await completed(listed(results))


def _ask(
    broker: Broker, key: SharePartitionKey, operation: Operation, asked: Any
) -> asyncio.Future[StateResult]:
    states = broker.service(Queues).states
    handle: asyncio.Future[StateResult] = states.loop.create_future()
    partition = broker.coordinators.partition_of(SHARE_STATES, key.name)
    error = states.call(partition, operation, key, asked, handle)
    if error:
        handle.set_result(StateResult(error))
    return handle


def _result(cls: Callable[..., Any]) -> Callable[[Any, StateResult], Any]:
    def result(asked: Any, answer: StateResult) -> Any:
        return cls(
            partition=asked.partition,
            error_code=answer.error,
            error_message=answer.error.message if answer.error else None,
        )

    return result


@handles(r.ReadShareGroupStateRequest)
async def read_state(request: Request[r.ReadShareGroupStateRequest]) -> Message:
    def result(asked: r.PartitionData, answer: StateResult) -> r.PartitionResult:
        entry: r.PartitionResult = _result(r.PartitionResult)(asked, answer)
        if answer.stored is not None:
            entry.state_epoch = answer.stored.state_epoch
            entry.start_offset = answer.stored.start
            entry.state_batches = [
                w.StateBatch(
                    first_offset=b.first,
                    last_offset=b.last,
                    delivery_state=b.state,
                    delivery_count=b.deliveries,
                )
                for b in answer.stored.batches
            ]
        return entry

    return r.ReadShareGroupStateResponse(
        results=await _each(
            request,
            lambda shard, now, key, p, handle: shard.read(now, key, p.leader_epoch, handle),
            r.ReadStateResult,
            result,
        )
    )


@handles(w.WriteShareGroupStateRequest)
async def write_state(request: Request[w.WriteShareGroupStateRequest]) -> Message:
    def write(
        shard: ShareStateShard,
        now: Moment,
        key: SharePartitionKey,
        p: w.PartitionData,
        handle: object,
    ) -> Effects:
        value = ShareUpdateValue(
            leader_epoch=p.leader_epoch,
            start_offset=p.start_offset,
            delivery_complete_count=p.delivery_complete_count,
            state_batches=[
                ShareStateBatch(
                    first_offset=b.first_offset,
                    last_offset=b.last_offset,
                    delivery_state=b.delivery_state,
                    delivery_count=b.delivery_count,
                )
                for b in p.state_batches
            ],
        )
        return shard.write(now, key, p.state_epoch, value, handle)

    return w.WriteShareGroupStateResponse(
        results=await _each(request, write, w.WriteStateResult, _result(w.PartitionResult))
    )


@handles(i.InitializeShareGroupStateRequest)
async def initialize_state(request: Request[i.InitializeShareGroupStateRequest]) -> Message:
    def unclean_epoch(key: SharePartitionKey) -> int:
        topic = request.broker.image.topics_by_id.get(key.topic_id)
        if topic is None or not 0 <= key.partition < len(topic.partitions):
            return -1
        return max(topic.partitions[key.partition].unclean_epochs, default=-1)

    return i.InitializeShareGroupStateResponse(
        results=await _each(
            request,
            lambda shard, now, key, p, handle: shard.initialize(
                now, key, p.state_epoch, p.start_offset, handle, unclean_epoch(key)
            ),
            w.WriteStateResult,
            _result(w.PartitionResult),
        )
    )


@handles(d.DeleteShareGroupStateRequest)
async def delete_state(request: Request[d.DeleteShareGroupStateRequest]) -> Message:
    return d.DeleteShareGroupStateResponse(
        results=await _each(
            request,
            lambda shard, _now, key, _p, handle: shard.delete(key, handle),
            w.WriteStateResult,
            _result(w.PartitionResult),
        )
    )


@handles(s.ReadShareGroupStateSummaryRequest)
async def read_summary(request: Request[s.ReadShareGroupStateSummaryRequest]) -> Message:
    def result(asked: r.PartitionData, answer: StateResult) -> s.PartitionResult:
        entry: s.PartitionResult = _result(s.PartitionResult)(asked, answer)
        entry.start_offset = -1
        if answer.stored is not None:
            entry.state_epoch = answer.stored.state_epoch
            entry.leader_epoch = answer.stored.leader_epoch
            entry.start_offset = answer.stored.start
            entry.delivery_complete_count = answer.stored.completed
        return entry

    def summary(
        shard: ShareStateShard, _now: Moment, key: SharePartitionKey, _p: object, handle: object
    ) -> Effects:
        effects = Effects()
        effects.reply(handle, shard.summary(key))
        return effects

    return s.ReadShareGroupStateSummaryResponse(
        results=await _each(request, summary, s.ReadStateSummaryResult, result)
    )
