"""What the requests of share groups say about jobs. Pure."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from typing import Any
from uuid import UUID

from pegel.addons.queues.job import Outcome
from pegel.errors import to_error_code
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.share_acknowledge import (
    ShareAcknowledgeRequest,
    ShareAcknowledgeResponse,
)
from pegel.protocol.messages.share_fetch import ShareFetchRequest, ShareFetchResponse
from pegel.protocol.schema import Message
from pegel.testing.suite.messages.events import Acquire, Event, Exchange, Settle

# The first and last offset, what is said of these jobs, and whether they are waiting.
_Span = tuple[int, int, Outcome, bool]


def told(one: Exchange, group: str, topic: Callable[[UUID], str]) -> Iterator[Event]:
    """What a worker has said of its jobs, and then those that it has got.

    ``topic`` returns the name of a topic.
    """
    request, answer = one.request, one.answer
    if not isinstance(request, ShareFetchRequest | ShareAcknowledgeRequest):
        return
    errors = _errors(answer)
    for (topic_id, partition), spans in _said(request):
        code = errors.get((topic_id, partition), errors.get(None, 0))
        error = to_error_code(code) if code else None
        place = topic(topic_id), partition
        for first, last, outcome, is_waiting in spans:
            yield Settle(
                at=one.at,
                client=one.client,
                group=group,
                place=place,
                first=first,
                last=last,
                outcome=outcome,
                error=error,
                is_waiting=is_waiting,
            )
    if not isinstance(answer, ShareFetchResponse) or not one.heard:
        return
    waiting_from = request.waiting_from if isinstance(request, ShareFetchRequest) else 0
    lock_seconds = answer.acquisition_lock_timeout_ms / 1000
    for found in answer.responses:
        for part in found.partitions:
            place = topic(found.topic_id), part.partition_index
            for acquired in part.acquired_records:
                yield Acquire(
                    at=one.at,
                    client=one.client,
                    group=group,
                    place=place,
                    first=acquired.first_offset,
                    last=acquired.last_offset,
                    deliveries=acquired.delivery_count,
                    lock_seconds=lock_seconds,
                    is_waiting=0 < waiting_from <= acquired.delivery_count,
                )


def _errors(answer: Message | None) -> dict[tuple[UUID, int] | None, int]:
    """By partition; for those that are not listed, that of the whole response."""
    if isinstance(answer, ShareAcknowledgeResponse):
        return {None: answer.error_code} | {
            (found.topic_id, part.partition_index): part.error_code
            for found in answer.responses
            for part in found.partitions
        }
    if isinstance(answer, ShareFetchResponse):
        return {None: answer.error_code} | {
            (found.topic_id, part.partition_index): part.acknowledge_error_code
            for found in answer.responses
            for part in found.partitions
        }
    return {None: ErrorCode.NETWORK_EXCEPTION}


def _batches(request: Message) -> Iterator[tuple[tuple[UUID, int], Sequence[Any]]]:
    """The acknowledgements of each partition."""
    if isinstance(request, ShareFetchRequest | ShareAcknowledgeRequest):
        for topic in request.topics:
            for part in topic.partitions:
                yield (topic.topic_id, part.partition_index), part.acknowledgement_batches


def _said(request: Message) -> Iterator[tuple[tuple[UUID, int], list[_Span]]]:
    for place, batches in _batches(request):
        spans: list[_Span] = []
        for batch in batches:
            kinds, is_waiting = batch.acknowledge_types, batch.is_waiting
            if len(kinds) == 1:
                spans.append((batch.first_offset, batch.last_offset, Outcome(kinds[0]), is_waiting))
                continue
            for offset, kind in enumerate(kinds, batch.first_offset):
                if spans and spans[-1][1:] == (offset - 1, kind, is_waiting):
                    spans[-1] = spans[-1][0], offset, Outcome(kind), is_waiting
                else:
                    spans.append((offset, offset, Outcome(kind), is_waiting))
        yield place, spans


# -- faults


def accepts(request: Message) -> bool:
    """Whether the request accepts a job."""
    return any(span[2] is Outcome.ACCEPT for _, spans in _said(request) for span in spans)


@contextmanager
def given_back(request: Message) -> Iterator[None]:
    """Within the block, the request gives back all jobs that it names.

    To the broker, and whoever gets them next, that is as if their locks had run out.
    """
    batches = [batch for _, found in _batches(request) for batch in found]
    before = [batch.acknowledge_types for batch in batches]
    for batch in batches:
        batch.acknowledge_types = [Outcome.RELEASE]
    yield
    for batch, kinds in zip(batches, before, strict=True):
        batch.acknowledge_types = kinds


def refuse_late(request: Message, answer: Message) -> None:
    """Tell the worker that it does not hold these jobs any more."""
    places = {place for place, batches in _batches(request) if batches}
    if isinstance(answer, ShareAcknowledgeResponse | ShareFetchResponse):
        field = (
            "error_code"
            if isinstance(answer, ShareAcknowledgeResponse)
            else "acknowledge_error_code"
        )
        for topic in answer.responses:
            for part in topic.partitions:
                if (topic.topic_id, part.partition_index) in places:
                    setattr(part, field, ErrorCode.INVALID_RECORD_STATE)
