"""A log in which an earlier release has stored an unreadable batch: read, backed up, restored."""

from __future__ import annotations

import pytest

import pegel
from dev.support.node import produce_request, running_node
from dev.support.unreadable_batches import accepting_everything, unreadable_batch, with_payload
from pegel.errors import CorruptResponseError
from pegel.protocol.messages.produce import ProduceResponse
from pegel.protocol.record_batch import Codec, encode_batch
from pegel.protocol.record_batch.batch import HEADER_SIZE
from pegel_addons.backups.restoring import restore as restoring
from pegel_addons.backups.storage.stores import DirectoryStore
from tests.addons.backups.cluster import TIMEOUT, back_up, new_cluster, records_of

T0 = 1_700_000_000_000
TP = pegel.TopicPartition("t", 0)


async def _write_and_back_up(codec, place):
    """Offsets 1 to 3 cannot be read; only some clients can read the linked blocks of offset 4."""
    plain = encode_batch([bytes(100_000)], timestamps=T0 + 2)
    linked = pytest.importorskip("lz4.frame").compress(plain[HEADER_SIZE:], block_linked=True)
    batches = (
        encode_batch([b"before"], timestamps=T0),
        unreadable_batch(codec, T0 + 1),
        with_payload(plain, linked, attributes=Codec.LZ4),
        encode_batch([b"after"], timestamps=T0 + 3),
    )
    async with running_node() as node:
        await node.create("t", retention_ms=-1)
        raw = await node.connect()
        with accepting_everything():
            for batch in batches:
                await raw.ask(produce_request("t", memoryview(batch)), 9, ProduceResponse)
        host, port = node.node.addresses.client
        async with pegel.AsyncClient(f"{host}:{port}") as client:
            async with client.consumer(partitions=[TP], offset_reset="earliest") as consumer:
                assert (await consumer.next_batch(timeout=TIMEOUT)).values == [b"before"]
                with pytest.raises(CorruptResponseError, match=r"offsets 1 to 3 .* to offset 4 "):
                    await consumer.next_batch(timeout=TIMEOUT)
                consumer.seek(TP, 4)
                assert (await consumer.next_batch(timeout=TIMEOUT)).offsets[0] == 4
            await back_up(client, place)


@pytest.mark.interpreted
@pytest.mark.parametrize("codec", [Codec.NONE, Codec.GZIP])
@pytest.mark.parametrize("same_offsets", [True, False])
async def test_a_restore_leaves_it_out_and_says_so(codec, same_offsets, tmp_path, monkeypatch):
    async def keep_offsets(*_):
        return same_offsets

    await _write_and_back_up(codec, tmp_path)
    monkeypatch.setattr(restoring, "keep_offsets", keep_offsets)
    async with new_cluster() as client:
        done = await restoring.restore(client, DirectoryStore(str(tmp_path)), timeout=TIMEOUT)
        assert done.unreadable == {"t-0": [(1, 3)]}
        _, _, *records = (await records_of(client))["t-0"]
        assert [record.value for record in records] == [b"before", bytes(100_000), b"after"]
        assert [r.offset for r in records] == ([0, 4, 5] if same_offsets else [0, 1, 2])
