"""Lists of groups and of transactions, to which every broker contributes what it coordinates.

While a partition of a coordinators' topic changes its leader, no broker lists its contents, and
none reports an error. So Pegel's brokers name the partitions that their response leaves out.
Other brokers name none, and their lists have to be trusted.
"""

from __future__ import annotations

import asyncio
from collections.abc import Collection
from typing import TypeVar

from pegel.cluster.cluster import Cluster
from pegel.errors import PegelError, broker_error
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.list_groups import ListGroupsRequest, ListGroupsResponse
from pegel.protocol.messages.list_transactions import (
    ListTransactionsRequest,
    ListTransactionsResponse,
)

COORDINATOR_MOVED = {
    ErrorCode.NOT_COORDINATOR,
    ErrorCode.COORDINATOR_NOT_AVAILABLE,
    ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
}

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
    clock, attempts = cluster.clock, 0
    deadline = clock.monotonic() + timeout
    while True:
        left = max(0.001, deadline - clock.monotonic())
        try:
            return await _list_once(cluster, request, response_type, what, left)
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
