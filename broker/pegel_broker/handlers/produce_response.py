"""Tells a producer what has become of its batches: in a response, or by closing its connection."""

from __future__ import annotations

from functools import partial

from pegel.protocol.messages.produce import (
    BatchIndexAndErrorMessage,
    LeaderIdAndEpoch,
    NodeEndpoint,
    PartitionProduceResponse,
    ProduceRequest,
    ProduceResponse,
    TopicProduceResponse,
)
from pegel_broker.handlers.refused_clients import note_refused
from pegel_broker.handlers.request import Answer, Request
from pegel_broker.handlers.response_fields import leader_endpoints
from pegel_broker.replication.partition.delayed_operations import DelayedProduce
from pegel_broker.replication.prompt_future import PromptFuture
from pegel_broker.replication.results import LONG_AGO, PartitionProduceResult
from pegel_broker.security.errors import CloseConnectionError

# The result of a batch, or the operation that waits for the result.
Outcome = PartitionProduceResult | DelayedProduce
# For each batch in the order of the request: its topic (None for an unknown id), and its outcome.
Outcomes = list[tuple[str | None, Outcome]]


def when_acknowledged(request: Request[ProduceRequest], outcomes: Outcomes) -> Answer:
    """Return the response, or a future for it if some batches have no result yet."""
    delayed = [one for _, one in outcomes if isinstance(one, DelayedProduce) and not one.done]
    if not delayed:
        return _response(request, outcomes)
    pending = _PendingResponse(request, outcomes, len(delayed))
    for operation in delayed:
        operation.on_done = pending.on_done
    return pending.future


class _PendingResponse:
    """Completes ``future`` once the last of the ``delayed`` batches has its result."""

    __slots__ = ("_delayed", "_outcomes", "_request", "future")

    def __init__(self, request: Request[ProduceRequest], outcomes: Outcomes, delayed: int) -> None:
        self._request = request
        self._outcomes = outcomes
        self._delayed = delayed
        self.future = PromptFuture(loop=request.broker.replicas.purgatory.loop)

    def on_done(self, _result: PartitionProduceResult) -> None:
        self._delayed -= 1
        if not self._delayed:
            self.future.set_from(partial(_response, self._request), self._outcomes)


def close_if_refused(request: Request[ProduceRequest], outcomes: Outcomes) -> None:
    """Close the connection if a batch fails: a producer with acks=0 can notice nothing else.

    Raises:
        CloseConnectionError: a batch has failed already.
    """
    failures: list[PartitionProduceResult] = []
    for topic, outcome in outcomes:
        if isinstance(outcome, DelayedProduce) and not outcome.done:
            outcome.on_done = partial(_on_late_result, request, topic)
        elif _result(outcome).error:
            _count_failed(request, topic)
            failures.append(_result(outcome))
    if failures:
        raise _closing(failures[0])


def _on_late_result(
    request: Request[ProduceRequest], topic: str | None, result: PartitionProduceResult
) -> None:
    if result.error:
        _count_failed(request, topic)
        if request.close is not None:
            request.close(_closing(result))


def _closing(refused: PartitionProduceResult) -> CloseConnectionError:
    why = refused.error.name + (f": {refused.message}" if refused.message else "")
    return CloseConnectionError(
        f"a write with acks=0 was refused, {why}", (ProduceRequest.api_key, refused.error)
    )


def _result(outcome: Outcome) -> PartitionProduceResult:
    return outcome.result if isinstance(outcome, DelayedProduce) else outcome


def _count_failed(request: Request[ProduceRequest], topic: str | None) -> None:
    if topic is not None:
        request.broker.replicas.count_failed_produce(topic)


def _response(request: Request[ProduceRequest], outcomes: Outcomes) -> ProduceResponse:
    response, remaining = ProduceResponse(), iter(outcomes)
    leaders: set[int] = set()
    stored_at = LONG_AGO
    for topic in request.message.topic_data:
        of_topic = TopicProduceResponse(name=topic.name, topic_id=topic.topic_id)
        for partition in topic.partition_data:
            name, outcome = next(remaining)
            result = _result(outcome)
            if result.error:
                _count_failed(request, name)
                note_refused(request, result.error)
            if result.stored_at > stored_at:  # noqa: PLR1730 (max would cost a call)
                stored_at = result.stored_at
            if result.leader_id >= 0:
                leaders.add(result.leader_id)
            of_topic.partition_responses.append(_partition_response(partition.index, result))
        response.responses.append(of_topic)
    if request.times is not None:
        request.times.stored = stored_at
    if leaders:
        response.node_endpoints = leader_endpoints(request, leaders, NodeEndpoint)
    return response


def _partition_response(partition: int, result: PartitionProduceResult) -> PartitionProduceResponse:
    response = PartitionProduceResponse(
        index=partition,
        error_code=result.error,
        base_offset=result.base_offset,
        log_append_time_ms=result.log_append_time,
        log_start_offset=result.log_start_offset,
        error_message=result.message,
        record_errors=[
            BatchIndexAndErrorMessage(batch_index=index, batch_index_error_message=text)
            for index, text in result.record_errors
        ],
    )
    if result.leader_id >= 0:
        response.current_leader = LeaderIdAndEpoch(
            leader_id=result.leader_id, leader_epoch=result.leader_epoch
        )
    return response
