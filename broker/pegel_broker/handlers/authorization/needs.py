"""The table of ACLs that each API requires, as in Kafka's documentation."""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

from pegel.protocol.api_keys import ApiKey
from pegel.security.acl.rules import Operation, Resource

_A, _O, _R = ApiKey, Operation, Resource


class Need(NamedTuple):
    """An operation on a resource that the client must be authorized for.

    READ, WRITE, DELETE and ALTER include DESCRIBE (``IMPLIED_BY``), so do not list them beside it.

    ``field`` of the request contains the resource's name, or a list of them that are checked
    individually. If it is empty, the resource is the cluster, or ``special`` determines it. Only
    ``by_needs`` reads it, so an API whose function in ``SPECIAL`` does not call that needs none.
    ``when`` says when it is required, if not for every request. The API then has a function in
    ``SPECIAL``, which checks that. Only an alternative on the cluster needs none: give it
    ``when=ALTERNATIVELY``, right after the one that it can replace.
    """

    resource: Resource
    operation: Operation
    field: str = ""
    when: str = ""


class NoRightNeeded(NamedTuple):
    """An API that requires no authorization."""

    why: str


_LOGIN = NoRightNeeded("used before authentication")
# Everybody is told so.
NOT_OFFERED = NoRightNeeded("not supported: always refused")


def _cluster(operation: Operation) -> tuple[Need, ...]:
    return (Need(_R.CLUSTER, operation),)


_READ_GROUP = Need(_R.GROUP, _O.READ, "group_id")
_WRITE_TRANSACTION = Need(_R.TRANSACTIONAL_ID, _O.WRITE, "transactional_id")
ALTERNATIVELY = "alternatively"
_IN_ANSWER = "to see it in the response"
_VALUES = "to see the values of its configs"
_OPERATIONS = "to see the authorized operations"

