"""DescribeLogDirs and AlterReplicaLogDirs on the wire."""

from __future__ import annotations

from dev.support.node import produce, records, running_node
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.alter_replica_log_dirs import (
    AlterReplicaLogDir,
    AlterReplicaLogDirsRequest,
    AlterReplicaLogDirsResponse,
    AlterReplicaLogDirTopic,
)
from pegel.protocol.messages.describe_log_dirs import (
    DescribableLogDirTopic,
    DescribeLogDirsRequest,
    DescribeLogDirsResponse,
)


async def test_log_directories() -> None:
    async with running_node() as node:
        await node.create("t", 2)
        client = await node.connect()
        data = records(b"x" * 500)
        await produce(client, "t", data, partition=1)
        for version in range(1, 5):
            response = await client.ask(
                DescribeLogDirsRequest(topics=None), version, DescribeLogDirsResponse
            )
            (directory,) = response.results
            assert (directory.error_code, directory.log_dir) == (0, "/node/log")
            sizes = {p.partition_index: p.partition_size for p in directory.topics[0].partitions}
            assert sizes == {0: 0, 1: len(data)}
            if version == 4:
                assert directory.total_bytes > directory.usable_bytes > 0
        one = DescribeLogDirsRequest(topics=[DescribableLogDirTopic(topic="t", partitions=[1])])
        response = await client.ask(one, 4, DescribeLogDirsResponse)
        found = [p.partition_index for t in response.results[0].topics for p in t.partitions]
        assert found == [1]


async def test_replicas_do_not_move_between_log_directories() -> None:
    async with running_node() as node:
        await node.create("t")
        client = await node.connect()
        assert node.node.broker is not None
        (directory,) = node.node.broker.replicas.logs.directories

        async def move(path: str, topic: str = "t") -> int:
            topics = [AlterReplicaLogDirTopic(name=topic, partitions=[0])]
            asked = AlterReplicaLogDirsRequest(dirs=[AlterReplicaLogDir(path=path, topics=topics)])
            answer = await client.ask(asked, 2, AlterReplicaLogDirsResponse)
            return answer.results[0].partitions[0].error_code

        assert await move(directory.path) == 0
        assert await move("/nowhere") == ErrorCode.LOG_DIR_NOT_FOUND
        assert await move(directory.path, "nobody") == ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
