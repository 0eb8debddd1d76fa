"""The declarations of all metrics of a node; ``pegel server --list-metrics`` prints this table.

The number of label values is limited: few clients, and no combination of group and partition.
``LABELS`` describes each label, and how many values it can have on one node.
"""

from __future__ import annotations

from pegel.metrics import Catalogue
from pegel.metrics.histogram import SECONDS, SHORT_SECONDS
from pegel.metrics.listener import ListenerCounters
from pegel_broker.coordinator.group.counters import REBALANCE_SECONDS, GroupCounters
from pegel_broker.log.stats import ApiStats, ReplicationStats, TopicStats
from pegel_broker.quota.clients import KINDS, ThrottleCounters
from pegel_controller.raft.stats import RaftStats
from pegel_controller.rpc.node_messages import DAMAGED_NAMED_MAX

# With more replicas on a broker, there are no series per partition.
MAX_PARTITION_SERIES_REPLICAS = 2_000
# The same for topics.
MAX_TOPIC_SERIES = 1_000
# Partitions under reassignment that have series of their own: the first ones by name.
MAX_REASSIGNMENT_SERIES = 100
# Clients in each ranking.
TOP_CLIENTS = 10

PHASES = ("queue", "local", "remote", "throttle", "send")
PRODUCE_PHASES = ("queue", "local", "disk", "followers", "send")
RAFT_STATES = ("follower", "precandidate", "candidate", "leader")
BROKER_STATES = ("active", "fenced", "shutting_down")
ELECTION_TYPES = ("clean", "preferred", "eligible", "unclean", "offline")
ACKS = ("0", "1", "all")
PURGATORIES = ("produce", "fetch", "share_fetch", "delete_records")
GROUP_STATES = (
    "Empty",
    "PreparingRebalance",
    "CompletingRebalance",
    "Assigning",
    "Reconciling",
    "Stable",
    "Dead",
)
DELETE_REASONS = ("retention_time", "retention_size", "log_start")

LABELS = {
    "listener": ("the listener: client, controller or http", 3),
    "api": ("name of the API, as in Kafka; a follower's Fetch is FetchFollower", 70),
    "error": ("name of the error code, as in Kafka", 140),
    "client": (f"client ids: the {TOP_CLIENTS} with the highest values", TOP_CLIENTS),
    "user": ("for each of those clients, its user; empty without authentication", 1),
    "host": ("for each of those clients, its address if it has a library's default id", 1),
    "outcome": ("successful, failed", 2),
    "phase": ("the phases that the meaning lists", len(PHASES)),
    "type": ("the types that the meaning lists", 5),
    "group": ("groups with offsets or members, at most 1,000 with their topics", 1_000),
    "topic": (f"topics with a replica here, at most {MAX_TOPIC_SERIES:,}", MAX_TOPIC_SERIES),
    "partition": (
        f"replicas here, at most {MAX_PARTITION_SERIES_REPLICAS:,}", MAX_PARTITION_SERIES_REPLICAS,
    ),
    "acks": (", ".join(ACKS), len(ACKS)),
    "quota": (f"as in Kafka: {', '.join(KINDS)}", len(KINDS)),
    "dir": ("log directories of the node", 32),
    "reason": (", ".join(DELETE_REASONS), len(DELETE_REASONS)),
    "state": ("the states that the meaning lists", len(GROUP_STATES)),
    "follower": ("controllers", 32),
    "finding": (f"damaged replicas, at most {DAMAGED_NAMED_MAX}", DAMAGED_NAMED_MAX),
    "absent_broker": ("brokers that are down and still have replicas", 32),
    "slow_broker": ("brokers that are slow", 32),
    "async_broker": ("brokers in async.brokers", 32),
    "node_id": ("one value", 1), "roles": ("one value", 1), "rack": ("one value", 1),
    "version": ("one value", 1), "python": ("one value", 1),
}  # fmt: skip

BROKER = Catalogue("pegel_")

