"""Asks the brokers for the id of an idempotent producer."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from contextlib import suppress

from pegel.cluster.cluster import Cluster
from pegel.errors import (
    AuthorizationError,
    PegelError,
    UnsupportedVersionError,
    allowing,
    broker_error,
)
from pegel.producer.idempotence import ProducerIdentity
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.init_producer_id import InitProducerIdRequest, InitProducerIdResponse

# How long to wait for the first broker when any of them can respond, as a multiple of a stall.
_FIRST_TURN = 4


async def ask_identity(
    cluster: Cluster, on_error: Callable[[PegelError], None]
) -> ProducerIdentity:
    """Get a producer id and epoch from any broker, retrying until one responds.

    A broker that hangs is given up after its turn, since an unused producer id costs nothing. Turns
    get longer, so that a cluster that responds slowly succeeds in the end.

    Raises:
        PegelError: an error that is not retriable; retriable ones are passed to ``on_error``.
    """
    options, attempts = cluster.options, 0
    turn = _FIRST_TURN * options.stall
    request = InitProducerIdRequest(transactional_id=None, transaction_timeout_ms=60_000)
    while True:
        try:
            response = await cluster.ask_any(
                request,
                InitProducerIdResponse,
                timeout=min(turn * len(cluster.metadata.endpoints()), options.request_timeout),
                attempt_timeout=turn,
            )
            if response.error_code == ErrorCode.CLUSTER_AUTHORIZATION_FAILED:
                raise AuthorizationError(
                    "this user may not write to any topic; an administrator can allow it with "
                    f"`{allowing('write TOPIC')}`",
                    ErrorCode.CLUSTER_AUTHORIZATION_FAILED,
                )
            if response.error_code == ErrorCode.COORDINATOR_LOAD_IN_PROGRESS:
                await _connect_to_another_broker(cluster)
            if response.error_code:
                raise broker_error(response.error_code, "producer id")
            return ProducerIdentity(response.producer_id, response.producer_epoch)
        except UnsupportedVersionError as error:
            refused = UnsupportedVersionError(
                f"{error}; if you accept that a retry can write a record twice, use "
                "client.producer(idempotent=False), or --acks 1"
            )
            on_error(refused)
            raise refused from None
        except PegelError as error:
            on_error(error)
            if not error.retriable:
                raise
        await asyncio.sleep(cluster.retry_pause(attempts))
        attempts += 1
        turn = min(2 * turn, options.request_timeout)


async def _connect_to_another_broker(cluster: Cluster) -> None:
    """Let retries reach one more broker, because ``ask_any`` chooses among the connected ones.

    While no controller is active, only some brokers may have producer ids left. A slow attempt to
    connect continues in the background, so a broker that hangs does not hold up the retries.
    """
    for broker in cluster.metadata.endpoints():
        if broker.node_id >= 0 and cluster.pool.ready(broker) is None:
            with suppress(PegelError):
                await cluster.pool.reach(broker, timeout=cluster.options.retry_backoff)
            return
