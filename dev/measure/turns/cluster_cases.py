"""The cases for topics, records, security and the cluster itself."""

from __future__ import annotations

from dev.measure.turns.site import PARTITIONS, PASSWORD, USER, WAIT_MS, Site, batch
from pegel.protocol.errors import ErrorCode
from pegel.security.acl.rules import Operation, Permission, Resource
from pegel_controller.control import credentials

_TOPIC, _ANY = 2, 1
_EVERY_ACL = {
    "resource_type_filter": _ANY,
    "resource_name_filter": None,
    "pattern_type_filter": _ANY,
    "principal_filter": None,
    "host_filter": None,
    "operation": _ANY,
    "permission_type": _ANY,
}


async def log_in(site: Site) -> None:
    await site.measure("ApiVersions", client_software_name="turns", client_software_version="1")
    await site.measure("SaslHandshake", mechanism="PLAIN")
    await site.measure("SaslAuthenticate", auth_bytes=f"\0{USER}\0{PASSWORD}".encode())


async def create(site: Site) -> None:
    """Create the ACLs and topics that all other cases have to deal with."""
    allowed = {"host": "*", "operation": Operation.ALL, "permission_type": Permission.ALLOW}
    rules = [
        {"resource_type": kind, "resource_name": name, "principal": f"User:{user}", **allowed}
        for kind, prefix in ((Resource.TOPIC, "topic"), (Resource.GROUP, "group"))
        for name in site.names(prefix, 100)
        for user in (USER, "a", "b", "c", "d")
    ]
    await site.measure("CreateAcls", creations=rules)
    wanted = [
        {"name": n, "num_partitions": PARTITIONS, "replication_factor": 1} for n in site.topics
    ]
    created = await site.measure("CreateTopics", topics=wanted)
    site.topic_ids = {topic.name: topic.topic_id for topic in created.topics}
    data = site.partitions(records=batch(5))
    await site.measure("Produce", "first", acks=-1, timeout_ms=WAIT_MS, topic_data=data)
    await site.measure("Produce", acks=-1, timeout_ms=WAIT_MS, topic_data=data)


async def records(site: Site) -> None:
    for case, offset, epoch in (("", 0, -1), ("at the end", 10, -1), ("new session", 0, 0)):
        wanted = site.partitions(fetch_offset=offset, partition_max_bytes=1 << 20)
        await site.measure(
            "Fetch", case, topics=wanted, session_epoch=epoch, min_bytes=1, max_wait_ms=100
        )
    for case, timestamp in (("latest", -1), ("by time", 1), ("newest time", -3)):
        wanted = site.partitions(timestamp=timestamp)
        await site.measure("ListOffsets", case, replica_id=-1, topics=wanted, timeout_ms=WAIT_MS)
    await site.measure("OffsetForLeaderEpoch", topics=site.partitions())
    await site.measure("DescribeProducers", topics=site.partitions())
    await site.measure("DeleteRecords", topics=site.partitions(offset=1), timeout_ms=WAIT_MS)


async def replay(site: Site) -> None:
    """Read the smallest batches from compacted logs, where no index helps to skip them."""
    compacted = [{"name": "cleanup.policy", "value": "compact"}]
    topic = {
        "name": "old",
        "num_partitions": PARTITIONS,
        "replication_factor": 1,
        "configs": compacted,
    }
    site.topic_ids["old"] = (await site.ask("CreateTopics", topics=[topic])).topics[0].topic_id
    offsets = range(site.count(1_500))
    with site.measuring("RestoreRecords", ""):
        for first in offsets[::500]:
            batches = b"".join(batch(base_offset=n) for n in offsets[first:][:500])
            for number in range(PARTITIONS):
                await site.ask(
                    "RestoreRecords",
                    topic="old",
                    partition=number,
                    records=batches,
                    timeout_ms=WAIT_MS,
                )
    wanted = site.partitions(["old"], partition_max_bytes=50 << 20)
    await site.measure("Fetch", "small old batches", topics=wanted)
    await site.measure("PauseCommits", duration_ms=0)
    await site.measure("CheckReplica", topic="old", begin=True)


