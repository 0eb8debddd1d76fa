"""The cases for queues and for shared state."""

from __future__ import annotations

from dev.measure.turns.coordinator_cases import modern_groups
from dev.measure.turns.site import WAIT_MS, Site
from pegel.protocol.shared_state import OperationKind, SessionRequestKind, prefix_end

_ACCEPT = 1


async def queues(site: Site) -> None:
    await site.measure(
        "AlterShareGroupOffsets", group_id="queue", topics=site.partitions(start_offset=5)
    )
    member = {"group_id": "queue", "member_id": "only"}
    limits = {
        "max_wait_ms": 10_000,
        "min_bytes": 1,
        "max_records": site.count(500),
        "batch_size": 500,
    }
    fetched = await site.measure("ShareFetch", topics=site.partitions(), **member, **limits)
    accepted = [
        {
            "topic_id": topic.topic_id,
            "partitions": [
                {
                    "partition_index": partition.partition_index,
                    "acknowledgement_batches": [
                        {
                            "first_offset": one.first_offset,
                            "last_offset": one.last_offset,
                            "acknowledge_types": [_ACCEPT],
                        }
                        for one in partition.acquired_records
                    ],
                }
                for partition in topic.partitions
                if partition.acquired_records
            ],
        }
        for topic in fetched.responses
    ]
    await site.measure("ShareAcknowledge", topics=accepted, share_session_epoch=-1, **member)
    await site.measure("DescribeSharePartitions", group_id="queue", topics=site.topics)
    await site.measure("DescribeShareGroupOffsets", groups=[{"group_id": "queue", "topics": None}])
    await site.measure("DeleteShareGroupOffsets", group_id="queue", topics=site.partitions())
    for api in (
        "InitializeShareGroupState",
        "ReadShareGroupState",
        "WriteShareGroupState",
        "ReadShareGroupStateSummary",
        "DeleteShareGroupState",
    ):
        await site.measure(api, group_id="state", topics=site.partitions())
    await modern_groups(site, "Share", 20)


async def shared_state(site: Site) -> None:
    keys = site.names("key", 900)
    with site.measuring("StateTransaction", "writes"):
        for first in range(0, len(keys), 128):
            puts = [
                {"kind": OperationKind.PUT, "key": key, "value": bytes(100)}
                for key in keys[first : first + 128]
            ]
            await site.ask("StateTransaction", success=puts)
    everything = [{"key": "key", "range_end": prefix_end("key")}]
    await site.measure("StateTransaction", "all keys", success=everything)
    await site.measure("WatchState", ranges=everything, from_revision=1)
    for name in site.names("session", 50):
        await site.ask("StateSession", kind=SessionRequestKind.OPEN, name=name, ttl_ms=WAIT_MS)
    await site.measure("StateSession", kind=SessionRequestKind.LIST)
