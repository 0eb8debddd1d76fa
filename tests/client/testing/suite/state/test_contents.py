"""What the fixture reads is what the newest leader has."""

from __future__ import annotations

from dev.support.fake_broker import FakeBroker, FakeCluster
from pegel import AsyncClient
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.messages.fetch import FetchResponse
from pegel.protocol.messages.list_offsets import ListOffsetsResponse
from pegel.protocol.messages.metadata import MetadataResponse
from pegel.protocol.schema import Message
from pegel.testing.suite.state.contents import contents
from pegel.testing.suite.state.leaders import leader_of


async def test_a_leader_that_was_replaced_and_does_not_know_it_is_not_believed() -> None:
    """It is cut off from the other brokers, and answers clients as it did before."""

    def as_before(broker: FakeBroker, message: Message, version: int) -> Message:
        answer: Message = broker.answer(message, version)
        if broker.node_id != 1:
            return answer
        if isinstance(answer, MetadataResponse):
            for partition in (p for t in answer.topics for p in t.partitions):
                partition.leader_id, partition.leader_epoch = 1, 0
        elif isinstance(answer, ListOffsetsResponse):
            for end in (p for t in answer.topics for p in t.partitions):
                end.error_code, end.offset = 0, 0
        elif isinstance(answer, FetchResponse):
            for read in (p for t in answer.responses for p in t.partitions):
                read.error_code, read.records = 0, b""
        return answer

    async with FakeCluster(3) as cluster:
        cluster.add_topic("orders")
        async with AsyncClient(cluster.bootstrap) as reader:
            assert await leader_of(reader, "orders", 0) == 1
            cluster.move("orders", 0, 2)
            async with AsyncClient(cluster.bootstrap) as writer:
                await writer.send("orders", b"1")
            for api in (ApiKey.METADATA, ApiKey.LIST_OFFSETS, ApiKey.FETCH):
                cluster.script(api, *[as_before] * 1000)
            ((_, records),) = (await contents(reader, ["orders"], "read_committed")).values()
            assert [record.value for record in records] == [b"1"]
            assert await leader_of(reader, "orders", 0) == 2
