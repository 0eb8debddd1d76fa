"""The cases for groups, their offsets, and transactions."""

from __future__ import annotations

from typing import Any

from dev.measure.turns.site import WAIT_MS, Site, batch


async def find(site: Site) -> None:
    for key_type, case in enumerate(("groups", "transactions")):
        keys = site.names("key", 1_000)
        await site.measure("FindCoordinator", case, key_type=key_type, coordinator_keys=keys)


async def offsets(site: Site) -> None:
    groups, read = site.names("group", 100), site.topics[-10:]
    # Each group lags by a different amount, so that no two share the work of finding their lag.
    # The backlog is in the last topics, because the cases for queues need short first topics.
    backlog = site.partitions(read, records=batch(len(groups)))
    await site.ask("Produce", acks=-1, timeout_ms=WAIT_MS, topic_data=backlog)
    for offset, group in enumerate(groups, 1):
        commits = site.partitions(read, committed_offset=offset)
        await site.ask("OffsetCommit", group_id=group, topics=commits)
    await site.measure("OffsetCommit", group_id="wide", topics=site.partitions(committed_offset=1))
    await site.measure(
        "OffsetFetch", "all groups", groups=[{"group_id": g, "topics": None} for g in groups]
    )
    for case, topics in (("all of a group", None), ("by partition", site.partitions())):
        await site.measure(
            "OffsetFetch",
            case,
            groups=[{"group_id": "wide", "topics": topics}],
            require_stable=True,
        )
    await site.measure("DescribeGroupActivity", group_id="wide", topics=site.topics)
    await site.measure("ListGroups")
    await site.measure(
        "DescribeGroups", "all groups", groups=groups, include_authorized_operations=True
    )
    await site.measure("OffsetDelete", group_id="wide", topics=site.partitions())


async def classic_group(site: Site) -> None:
    joining = {
        "group_id": "classic",
        "session_timeout_ms": WAIT_MS,
        "rebalance_timeout_ms": WAIT_MS,
        "protocol_type": "connect",
        "protocols": [{"name": "default", "metadata": bytes(1_000)}],
    }
    names = site.names("member", 50)
    with site.measuring("JoinGroup", ""):
        members = await site.ask_all(
            "JoinGroup", [{**joining, "group_instance_id": n} for n in names]
        )
    leader = {
        "group_id": "classic",
        "generation_id": members[0].generation_id,
        "member_id": members[0].leader,
    }
    shares = [{"member_id": member.member_id, "assignment": bytes(200)} for member in members]
    await site.measure(
        "SyncGroup", assignments=shares, protocol_type="connect", protocol_name="default", **leader
    )
    await site.measure("Heartbeat", **leader)
    await site.measure("DescribeGroups", "many members", groups=["classic"])
    await site.measure(
        "LeaveGroup", group_id="classic", members=[{"group_instance_id": n} for n in names]
    )


async def modern_groups(site: Site, kind: str, members: int, **joining: Any) -> None:
    """``kind`` is Consumer or Share, and ``members`` the usual size of such a group."""
    api, wide, crowded = f"{kind}GroupHeartbeat", f"{kind}-wide", f"{kind}-crowded"
    small = site.names(kind, 100)
    joins = {
        "all topics": [(wide, "only", site.topics)],
        "many members": [(crowded, name, site.some_topics) for name in site.names("m", members)],
        "many groups": [(group, "only", site.topics[:1]) for group in small],
    }
    for case, joiners in joins.items():
        with site.measuring(api, case):
            for group, member, topics in joiners:
                await site.ask(
                    api, group_id=group, member_id=member, subscribed_topic_names=topics, **joining
                )
    await site.measure(
        f"{kind}GroupDescribe",
        group_ids=[wide, crowded, *small],
        include_authorized_operations=True,
    )


async def consumer_groups(site: Site) -> None:
    await modern_groups(site, "Consumer", 50, rebalance_timeout_ms=WAIT_MS, topic_partitions=[])


async def transactions(site: Site) -> None:
    names = site.names("transaction", 100)
    with site.measuring("InitProducerId", ""):
        for name in names:
            began = await site.ask(
                "InitProducerId", transactional_id=name, transaction_timeout_ms=WAIT_MS
            )
    producer = {"producer_id": began.producer_id, "producer_epoch": began.producer_epoch}
    own = {"transactional_id": names[-1], **producer}
    await site.measure("AddPartitionsToTxn", transactions=[{"topics": site.partitions(), **own}])
    await site.measure("AddOffsetsToTxn", group_id="wide", **own)
    await site.measure(
        "TxnOffsetCommit", group_id="wide", topics=site.partitions(committed_offset=2), **own
    )
    await site.measure("ListTransactions", transactional_id_pattern="trans.*")
    await site.measure("DescribeTransactions", transactional_ids=names)
    await site.measure("EndTxn", committed=True, **own)
    marker = {
        "producer_id": began.producer_id + 1,
        "transaction_result": True,
        "topics": site.partitions(),
    }
    await site.measure("WriteTxnMarkers", markers=[marker])


async def delete(site: Site) -> None:
    await site.measure("DeleteGroups", groups_names=["wide", *site.names("group", 100)])