BROKER.begin("process")
build_info = BROKER.gauge(
    "build_info", "Always 1; the labels name the release.", "version", "python"
)
node_info = BROKER.gauge(
    "node_info", "Always 1; the labels name the node.", "node_id", "roles", "rack"
)
broker_state = BROKER.gauge(
    "broker_state",
    "0 no broker, 1 starting, 2 recovering logs, 3 running, 4 fenced, 6 handing over leadership.",
)
start_time = BROKER.gauge("start_time_seconds", "When the node started (Unix time).")
clock_ahead = BROKER.gauge(
    "clock_ahead_seconds",
    "A lower bound on how far this node's clock is ahead of the active controller's; negative "
    "if it is behind.",
)
out_of_touch = BROKER.gauge(
    "metadata_outdated",
    "1 while no active controller answers this node: it is cut off, or the controllers have no "
    "majority. What it reports about leaders and in-sync replicas may be out of date then.",
)
loop_lag = BROKER.histogram(
    "event_loop_lag_seconds",
    "How late the event loop runs a timer that is due every 0.4 s. Runs that a stall skipped "
    "count too.",
    SHORT_SECONDS,
)
loop_busy = BROKER.counter(
    "event_loop_busy_seconds_total",
    "CPU time of the event loop's thread; 1 per second means fully busy.",
)
memory_limit = BROKER.gauge(
    "memory_limit_bytes",
    "The memory limit of the node's cgroup, or with `pegel up` the node's share of that limit; "
    "absent if there is none.",
)
series_dropped = BROKER.gauge(
    "metrics_series_dropped",
    "Series that are left out, because there are too many replicas, topics or groups.",
)
scrape_duration = BROKER.gauge(
    "metrics_last_scrape_seconds", "Time to write the previous metrics page, including pauses."
)

BROKER.begin("network")
connections = BROKER.gauge("connections", "Open connections.", "listener")
listener_counters = BROKER.counters(ListenerCounters, "listener")
certificate_expiry = BROKER.gauge(
    "certificate_expiry_timestamp_seconds",
    "When the node's certificate, or that of a CA above it, expires (Unix time); absent without "
    "encryption.",
)
logins = BROKER.counter(
    "authentications_total",
    "Authentications of clients: successful, failed.",
    "outcome",
)
visits = BROKER.counter(
    "http_authentications_total",
    "Logins to HTTP pages that require authentication: successful, failed.",
    "outcome",
)
refusals = BROKER.counter(
    "authorization_refused_total",
    "Requests, or parts of them, denied because the client lacks a right: to a topic, a group, a "
    "transaction or the cluster.",
    "type",
)
api_counters = BROKER.counters(ApiStats, "api")
request_errors = BROKER.counter(
    "request_errors_total",
    "Error codes in responses, one for each partition or item.",
    "api",
    "error",
)
request_duration = BROKER.histogram(
    "request_duration_seconds",
    "Time from a request's last byte to its response's first byte, including a Fetch's wait "
    "for data.",
    SECONDS,
    "api",
)
request_phase = BROKER.counter(
    "request_phase_seconds_total",
    "Where requests spend their time: queue (behind others), local (work on this broker), remote "
    "(waiting for replicas, disk or data), throttle (quotas), send (encoding, order, slow client).",
    "api",
    "phase",
)
produce_duration = BROKER.histogram(
    "produce_duration_seconds",
    "`pegel_request_duration_seconds` of Produce, for each ack mode. With acks=0, the time ends "
    "when the batches are handed to their logs.",
    SECONDS,
    "acks",
)
produce_phase = BROKER.counter(
    "produce_phase_seconds_total",
    "Where Produce requests spend their time: queue, local, disk (until the leader has written "
    "the batches, and with acks=all synced them), followers (the rest of the wait), send.",
    "acks",
    "phase",
)
produce_bytes = BROKER.counter("produce_bytes_total", "Bytes of Produce requests.", "acks")
in_flight = BROKER.gauge("requests_in_flight", "Requests whose response has not been written yet.")
purgatory = BROKER.gauge("purgatory_size", f"Delayed operations: {', '.join(PURGATORIES)}.", "type")

BROKER.begin("busiest clients, over the last 20 seconds or since the previous scrape")
_CLIENT = ("client", "user", "host")
client_requests = BROKER.gauge("client_requests_per_second", "Requests of a client.", *_CLIENT)
client_refused = BROKER.gauge(
    "client_refused_requests_per_second",
    "Requests that failed, or for which the connection was closed, as with a client that is too "
    "old, and failed TLS handshakes.",
    *_CLIENT,
)
client_received = BROKER.gauge(
    "client_received_bytes_per_second", "Bytes of a client's requests.", *_CLIENT
)
client_sent = BROKER.gauge("client_sent_bytes_per_second", "Bytes sent to a client.", *_CLIENT)
client_connections = BROKER.gauge(
    "client_connections", "Open connections of a client that have carried a request.", *_CLIENT
)

