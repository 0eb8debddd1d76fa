"""The members of a share group, and their requests."""

from __future__ import annotations

from dev.support.node import NodeUnderTest, RawClient, produce, records
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages import describe_share_group_offsets as s
from pegel.protocol.messages import share_acknowledge as a
from pegel.protocol.messages import share_fetch as f
from pegel.protocol.messages.find_coordinator import FindCoordinatorRequest, FindCoordinatorResponse
from pegel.protocol.messages.share_group_heartbeat import (
    ShareGroupHeartbeatRequest,
    ShareGroupHeartbeatResponse,
)
from pegel.protocol.record_batch.batch import iter_batches
from pegel.protocol.record_batch.decode import decode_batch

ACCEPT, RELEASE, REJECT, RENEW = 1, 2, 3, 4


class Worker:
    """A member with a share session on one partition."""

    def __init__(self, node: NodeUnderTest, client: RawClient, member: str) -> None:
        self.client = client
        self.member = member
        self.topic_id = node.topic_id("jobs")
        self.epoch = 0

    async def fetch(
        self,
        *said: tuple[int, int, int],
        most: int = 500,
        wait_ms: int = 0,
        mode: int = 1,
        min_epoch: int | None = None,
    ) -> f.ShareFetchResponse:
        partition = f.FetchPartition(
            partition_index=0,
            acknowledgement_batches=[
                f.AcknowledgementBatch(first_offset=first, last_offset=last, acknowledge_types=[k])
                for first, last, k in said
            ],
        )
        epoch = self.epoch if min_epoch is None else min_epoch
        topics = [f.FetchTopic(topic_id=self.topic_id, partitions=[partition])]
        response = await self.client.ask(
            f.ShareFetchRequest(
                group_id="workers",
                member_id=self.member,
                share_session_epoch=epoch,
                max_wait_ms=wait_ms,
                min_bytes=1,
                max_records=most,
                batch_size=most,
                share_acquire_mode=mode,
                topics=topics if said or not epoch else [],
            ),
            2,
            f.ShareFetchResponse,
        )
        if not response.error_code:
            self.epoch += 1
        return response

    async def take(self, *said: tuple[int, int, int], **how: int) -> list[tuple[int, int, int]]:
        """The acquired records; the first fetch may come before the state is loaded."""
        response = await self.fetch(*said, wait_ms=60_000, **how)
        assert response.error_code == 0, response.error_message
        data = response.responses[0].partitions[0]
        assert (data.error_code, data.acknowledge_error_code) == (0, 0), data
        taken = data.acquired_records
        sent = {
            offset
            for at, _ in iter_batches(memoryview(bytes(data.records)))  # type: ignore[arg-type]
            for offset in decode_batch(bytes(data.records), at).offsets  # type: ignore[arg-type]
        }
        assert all({t.first_offset, t.last_offset} <= sent for t in taken)
        return [(t.first_offset, t.last_offset, t.delivery_count) for t in taken]

    async def say(self, first: int, last: int, kind: int, *, epoch: int | None = None) -> int:
        partition = a.AcknowledgePartition(
            partition_index=0,
            acknowledgement_batches=[
                a.AcknowledgementBatch(
                    first_offset=first, last_offset=last, acknowledge_types=[kind]
                )
            ],
        )
        response = await self.client.ask(
            a.ShareAcknowledgeRequest(
                group_id="workers",
                member_id=self.member,
                is_renew_ack=kind == RENEW,
                share_session_epoch=self.epoch if epoch is None else epoch,
                topics=[a.AcknowledgeTopic(topic_id=self.topic_id, partitions=[partition])],
            ),
            2,
            a.ShareAcknowledgeResponse,
        )
        if response.error_code:
            return response.error_code
        self.epoch += 1
        return response.responses[0].partitions[0].error_code


async def hired(node: NodeUnderTest, *members: str) -> list[Worker]:
    """Members of a group that begins with the first record."""
    assert node.node.broker is not None
    return [Worker(node, await node.connect(), member) for member in members]


async def jobs(node: NodeUnderTest, *values: bytes) -> None:
    client = await node.connect()
    assert (await produce(client, "jobs", records(*values))).error_code == 0


async def beat(
    client: RawClient, epoch: int, member: str = "one", topics: list[str] | None = None
) -> ShareGroupHeartbeatResponse:
    """Once the coordinator is ready."""
    request = ShareGroupHeartbeatRequest(
        group_id="workers", member_id=member, member_epoch=epoch, subscribed_topic_names=topics
    )
    while True:
        response = await client.ask(request, 1, ShareGroupHeartbeatResponse)
        if response.error_code not in {
            ErrorCode.NOT_COORDINATOR,
            ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
        }:
            return response


async def coordinator(node: NodeUnderTest) -> RawClient:
    client = await node.connect()
    request = FindCoordinatorRequest(key_type=0, coordinator_keys=["workers"])
    await client.ask(request, 4, FindCoordinatorResponse)
    return client


async def offsets(client: RawClient) -> list[tuple[int, int, int]]:
    """Start offset, lag and error of each partition."""
    asked = s.DescribeShareGroupOffsetsRequestGroup(group_id="workers", topics=None)
    request = s.DescribeShareGroupOffsetsRequest(groups=[asked])
    response = await client.ask(request, 1, s.DescribeShareGroupOffsetsResponse)
    (group,) = response.groups
    assert group.error_code == 0, group.error_message
    return [(p.start_offset, p.lag, p.error_code) for t in group.topics for p in t.partitions]
