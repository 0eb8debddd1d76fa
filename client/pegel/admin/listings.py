"""Lists of groups and of transactions, to which every broker contributes what it coordinates.

While a partition of a coordinators' topic changes its leader, no broker lists its contents, and
none reports an error. So Pegel's brokers name the partitions that their response leaves out.
Apache Kafka and brokers before 0.5.0 name none.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Collection, Mapping
from functools import partial
from typing import TypeVar

from pegel.admin.types import ProducerDescription
from pegel.cluster.cluster import Cluster
from pegel.errors import PegelError, broker_error
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.list_groups import ListGroupsRequest, ListGroupsResponse
from pegel.protocol.messages.list_transactions import (
    ListTransactionsRequest,
    ListTransactionsResponse,
)
from pegel.types import TopicPartition

GROUPS_TOPIC = "__consumer_offsets"
TRANSACTIONS_TOPIC = "__transaction_state"

COORDINATOR_MOVED = {
    ErrorCode.NOT_COORDINATOR,
    ErrorCode.COORDINATOR_NOT_AVAILABLE,
    ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
}

# The default of transaction.max.timeout.ms. Kafka's own tool suspects no younger transaction.
_LONGEST_TRANSACTION_MINUTES = 15

T = TypeVar("T")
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
    cluster: Cluster, attempt: Callable[[float], Awaitable[T]], timeout: float
) -> T:
    """Repeat ``attempt``, which gets the seconds that are left, while coordinators move."""
    clock, attempts = cluster.clock, 0
    deadline = clock.monotonic() + timeout
    while True:
        left = max(0.001, deadline - clock.monotonic())
        try:
            return await attempt(left)
        except PegelError as error:
            pause = cluster.retry_pause(attempts)
            if error.code not in COORDINATOR_MOVED or clock.monotonic() + pause >= deadline:
                raise
        await asyncio.sleep(pause)
        attempts += 1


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
            reasons[tp] = "this user may not describe its transactional id"
        elif offline_partitions:
            reasons[tp] = f"{TRANSACTIONS_TOPIC}-{min(offline_partitions)} is offline"
        elif may_omit_more and not 0 <= producer.last_written_ms < timed_out_before_ms:
            reasons[tp] = (
                "these brokers may not list all transactions, so it counts as hanging only "
                f"{_LONGEST_TRANSACTION_MINUTES} minutes after its last write"
            )
    return reasons


async def _list_once(
    cluster: Cluster,
    request: ListGroupsRequest | ListTransactionsRequest,
    response_type: type[Listing],
    what: str,
    timeout: float,
) -> dict[int, Listing]:
    await cluster.metadata.refresh(timeout=timeout)
    brokers = dict(sorted(cluster.metadata.view.brokers.items()))
    responses: list[Listing] = await asyncio.gather(
        *(cluster.pool.ask(at, request, response_type, timeout=timeout) for at in brokers.values())
    )
    by_broker = dict(zip(brokers, responses, strict=True))
    for node_id, response in by_broker.items():
        if response.error_code:
            raise broker_error(response.error_code, f"{what} of broker {node_id}")
    if _in_all([response.left_out for response in responses]) - offline(responses):
        why = "no broker coordinates some of them now; try again"
        raise broker_error(ErrorCode.COORDINATOR_NOT_AVAILABLE, f"the list of {what}", why)
    return by_broker


def _in_all(lists: list[list[int]]) -> set[int]:
    return set(lists[0]).intersection(*lists[1:]) if lists else set()
