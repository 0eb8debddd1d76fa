"""A scripted share group, which records what a worker acknowledges."""

from __future__ import annotations

import asyncio
from collections import defaultdict

import pytest

from dev.support.fake_apis import HANDLERS
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.messages import describe_share_group_offsets as d
from pegel.protocol.messages import share_acknowledge as a
from pegel.protocol.messages import share_fetch as f
from pegel.protocol.messages import share_group_heartbeat as h
from pegel.protocol.record_batch import encode_batch
from pegel.queues import lock_keeper, supply

ACCEPT, RELEASE, REJECT, RENEW = 1, 2, 3, 4
LOCK_MS = 60


class FakeShares:
    """A share group with one member; ``told`` has what that said, by partition and offset."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch, jobs: int) -> None:
        self.jobs = jobs  # in each partition
        self.told: dict[tuple[int, int], list[int]] = defaultdict(list)
        self.given: set[int] = set()  # partitions
        self.asked: set[int] = set()  # the same
        self.begun: set[int] = set()  # the same
        self.deliveries = 1
        self.records = bytes(encode_batch([b"job"] * jobs, timestamps=0))
        monkeypatch.setattr(lock_keeper, "_LOOK", LOCK_MS / 3000)
        monkeypatch.setattr(supply, "_LOOK", LOCK_MS / 3000)
        monkeypatch.setattr(supply, "_WAIT", 0.2)
        monkeypatch.setitem(HANDLERS, ApiKey.SHARE_GROUP_HEARTBEAT, self._heartbeat)
        monkeypatch.setitem(HANDLERS, ApiKey.SHARE_FETCH, self._fetch)
        monkeypatch.setitem(HANDLERS, ApiKey.SHARE_ACKNOWLEDGE, self._acknowledge)
        monkeypatch.setitem(HANDLERS, ApiKey.DESCRIBE_SHARE_GROUP_OFFSETS, self._describe)

    async def hears(self, partition: int, offset: int, *kinds: int) -> None:
        """Wait until this is the last that the member has said about the job."""
        while self.told[partition, offset][-len(kinds) :] != [*kinds]:
            await asyncio.sleep(0.001)

    def _heartbeat(self, cluster, _node, _message, _version):
        t = cluster.topics["t"]
        everything = [
            h.TopicPartitions(topic_id=t.topic_id, partitions=list(range(len(t.partitions))))
        ]
        return h.ShareGroupHeartbeatResponse(
            member_epoch=1,
            heartbeat_interval_ms=1000,
            assignment=h.Assignment(topic_partitions=everything),
        )

    def _describe(self, _cluster, _node, message, _version):
        (asked,) = message.groups
        return d.DescribeShareGroupOffsetsResponse(
            groups=[
                d.DescribeShareGroupOffsetsResponseGroup(
                    group_id=asked.group_id,
                    topics=[
                        d.DescribeShareGroupOffsetsResponseTopic(
                            topic_name=topic.topic_name,
                            partitions=[
                                d.DescribeShareGroupOffsetsResponsePartition(
                                    partition_index=n, start_offset=0 if n in self.begun else -1
                                )
                                for n in topic.partitions
                            ],
                        )
                        for topic in asked.topics
                    ],
                )
            ]
        )

    def _hear(self, message) -> None:
        for topic in message.topics:
            for partition in topic.partitions:
                for batch in partition.acknowledgement_batches:
                    for offset in range(batch.first_offset, batch.last_offset + 1):
                        self.told[partition.partition_index, offset] += batch.acknowledge_types

    def _fetch(self, cluster, node, message, _version):
        self._hear(message)
        response = f.ShareFetchResponse(acquisition_lock_timeout_ms=LOCK_MS)
        if not message.max_records:
            return response
        topic = cluster.topics["t"]
        for number, partition in enumerate(topic.partitions):
            if partition.leader != node or number in self.given:
                continue
            is_first = number not in self.asked
            self.asked.add(number)
            if message.max_wait_ms:  # the leader reads where the group is, which takes a moment
                self.begun.add(number)
            if is_first:  # there are no jobs yet
                continue
            self.given.add(number)
            acquired = f.AcquiredRecords(
                first_offset=0, last_offset=self.jobs - 1, delivery_count=self.deliveries
            )
            data = f.PartitionData(
                partition_index=number,
                records=self.records,
                acquired_records=[acquired],
            )
            response.responses.append(
                f.ShareFetchableTopicResponse(topic_id=topic.topic_id, partitions=[data])
            )
        if response.responses:
            return response
        later = asyncio.get_running_loop().create_future()
        asyncio.get_running_loop().call_later(0.02, later.set_result, response)
        return later

    def _acknowledge(self, _cluster, _node, message, _version):
        self._hear(message)
        return a.ShareAcknowledgeResponse()