BROKER.begin("quota")
quota_counters = BROKER.counters(ThrottleCounters, "quota")
throttled_clients = BROKER.gauge(
    "quota_throttled_clients",
    "Number of quotas that are exceeded now; `pegel quotas list` names the clients.",
    "quota",
)
delayed_connections = BROKER.counter(
    "connections_delayed_total",
    "Client connections that max.connection.creation.rate delayed.",
)

BROKER.begin("topic")
topic_counters = BROKER.counters(TopicStats, "topic")
topic_produce_requests = BROKER.counter(
    "topic_produce_requests_total", "Batches that producers sent.", "topic", "acks"
)

BROKER.begin("replication")
leader_partitions = BROKER.gauge("leader_partitions", "Partitions led by this broker.")
replica_partitions = BROKER.gauge("replica_partitions", "Replicas on this broker.")
replica_partitions_max = BROKER.gauge(
    "replica_partitions_max",
    "The most replicas that the controller gives this broker; absent if there is no bound.",
)
under_replicated = BROKER.gauge(
    "under_replicated_partitions", "Partitions led here whose ISR lacks some of their replicas."
)
slow_broker_held_up = BROKER.gauge(
    "slow_broker_held_up_seconds",
    "How long a slow broker has held up writes to the partitions led here in the last 30 s. "
    "Absent unless that broker counts as slow (replica.slow.threshold.ms).",
    "slow_broker",
)
under_min_isr = BROKER.gauge(
    "under_min_isr_partitions",
    "Partitions led here that reject acks=all, because their ISR is too small.",
)
at_min_isr = BROKER.gauge(
    "at_min_isr_partitions", "Partitions led here that would reject acks=all with one replica less."
)
offline_replicas = BROKER.gauge("offline_replicas", "Replicas whose log has failed.")
replication_counters = BROKER.counters(ReplicationStats)
lag_max = BROKER.gauge(
    "replica_fetch_lag_max_records", "Lag of the slowest follower of all partitions led here."
)
async_lag = BROKER.gauge(
    "async_replica_lag_seconds",
    "How far a broker in async.brokers is behind, in the worst of the partitions led here. Records "
    "of these last seconds are not on its disk yet. Absent without such replicas.",
    "async_broker",
)
reassignment_left = BROKER.gauge(
    "reassignment_remaining_bytes",
    "Bytes that new replicas still lack, in all reassignments of partitions led here. Within a "
    "segment, this is an estimate from the offsets.",
)

open_transactions = BROKER.gauge(
    "open_transactions", "Open transactions in partitions led here, counted in each partition."
)
oldest_transaction = BROKER.gauge(
    "oldest_transaction_seconds",
    "Time since the latest write of the oldest transaction that blocks read_committed consumers, "
    "by the broker's clock.",
)

BROKER.begin("partition")
_PARTITION = ("topic", "partition")
partition_log_start = BROKER.gauge("partition_log_start_offset", "Log start offset.", *_PARTITION)
partition_log_end = BROKER.gauge(
    "partition_log_end_offset", "Log end offset, which the next record will get.", *_PARTITION
)
partition_high_watermark = BROKER.gauge(
    "partition_high_watermark",
    "High watermark: every in-sync replica has all records before this offset.",
    *_PARTITION,
)
partition_size = BROKER.gauge("partition_size_bytes", "Bytes of all segments.", *_PARTITION)
partition_segments = BROKER.gauge("partition_segments", "Number of segments.", *_PARTITION)
partition_isr_size = BROKER.gauge(
    "partition_isr_size", "Size of the ISR; only on the leader.", *_PARTITION
)
partition_replicas = BROKER.gauge(
    "partition_replicas",
    "Number of assigned replicas; only on the leader.",
    *_PARTITION,
)
partition_is_leader = BROKER.gauge("partition_is_leader", "1 on the leader.", *_PARTITION)
replica_lag = BROKER.gauge(
    "replica_fetch_lag_records",
    "Records that the slowest follower lacks; only on the leader.",
    *_PARTITION,
)

partition_reassignment_left = BROKER.gauge(
    "partition_reassignment_remaining_bytes",
    "Bytes that the new replicas of a reassignment still lack; only on the leader, for at most "
    f"{MAX_REASSIGNMENT_SERIES} partitions.",
    *_PARTITION,
)

