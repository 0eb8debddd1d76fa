"""The APIs of the Kafka protocol: all known keys, and the versions that are declared here.

A broker advertises what its own handlers support; this table says what can be encoded.
"""

from __future__ import annotations

from collections.abc import Mapping
from enum import IntEnum
from typing import NamedTuple

# Higher than any real version: "never".
NEWEST = 32767


class ApiKey(IntEnum):
    """Every API key that Apache Kafka has assigned, and a few of Pegel's own from 20,000 on."""

    PRODUCE = 0
    FETCH = 1
    LIST_OFFSETS = 2
    METADATA = 3
    LEADER_AND_ISR = 4
    STOP_REPLICA = 5
    UPDATE_METADATA = 6
    CONTROLLED_SHUTDOWN = 7
    OFFSET_COMMIT = 8
    OFFSET_FETCH = 9
    FIND_COORDINATOR = 10
    JOIN_GROUP = 11
    HEARTBEAT = 12
    LEAVE_GROUP = 13
    SYNC_GROUP = 14
    DESCRIBE_GROUPS = 15
    LIST_GROUPS = 16
    SASL_HANDSHAKE = 17
    API_VERSIONS = 18
    CREATE_TOPICS = 19
    DELETE_TOPICS = 20
    DELETE_RECORDS = 21
    INIT_PRODUCER_ID = 22
    OFFSET_FOR_LEADER_EPOCH = 23
    ADD_PARTITIONS_TO_TXN = 24
    ADD_OFFSETS_TO_TXN = 25
    END_TXN = 26
    WRITE_TXN_MARKERS = 27
    TXN_OFFSET_COMMIT = 28
    DESCRIBE_ACLS = 29
    CREATE_ACLS = 30
    DELETE_ACLS = 31
    DESCRIBE_CONFIGS = 32
    ALTER_CONFIGS = 33
    ALTER_REPLICA_LOG_DIRS = 34
    DESCRIBE_LOG_DIRS = 35
    SASL_AUTHENTICATE = 36
    CREATE_PARTITIONS = 37
    CREATE_DELEGATION_TOKEN = 38
    RENEW_DELEGATION_TOKEN = 39
    EXPIRE_DELEGATION_TOKEN = 40
    DESCRIBE_DELEGATION_TOKEN = 41
    DELETE_GROUPS = 42
    ELECT_LEADERS = 43
    INCREMENTAL_ALTER_CONFIGS = 44
    ALTER_PARTITION_REASSIGNMENTS = 45
    LIST_PARTITION_REASSIGNMENTS = 46
    OFFSET_DELETE = 47
    DESCRIBE_CLIENT_QUOTAS = 48
    ALTER_CLIENT_QUOTAS = 49
    DESCRIBE_USER_SCRAM_CREDENTIALS = 50
    ALTER_USER_SCRAM_CREDENTIALS = 51
    VOTE = 52
    BEGIN_QUORUM_EPOCH = 53
    END_QUORUM_EPOCH = 54
    DESCRIBE_QUORUM = 55
    ALTER_PARTITION = 56
    UPDATE_FEATURES = 57
    ENVELOPE = 58
    FETCH_SNAPSHOT = 59
    DESCRIBE_CLUSTER = 60
    DESCRIBE_PRODUCERS = 61
    BROKER_REGISTRATION = 62
    BROKER_HEARTBEAT = 63
    UNREGISTER_BROKER = 64
    DESCRIBE_TRANSACTIONS = 65
    LIST_TRANSACTIONS = 66
    ALLOCATE_PRODUCER_IDS = 67
    CONSUMER_GROUP_HEARTBEAT = 68
    CONSUMER_GROUP_DESCRIBE = 69
    CONTROLLER_REGISTRATION = 70
    GET_TELEMETRY_SUBSCRIPTIONS = 71
    PUSH_TELEMETRY = 72
    ASSIGN_REPLICAS_TO_DIRS = 73
    LIST_CONFIG_RESOURCES = 74
    DESCRIBE_TOPIC_PARTITIONS = 75
    SHARE_GROUP_HEARTBEAT = 76
    SHARE_GROUP_DESCRIBE = 77
    SHARE_FETCH = 78
    SHARE_ACKNOWLEDGE = 79
    ADD_RAFT_VOTER = 80
    REMOVE_RAFT_VOTER = 81
    UPDATE_RAFT_VOTER = 82
    INITIALIZE_SHARE_GROUP_STATE = 83
    READ_SHARE_GROUP_STATE = 84
    WRITE_SHARE_GROUP_STATE = 85
    DELETE_SHARE_GROUP_STATE = 86
    READ_SHARE_GROUP_STATE_SUMMARY = 87
    STREAMS_GROUP_HEARTBEAT = 88
    STREAMS_GROUP_DESCRIBE = 89
    DESCRIBE_SHARE_GROUP_OFFSETS = 90
    ALTER_SHARE_GROUP_OFFSETS = 91
    DELETE_SHARE_GROUP_OFFSETS = 92
    STREAMS_GROUP_TOPOLOGY_DESCRIPTION_UPDATE = 93
    UNREGISTER_CONTROLLER = 94
    # Pegel's own, used between its brokers and its client; not advertised to other clients.
    DESCRIBE_EVENTS = 20_000
    DESCRIBE_LEVELS = 20_001
    DESCRIBE_THROTTLED = 20_002
    DESCRIBE_NODES = 20_003
    RESTORE_RECORDS = 20_004
    DESCRIBE_CREDENTIALS = 20_005
    RESTORE_CREDENTIALS = 20_006
    DESCRIBE_SHARE_PARTITIONS = 20_007
    STATE_TRANSACTION = 20_008
    STATE_SESSION = 20_009
    WATCH_STATE = 20_010
    DESCRIBE_GROUP_ACTIVITY = 20_011
    CHECK_REPLICA = 20_012
    CONFIRM_STORED = 20_013
    PAUSE_COMMITS = 20_014


