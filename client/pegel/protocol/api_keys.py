"""The APIs of the Kafka protocol: all known keys, and the versions that are declared here.

A broker advertises what its own handlers support; this table says what can be encoded.
"""

from __future__ import annotations

from collections.abc import Mapping
from enum import IntEnum
from typing import NamedTuple

# Higher than any real version: "never".
NEWEST = 32767


class Versions(NamedTuple):
    """The versions of an API whose messages are declared; see ``ApiInfo``."""

    lowest: int
    highest: int
    flexible_from: int
    current_from: int = 0


class ApiKey(IntEnum):
    """Every API key that Apache Kafka has assigned, and a few of Pegel's own from 20,000 on."""

    versions: Versions | None

    def __new__(cls, key: int, versions: Versions | None = None) -> ApiKey:
        member = int.__new__(cls, key)
        member._value_, member.versions = key, versions
        return member

    PRODUCE = 0, Versions(3, 13, 9, current_from=3)
    FETCH = 1, Versions(4, 18, 12, current_from=4)
    LIST_OFFSETS = 2, Versions(0, 11, 6, current_from=1)
    METADATA = 3, Versions(0, 13, 9)
    LEADER_AND_ISR = 4
    STOP_REPLICA = 5
    UPDATE_METADATA = 6
    CONTROLLED_SHUTDOWN = 7
    OFFSET_COMMIT = 8, Versions(0, 10, 8, current_from=2)
    OFFSET_FETCH = 9, Versions(0, 10, 6, current_from=1)
    FIND_COORDINATOR = 10, Versions(0, 6, 3)
    JOIN_GROUP = 11, Versions(0, 9, 6)
    HEARTBEAT = 12, Versions(0, 4, 4)
    LEAVE_GROUP = 13, Versions(0, 5, 4)
    SYNC_GROUP = 14, Versions(0, 5, 4)
    DESCRIBE_GROUPS = 15, Versions(0, 6, 5)
    LIST_GROUPS = 16, Versions(0, 5, 3)
    SASL_HANDSHAKE = 17, Versions(0, 1, NEWEST)
    API_VERSIONS = 18, Versions(0, 5, 3)
    CREATE_TOPICS = 19, Versions(0, 7, 5, current_from=2)
    DELETE_TOPICS = 20, Versions(0, 6, 4, current_from=1)
    DELETE_RECORDS = 21, Versions(0, 2, 2)
    INIT_PRODUCER_ID = 22, Versions(0, 5, 2)
    OFFSET_FOR_LEADER_EPOCH = 23, Versions(0, 4, 4, current_from=2)
    ADD_PARTITIONS_TO_TXN = 24, Versions(0, 5, 3)
    ADD_OFFSETS_TO_TXN = 25, Versions(0, 4, 3)
    END_TXN = 26, Versions(0, 5, 3)
    WRITE_TXN_MARKERS = 27, Versions(0, 2, 1, current_from=1)
    TXN_OFFSET_COMMIT = 28, Versions(0, 6, 3)
    DESCRIBE_ACLS = 29, Versions(0, 3, 2, current_from=1)
    CREATE_ACLS = 30, Versions(0, 3, 2, current_from=1)
    DELETE_ACLS = 31, Versions(0, 3, 2, current_from=1)
    DESCRIBE_CONFIGS = 32, Versions(0, 4, 4, current_from=1)
    ALTER_CONFIGS = 33, Versions(0, 2, 2)
    ALTER_REPLICA_LOG_DIRS = 34, Versions(0, 2, 2, current_from=1)
    DESCRIBE_LOG_DIRS = 35, Versions(0, 5, 2, current_from=1)
    SASL_AUTHENTICATE = 36, Versions(0, 2, 2)
    CREATE_PARTITIONS = 37, Versions(0, 3, 2)
    CREATE_DELEGATION_TOKEN = 38, Versions(0, 3, 2, current_from=1)
    RENEW_DELEGATION_TOKEN = 39, Versions(0, 2, 2, current_from=1)
    EXPIRE_DELEGATION_TOKEN = 40, Versions(0, 2, 2, current_from=1)
    DESCRIBE_DELEGATION_TOKEN = 41, Versions(0, 3, 2, current_from=1)
    DELETE_GROUPS = 42, Versions(0, 3, 2)
    ELECT_LEADERS = 43, Versions(0, 2, 2)
    INCREMENTAL_ALTER_CONFIGS = 44, Versions(0, 1, 1)
    ALTER_PARTITION_REASSIGNMENTS = 45, Versions(0, 1, 0)
    LIST_PARTITION_REASSIGNMENTS = 46, Versions(0, 0, 0)
    OFFSET_DELETE = 47, Versions(0, 0, NEWEST)
    DESCRIBE_CLIENT_QUOTAS = 48, Versions(0, 1, 1)
    ALTER_CLIENT_QUOTAS = 49, Versions(0, 1, 1)
    DESCRIBE_USER_SCRAM_CREDENTIALS = 50, Versions(0, 0, 0)
    ALTER_USER_SCRAM_CREDENTIALS = 51, Versions(0, 0, 0)
    VOTE = 52
    BEGIN_QUORUM_EPOCH = 53
    END_QUORUM_EPOCH = 54
    DESCRIBE_QUORUM = 55, Versions(0, 2, 0)
    ALTER_PARTITION = 56
    UPDATE_FEATURES = 57, Versions(0, 2, 0)
    ENVELOPE = 58
    FETCH_SNAPSHOT = 59
    DESCRIBE_CLUSTER = 60, Versions(0, 2, 0)
    DESCRIBE_PRODUCERS = 61, Versions(0, 0, 0)
    BROKER_REGISTRATION = 62
    BROKER_HEARTBEAT = 63
    UNREGISTER_BROKER = 64, Versions(0, 0, 0)
    DESCRIBE_TRANSACTIONS = 65, Versions(0, 0, 0)
    LIST_TRANSACTIONS = 66, Versions(0, 2, 0)
    ALLOCATE_PRODUCER_IDS = 67
    CONSUMER_GROUP_HEARTBEAT = 68, Versions(0, 1, 0)
    CONSUMER_GROUP_DESCRIBE = 69, Versions(0, 1, 0)
    CONTROLLER_REGISTRATION = 70
    GET_TELEMETRY_SUBSCRIPTIONS = 71
    PUSH_TELEMETRY = 72
    ASSIGN_REPLICAS_TO_DIRS = 73
    LIST_CONFIG_RESOURCES = 74, Versions(0, 1, 0)
    DESCRIBE_TOPIC_PARTITIONS = 75, Versions(0, 0, 0)
    SHARE_GROUP_HEARTBEAT = 76, Versions(1, 1, 0, current_from=1)
    SHARE_GROUP_DESCRIBE = 77, Versions(1, 1, 0, current_from=1)
    SHARE_FETCH = 78, Versions(1, 2, 0, current_from=1)
    SHARE_ACKNOWLEDGE = 79, Versions(1, 2, 0, current_from=1)
    ADD_RAFT_VOTER = 80, Versions(0, 1, 0)
    REMOVE_RAFT_VOTER = 81, Versions(0, 0, 0)
    UPDATE_RAFT_VOTER = 82
    INITIALIZE_SHARE_GROUP_STATE = 83, Versions(0, 0, 0)
    READ_SHARE_GROUP_STATE = 84, Versions(0, 0, 0)
    WRITE_SHARE_GROUP_STATE = 85, Versions(0, 1, 0)
    DELETE_SHARE_GROUP_STATE = 86, Versions(0, 0, 0)
    READ_SHARE_GROUP_STATE_SUMMARY = 87, Versions(0, 1, 0)
    STREAMS_GROUP_HEARTBEAT = 88, Versions(0, 0, 0)
    STREAMS_GROUP_DESCRIBE = 89, Versions(0, 0, 0)
    DESCRIBE_SHARE_GROUP_OFFSETS = 90, Versions(0, 1, 0)
    ALTER_SHARE_GROUP_OFFSETS = 91, Versions(0, 0, 0)
    DELETE_SHARE_GROUP_OFFSETS = 92, Versions(0, 0, 0)
    STREAMS_GROUP_TOPOLOGY_DESCRIPTION_UPDATE = 93
    UNREGISTER_CONTROLLER = 94, Versions(0, 0, 0)
    # Pegel's own, used between its brokers and its client; not advertised to other clients.
    DESCRIBE_EVENTS = 20_000, Versions(0, 0, 0)
    DESCRIBE_LEVELS = 20_001, Versions(0, 0, 0)
    DESCRIBE_THROTTLED = 20_002, Versions(0, 0, 0)
    DESCRIBE_NODES = 20_003, Versions(0, 0, 0)
    RESTORE_RECORDS = 20_004, Versions(0, 0, 0)
    DESCRIBE_CREDENTIALS = 20_005, Versions(0, 0, 0)
    RESTORE_CREDENTIALS = 20_006, Versions(0, 0, 0)
    DESCRIBE_SHARE_PARTITIONS = 20_007, Versions(0, 3, 0)
    STATE_TRANSACTION = 20_008, Versions(0, 0, 0)
    STATE_SESSION = 20_009, Versions(0, 0, 0)
    WATCH_STATE = 20_010, Versions(0, 2, 0)
    DESCRIBE_GROUP_ACTIVITY = 20_011, Versions(0, 1, 0)
    CHECK_REPLICA = 20_012, Versions(0, 0, 0)
    # Nodes of 0.9.0 send 20_013 to any broker that offers it, so that key must stay unused.
    PAUSE_COMMITS = 20_014, Versions(0, 0, 0)


class ApiInfo(NamedTuple):
    """One API, and the versions whose messages are declared.

    ``name`` is that of Kafka's documentation, and begins the names of both messages.
    ``flexible_from`` is the first version with compact lengths and tagged fields (KIP-482),
    ``NEWEST`` if there is none. ``current_from`` is the lowest version that Pegel's client sends.
    Kafka 4 has removed the *old* ones below it (KIP-896), which Pegel's brokers convert.
    """

    key: ApiKey
    name: str
    min_version: int
    max_version: int
    flexible_from: int
    current_from: int

    @property
    def module(self) -> str:
        """The file under ``messages`` that declares it."""
        return self.key.name.lower()

    @property
    def client_version(self) -> int:
        """The highest version that Pegel's client chooses by itself."""
        return _CLIENT_VERSIONS.get(self.key, self.max_version)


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
    key: ApiInfo(key, key.name.title().replace("_", ""), *key.versions)
    for key in ApiKey
    if key.versions is not None
}