BROKER.begin("log")
append_duration = BROKER.histogram(
    "log_append_duration_seconds",
    "Duration of one write, which may append to many logs.",
    SHORT_SECONDS,
)
flush_duration = BROKER.histogram(
    "log_flush_duration_seconds",
    "Duration of one sync to stable storage: a round of the journal, or the segments of a log.",
    SHORT_SECONDS,
)
segments_rolled = BROKER.counter(
    "log_segments_rolled_total", "Segments started because the previous one was full or too old."
)
segments_deleted = BROKER.counter("log_segments_deleted_total", "Segments removed.", "reason")
recovery_seconds = BROKER.gauge(
    "log_recovery_seconds", "Time to open and check the logs at the last start."
)
corrupt_batches = BROKER.counter("log_corrupt_batches_total", "Damage found in log files.")
damaged_replica = BROKER.gauge(
    "log_damaged_replica",
    "1 for a damaged replica until it is repaired. The finding names the file and the offsets.",
    "finding",
)
repairs = BROKER.counter("log_repairs_total", "Damaged replicas that were copied again.")
checked_bytes = BROKER.counter("log_checked_bytes_total", "Bytes that were read to find damage.")
check_completed = BROKER.gauge(
    "log_check_completed_timestamp_seconds",
    "When the background check last finished reading all replicas; 0 if it never has.",
)
dir_free = BROKER.gauge("log_dir_free_bytes", "Free space of the file system.", "dir")
dir_total = BROKER.gauge("log_dir_total_bytes", "Size of the file system.", "dir")
dir_offline = BROKER.gauge("log_dir_offline", "1 if the directory has failed.", "dir")
dir_full = BROKER.gauge(
    "log_dir_full", "1 while clients' writes are rejected because the disk is full.", "dir"
)
dir_reserved = BROKER.gauge(
    "log_dir_reserved_bytes", "Free space that clients' records may not use.", "dir"
)
unwritten_bytes = BROKER.gauge(
    "log_unwritten_bytes", "Bytes appended, but not yet written to disk.", "dir"
)
producer_ids = BROKER.gauge(
    "producer_ids", "Idempotent producers whose state is kept, counted in each partition."
)

BROKER.begin("groups")
groups = BROKER.gauge(
    "groups", f"Consumer groups coordinated here: {', '.join(GROUP_STATES)}.", "state"
)
group_counters = BROKER.counters(GroupCounters)
group_rebalance_duration = BROKER.histogram(
    "group_rebalance_duration_seconds",
    "Time from the first change of membership to the new assignment.",
    REBALANCE_SECONDS,
)
group_lag = BROKER.gauge(
    "group_lag_records",
    "Records that a group has not read, or a share group has not completed; exported by its "
    "coordinator. Partitions whose leader does not answer are left out, and 0 is reported "
    "only if all leaders answer.",
    "group",
    "topic",
)
group_lag_seconds = BROKER.gauge(
    "group_lag_seconds",
    "Age of the oldest unread record, if known; 0 only if there are none. Records that arrived "
    "before this coordinator watched go by their timestamps. For share groups, an "
    "estimate, as if they completed records in order.",
    "group",
    "topic",
)
group_waiting_seconds = BROKER.gauge(
    "group_waiting_seconds",
    "For how long the oldest unread record has waited, by the broker's clock; alerts use this. "
    "Absent for topics in which the group has no offsets, and while it catches up on records that "
    "arrived before this coordinator watched. "
    "In a partition without a commit, only records that arrived while this coordinator "
    "watched count. It goes on rising when retention deletes the oldest unread record.",
    "group",
    "topic",
)
group_lost = BROKER.gauge(
    "group_lost_records",
    "Records that were deleted before a group had committed them, until an hour after the group "
    "has moved past them; absent if there are none.",
    "group",
    "topic",
)
group_retention_used = BROKER.gauge(
    "group_retention_used_ratio",
    "How much of `retention.ms` or `retention.bytes` a group's unread records take, in the worst "
    "partition; from 1 on they may be deleted. Absent if nothing is unread, or if the topic is "
    "only compacted.",
    "group",
    "topic",
)
group_read_rate = BROKER.gauge(
    "group_read_records_per_second",
    "How fast a group's offsets have advanced lately. A rewind counts as 0.",
    "group",
    "topic",
)
group_partition_lag_max = BROKER.gauge(
    "group_partition_lag_max_records",
    "The largest lag of a group in a single partition of a topic.",
    "group",
    "topic",
)
group_offsets = BROKER.gauge(
    "group_committed_offsets",
    "Sum of a group's committed offsets in a topic: it grows by the records that the group reads.",
    "group",
    "topic",
)
group_members = BROKER.gauge("group_members", "Members of a group whose lag is exported.", "group")
group_rebalances = BROKER.counter(
    "group_rebalances_by_group_total",
    "Rebalances of a group: its generation, or its epoch. For the groups whose lag is exported, "
    "and the 1,000 newest that have committed nothing.",
    "group",
)
group_catch_up = BROKER.gauge(
    "group_catch_up_seconds",
    "Time until the group has caught up at its present speed; absent if its lag does not shrink.",
    "group",
    "topic",
)

