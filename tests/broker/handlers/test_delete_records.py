"""DeleteRecords has a result for each partition, and leaves the others alone."""

from dev.support.node import produce, records, running_node
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.delete_records import DeleteRecordsRequest, DeleteRecordsResponse
from tests.broker.handlers.structs import build, column, each


async def test_each_partition_is_trimmed_or_refused_by_itself(monkeypatch):
    monkeypatch.setattr("pegel.runtime.scheduling.turns.ELEMENTS_PER_TURN", 1)
    async with running_node() as node:
        await node.create("t", partitions=3)
        client = await node.connect()
        for number in range(3):
            await produce(client, "t", records(b"1", b"2"), partition=number)
        partitions = [{"partition_index": 1, "offset": 1}, {"partition_index": 2, "offset": 3}]
        request = build(
            DeleteRecordsRequest,
            {"topics": each("name", "t", partitions=partitions), "timeout_ms": 60_000},
        )
        (topic,) = (await client.ask(request, 2, DeleteRecordsResponse)).topics
        results = column(topic.partitions, "partition_index", "low_watermark", "error_code")
        assert (topic.name, results) == ("t", [(1, 1, 0), (2, -1, ErrorCode.OFFSET_OUT_OF_RANGE)])
        assert [node.node.replicas.replica("t", n).log.log_start_offset for n in range(3)] == [
            0,
            1,
            0,
        ]