NEEDS: Mapping[ApiKey, tuple[Need, ...] | NoRightNeeded] = {
    _A.PRODUCE: (
        Need(_R.TRANSACTIONAL_ID, _O.WRITE, "transactional_id", "in a transaction"),
        Need(_R.TOPIC, _O.WRITE, "topic_data"),
    ),
    _A.FETCH: (
        Need(_R.CLUSTER, _O.CLUSTER_ACTION, when="as a follower"),
        Need(_R.TOPIC, _O.READ, when="as a consumer"),
    ),
    _A.LIST_OFFSETS: (Need(_R.TOPIC, _O.DESCRIBE, "topics"),),
    _A.METADATA: (
        Need(_R.TOPIC, _O.DESCRIBE),
        Need(_R.CLUSTER, _O.CREATE, when="to create a missing topic"),
        Need(_R.TOPIC, _O.CREATE, when=ALTERNATIVELY),
        Need(_R.CLUSTER, _O.DESCRIBE, when=_OPERATIONS),
    ),
    _A.OFFSET_COMMIT: (_READ_GROUP, Need(_R.TOPIC, _O.READ, "topics")),
    _A.OFFSET_FETCH: (Need(_R.GROUP, _O.DESCRIBE), Need(_R.TOPIC, _O.DESCRIBE)),
    _A.FIND_COORDINATOR: (
        Need(_R.GROUP, _O.DESCRIBE, when="for a group"),
        Need(_R.TRANSACTIONAL_ID, _O.DESCRIBE, when="for a transactional id"),
    ),
    _A.JOIN_GROUP: (_READ_GROUP,),
    _A.HEARTBEAT: (_READ_GROUP,),
    _A.LEAVE_GROUP: (_READ_GROUP,),
    _A.SYNC_GROUP: (_READ_GROUP,),
    _A.DESCRIBE_GROUPS: (Need(_R.GROUP, _O.DESCRIBE, "groups"),),
    _A.LIST_GROUPS: (
        Need(_R.CLUSTER, _O.DESCRIBE, when="to see all groups"),
        Need(_R.GROUP, _O.DESCRIBE, when=_IN_ANSWER),
    ),
    _A.SASL_HANDSHAKE: _LOGIN,
    _A.API_VERSIONS: _LOGIN,
    _A.CREATE_TOPICS: (
        Need(_R.CLUSTER, _O.CREATE),
        Need(_R.TOPIC, _O.CREATE, when=ALTERNATIVELY),
        Need(_R.TOPIC, _O.DESCRIBE_CONFIGS, when="to see its configs in the response"),
    ),
    _A.DELETE_TOPICS: (
        Need(_R.CLUSTER, _O.DELETE),
        Need(_R.TOPIC, _O.DELETE, when=ALTERNATIVELY),
        Need(_R.TOPIC, _O.DESCRIBE, when="to learn that it does not exist"),
    ),
    _A.DELETE_RECORDS: (Need(_R.TOPIC, _O.DELETE, "topics"),),
    _A.INIT_PRODUCER_ID: (
        Need(_R.TRANSACTIONAL_ID, _O.WRITE, when="with a transactional id"),
        Need(_R.CLUSTER, _O.IDEMPOTENT_WRITE, when="without a transactional id"),
        Need(_R.TOPIC, _O.WRITE, when="alternatively, on any topic"),
    ),
    _A.OFFSET_FOR_LEADER_EPOCH: (
        Need(_R.TOPIC, _O.DESCRIBE),
        Need(_R.CLUSTER, _O.CLUSTER_ACTION, when=ALTERNATIVELY),
    ),
    _A.ADD_PARTITIONS_TO_TXN: (
        Need(_R.TRANSACTIONAL_ID, _O.WRITE),
        Need(_R.TOPIC, _O.WRITE),
        Need(_R.CLUSTER, _O.CLUSTER_ACTION, when="alternative to both, from version 4"),
    ),
    _A.ADD_OFFSETS_TO_TXN: (_WRITE_TRANSACTION, _READ_GROUP),
    _A.END_TXN: (_WRITE_TRANSACTION,),
    _A.WRITE_TXN_MARKERS: (
        Need(_R.CLUSTER, _O.ALTER),
        Need(_R.CLUSTER, _O.CLUSTER_ACTION, when=ALTERNATIVELY),
    ),
    _A.TXN_OFFSET_COMMIT: (_WRITE_TRANSACTION, _READ_GROUP, Need(_R.TOPIC, _O.READ, "topics")),
    _A.DESCRIBE_ACLS: _cluster(_O.DESCRIBE),
    _A.CREATE_ACLS: _cluster(_O.ALTER),
    _A.DELETE_ACLS: _cluster(_O.ALTER),
    _A.DESCRIBE_CONFIGS: (
        Need(_R.TOPIC, _O.DESCRIBE_CONFIGS, when="for a topic"),
        Need(_R.GROUP, _O.DESCRIBE_CONFIGS, when="for a group"),
        Need(_R.CLUSTER, _O.DESCRIBE_CONFIGS, when="for a broker"),
    ),
    _A.ALTER_CONFIGS: (
        Need(_R.TOPIC, _O.ALTER_CONFIGS, when="for a topic"),
        Need(_R.GROUP, _O.ALTER_CONFIGS, when="for a group"),
        Need(_R.CLUSTER, _O.ALTER_CONFIGS, when="for a broker"),
    ),
    _A.ALTER_REPLICA_LOG_DIRS: _cluster(_O.ALTER),
    _A.DESCRIBE_LOG_DIRS: _cluster(_O.DESCRIBE),
    _A.SASL_AUTHENTICATE: _LOGIN,
    _A.CREATE_PARTITIONS: (Need(_R.TOPIC, _O.ALTER, "topics"),),
    _A.CREATE_DELEGATION_TOKEN: NOT_OFFERED,
    _A.RENEW_DELEGATION_TOKEN: NOT_OFFERED,
    _A.EXPIRE_DELEGATION_TOKEN: NOT_OFFERED,
    _A.DESCRIBE_DELEGATION_TOKEN: NOT_OFFERED,
    _A.DELETE_GROUPS: (Need(_R.GROUP, _O.DELETE, "groups_names"),),
    _A.ELECT_LEADERS: _cluster(_O.ALTER),
    _A.INCREMENTAL_ALTER_CONFIGS: (
        Need(_R.TOPIC, _O.ALTER_CONFIGS, when="for a topic"),
        Need(_R.GROUP, _O.ALTER_CONFIGS, when="for a group"),
        Need(_R.CLUSTER, _O.ALTER_CONFIGS, when="for a broker"),
    ),
    _A.ALTER_PARTITION_REASSIGNMENTS: _cluster(_O.ALTER),
    _A.LIST_PARTITION_REASSIGNMENTS: _cluster(_O.DESCRIBE),
    _A.OFFSET_DELETE: (
        Need(_R.GROUP, _O.DELETE, "group_id"),
        Need(_R.TOPIC, _O.READ, "topics"),
    ),
    _A.DESCRIBE_CLIENT_QUOTAS: _cluster(_O.DESCRIBE_CONFIGS),
    _A.ALTER_CLIENT_QUOTAS: _cluster(_O.ALTER_CONFIGS),
    _A.DESCRIBE_USER_SCRAM_CREDENTIALS: _cluster(_O.DESCRIBE),
    _A.ALTER_USER_SCRAM_CREDENTIALS: _cluster(_O.ALTER),
    _A.DESCRIBE_QUORUM: _cluster(_O.DESCRIBE),
    _A.UPDATE_FEATURES: _cluster(_O.ALTER),
    _A.DESCRIBE_CLUSTER: (Need(_R.CLUSTER, _O.DESCRIBE, when=_OPERATIONS),),
    _A.DESCRIBE_PRODUCERS: (Need(_R.TOPIC, _O.READ, "topics"),),
    _A.UNREGISTER_BROKER: _cluster(_O.ALTER),
    _A.DESCRIBE_TRANSACTIONS: (
        Need(_R.TRANSACTIONAL_ID, _O.DESCRIBE, "transactional_ids"),
        Need(_R.TOPIC, _O.DESCRIBE, when=_IN_ANSWER),
    ),
    _A.LIST_TRANSACTIONS: (Need(_R.TRANSACTIONAL_ID, _O.DESCRIBE, when=_IN_ANSWER),),
    _A.CONSUMER_GROUP_HEARTBEAT: (
        _READ_GROUP,
        Need(_R.TOPIC, _O.DESCRIBE, "subscribed_topic_names"),
    ),
    _A.CONSUMER_GROUP_DESCRIBE: (
        Need(_R.GROUP, _O.DESCRIBE, "group_ids"),
        Need(_R.TOPIC, _O.DESCRIBE, when=_IN_ANSWER),
    ),
    _A.LIST_CONFIG_RESOURCES: _cluster(_O.DESCRIBE_CONFIGS),
    _A.DESCRIBE_TOPIC_PARTITIONS: (Need(_R.TOPIC, _O.DESCRIBE),),
    _A.SHARE_GROUP_HEARTBEAT: (
        _READ_GROUP,
        Need(_R.TOPIC, _O.DESCRIBE, "subscribed_topic_names"),
    ),
    _A.SHARE_GROUP_DESCRIBE: (
        Need(_R.GROUP, _O.DESCRIBE, "group_ids"),
        Need(_R.TOPIC, _O.DESCRIBE, when=_IN_ANSWER),
    ),
    _A.SHARE_FETCH: (_READ_GROUP, Need(_R.TOPIC, _O.READ)),
    _A.SHARE_ACKNOWLEDGE: (_READ_GROUP, Need(_R.TOPIC, _O.READ)),
    _A.INITIALIZE_SHARE_GROUP_STATE: _cluster(_O.CLUSTER_ACTION),
    _A.READ_SHARE_GROUP_STATE: _cluster(_O.CLUSTER_ACTION),
    _A.WRITE_SHARE_GROUP_STATE: _cluster(_O.CLUSTER_ACTION),
    _A.DELETE_SHARE_GROUP_STATE: _cluster(_O.CLUSTER_ACTION),
    _A.READ_SHARE_GROUP_STATE_SUMMARY: _cluster(_O.CLUSTER_ACTION),
    _A.ADD_RAFT_VOTER: _cluster(_O.ALTER),
    _A.REMOVE_RAFT_VOTER: _cluster(_O.ALTER),
    _A.UNREGISTER_CONTROLLER: _cluster(_O.ALTER),
    _A.STREAMS_GROUP_HEARTBEAT: NOT_OFFERED,
    _A.STREAMS_GROUP_DESCRIBE: NOT_OFFERED,
    _A.DESCRIBE_SHARE_GROUP_OFFSETS: (Need(_R.GROUP, _O.DESCRIBE), Need(_R.TOPIC, _O.DESCRIBE)),
    _A.ALTER_SHARE_GROUP_OFFSETS: (_READ_GROUP, Need(_R.TOPIC, _O.READ, "topics")),
    _A.DELETE_SHARE_GROUP_OFFSETS: (
        Need(_R.GROUP, _O.DELETE, "group_id"),
        Need(_R.TOPIC, _O.READ, "topics"),
    ),
    _A.DESCRIBE_EVENTS: (
        Need(_R.CLUSTER, _O.DESCRIBE),
        Need(_R.TOPIC, _O.DESCRIBE_CONFIGS, when=_VALUES),
        Need(_R.GROUP, _O.DESCRIBE_CONFIGS, when=_VALUES),
        Need(
            _R.CLUSTER, _O.DESCRIBE_CONFIGS, when="to see the values of quotas and broker configs"
        ),
    ),
    _A.DESCRIBE_LEVELS: _cluster(_O.DESCRIBE),
    _A.DESCRIBE_THROTTLED: (
        Need(_R.CLUSTER, _O.DESCRIBE_CONFIGS),
        Need(_R.CLUSTER, _O.DESCRIBE, when=ALTERNATIVELY),
    ),
    _A.DESCRIBE_NODES: _cluster(_O.DESCRIBE),
    _A.CHECK_REPLICA: _cluster(_O.ALTER),
    _A.PAUSE_COMMITS: _cluster(_O.ALTER),
    _A.RESTORE_RECORDS: _cluster(_O.ALTER),
    _A.DESCRIBE_CREDENTIALS: _cluster(_O.ALTER),
    _A.RESTORE_CREDENTIALS: _cluster(_O.ALTER),
    _A.DESCRIBE_SHARE_PARTITIONS: (
        Need(_R.GROUP, _O.DESCRIBE, "group_id"),
        Need(_R.TOPIC, _O.DESCRIBE, "topics"),
    ),
    _A.STATE_TRANSACTION: (
        Need(_R.TRANSACTIONAL_ID, _O.WRITE, when="to change a key or a lock with this name"),
        Need(_R.TRANSACTIONAL_ID, _O.DESCRIBE, when="to read or compare it"),
    ),
    _A.STATE_SESSION: (
        Need(_R.TRANSACTIONAL_ID, _O.WRITE, when="on any, to open a session"),
        Need(_R.CLUSTER, _O.DESCRIBE, when="to see the sessions of others"),
    ),
    _A.WATCH_STATE: (Need(_R.TRANSACTIONAL_ID, _O.DESCRIBE),),
    _A.DESCRIBE_GROUP_ACTIVITY: (
        Need(_R.GROUP, _O.DESCRIBE, "group_id"),
        Need(_R.TOPIC, _O.DESCRIBE, "topics"),
    ),
}