class ApiInfo(NamedTuple):
    """One API, and the versions whose messages are declared.

    ``name`` is that of Kafka's documentation, and begins the names of both messages.
    ``flexible_from`` is the first version with compact lengths and tagged fields (KIP-482),
    ``NEWEST`` if there is none.
    """

    key: ApiKey
    name: str
    min_version: int
    max_version: int
    flexible_from: int

    @property
    def module(self) -> str:
        """The file under ``messages`` that declares it."""
        return self.key.name.lower()

    @property
    def current_from(self) -> int:
        """The lowest version that Pegel's client sends. Brokers convert the *old* ones below it."""
        return _CURRENT_FROM.get(self.key, self.min_version)

    @property
    def client_version(self) -> int:
        """The highest version that Pegel's client chooses by itself."""
        return _CLIENT_VERSIONS.get(self.key, self.max_version)


# The lowest and highest version, and the first flexible one.
_VERSIONS = {
    ApiKey.PRODUCE: (3, 13, 9),
    ApiKey.FETCH: (4, 18, 12),
    ApiKey.LIST_OFFSETS: (0, 11, 6),
    ApiKey.METADATA: (0, 13, 9),
    ApiKey.OFFSET_COMMIT: (0, 10, 8),
    ApiKey.OFFSET_FETCH: (0, 10, 6),
    ApiKey.FIND_COORDINATOR: (0, 6, 3),
    ApiKey.JOIN_GROUP: (0, 9, 6),
    ApiKey.HEARTBEAT: (0, 4, 4),
    ApiKey.LEAVE_GROUP: (0, 5, 4),
    ApiKey.SYNC_GROUP: (0, 5, 4),
    ApiKey.DESCRIBE_GROUPS: (0, 6, 5),
    ApiKey.LIST_GROUPS: (0, 5, 3),
    ApiKey.SASL_HANDSHAKE: (0, 1, NEWEST),
    ApiKey.API_VERSIONS: (0, 5, 3),
    ApiKey.CREATE_TOPICS: (0, 7, 5),
    ApiKey.DELETE_TOPICS: (0, 6, 4),
    ApiKey.DELETE_RECORDS: (0, 2, 2),
    ApiKey.INIT_PRODUCER_ID: (0, 5, 2),
    ApiKey.OFFSET_FOR_LEADER_EPOCH: (0, 4, 4),
    ApiKey.ADD_PARTITIONS_TO_TXN: (0, 5, 3),
    ApiKey.ADD_OFFSETS_TO_TXN: (0, 4, 3),
    ApiKey.END_TXN: (0, 5, 3),
    ApiKey.WRITE_TXN_MARKERS: (0, 2, 1),
    ApiKey.TXN_OFFSET_COMMIT: (0, 6, 3),
    ApiKey.DESCRIBE_ACLS: (0, 3, 2),
    ApiKey.CREATE_ACLS: (0, 3, 2),
    ApiKey.DELETE_ACLS: (0, 3, 2),
    ApiKey.DESCRIBE_CONFIGS: (0, 4, 4),
    ApiKey.ALTER_CONFIGS: (0, 2, 2),
    ApiKey.ALTER_REPLICA_LOG_DIRS: (0, 2, 2),
    ApiKey.DESCRIBE_LOG_DIRS: (0, 5, 2),
    ApiKey.SASL_AUTHENTICATE: (0, 2, 2),
    ApiKey.CREATE_PARTITIONS: (0, 3, 2),
    ApiKey.CREATE_DELEGATION_TOKEN: (0, 3, 2),
    ApiKey.RENEW_DELEGATION_TOKEN: (0, 2, 2),
    ApiKey.EXPIRE_DELEGATION_TOKEN: (0, 2, 2),
    ApiKey.DESCRIBE_DELEGATION_TOKEN: (0, 3, 2),
    ApiKey.DELETE_GROUPS: (0, 3, 2),
    ApiKey.ELECT_LEADERS: (0, 2, 2),
    ApiKey.INCREMENTAL_ALTER_CONFIGS: (0, 1, 1),
    ApiKey.ALTER_PARTITION_REASSIGNMENTS: (0, 1, 0),
    ApiKey.LIST_PARTITION_REASSIGNMENTS: (0, 0, 0),
    ApiKey.OFFSET_DELETE: (0, 0, NEWEST),
    ApiKey.DESCRIBE_CLIENT_QUOTAS: (0, 1, 1),
    ApiKey.ALTER_CLIENT_QUOTAS: (0, 1, 1),
    ApiKey.DESCRIBE_USER_SCRAM_CREDENTIALS: (0, 0, 0),
    ApiKey.ALTER_USER_SCRAM_CREDENTIALS: (0, 0, 0),
    ApiKey.DESCRIBE_QUORUM: (0, 2, 0),
    ApiKey.UPDATE_FEATURES: (0, 2, 0),
    ApiKey.DESCRIBE_CLUSTER: (0, 2, 0),
    ApiKey.DESCRIBE_PRODUCERS: (0, 0, 0),
    ApiKey.UNREGISTER_BROKER: (0, 0, 0),
    ApiKey.DESCRIBE_TRANSACTIONS: (0, 0, 0),
    ApiKey.LIST_TRANSACTIONS: (0, 2, 0),
    ApiKey.CONSUMER_GROUP_HEARTBEAT: (0, 1, 0),
    ApiKey.CONSUMER_GROUP_DESCRIBE: (0, 1, 0),
    ApiKey.LIST_CONFIG_RESOURCES: (0, 1, 0),
    ApiKey.DESCRIBE_TOPIC_PARTITIONS: (0, 0, 0),
    ApiKey.SHARE_GROUP_HEARTBEAT: (1, 1, 0),
    ApiKey.SHARE_GROUP_DESCRIBE: (1, 1, 0),
    ApiKey.SHARE_FETCH: (1, 2, 0),
    ApiKey.SHARE_ACKNOWLEDGE: (1, 2, 0),
    ApiKey.ADD_RAFT_VOTER: (0, 1, 0),
    ApiKey.REMOVE_RAFT_VOTER: (0, 0, 0),
    ApiKey.INITIALIZE_SHARE_GROUP_STATE: (0, 0, 0),
    ApiKey.READ_SHARE_GROUP_STATE: (0, 0, 0),
    ApiKey.WRITE_SHARE_GROUP_STATE: (0, 1, 0),
    ApiKey.DELETE_SHARE_GROUP_STATE: (0, 0, 0),
    ApiKey.READ_SHARE_GROUP_STATE_SUMMARY: (0, 1, 0),
    ApiKey.STREAMS_GROUP_HEARTBEAT: (0, 0, 0),
    ApiKey.STREAMS_GROUP_DESCRIBE: (0, 0, 0),
    ApiKey.DESCRIBE_SHARE_GROUP_OFFSETS: (0, 1, 0),
    ApiKey.ALTER_SHARE_GROUP_OFFSETS: (0, 0, 0),
    ApiKey.DELETE_SHARE_GROUP_OFFSETS: (0, 0, 0),
    ApiKey.UNREGISTER_CONTROLLER: (0, 0, 0),
    ApiKey.DESCRIBE_EVENTS: (0, 0, 0),
    ApiKey.DESCRIBE_LEVELS: (0, 0, 0),
    ApiKey.DESCRIBE_THROTTLED: (0, 0, 0),
    ApiKey.DESCRIBE_NODES: (0, 0, 0),
    ApiKey.RESTORE_RECORDS: (0, 0, 0),
    ApiKey.DESCRIBE_CREDENTIALS: (0, 0, 0),
    ApiKey.RESTORE_CREDENTIALS: (0, 0, 0),
    ApiKey.DESCRIBE_SHARE_PARTITIONS: (0, 3, 0),
    ApiKey.STATE_TRANSACTION: (0, 0, 0),
    ApiKey.STATE_SESSION: (0, 0, 0),
    ApiKey.WATCH_STATE: (0, 2, 0),
    ApiKey.DESCRIBE_GROUP_ACTIVITY: (0, 1, 0),
    ApiKey.CHECK_REPLICA: (0, 0, 0),
    ApiKey.CONFIRM_STORED: (0, 0, 0),
    ApiKey.PAUSE_COMMITS: (0, 0, 0),
}

