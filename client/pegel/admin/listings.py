"""Lists of groups and of transactions, to which every broker contributes what it coordinates.

While a partition of a coordinators' topic changes its leader, no broker lists its contents, and
none reports an error. So Pegel's brokers name the partitions that their response leaves out.
Apache Kafka names none.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Collection, Coroutine, Mapping
from contextlib import suppress
from functools import partial
from typing import Any, TypeVar

from pegel.admin.types import ProducerDescription
from pegel.cluster.cluster import Cluster
from pegel.errors import (
    ConnectionFailedError,
    PegelError,
    RequestTimeoutError,
    TopicNotFoundError,
    broker_error,
    check_result,
    is_better_reason,
    is_shut_out,
)
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.describe_cluster import DescribeClusterRequest, DescribeClusterResponse
from pegel.protocol.messages.list_groups import ListGroupsRequest, ListGroupsResponse
from pegel.protocol.messages.list_transactions import (
    ListTransactionsRequest,
    ListTransactionsResponse,
)
from pegel.protocol.schema import Message
from pegel.runtime.scheduling.timeouts import retrieve, unless
from pegel.types import TopicPartition

GROUPS_TOPIC = "__consumer_offsets"
TRANSACTIONS_TOPIC = "__transaction_state"

# The default of transaction.max.timeout.ms. Kafka's own tool suspects no younger transaction.
_LONGEST_TRANSACTION_MINUTES = 15
# Values of ``HeldBack.why_unknown`` that do not mean that anything has failed.
HIDDEN_FROM_USER = "this user may not describe its transactional id"
MAY_BE_UNLISTED = (
    "these brokers may not list all transactions, so it counts as hanging only "
    f"{_LONGEST_TRANSACTION_MINUTES} minutes after its last write"
)

T = TypeVar("T")
M = TypeVar("M", bound=Message)
Listing = TypeVar("Listing", ListGroupsResponse, ListTransactionsResponse)


async def list_on_all_brokers(
    cluster: Cluster,
    request: ListGroupsRequest | ListTransactionsRequest,
    response_type: type[Listing],
    what: str,
    timeout: float,
) -> dict[int, Listing]:
    """Return the responses by broker, once they cover every partition that is not offline.

    Raises:
        PegelError: a broker does not respond, or a coordinator is not ready in time.
    """
    attempt = partial(_list_once, cluster, request, response_type, what)
    return await despite_moves(cluster, attempt, timeout)


async def despite_moves(
    cluster: Cluster, attempt: Callable[[float], Coroutine[Any, Any, T]], timeout: float
) -> T:
    """Repeat ``attempt`` after every retriable error, as when a broker dies or a coordinator moves.

    ``attempt`` gets the seconds that are left. It has to look up whom to ask, and change nothing.
    """
    clock, attempts = cluster.clock, 0
    deadline = clock.monotonic() + timeout
    reason: PegelError | None = None
    while True:
        left = max(0.001, deadline - clock.monotonic())
        try:
            return await _while_none_is_fenced(cluster, attempt(left))
        except PegelError as error:
            # Brokers that have never let this client in will not change their minds.
            is_stranger = is_shut_out(error) and not cluster.metadata.view.brokers
            if not error.retriable or is_stranger or isinstance(error, TopicNotFoundError):
                raise
            if reason is None or is_better_reason(error, reason, left=left, timeout=timeout):
                reason = error
        pause = cluster.retry_pause(attempts)
        if clock.monotonic() + pause >= deadline:
            raise reason
        cluster.metadata.request_refresh()
        await asyncio.sleep(pause)
        attempts += 1


async def _while_none_is_fenced(cluster: Cluster, answer: Coroutine[Any, Any, T]) -> T:
    """Await ``answer``, but give up if it is late and a broker has been fenced in the meantime.

    A host that has vanished closes no connections, so the wait would use up the whole time-out.
    """
    asked_at, known = cluster.clock.monotonic(), set(cluster.metadata.view.brokers)

    async def doubt() -> None:
        if gone := known.difference(cluster.metadata.view.brokers):
            raise RequestTimeoutError(f"broker {min(gone)} does not answer, and has been fenced")
        known.update(cluster.metadata.view.brokers)
        cluster.doubt(cluster.clock.monotonic() - asked_at)

    return await unless(answer, doubt, cluster.options.stall)


async def ask_live_brokers(
    cluster: Cluster, request: Message, response_type: type[M], timeout: float
) -> dict[int, M]:
    """Ask each broker in the metadata once, and return the responses by broker.

    The metadata still lists a broker for some seconds after it was fenced. So a broker that does
    not respond is left out as soon as the cluster reports it as fenced. All of the requests share
    ``timeout``.
    """
    deadline = cluster.clock.monotonic() + timeout

    def left() -> float:
        return max(0.001, deadline - cluster.clock.monotonic())

    await cluster.metadata.refresh(timeout=timeout)
    asked = {
        node_id: asyncio.create_task(cluster.pool.ask(at, request, response_type, timeout=left()))
        for node_id, at in sorted(cluster.metadata.view.brokers.items())
    }
    live = asked
    responses: dict[int, M] = {}
    try:
        while len(responses) < len(live):
            await asyncio.wait(
                live.values(), timeout=cluster.options.stall, return_when=asyncio.FIRST_EXCEPTION
            )
            if silent := {node_id for node_id, task in live.items() if _is_unanswered(task)}:
                dead = silent & await _fenced_brokers(cluster, left())
                # Leaving out every broker would look like an empty cluster.
                live = {n: task for n, task in live.items() if n not in dead} or live
            responses = {n: task.result() for n, task in live.items() if task.done()}
    finally:
        for task in asked.values():
            task.add_done_callback(retrieve)
            task.cancel()
    return responses


def _is_unanswered(request: asyncio.Task[M]) -> bool:
    no_response = ConnectionFailedError | RequestTimeoutError
    return not request.done() or isinstance(request.exception(), no_response)


async def _fenced_brokers(cluster: Cluster, timeout: float) -> set[int]:
    """Return the ids of the fenced brokers (KIP-1073), or none if no broker can tell."""
    request = DescribeClusterRequest(include_fenced_brokers=True)
    with suppress(PegelError):
        response = await cluster.ask_hedged(request, DescribeClusterResponse, timeout=timeout)
        return {broker.broker_id for broker in response.brokers if broker.is_fenced}
    return set()


def unlisted(responses: Collection[Listing]) -> set[int]:
    """The partitions of the coordinators' topic that none of these responses covers."""
    return _in_all([response.left_out for response in responses])


