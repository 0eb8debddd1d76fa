"""The configs of topics, each with the broker config that provides its default."""

from __future__ import annotations

from collections.abc import Callable

from pegel_controller.config.keys import ConfigKey, Effect, broker_ids, table, throttled_replicas
from pegel_controller.config.kinds import INT_MAX, LONG_MAX, ConfigType, Value

_T = ConfigType
_CODECS = ("uncompressed", "zstd", "lz4", "snappy", "gzip", "producer")
NOT_PREALLOCATED = (
    "the size of a segment file must show where its records end, also after a crash; on Linux, "
    "Kafka's preallocated files do not reserve disk space either"
)
ASYNC_BROKERS = "async.brokers"
FENCING_LOCK = "fencing.lock"
# The largest array of a JVM. As the default of max.decompressed.message.bytes, it means no limit.
ANY_RECORD_BYTES = INT_MAX - 8
NOT_TIERED = "tiered storage is not supported: logs are stored completely on their brokers"


def _topic(
    name: str,
    kind: ConfigType,
    default: object,
    doc: str,
    synonym: str = "",
    low: float | None = None,
    high: float | None = None,
    choices: tuple[str, ...] = (),
    also: tuple[int, ...] = (),
    check: Callable[[Value], str] | None = None,
    effect: Effect = Effect.WORKS,
    why: str = "",
) -> ConfigKey:
    return ConfigKey(
        name=name,
        type=kind,
        default=str(default),
        doc=doc,
        scope="topic",
        broker_synonym=synonym,
        dynamic=True,
        minimum=low,
        maximum=high,
        choices=choices,
        also=also,
        check=check,
        effect=effect,
        why=why,
    )


