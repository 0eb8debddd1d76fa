"""The same broker continues to lead with a new epoch while records are being replicated."""

from __future__ import annotations

from dev.support.replicas import Replicas, turns
from pegel.protocol.errors import ErrorCode


async def test_a_waiting_batch_is_acknowledged_in_the_new_epoch() -> None:
    """After an error, librdkafka would write it again with a new producer epoch."""
    async with Replicas() as replicas:
        replicas.create(1, 2, 3)
        replicas.tell()
        assert not (await replicas.produce(1, b"a")).error
        waiting = replicas.produce(1, b"b")
        replicas.elect(1)
        replicas.tell(1)  # its followers still use the previous epoch
        await turns()
        assert not waiting.done()
        replicas.tell()
        acknowledged = await waiting
        assert acknowledged.error is ErrorCode.NONE
        assert acknowledged.base_offset == 1
        assert replicas.members[1].log.latest_epoch == 1