async def topics(site: Site) -> None:
    await site.measure("Metadata", "all", topics=None, include_topic_authorized_operations=True)
    missing = [{"name": name} for name in site.names("missing", 1_000)]
    unknown = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    await site.measure(
        "Metadata", "missing", topics=missing, allow_auto_topic_creation=False, expect=unknown
    )
    await site.measure("DescribeTopicPartitions")
    await site.measure("ListConfigResources")
    resources = [{"resource_type": _TOPIC, "resource_name": name} for name in site.topics]
    await site.measure(
        "DescribeConfigs", resources=resources, include_synonyms=True, include_documentation=True
    )
    for api, value in (("AlterConfigs", "86400000"), ("IncrementalAlterConfigs", "172800000")):
        configs = [{"name": "retention.ms", "value": value}]
        await site.measure(api, resources=[{**one, "configs": configs} for one in resources])
    path = (await site.measure("DescribeLogDirs", topics=None)).results[0].log_dir
    await site.measure("AlterReplicaLogDirs", dirs=[{"path": path, "topics": site.partitions()}])
    await site.measure(
        "ElectLeaders", topic_partitions=site.partitions(), expect=ErrorCode.ELECTION_NOT_NEEDED
    )
    moved = site.partitions(site.names("topic", 45), replicas=[1])
    await site.measure("AlterPartitionReassignments", topics=moved)
    await site.measure("ListPartitionReassignments", topics=site.partitions())


async def security(site: Site) -> None:
    await site.measure("DescribeAcls", **_EVERY_ACL)
    users = site.names("user", 100)
    quota = [{"key": "producer_byte_rate", "value": 1e9}]
    entries = [{"entity": [{"entity_type": "user", "entity_name": u}], "ops": quota} for u in users]
    await site.measure("AlterClientQuotas", entries=entries)
    await site.measure("DescribeClientQuotas")
    await site.measure("DescribeThrottled")
    scram, key, most = (
        {"mechanism": 1, "iterations": 4096, "salt": bytes(16)},
        bytes(32),
        credentials.MAX_CHANGES,
    )
    with site.measuring("AlterUserScramCredentials", ""):
        for first in range(0, len(users), most):
            added = [{"name": u, "salted_password": key, **scram} for u in users[first:][:most]]
            await site.ask("AlterUserScramCredentials", upsertions=added)
    await site.measure("DescribeUserScramCredentials", users=None)
    await site.measure("DescribeCredentials")
    restored = [{"user": u, "stored_key": key, "server_key": key, **scram} for u in users[:most]]
    await site.measure("RestoreCredentials", credentials=restored)


async def cluster(site: Site) -> None:
    await site.measure("DescribeCluster", include_cluster_authorized_operations=True)
    await site.measure(
        "DescribeQuorum", topics=[{"topic_name": "__cluster_metadata", "partitions": [{}]}]
    )
    await site.measure("DescribeEvents")
    await site.measure("DescribeLevels", with_writable=True)
    await site.measure("DescribeNodes")


async def refused(site: Site) -> None:
    """Requests for what Pegel does not offer, or what a cluster of one node cannot do."""
    for verb in ("Create", "Renew", "Expire", "Describe"):
        await site.measure(
            f"{verb}DelegationToken", expect=ErrorCode.DELEGATION_TOKEN_AUTH_DISABLED
        )
    names = site.names("other", 1_000)
    await site.measure("StreamsGroupHeartbeat", expect=ErrorCode.INVALID_REQUEST)
    await site.measure(
        "StreamsGroupDescribe", group_ids=names, expect=ErrorCode.UNSUPPORTED_VERSION
    )
    features = [{"feature": name, "max_version_level": 1} for name in names]
    await site.measure(
        "UpdateFeatures", feature_updates=features, expect=ErrorCode.INVALID_UPDATE_VERSION
    )
    await site.measure("UnregisterBroker", broker_id=2, expect=ErrorCode.BROKER_ID_NOT_REGISTERED)
    await site.measure("UnregisterController", controller_id=1, expect=ErrorCode.INVALID_REQUEST)
    await site.measure("AddRaftVoter", voter_id=2, expect=ErrorCode.INVALID_REQUEST)
    await site.measure("RemoveRaftVoter", voter_id=2, expect=ErrorCode.VOTER_NOT_FOUND)


async def delete(site: Site) -> None:
    grown = [{"name": name, "count": PARTITIONS + 1, "assignments": None} for name in site.topics]
    await site.measure("CreatePartitions", topics=grown, timeout_ms=WAIT_MS)
    await site.measure(
        "DeleteTopics", topics=[{"name": n} for n in site.topics], timeout_ms=WAIT_MS
    )
    filters = [_EVERY_ACL | {"resource_name_filter": name} for name in site.some_topics]
    await site.measure("DeleteAcls", "many filters", filters=filters)
    await site.measure("DeleteAcls", "all", filters=[_EVERY_ACL])