TOPIC_CONFIGS = table([
    _topic(ASYNC_BROKERS, _T.LIST, "",
           "Ids of distant or slow brokers. Writes wait for their replicas only when too few "
           "others are in sync, and they lead only if no other can. Needs min.insync.replicas of "
           "2 or more.",
           ASYNC_BROKERS, check=broker_ids),
    _topic("cleanup.policy", _T.LIST, "delete",
           "What happens to old segments. Empty: they are kept.",
           "log.cleanup.policy", choices=("compact", "delete")),
    _topic("compression.gzip.level", _T.INT, -1, "Compression level of gzip; -1: the default.",
           "compression.gzip.level", 1, 9, also=(-1,)),
    _topic("compression.lz4.level", _T.INT, 9, "Compression level of lz4.",
           "compression.lz4.level", 1, 17),
    _topic("compression.type", _T.STRING, "producer",
           "How batches are compressed on disk; producer: as they arrive.",
           "compression.type", choices=_CODECS),
    _topic("compression.zstd.level", _T.INT, 3, "Compression level of zstd.",
           "compression.zstd.level", -131_072, 22),
    _topic("delete.retention.ms", _T.LONG, 86_400_000,
           "How long tombstones are kept after compaction.",
           "log.cleaner.delete.retention.ms", 0),
    _topic("errors.deadletterqueue.group.enable", _T.BOOLEAN, "false",
           "Whether brokers may write the dead letters of share groups to this topic."),
    _topic(FENCING_LOCK, _T.STRING, "",
           "Name of a lock. Records are accepted only with the token of its owner, in the header "
           "fencing-token."),
    _topic("file.delete.delay.ms", _T.LONG, 60_000, "Delay before a file is deleted.",
           "log.segment.delete.delay.ms", 0, effect=Effect.IDLE,
           why="files are deleted at once, but reads that have begun can still finish"),
    _topic("flush.messages", _T.LONG, LONG_MAX,
           "Sync after this many records, also with write.caching. Even acks=1 waits for it.",
           "log.flush.interval.messages", 1),
    _topic("flush.ms", _T.LONG, LONG_MAX, "With write.caching: sync at least this often.",
           "log.flush.interval.ms", 0),
    _topic("follower.replication.throttled.replicas", _T.LIST, "",
           "Followers that follower.replication.throttled.rate applies to, each as "
           "partition:broker, or *.", check=throttled_replicas),
    _topic("index.interval.bytes", _T.INT, 4096, "Bytes of records between two index entries.",
           "log.index.interval.bytes", 0, INT_MAX),
    _topic("leader.replication.throttled.replicas", _T.LIST, "",
           "Leaders that leader.replication.throttled.rate applies to, each as "
           "partition:broker, or *.", check=throttled_replicas),
    _topic("local.retention.bytes", _T.LONG, -2, "Bytes of a tiered log to keep on the broker.",
           "log.local.retention.bytes", -2, effect=Effect.IDLE, why=NOT_TIERED),
    _topic("local.retention.ms", _T.LONG, -2, "How long to keep a tiered log on the broker.",
           "log.local.retention.ms", -2, effect=Effect.IDLE, why=NOT_TIERED),
    _topic("max.compaction.lag.ms", _T.LONG, LONG_MAX, "Longest time a record stays uncompacted.",
           "log.cleaner.max.compaction.lag.ms", 1),
    _topic("max.decompressed.message.bytes", _T.INT, ANY_RECORD_BYTES,
           "Largest record in a compressed batch, once it is decompressed. If this is set, brokers "
           "decompress every batch that they get.",
           "max.decompressed.message.bytes", 1, ANY_RECORD_BYTES),
    _topic("max.message.bytes", _T.INT, 1_048_588, "Largest record batch.",
           "message.max.bytes", 0, INT_MAX),
    _topic("message.timestamp.after.max.ms", _T.LONG, 3_600_000,
           "How far a timestamp may be ahead of the broker's clock.",
           "log.message.timestamp.after.max.ms", 0),
    _topic("message.timestamp.before.max.ms", _T.LONG, LONG_MAX,
           "How far a timestamp may be behind the broker's clock.",
           "log.message.timestamp.before.max.ms", 0),
    _topic("message.timestamp.type", _T.STRING, "CreateTime",
           "Who sets the timestamps of records: the producer, or the broker.",
           "log.message.timestamp.type", choices=("CreateTime", "LogAppendTime")),
    _topic("min.cleanable.dirty.ratio", _T.DOUBLE, 0.5,
           "Share of a log that must be uncompacted before it is compacted.",
           "log.cleaner.min.cleanable.ratio", 0, 1),
    _topic("min.compaction.lag.ms", _T.LONG, 0, "Shortest time a record stays uncompacted.",
           "log.cleaner.min.compaction.lag.ms", 0),
    _topic("min.insync.replicas", _T.INT, 1, "Minimum size of the ISR for writes with acks=all.",
           "min.insync.replicas", 1, INT_MAX),
    _topic("preallocate", _T.BOOLEAN, "false",
           "Allocate a new segment file at its full size.", "log.preallocate",
           effect=Effect.IDLE, why=NOT_PREALLOCATED),
    _topic("remote.copy.lag.bytes", _T.LONG, -1,
           "Bytes that must follow a segment before it is copied to remote storage.",
           "log.remote.copy.lag.bytes", -1, effect=Effect.IDLE, why=NOT_TIERED),
    _topic("remote.copy.lag.ms", _T.LONG, 0,
           "Age at which a segment is copied to remote storage.",
           "log.remote.copy.lag.ms", -1, effect=Effect.IDLE, why=NOT_TIERED),
    _topic("remote.log.copy.disable", _T.BOOLEAN, "false",
           "Stop copying a tiered log to remote storage.",
           effect=Effect.IDLE, why=NOT_TIERED),
    _topic("remote.log.delete.on.disable", _T.BOOLEAN, "false",
           "Delete remote data when tiered storage is disabled for the topic.",
           effect=Effect.IDLE, why=NOT_TIERED),
    _topic("remote.storage.enable", _T.BOOLEAN, "false", "Tiered storage.",
           effect=Effect.FIXED, why=NOT_TIERED),
    _topic("retention.bytes", _T.LONG, -1, "Largest size of a partition; -1: no limit.",
           "log.retention.bytes"),
    _topic("retention.ms", _T.LONG, 604_800_000, "How long records are kept; -1: forever.",
           "log.retention.ms", -1),
    _topic("segment.bytes", _T.INT, 1_073_741_824,
           "Size at which a new segment is started. Above 1 MiB, a segment also ends at a quarter "
           "of retention.bytes, or at 1/128 of the disk.",
           "log.segment.bytes", 14, INT_MAX),
    _topic("segment.index.bytes", _T.INT, 10_485_760, "Largest index file.",
           "log.index.size.max.bytes", 4, INT_MAX),
    _topic("segment.jitter.ms", _T.LONG, 0,
           "Up to this much is subtracted from segment.ms, so that segments do not all start at "
           "the same time.",
           "log.roll.jitter.ms", 0),
    _topic("segment.ms", _T.LONG, 604_800_000, "Age at which a new segment is started.",
           "log.roll.ms", 1),
    _topic("unclean.leader.election.enable", _T.BOOLEAN, "false",
           "If no other replica can lead, elect one that may lack acknowledged records.",
           "unclean.leader.election.enable"),
    _topic("write.caching", _T.BOOLEAN, "false",
           "Acknowledge acks=all, and serve consumers, once the in-sync replicas have a record in "
           "their page caches. A power cut of all of them can then lose the record.",
           "write.caching"),
])  # fmt: skip


def is_refused_by_kafka(name: str, value: str | None) -> bool:
    """Whether Apache Kafka lacks this config of a topic, or does not allow this value."""
    is_too_small = name == "segment.bytes" and value is not None and int(value) < 1 << 20
    return is_too_small or name in {ASYNC_BROKERS, FENCING_LOCK, "write.caching"}


def syncs_each_write(write_caching: Value, flush_messages: Value) -> bool:
    """Whether a topic with these two configs has every committed record on its replicas' disks."""
    return not write_caching or flush_messages == 1
