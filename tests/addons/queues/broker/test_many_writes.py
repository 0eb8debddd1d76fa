"""The state of share partitions on its way to the persister, when there is much of it."""

from __future__ import annotations

import asyncio
from uuid import UUID

from pegel.errors import ConnectionFailedError
from pegel.protocol.codec import decode_request, encode_request, read_request_header
from pegel.protocol.errors import ErrorCode, ProtocolError
from pegel.protocol.messages import write_share_group_state as w
from pegel_addons.queues.broker.leader.partition import StateChanges
from pegel_addons.queues.broker.leader.persister import Persister
from pegel_addons.queues.broker.state.records import SharePartitionKey
from pegel_addons.queues.broker.state.runs import StateBatch


class Brokers:
    """Broker 1 keeps all states; it closes the connection if it cannot read a request."""

    def __init__(self) -> None:
        self.requests = 0

    def locate(self, _kind: object, _key: str) -> tuple[ErrorCode, int]:
        return ErrorCode.NONE, 1

    async def ask(self, _node: int, message: w.WriteShareGroupStateRequest, _timeout: float):
        self.requests += 1
        frame = memoryview(b"".join(encode_request(message, 0, 1, "broker"))[4:])
        try:
            decode_request(read_request_header(frame), frame)
        except ProtocolError as error:
            raise ConnectionFailedError(str(error)) from None
        return w.WriteShareGroupStateResponse(
            results=[w.WriteStateResult(partitions=[w.PartitionResult()]) for _ in message.topics]
        )


def written(partitions: int, batches: int) -> int:
    """All of these are written in one turn of the event loop. Returns the number of requests."""
    brokers = Brokers()
    changes = StateChanges(0, tuple(StateBatch(n, n, 2 * (n % 2), 1) for n in range(batches)), 0)

    async def main() -> None:
        persister = Persister(brokers, brokers)  # type: ignore[arg-type]
        writes = [
            persister.write(SharePartitionKey("g", UUID(int=1), number), 0, 0, changes)
            for number in range(partitions)
        ]
        assert await asyncio.gather(*writes) == [ErrorCode.NONE] * partitions

    asyncio.run(main())
    return brokers.requests


def test_writes_share_requests_as_long_as_they_fit() -> None:
    assert written(partitions=100, batches=3) == 1
    # Every second one of 10,000 records in progress, which is the highest limit, is done.
    assert written(partitions=3, batches=20_001) == 3
