"""Fields that must not be dropped from a request, because that would change its meaning.

Older versions of a request lack the fields that were added later. Kafka's schemas mark those that
can be dropped silently as "ignorable". If any other such field differs from its default, the
request is rejected before it is sent, as by Kafka's own messages.

Not listed here are fields that have a different form in older versions (``FindCoordinator.key`` and
``coordinator_keys``), as callers fill in both, and two that Kafka's client drops as well:
``OffsetFetch.require_stable``, and the forgotten topics of a fetch without a session.
"""

from __future__ import annotations

from collections.abc import Mapping

# By struct, according to Apache Kafka 4.4.
NON_IGNORABLE: Mapping[str, frozenset[str]] = {
    name: frozenset(fields.split())
    for name, fields in {
        "AddRaftVoterRequest": "ack_when_committed",
        "AlterPartitionReassignmentsRequest": "allow_replication_factor_change",
        "ConsumerGroupHeartbeatRequest": "subscribed_topic_regex",
        "CreateDelegationTokenRequest": "owner_principal_name owner_principal_type",
        "DescribeClusterRequest": "endpoint_type include_fenced_brokers",
        "DescribeConfigsRequest": "include_documentation",
        "DescribeGroupsRequest": "include_authorized_operations",
        "ElectLeadersRequest": "election_type",
        "FindCoordinatorRequest": "key_type",
        "HeartbeatRequest": "group_instance_id",
        "InitProducerIdRequest": "producer_id producer_epoch",
        "JoinGroupRequest": "group_instance_id",
        "ListConfigResourcesRequest": "resource_types",
        "ListGroupsRequest": "states_filter types_filter",
        "ListOffsetsRequest": "isolation_level",
        "ListTransactionsRequest": "duration_filter transactional_id_pattern",
        "MetadataRequest": "allow_auto_topic_creation include_topic_authorized_operations",
        "OffsetCommitRequest": "group_instance_id",
        "ShareAcknowledgeRequest": "is_renew_ack",
        "ShareFetchRequest": "is_renew_ack",
        "SyncGroupRequest": "group_instance_id",
        "TxnOffsetCommitRequest": "generation_id group_instance_id member_id",
        "UpdateFeaturesRequest": "validate_only",
    }.items()
}


class UnsupportedFieldError(ValueError):
    """This version of a request cannot express what it should."""


def refuse(field: str, value: object, version: int, since: int) -> None:
    """Always raises UnsupportedFieldError."""
    raise UnsupportedFieldError(
        f"version {version} cannot carry {field}={value!r}, version {since} can"
    )
