"""Makes clients receive a damaged batch, as from Apache Kafka or a broker before 0.5.0."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any
from unittest.mock import patch

from pegel.cluster.network.pool import ConnectionPool
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.fetch import FetchResponse, PartitionData
from pegel.protocol.record_batch import iter_batches

# By field, a byte of the batch and the bit that changes in it.
FLIPS = {
    "value": (-2, 0x08),
    "checksum": (18, 0x01),
    "magic": (16, 0x02),
    "attributes": (22, 0x20),
    "last offset": (25, 0x01),
    "length": (9, 0x01),
    "negative length": (8, 0x80),
    "offset": (5, 0x01),
    "negative offset": (0, 0x80),
}
# The broker has noticed the damage, and answers with an error instead of the batch.
REFUSED = "refused"


@contextmanager
def damaged(value: bytes, how: str = "value") -> Iterator[None]:
    """Damage each fetched batch that contains ``value``; ``how`` is in ``FLIPS`` or ``REFUSED``."""
    original = ConnectionPool.transfer

    async def transfer(*arguments: Any, **options: Any) -> object:
        response = await original(*arguments, **options)
        for topic in response.responses if isinstance(response, FetchResponse) else ():
            for data in topic.partitions:
                _damage(data, value, how)
        return response

    with patch.object(ConnectionPool, "transfer", transfer):
        yield


def _damage(data: PartitionData, value: bytes, how: str) -> None:
    assert data.records is None or isinstance(data.records, bytes | bytearray | memoryview)
    records = bytearray(data.records or b"")
    for position, header in iter_batches(records):
        if value not in records[position : position + header.size]:
            continue
        if how == REFUSED:
            del records[position:]
            data.error_code = ErrorCode.NONE if records else ErrorCode.CORRUPT_MESSAGE
        else:
            byte, bit = FLIPS[how]
            records[position + byte % header.size] ^= bit
        data.records = records
        return