BROKER.begin("Raft")
raft_state = BROKER.gauge(
    "raft_state", f"1 for the current state: {', '.join(RAFT_STATES)}.", "state"
)
raft_term = BROKER.gauge("raft_term", "The current term.")
raft_leader = BROKER.gauge("raft_leader_id", "The leader known to this controller; -1 if none.")
raft_has_vote = BROKER.gauge(
    "raft_has_vote",
    "1 if this controller has a vote; 0 if it follows without one, as after the loss of its disk.",
)
raft_last = BROKER.gauge("raft_last_log_index", "Index of the last entry.")
raft_commit = BROKER.gauge("raft_commit_index", "Index up to which entries are committed.")
raft_snapshot_bytes = BROKER.gauge("raft_snapshot_bytes", "Size of the newest snapshot.")
raft_counters = BROKER.counters(RaftStats)
raft_commit_duration = BROKER.histogram(
    "raft_commit_duration_seconds", "Time from proposing an entry to applying it.", SHORT_SECONDS
)
raft_follower_lag = BROKER.gauge(
    "raft_follower_lag_entries", "Entries that a follower is not known to have.", "follower"
)
raft_follower_behind = BROKER.gauge(
    "raft_follower_behind_seconds",
    "How long a controller has been behind on the metadata log, or unable to vote after losing "
    "its directory. Exported by the leader.",
    "follower",
)

BROKER.begin("controller")
controller_active = BROKER.gauge("controller_active", "1 on the active controller.")
controller_brokers = BROKER.gauge(
    "controller_brokers", f"Registered brokers: {', '.join(BROKER_STATES)}.", "state"
)
controller_topics = BROKER.gauge("controller_topics", "Topics.")
controller_partitions = BROKER.gauge("controller_partitions", "Partitions.")
controller_offline = BROKER.gauge(
    "controller_offline_partitions", "Partitions without a leader: nobody can write or read them."
)
controller_imbalance = BROKER.gauge(
    "controller_preferred_leader_imbalance",
    "Share of partitions that are not led by their preferred leader, from 0 to 1.",
)
controller_elections = BROKER.counter(
    "controller_leader_elections_total",
    "Leader changes: clean (from the ISR), preferred, eligible (from the ELR), unclean (data may "
    "be lost), offline (no replica could lead).",
    "type",
)
controller_to_rebuild = BROKER.gauge(
    "controller_replicas_to_rebuild",
    "Replicas on brokers that are down. They are rebuilt elsewhere unless their broker returns.",
)
controller_countdown = BROKER.gauge(
    "controller_rebuild_countdown_seconds",
    "Time until the replicas of a broker that is down are rebuilt on others; 0 once that is due. "
    "Only on the active controller, and not if replica.replacement.timeout.ms is -1.",
    "absent_broker",
)
controller_reassignments = BROKER.gauge(
    "controller_reassignments", "Partitions with a reassignment in progress."
)
controller_reassigning = BROKER.gauge(
    "controller_partition_reassigning",
    f"1 for each of these partitions, up to {MAX_REASSIGNMENT_SERIES}; only on the active "
    "controller.",
    *_PARTITION,
)
controller_reassigned = BROKER.counter(
    "controller_reassignments_finished_total",
    "Reassignments that finished while this controller was active; cancelled ones do not count.",
)
controller_failover = BROKER.histogram(
    "controller_failover_duration_seconds",
    "Time without an active controller, as seen by the controller that took over.",
    SECONDS,
)
controller_cut_links = BROKER.gauge(
    "controller_cut_links",
    "Pairs of live nodes that cannot reach each other, as reported to the active controller.",
)
metadata_applied = BROKER.gauge(
    "metadata_last_applied_offset", "Offset up to which this node has applied the metadata log."
)
