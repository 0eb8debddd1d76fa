"""Gets, keeps and replaces the id of an idempotent producer."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Mapping

from pegel.cluster.cluster import Cluster
from pegel.errors import (
    AuthorizationError,
    PegelError,
    UnsupportedVersionError,
    allowing,
    check_result,
)
from pegel.producer.accumulator import PartitionQueue
from pegel.producer.idempotence import ProducerIdentity
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.init_producer_id import InitProducerIdRequest, InitProducerIdResponse

# How long to wait for the first broker when any of them can respond, as a multiple of a stall.
_FIRST_TURN = 4


class ProducerIds:
    """The producer id and epoch with which the queues of one producer number their batches.

    An idempotent producer asks any broker for an id, and asks again when a partition has used up
    the epochs of that id. A transactional producer gets both from its transaction coordinator.

    Attributes:
        current: ``None`` while the producer has no id.
        last_error: why the brokers have not given it one yet.
    """

    def __init__(self, cluster: Cluster, queues: Mapping[tuple[str, int], PartitionQueue]) -> None:
        self._cluster, self._queues = cluster, queues
        self.current: ProducerIdentity | None = None
        self.last_error: PegelError | None = None
        self._asking: asyncio.Task[None] | None = None

    def request(self, on_done: Callable[[PegelError | None], None]) -> None:
        """Give up the current id, if any, and ask for a new one unless that is under way.

        Args:
            on_done: called with ``None`` once there is a new id, or with the brokers' refusal.
        """
        self.current = None
        if self._asking is None or self._asking.cancelled():
            self._asking = asyncio.get_running_loop().create_task(self._ask(on_done))

    def adopt(self, identity: ProducerIdentity) -> None:
        """Use the identity that the transaction coordinator has assigned."""
        if identity == self.current:
            for queue in self._queues.values():
                if queue.sequences is not None and not queue.in_flight:
                    queue.sequences.forget_unwritten()
        self.current = identity

    def close(self) -> None:
        if self._asking is not None:
            self._asking.cancel()

    async def _ask(self, on_done: Callable[[PegelError | None], None]) -> None:
        refusal: PegelError | None = None
        try:
            self._replace(await ask_identity(self._cluster, self._on_error))
        except PegelError as error:
            refusal = error
        finally:
            self._asking = None
        on_done(refusal)  # not after a cancellation: it would ask again while the event loop ends

    def _replace(self, identity: ProducerIdentity) -> None:
        """Give the new id to each partition that needs a new epoch; the others keep the old id."""
        self.current, self.last_error = identity, None
        for queue in self._queues.values():
            if queue.sequences is not None and queue.needs_epoch:
                queue.sequences.renew(identity)
                queue.restamp()

    def _on_error(self, error: PegelError) -> None:
        self.last_error = error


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
            check_result(response, "producer id")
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
