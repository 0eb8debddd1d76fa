"""InitProducerId: assigns a producer id and epoch (KIP-98, KIP-360).

An idempotent producer gets a new id. One with a transactional id gets its predecessor's id with the
next epoch, which fences the predecessor.
"""

from __future__ import annotations

from contextlib import suppress

from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.init_producer_id import (
    InitProducerIdRequest,
    InitProducerIdResponse,
)
from pegel_broker.coordinator.transaction.decisions import ProducerIdAndEpoch, ProducerIdResult
from pegel_broker.coordinator.transaction.level import transactions_offered
from pegel_broker.handlers.context import Broker
from pegel_broker.handlers.registry import handles
from pegel_broker.handlers.request import Request
from pegel_broker.handlers.transaction_requests import ask_coordinator, error_for_version
from pegel_controller.rpc.framing import RpcError


@handles(InitProducerIdRequest)
async def init_producer_id(request: Request[InitProducerIdRequest]) -> InitProducerIdResponse:
    message = request.message
    if message.transactional_id is not None and not transactions_offered(request.broker.image):
        answer = ProducerIdResult(ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED)
    elif (message.producer_id < 0) != (message.producer_epoch < 0):  # only valid together
        answer = ProducerIdResult(ErrorCode.INVALID_REQUEST)
    elif message.transactional_id is not None:
        answer = await _of_transactions(request, message.transactional_id)
    else:
        await _stock_up(request.broker)
        if (producer_id := request.broker.producer_ids.take()) is None:
            answer = ProducerIdResult(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
        else:
            answer = ProducerIdResult(ErrorCode.NONE, producer_id, 0)
    return InitProducerIdResponse(
        error_code=error_for_version(request, answer.error),
        producer_id=answer.producer_id,
        producer_epoch=answer.producer_epoch,
    )


async def _stock_up(broker: Broker) -> None:
    """Get producer ids if there are none. If that fails, a client that needs one retries."""
    if broker.producer_ids.is_empty and await broker.knows_controller():
        with suppress(RpcError):
            await broker.producer_ids.prepare()


async def _of_transactions(
    request: Request[InitProducerIdRequest], transactional_id: str
) -> ProducerIdResult:
    message = request.message
    timeout_ms = message.transaction_timeout_ms
    refusal = request.broker.coordinators.transaction_options.refusal(transactional_id, timeout_ms)
    if refusal:
        return ProducerIdResult(refusal)
    before = None
    if message.producer_id >= 0:
        before = ProducerIdAndEpoch(message.producer_id, message.producer_epoch)
    await _stock_up(request.broker)
    answer = await ask_coordinator(
        request.broker,
        transactional_id,
        lambda s, now, h: s.init_producer_id(now, transactional_id, timeout_ms, before, h),
    )
    return answer if isinstance(answer, ProducerIdResult) else ProducerIdResult(answer)
