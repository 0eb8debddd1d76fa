"""DescribeLogDirs and AlterReplicaLogDirs (KIP-113): which log directory has which replicas."""

from __future__ import annotations

from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.alter_replica_log_dirs import (
    AlterReplicaLogDirPartitionResult,
    AlterReplicaLogDirsRequest,
    AlterReplicaLogDirsResponse,
    AlterReplicaLogDirTopicResult,
)
from pegel.protocol.messages.describe_log_dirs import (
    DescribeLogDirsPartition,
    DescribeLogDirsRequest,
    DescribeLogDirsResponse,
    DescribeLogDirsResult,
    DescribeLogDirsTopic,
)
from pegel.runtime.scheduling.steps import Steps
from pegel.runtime.scheduling.turns import completed
from pegel_broker.handlers.context import Broker
from pegel_broker.handlers.registry import handles
from pegel_broker.handlers.request import Request


@handles(DescribeLogDirsRequest)
async def describe_log_dirs(request: Request[DescribeLogDirsRequest]) -> DescribeLogDirsResponse:
    """All directories with their logs. The file system's size is determined off the event loop."""
    message, broker = request.message, request.broker
    wanted = None
    if message.topics is not None:
        wanted = {(t.topic, p) for t in message.topics for p in t.partitions}
    results = []
    for directory in broker.replicas.logs.directories:
        if directory.offline is not None:
            results.append(
                DescribeLogDirsResult(
                    error_code=ErrorCode.KAFKA_STORAGE_ERROR, log_dir=directory.path
                )
            )
            continue
        topics = await completed(_topics_in(broker, directory.path, wanted))
        disk, path = broker.world.disk, directory.path
        total, free = await directory.reads.submit(lambda d=disk, p=path: d.usage(p))  # type: ignore[misc]
        results.append(
            DescribeLogDirsResult(
                log_dir=directory.path,
                topics=topics,
                total_bytes=total,
                usable_bytes=free,
            )
        )
    return DescribeLogDirsResponse(results=results)


def _topics_in(
    broker: Broker, path: str, wanted: set[tuple[str, int]] | None
) -> Steps[list[DescribeLogDirsTopic]]:
    topics: dict[str, list[DescribeLogDirsPartition]] = {}
    for log in broker.replicas.logs.logs():
        yield 1
        key = (log.topic, log.partition)
        if log.checkpoints.directory.path != path or (wanted is not None and key not in wanted):
            continue
        replica = broker.replicas.replica(*key)
        lag = 0 if replica is None else max(0, replica.core.high_watermark - log.log_end_offset)
        topics.setdefault(log.topic, []).append(
            DescribeLogDirsPartition(
                partition_index=log.partition, partition_size=log.size_bytes, offset_lag=lag
            )
        )
    return [DescribeLogDirsTopic(name=name, partitions=found) for name, found in topics.items()]


@handles(AlterReplicaLogDirsRequest)
def alter_replica_log_dirs(
    request: Request[AlterReplicaLogDirsRequest],
) -> AlterReplicaLogDirsResponse:
    """Replicas cannot move to another directory; requesting the current one is not an error.

    If a partition is listed for several directories, the last one applies, as in Kafka.
    """
    message = request.message
    wanted: dict[str, dict[int, str]] = {}
    for directory in message.dirs:
        for topic in directory.topics:
            wanted.setdefault(topic.name, {}).update(
                dict.fromkeys(topic.partitions, directory.path)
            )
    return AlterReplicaLogDirsResponse(
        results=[
            AlterReplicaLogDirTopicResult(
                topic_name=topic,
                partitions=[
                    AlterReplicaLogDirPartitionResult(
                        partition_index=partition,
                        error_code=_move(request.broker, topic, partition, path),
                    )
                    for partition, path in partitions.items()
                ],
            )
            for topic, partitions in wanted.items()
        ]
    )


def _move(broker: Broker, topic: str, partition: int, path: str) -> ErrorCode:
    replicas = broker.replicas
    directory = next((d for d in replicas.logs.directories if d.path == path.rstrip("/")), None)
    if directory is None:
        return ErrorCode.LOG_DIR_NOT_FOUND
    if directory.offline is not None:
        return ErrorCode.KAFKA_STORAGE_ERROR
    replica = replicas.replica(topic, partition)
    if replica is None:
        error = replicas.missing_replica_error(topic, partition)
        # In this API, clients know the older error for a replica on another broker.
        elsewhere = error is ErrorCode.NOT_LEADER_OR_FOLLOWER
        return ErrorCode.REPLICA_NOT_AVAILABLE if elsewhere else error
    if replica.log.offline is not None:
        return ErrorCode.KAFKA_STORAGE_ERROR
    if replica.log.checkpoints.directory is directory:
        return ErrorCode.NONE
    return ErrorCode.UNSUPPORTED_VERSION
