"""A producer's responses that are ready in the same turn leave together, and in order."""

import pytest

from dev.support.logs import SYNC_QUEUES
from dev.support.node import produce, produce_request, records, running_node
from dev.support.waiting import until
from pegel.protocol.messages.produce import ProduceResponse


@pytest.mark.parametrize("is_retired", [False, True])
async def test_the_responses_of_one_sync_share_a_write(is_retired, monkeypatch):
    async with running_node() as node:
        await node.create("t")
        producer = await node.connect()
        await produce(producer, "t", records(b"first"))
        log = node.node.broker.replicas.replica("t", 0).log
        queues = node.node.world.new_disk_queue
        queues.hold(*SYNC_QUEUES)
        sent = [
            await producer.send(produce_request("t", records(b"x"), acks=-1), 9) for _ in range(6)
        ]
        await until(lambda: log.state.durability.written_offset == 7)
        (connection,) = (each for each in node.node.listener._connections if each.in_flight == 6)
        writes, write = [], connection.write
        monkeypatch.setattr(connection, "write", lambda pieces: writes.append(1) or write(pieces))
        if is_retired:
            connection.retire()
        queues.release(*SYNC_QUEUES)
        answered = [await producer.receive(ProduceResponse, 9) for _ in sent]
        assert [number for number, _ in answered] == sent
        offsets = [each.responses[0].partition_responses[0].base_offset for _, each in answered]
        assert offsets == [1, 2, 3, 4, 5, 6]
        assert len(writes) <= 2, "the first batch may have had a round of its own"
