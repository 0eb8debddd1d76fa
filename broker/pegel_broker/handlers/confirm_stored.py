"""ConfirmStored: a follower has synced records that it had fetched before."""

from __future__ import annotations

from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.confirm_stored import ConfirmStoredRequest, ConfirmStoredResponse
from pegel_broker.handlers.registry import handles
from pegel_broker.handlers.request import Answer, Request


@handles(ConfirmStoredRequest)
def confirm_stored(request: Request[ConfirmStoredRequest]) -> Answer:
    message, broker = request.message, request.broker
    if not request.is_for_brokers:
        return ConfirmStoredResponse(error_code=ErrorCode.CLUSTER_AUTHORIZATION_FAILED)
    if message.replica_id < 0:
        return ConfirmStoredResponse(error_code=ErrorCode.INVALID_REQUEST)
    session = broker.fetch_sessions.of_follower(message.session_id, request.peer)
    if session is None:
        return None  # The follower's next fetch begins a new session, which names all offsets.
    for topic in message.topics:
        for stored in topic.partitions:
            known = session.partitions.get(("", topic.topic_id.int, stored.partition))
            if known is not None:
                # The session keeps the offset, because the leader may read this item again.
                known.item.stored_offset = min(stored.stored_offset, known.item.fetch_offset)
                broker.replicas.on_follower_stored(
                    message.replica_id, message.replica_epoch, known.item
                )
    return None
