"""Kafka's error codes: code, name, whether a retry can help, and message."""

from __future__ import annotations

from collections.abc import Mapping
from enum import IntEnum
from typing import NamedTuple, Protocol


class ProtocolError(ValueError):
    """A peer sent bytes that are not a valid message."""


class TooManyElementsError(ProtocolError):
    """A message has more array elements than its reader accepts."""


class Result(Protocol):
    """A response, or a part of one, that has an error code."""

    @property
    def error_code(self) -> int: ...


class ErrorCode(IntEnum):
    """An error code of the protocol; equal to its number."""

    retriable: bool
    message: str

    def __new__(cls, code: int, retriable: bool = False, message: str = "") -> ErrorCode:
        member = int.__new__(cls, code)
        member._value_ = code
        member.retriable = retriable
        member.message = message
        return member

    # fmt: off
    UNKNOWN_SERVER_ERROR = -1, False, (
        "Something went wrong inside the broker: its log has the cause."
    )
    NONE = 0, False, "No error."
    OFFSET_OUT_OF_RANGE = 1, False, (
        "The log has no such offset: seek to one between its start and its end."
    )
    CORRUPT_MESSAGE = 2, True, (
        "A record batch is damaged: if that repeats, check the producer and the broker's log."
    )
    # Kafka's text, because Klaw and other admin tools search for it.
    UNKNOWN_TOPIC_OR_PARTITION = 3, True, "This server does not host this topic-partition."
    INVALID_FETCH_SIZE = 4, False, "Ask for a positive number of bytes in a fetch."
    LEADER_NOT_AVAILABLE = 5, True, "The partition has no leader at the moment."
    NOT_LEADER_OR_FOLLOWER = 6, True, (
        "This broker does not lead the partition: refresh the metadata."
    )
    REQUEST_TIMED_OUT = 7, True, "The request timed out on the broker; it may still take effect."
    BROKER_NOT_AVAILABLE = 8, False, "That broker is down: start it, or use another one."
    REPLICA_NOT_AVAILABLE = 9, True, (
        "This broker has no usable replica of the partition: ask the leader."
    )
    MESSAGE_TOO_LARGE = 10, False, (
        "The batch is too large: send smaller records or batches, or raise the topic's "
        "max.message.bytes."
    )
    STALE_CONTROLLER_EPOCH = 11, False, "A newer controller has been elected since."
    OFFSET_METADATA_TOO_LARGE = 12, False, (
        "The offset's metadata is too long: shorten it, or raise offset.metadata.max.bytes."
    )
    NETWORK_EXCEPTION = 13, True, "The connection broke, so the outcome is unknown."
    COORDINATOR_LOAD_IN_PROGRESS = 14, True, (
        "The coordinator is still replaying its log: try again shortly."
    )
    COORDINATOR_NOT_AVAILABLE = 15, True, (
        "No broker coordinates this group or transaction at the moment."
    )
    NOT_COORDINATOR = 16, True, (
        "This broker is no longer the coordinator. If that lasts, see `pegel cluster health`."
    )
    INVALID_TOPIC_EXCEPTION = 17, False, (
        "Choose another topic: this name is malformed, or reserved for the brokers."
    )
    RECORD_LIST_TOO_LARGE = 18, False, (
        "The batch does not fit into a segment: send smaller records or batches, or raise "
        "segment.bytes."
    )
    NOT_ENOUGH_REPLICAS = 19, True, (
        "Nothing was written, as the ISR is below min.insync.replicas: bring brokers back."
    )
    NOT_ENOUGH_REPLICAS_AFTER_APPEND = 20, True, (
        "The ISR fell below min.insync.replicas during the write, so the records may be lost: send "
        "them again."
    )
    INVALID_REQUIRED_ACKS = 21, False, "Set acks to 0, 1 or all."
    ILLEGAL_GENERATION = 22, False, "The group has rebalanced since this member joined: join again."
    INCONSISTENT_GROUP_PROTOCOL = 23, False, (
        "Give this member an assignor that the others use too, or choose another group."
    )
    INVALID_GROUP_ID = 24, False, "Give the group a name that is not empty."
    UNKNOWN_MEMBER_ID = 25, False, "The group no longer has this member: join again."
    INVALID_SESSION_TIMEOUT = 26, False, (
        "Choose a session timeout from group.min.session.timeout.ms to "
        "group.max.session.timeout.ms."
    )
    REBALANCE_IN_PROGRESS = 27, False, "The group is rebalancing: join again to get partitions."
    INVALID_COMMIT_OFFSET_SIZE = 28, False, (
        "The commit does not fit into one batch: commit fewer partitions at once."
    )
    # Kafka's texts, here and for code 53: Pegel's clients of all releases compare a broker's
    # message with them, to tell a missing right from other denials.
    TOPIC_AUTHORIZATION_FAILED = 29, False, "Topic authorization failed."
    GROUP_AUTHORIZATION_FAILED = 30, False, "Group authorization failed."
    CLUSTER_AUTHORIZATION_FAILED = 31, False, "Cluster authorization failed."
    INVALID_TIMESTAMP = 32, False, (
        "A timestamp is too far from the broker's time: check the clocks, and use milliseconds."
    )
    UNSUPPORTED_SASL_MECHANISM = 33, False, (
        "Log in with one of the listener's sasl.enabled.mechanisms."
    )
    ILLEGAL_SASL_STATE = 34, False, (
        "The steps of the login came in the wrong order: check the client's security.protocol."
    )
    UNSUPPORTED_VERSION = 35, False, (
        "Client and broker share no version of this request: upgrade the older one."
    )
    TOPIC_ALREADY_EXISTS = 36, False, "The topic already exists: use it, or choose another name."
    INVALID_PARTITIONS = 37, False, "A topic needs at least one partition, and cannot shrink."
    INVALID_REPLICATION_FACTOR = 38, False, (
        "Ask for at least one replica, and at most one for each broker."
    )
    INVALID_REPLICA_ASSIGNMENT = 39, False, (
        "List existing brokers as a partition's replicas, each only once."
    )
    INVALID_CONFIG = 40, False, "A setting was refused: check its name and its value."
    NOT_CONTROLLER = 41, True, "This node is not the active controller: try again."
    INVALID_REQUEST = 42, False, (
        "The broker cannot act on this request: check its arguments, and the broker's log."
    )
    UNSUPPORTED_FOR_MESSAGE_FORMAT = 43, False, (
        "The topic's records are stored in a format that is too old for this."
    )
    POLICY_VIOLATION = 44, False, (
        "A limit or a rule of this cluster forbids that: ask its administrator."
    )
    OUT_OF_ORDER_SEQUENCE_NUMBER = 45, False, (
        "An earlier batch of this producer is missing from the log."
    )
    DUPLICATE_SEQUENCE_NUMBER = 46, False, "The log has this batch already: do not send it again."
    INVALID_PRODUCER_EPOCH = 47, False, (
        "A newer producer has fenced this one, or its transaction timed out."
    )
    INVALID_TXN_STATE = 48, False, (
        "The transaction's state does not allow this: continue with a new producer."
    )
    INVALID_PRODUCER_ID_MAPPING = 49, False, (
        "The transactional id has expired, or has another producer: continue with a new producer."
    )
    INVALID_TRANSACTION_TIMEOUT = 50, False, (
        "Shorten the transaction timeout, or raise the brokers' transaction.max.timeout.ms."
    )
    CONCURRENT_TRANSACTIONS = 51, True, (
        "The transaction's previous step is not finished yet: try again shortly."
    )
    TRANSACTION_COORDINATOR_FENCED = 52, False, (
        "The marker comes from a coordinator that has been replaced."
    )
    TRANSACTIONAL_ID_AUTHORIZATION_FAILED = 53, False, "Transactional Id authorization failed."
    SECURITY_DISABLED = 54, False, (
        "This cluster has no ACLs: set authorizer.class.name to use them."
    )
    OPERATION_NOT_ATTEMPTED = 55, False, (
        "This part was skipped because another part failed: correct that one, and send both again."
    )
    KAFKA_STORAGE_ERROR = 56, True, "The broker's disk is full or has failed."
    LOG_DIR_NOT_FOUND = 57, False, "Name one of the broker's log.dirs."
    SASL_AUTHENTICATION_FAILED = 58, False, "The login was refused: check the credentials."
    UNKNOWN_PRODUCER_ID = 59, False, (
        "The partition has no state for this producer, which needs a new epoch or id to continue."
    )
    REASSIGNMENT_IN_PROGRESS = 60, False, (
        "Replicas are being moved: wait, or cancel that with `pegel cluster moves --cancel`."
    )
    DELEGATION_TOKEN_AUTH_DISABLED = 61, False, (
        "This cluster issues no delegation tokens: log in with SCRAM or OAUTHBEARER."
    )
    DELEGATION_TOKEN_NOT_FOUND = 62, False, (
        "The cluster knows no such delegation token: create a new one."
    )
    DELEGATION_TOKEN_OWNER_MISMATCH = 63, False, (
        "Log in as the user who owns or renews this delegation token."
    )
    DELEGATION_TOKEN_REQUEST_NOT_ALLOWED = 64, False, (
        "To manage delegation tokens, log in with your own password or certificate."
    )
    DELEGATION_TOKEN_AUTHORIZATION_FAILED = 65, False, (
        "This user lacks the right to that delegation token."
    )
    DELEGATION_TOKEN_EXPIRED = 66, False, (
        "This delegation token has expired: create a new one."
    )
    INVALID_PRINCIPAL_TYPE = 67, False, "Write the principal as User:NAME."
    NON_EMPTY_GROUP = 68, False, "The group still has members: stop them first."
    GROUP_ID_NOT_FOUND = 69, False, (
        "There is no such group; `pegel groups list` shows those that exist."
    )
    FETCH_SESSION_ID_NOT_FOUND = 70, True, (
        "The broker has dropped this fetch session: send a full fetch."
    )
    INVALID_FETCH_SESSION_EPOCH = 71, True, (
        "A fetch of this session was lost or repeated: send a full fetch."
    )
    LISTENER_NOT_FOUND = 72, True, (
        "The leader lacks the listener that this client uses: give all brokers the same ones."
    )
    TOPIC_DELETION_DISABLED = 73, False, (
        "To delete topics, set delete.topic.enable=true on the controllers."
    )
    FENCED_LEADER_EPOCH = 74, True, "The client has missed a leader election: refresh the metadata."
    UNKNOWN_LEADER_EPOCH = 75, True, (
        "The broker has not learned of the latest leader election yet: try again shortly."
    )
    UNSUPPORTED_COMPRESSION_TYPE = 76, False, (
        "This client is too old for the codec: upgrade it, or choose another compression."
    )
    STALE_BROKER_EPOCH = 77, False, (
        "The broker's registration is outdated, so the broker has to register again."
    )
    OFFSET_NOT_AVAILABLE = 78, True, (
        "The new leader does not know the high watermark yet: try again shortly."
    )
    MEMBER_ID_REQUIRED = 79, False, "Join again, with the member id from this response."
    PREFERRED_LEADER_NOT_AVAILABLE = 80, True, (
        "The partition's preferred replica cannot lead now: wait until it is in sync."
    )
    GROUP_MAX_SIZE_REACHED = 81, False, (
        "The group is full: stop a member, or raise the brokers' limit on its size."
    )
    FENCED_INSTANCE_ID = 82, False, (
        "Another consumer has taken over this group.instance.id: give each its own."
    )
    ELIGIBLE_LEADERS_NOT_AVAILABLE = 83, True, (
        "No replica can lead now: start a broker that has one."
    )
    ELECTION_NOT_NEEDED = 84, True, (
        "The partition already has the leader that this election would choose."
    )
    NO_REASSIGNMENT_IN_PROGRESS = 85, False, (
        "The partition is not being moved, so there is nothing to cancel."
    )
    GROUP_SUBSCRIBED_TO_TOPIC = 86, False, (
        "Members still read this topic: stop them before you delete its offsets."
    )
    INVALID_RECORD = 87, False, (
        "A record breaks a rule of the topic or of the format, so its batch was not written."
    )
    UNSTABLE_OFFSET_COMMIT = 88, True, (
        "An unfinished commit may still change these offsets: try again shortly."
    )
    THROTTLING_QUOTA_EXCEEDED = 89, True, (
        "This client is above its quota: wait, or raise the quota with `pegel quotas set`."
    )
    PRODUCER_FENCED = 90, False, "A newer producer has fenced this one."
    RESOURCE_NOT_FOUND = 91, False, "Nothing has this name: check its spelling."
    DUPLICATE_RESOURCE = 92, False, "Name each user or other resource only once in a request."
    UNACCEPTABLE_CREDENTIAL = 93, False, (
        "The credential cannot be stored: check the user name and the number of iterations."
    )
    INCONSISTENT_VOTER_SET = 94, False, (
        "The controllers disagree on the set of voters: compare their settings."
    )
    INVALID_UPDATE_VERSION = 95, False, (
        "The feature cannot be set to this level; `pegel cluster features` shows the possible ones."
    )
    FEATURE_UPDATE_FAILED = 96, False, (
        "The feature's level was not changed: the active controller's log has the cause."
    )
    PRINCIPAL_DESERIALIZATION_FAILURE = 97, False, (
        "The controller cannot tell which user asked: compare the nodes' security settings."
    )
    SNAPSHOT_NOT_FOUND = 98, False, (
        "The controller no longer has this snapshot: fetch its latest one."
    )
    POSITION_OUT_OF_RANGE = 99, False, "The snapshot has no byte at this position."
    UNKNOWN_TOPIC_ID = 100, True, "The broker knows no topic with this id: refresh the metadata."
    DUPLICATE_BROKER_REGISTRATION = 101, False, (
        "Another running broker has this node.id: give each its own."
    )
    BROKER_ID_NOT_REGISTERED = 102, False, (
        "The cluster has no such broker; `pegel cluster describe` lists its brokers."
    )
    INCONSISTENT_TOPIC_ID = 103, True, (
        "The topic was deleted and created again: refresh the metadata."
    )
    INCONSISTENT_CLUSTER_ID = 104, False, "This node belongs to another cluster: check the address."
    TRANSACTIONAL_ID_NOT_FOUND = 105, False, (
        "No producer has this transactional id; `pegel transactions list` shows those in use."
    )
    FETCH_SESSION_TOPIC_ID_ERROR = 106, True, (
        "A fetch session cannot mix topic names and ids: begin a new one."
    )
    INELIGIBLE_REPLICA = 107, False, (
        "A broker that is fenced, stopping or restarted cannot join the ISR yet."
    )
    NEW_LEADER_ELECTED = 108, False, (
        "This change of the ISR has completed a move, so another broker leads now."
    )
    OFFSET_MOVED_TO_TIERED_STORAGE = 109, False, (
        "The leader's disk no longer has these records: only its remote storage does."
    )
    FENCED_MEMBER_EPOCH = 110, False, (
        "This member was fenced, and has lost its partitions: join again."
    )
    UNRELEASED_INSTANCE_ID = 111, False, (
        "Stop the other consumer with this group.instance.id, or wait until its session ends."
    )
    UNSUPPORTED_ASSIGNOR = 112, False, "Choose one of the brokers' group.consumer.assignors."
    STALE_MEMBER_EPOCH = 113, False, (
        "The member's assignment has changed: try again after its next heartbeat."
    )
    MISMATCHED_ENDPOINT_TYPE = 114, False, (
        "A request for a controller was sent to a broker, or the reverse: check the address."
    )
    UNSUPPORTED_ENDPOINT_TYPE = 115, False, (
        "This node does not serve such clients: connect to a broker."
    )
    UNKNOWN_CONTROLLER_ID = 116, False, (
        "The cluster has no such controller; `pegel cluster quorum` lists its controllers."
    )
    UNKNOWN_SUBSCRIPTION_ID = 117, False, (
        "The subscription to client metrics has changed: request it again."
    )
    TELEMETRY_TOO_LARGE = 118, False, "Send fewer client metrics at once."
    INVALID_REGISTRATION = 119, False, (
        "The broker cannot join with its settings: the active controller's log says why."
    )
    TRANSACTION_ABORTABLE = 120, False, (
        "This transaction cannot be committed any more: abort it, and begin another."
    )
    INVALID_RECORD_STATE = 121, False, (
        "The member no longer holds this job, which may be delivered again."
    )
    SHARE_SESSION_NOT_FOUND = 122, True, (
        "The broker has dropped this share session: open a new one."
    )
    INVALID_SHARE_SESSION_EPOCH = 123, True, (
        "A request of this share session was lost or repeated: open a new session."
    )
    FENCED_STATE_EPOCH = 124, False, (
        "The share group's progress has been reset since it was read: read it again."
    )
    INVALID_VOTER_KEY = 125, False, (
        "The request is meant for a controller with another id or data directory."
    )
    DUPLICATE_VOTER = 126, False, "This controller is already a voter."
    VOTER_NOT_FOUND = 127, False, (
        "This controller is not a voter; `pegel cluster quorum` lists the voters."
    )
    INVALID_REGULAR_EXPRESSION = 128, False, "Write the pattern in the syntax of RE2."
    REBOOTSTRAP_REQUIRED = 129, False, (
        "This address now leads to another broker: start again from the bootstrap addresses."
    )
    STREAMS_INVALID_TOPOLOGY = 130, False, (
        "The broker cannot use this Kafka Streams topology: check its topics."
    )
    STREAMS_INVALID_TOPOLOGY_EPOCH = 131, False, (
        "A changed Kafka Streams topology needs the next topology epoch."
    )
    STREAMS_TOPOLOGY_FENCED = 132, False, (
        "The group runs a newer Kafka Streams topology: upgrade this instance."
    )
    SHARE_SESSION_LIMIT_REACHED = 133, True, (
        "The broker is full: stop some workers, or raise group.share.max.share.sessions."
    )
    GROUP_DELETION_FAILED = 134, False, (
        "The group could not be deleted: the coordinator's log has the cause."
    )
    STREAMS_TOPOLOGY_DESCRIPTION_UPDATE_FAILED = 135, False, (
        "The description of this Kafka Streams topology was not stored."
    )
    CONTROLLER_ID_NOT_REGISTERED = 136, False, (
        "No controller has joined with this id; `pegel cluster quorum` lists those that have."
    )
    # fmt: on


class ErrorInfo(NamedTuple):
    """One row of the table."""

    code: ErrorCode
    name: str
    retriable: bool
    message: str


ERRORS: Mapping[ErrorCode, ErrorInfo] = {
    code: ErrorInfo(code, code.name, code.retriable, code.message) for code in ErrorCode
}
