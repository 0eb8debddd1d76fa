"""Holds back a coordinator's responses while its broker has no lease.

Such a coordinator may have been replaced. Its writes would never be committed, but a response
without a write, such as the committed offsets of a group, could be out of date. So each response
waits until the other brokers have confirmed that there was no successor when the request arrived.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable

from pegel.errors import ConnectionFailedError
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.schema import Message
from pegel_broker.handlers.request import Answer, Handler, M, Request

# The APIs whose responses come from the state of a coordinator.
COORDINATOR_APIS = frozenset(
    {
        ApiKey.ADD_OFFSETS_TO_TXN,
        ApiKey.ADD_PARTITIONS_TO_TXN,
        ApiKey.ALTER_SHARE_GROUP_OFFSETS,
        ApiKey.CONSUMER_GROUP_DESCRIBE,
        ApiKey.CONSUMER_GROUP_HEARTBEAT,
        ApiKey.DELETE_GROUPS,
        ApiKey.DELETE_SHARE_GROUP_OFFSETS,
        ApiKey.DELETE_SHARE_GROUP_STATE,
        ApiKey.DESCRIBE_GROUPS,
        ApiKey.DESCRIBE_SHARE_GROUP_OFFSETS,
        ApiKey.DESCRIBE_TRANSACTIONS,
        ApiKey.END_TXN,
        ApiKey.HEARTBEAT,
        ApiKey.INITIALIZE_SHARE_GROUP_STATE,
        ApiKey.INIT_PRODUCER_ID,
        ApiKey.JOIN_GROUP,
        ApiKey.LEAVE_GROUP,
        ApiKey.LIST_GROUPS,
        ApiKey.LIST_TRANSACTIONS,
        ApiKey.OFFSET_COMMIT,
        ApiKey.OFFSET_DELETE,
        ApiKey.OFFSET_FETCH,
        ApiKey.READ_SHARE_GROUP_STATE,
        ApiKey.READ_SHARE_GROUP_STATE_SUMMARY,
        ApiKey.SHARE_GROUP_DESCRIBE,
        ApiKey.SHARE_GROUP_HEARTBEAT,
        ApiKey.SYNC_GROUP,
        ApiKey.TXN_OFFSET_COMMIT,
        ApiKey.WRITE_SHARE_GROUP_STATE,
    }
)


class UnconfirmedError(ConnectionFailedError):
    """A response must not be sent, because another broker may be the coordinator by now.

    The connection is closed instead, after which every client looks for the coordinator again.
    """


def confirmed(handler: Handler[M]) -> Handler[M]:
    """``handler``, with responses that wait for a confirmation while there is no lease."""

    def answer(request: Request[M]) -> Answer:
        confirmation = request.broker.replicas.authority.confirmation()
        found = handler(request)
        if confirmation is None or found is None:
            return found
        if isinstance(found, Message):
            return _once_confirmed(confirmation, found)
        # The handler's work begins now, so that the requests of a connection stay in order.
        work = asyncio.ensure_future(found)
        response = asyncio.ensure_future(_once_confirmed(confirmation, work))
        response.add_done_callback(lambda _: work.cancel())
        return response

    return answer


async def _once_confirmed(
    confirmation: Awaitable[bool], found: Message | Awaitable[Message]
) -> Message:
    message = found if isinstance(found, Message) else await found
    if not await confirmation:
        raise UnconfirmedError("no controller answers, and another broker may be the coordinator")
    return message