# Kafka 4 has removed the versions before these (KIP-896), which older clients still send.
_CURRENT_FROM = {
    ApiKey.LIST_OFFSETS: 1,
    ApiKey.OFFSET_COMMIT: 2,
    ApiKey.OFFSET_FETCH: 1,
    ApiKey.CREATE_TOPICS: 2,
    ApiKey.DELETE_TOPICS: 1,
    ApiKey.OFFSET_FOR_LEADER_EPOCH: 2,
    ApiKey.WRITE_TXN_MARKERS: 1,
    ApiKey.DESCRIBE_ACLS: 1,
    ApiKey.CREATE_ACLS: 1,
    ApiKey.DELETE_ACLS: 1,
    ApiKey.DESCRIBE_CONFIGS: 1,
    ApiKey.ALTER_REPLICA_LOG_DIRS: 1,
    ApiKey.DESCRIBE_LOG_DIRS: 1,
    ApiKey.CREATE_DELEGATION_TOKEN: 1,
    ApiKey.RENEW_DELEGATION_TOKEN: 1,
    ApiKey.EXPIRE_DELEGATION_TOKEN: 1,
    ApiKey.DESCRIBE_DELEGATION_TOKEN: 1,
}

_CLIENT_VERSIONS = {
    # The next versions have only topic ids, so only a caller that knows the ids can choose them.
    ApiKey.OFFSET_COMMIT: 9,
    ApiKey.OFFSET_FETCH: 9,
    ApiKey.TXN_OFFSET_COMMIT: 5,
    # Brokers before Kafka 4.4 refuse the next version, which costs each connection a round trip.
    ApiKey.API_VERSIONS: 4,
}

FIRST_OWN_KEY = 20_000
# Of tagged fields that Pegel adds to Kafka's messages; Kafka's own tags count up from 0.
FIRST_OWN_TAG = 20_000

APIS: Mapping[int, ApiInfo] = {
    key: ApiInfo(key, key.name.title().replace("_", ""), *versions)
    for key, versions in _VERSIONS.items()
}
