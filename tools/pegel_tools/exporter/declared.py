"""The declarations of all metrics of the exporter."""

from __future__ import annotations

from pegel.metrics import Catalogue

EXPORTER = Catalogue("")

EXPORTER.begin("cluster")
brokers = EXPORTER.gauge("kafka_brokers", "Live brokers.")
broker_info = EXPORTER.gauge(
    "kafka_broker_info", "Always 1, for each live broker.", "id", "address"
)

EXPORTER.begin("topics")
_PARTITION = ("topic", "partition")
partitions = EXPORTER.gauge("kafka_topic_partitions", "Partitions of the topic.", "topic")
current_offset = EXPORTER.gauge(
    "kafka_topic_partition_current_offset", "Offset of the next record.", *_PARTITION
)
write_rate = EXPORTER.gauge(
    "kafka_topic_current_offset_rate",
    "Records written per second, over the last four refreshes.",
    "topic",
)
oldest_offset = EXPORTER.gauge(
    "kafka_topic_partition_oldest_offset", "Offset of the first record.", *_PARTITION
)
leader = EXPORTER.gauge("kafka_topic_partition_leader", "Id of the leader.", *_PARTITION)
replicas = EXPORTER.gauge("kafka_topic_partition_replicas", "Replicas.", *_PARTITION)
in_sync = EXPORTER.gauge("kafka_topic_partition_in_sync_replica", "Replicas in sync.", *_PARTITION)
preferred = EXPORTER.gauge(
    "kafka_topic_partition_leader_is_preferred", "1 if the preferred replica leads.", *_PARTITION
)
under_replicated = EXPORTER.gauge(
    "kafka_topic_partition_under_replicated_partition",
    "1 if the ISR is smaller than the number of replicas.",
    *_PARTITION,
)

EXPORTER.begin("consumer groups")
_GROUP = ("consumergroup", "topic")
members = EXPORTER.gauge("kafka_consumergroup_members", "Members of the group.", "consumergroup")
group_offset = EXPORTER.gauge(
    "kafka_consumergroup_current_offset",
    "Committed offset; -1 if the group has none for a partition of a topic that it reads. For "
    "share groups, everything before it is completed.",
    *_GROUP,
    "partition",
)
group_lag = EXPORTER.gauge(
    "kafka_consumergroup_lag",
    "Records from the committed offset to the end, if the leader answers; -1 if no offset is "
    "committed. For share groups, records that are not completed.",
    *_GROUP,
    "partition",
)
group_offset_sum = EXPORTER.gauge(
    "kafka_consumergroup_current_offset_sum", "Sum of the committed offsets.", *_GROUP
)
group_lag_sum = EXPORTER.gauge(
    "kafka_consumergroup_lag_sum",
    "Sum of the partitions' known lags. 0 is reported only if every lag is known.",
    *_GROUP,
)
read_rate = EXPORTER.gauge(
    "kafka_consumergroup_current_offset_rate",
    "Records committed per second, over the last four refreshes. A rewind counts as 0.",
    *_GROUP,
)
group_lag_records = EXPORTER.gauge(
    "kafka_consumergroup_lag_records",
    "The lag as Pegel's brokers and commands report it. Unlike kafka_consumergroup_lag, it counts "
    "partitions without a commit, and leaves out deleted records and a last transaction marker.",
    *_GROUP,
    "partition",
)
group_lag_records_sum = EXPORTER.gauge(
    "kafka_consumergroup_topic_lag_records",
    "Sum of kafka_consumergroup_lag_records over a topic. 0 is reported only if every lag is "
    "known.",
    *_GROUP,
)
group_lag_seconds = EXPORTER.gauge(
    "kafka_consumergroup_lag_seconds",
    "Age of the oldest unread record; 0 if there is none. Records that arrived before the "
    "exporter started go by their timestamps. For share groups, an estimate, as if "
    "they completed records in order.",
    *_GROUP,
    "partition",
)
group_lag_seconds_max = EXPORTER.gauge(
    "kafka_consumergroup_lag_seconds_max",
    "The largest known lag in seconds. 0 is reported only if every lag is known.",
    *_GROUP,
)
group_catch_up = EXPORTER.gauge(
    "kafka_consumergroup_catch_up_seconds",
    "Time until the group has caught up at its present speed; absent if its lag does not shrink.",
    *_GROUP,
)

EXPORTER.begin("share groups, if Pegel's brokers lead the partitions")
in_flight = EXPORTER.gauge(
    "kafka_sharegroup_in_flight_records",
    "Records that members have received and not completed.",
    *_GROUP,
    "partition",
)
redelivered = EXPORTER.counter(
    "kafka_sharegroup_redelivered_records_total",
    "Repeated deliveries of records.",
    *_GROUP,
    "partition",
)
rejected = EXPORTER.counter(
    "kafka_sharegroup_rejected_records_total", "Rejected records.", *_GROUP, "partition"
)
given_up = EXPORTER.counter(
    "kafka_sharegroup_given_up_records_total",
    "Records that no member completed within the delivery limit.",
    *_GROUP,
    "partition",
)

EXPORTER.begin("exporter")
refresh_seconds = EXPORTER.gauge(
    "pegel_exporter_refresh_duration_seconds", "Duration of the last refresh."
)
refreshed_at = EXPORTER.gauge(
    "pegel_exporter_last_refresh_timestamp_seconds",
    "Time of the last refresh (Unix time); 0 if there was none.",
)
unchecked = EXPORTER.gauge(
    "pegel_exporter_unchecked",
    "1 if the last refresh could not check all topics, groups or lag, so that series may be "
    "missing.",
    "what",
)
refresh_errors = EXPORTER.counter(
    "pegel_exporter_refresh_errors_total", "Requests that the cluster did not answer."
)
