"""Batches whose checksum is right but whose records cannot be read, as faulty clients send them."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from unittest.mock import patch

from dev.support.node import produce_request
from pegel import AsyncClient
from pegel.protocol.messages.produce import ProduceResponse
from pegel.protocol.record_batch import Codec, encode_batch, read_header
from pegel.protocol.record_batch.batch import HEADER_SIZE, LENGTH_OVERHEAD, write_header
from pegel.protocol.record_batch.compression import Buffer
from pegel_broker.log import partition_log
from pegel_broker.log.validation import CheckedBatch
from pegel_broker.replication.leader import producing


def with_payload(batch: Buffer, payload: Buffer, **fields: int) -> bytearray:
    """The batch with these bytes after its header, and with the right length and checksum."""
    changed = bytearray(batch[:HEADER_SIZE]) + payload
    header = read_header(batch)._replace(batch_length=len(changed) - LENGTH_OVERHEAD, **fields)
    write_header(changed, 0, header)
    return changed


def unreadable_batch(codec: Codec, timestamp: int, count: int = 3, **fields: int) -> bytearray:
    """A batch of ``count`` records with keys, whose last bytes are missing."""
    values = [b"lost %d" % number for number in range(count)]
    batch = encode_batch(values, keys=values, timestamps=timestamp, codec=codec)
    return with_payload(batch, batch[HEADER_SIZE:-12], **fields)


@contextmanager
def accepting_everything() -> Iterator[None]:
    """Brokers in this process store batches unread, as 0.2.0 does with most of them."""

    def accept(records: Buffer, *_: object) -> CheckedBatch:
        return CheckedBatch(read_header(records), records)

    with (
        patch.object(partition_log, "check_client_batch", accept),
        patch.object(producing, "check_if_quick", accept),
    ):
        yield


async def store_around_unreadable(client: AsyncClient, topic: str) -> None:
    """Create a topic with b"0" and b"4" at these offsets, and an unreadable batch between them."""
    await client.create_topic(topic, partitions=1, config={"retention.ms": -1})
    await client.send(topic, b"0")
    leader = client._cluster.metadata.view.leader(topic, 0)
    assert leader is not None
    request = produce_request(topic, memoryview(unreadable_batch(Codec.NONE, 1)))
    with accepting_everything():
        await client._cluster.pool.ask(leader, request, ProduceResponse, timeout=60, max_version=9)
    await client.send(topic, b"4")