def offline(responses: Collection[Listing]) -> set[int]:
    """The partitions of the coordinators' topic that have no leader, or that failed to load."""
    told = [response for response in responses if response.left_out]  # Older brokers do not tell.
    return _in_all([one.leaderless for one in told]).union(*(one.failed for one in told))


def why_unlisted(
    producers: Mapping[TopicPartition, ProducerDescription],
    responses: Collection[ListTransactionsResponse],
    offline_partitions: Collection[int],
    now_ms: int,
) -> dict[TopicPartition, str]:
    """For each producer that the lists lack although a coordinator may know it, the reason."""
    listed = {t.producer_id for response in responses for t in response.transaction_states}
    hidden = {producer_id for response in responses for producer_id in response.hidden}
    may_omit_more = not all(response.names_left_out for response in responses)
    timed_out_before_ms = now_ms - _LONGEST_TRANSACTION_MINUTES * 60_000
    reasons = {}
    for tp, producer in producers.items():
        if producer.producer_id in listed:
            continue
        if producer.producer_id in hidden:
            reasons[tp] = HIDDEN_FROM_USER
        elif offline_partitions:
            reasons[tp] = f"{TRANSACTIONS_TOPIC}-{min(offline_partitions)} is offline"
        elif may_omit_more and not 0 <= producer.last_written_ms < timed_out_before_ms:
            reasons[tp] = MAY_BE_UNLISTED
    return reasons


async def _list_once(
    cluster: Cluster,
    request: ListGroupsRequest | ListTransactionsRequest,
    response_type: type[Listing],
    what: str,
    timeout: float,
) -> dict[int, Listing]:
    by_broker = await ask_live_brokers(cluster, request, response_type, timeout)
    for node_id, response in by_broker.items():
        check_result(response, f"{what} of broker {node_id}")
    responses = by_broker.values()
    # The other brokers may not have taken over from a fenced one yet. If they cannot say what they
    # leave out, the list has to wait until the fenced broker is gone from the metadata.
    skips_broker = not by_broker.keys() >= cluster.metadata.view.brokers.keys()
    is_unproven = skips_broker and not all(one.names_left_out or one.left_out for one in responses)
    if is_unproven or unlisted(responses) - offline(responses):
        why = "some of them have no coordinator at the moment; try again"
        raise broker_error(ErrorCode.COORDINATOR_NOT_AVAILABLE, f"the list of {what}", why)
    return by_broker


def _in_all(lists: list[list[int]]) -> set[int]:
    return set(lists[0]).intersection(*lists[1:]) if lists else set()
