"""The settings of one log, from its effective topic config."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass

from pegel_controller.config import (
    BROKER_CONFIGS,
    LONG_MAX,
    TOPIC_CONFIGS,
    Value,
    default_value,
    syncs_each_write,
)

__all__ = ["LONG_MAX", "LogConfig"]

# ``retention.bytes`` is spread over at least this many segments.
SEGMENTS_RETAINED = 4
# Segments are not made smaller than this, unless ``segment.bytes`` asks for that.
ROLL_BYTES_MIN = 1 << 20

PRODUCER_EXPIRATION = "producer.id.expiration.ms"
DECOMPRESSED_BATCH = "max.decompressed.batch.bytes"
# The settings of a log that only brokers have.
BROKER_SETTINGS = (PRODUCER_EXPIRATION, DECOMPRESSED_BATCH)
_DEFAULTS: Mapping[str, Value] = {
    **{name: default_value(key) for name, key in TOPIC_CONFIGS.items()},
    **{name: default_value(BROKER_CONFIGS[name]) for name in BROKER_SETTINGS},
}


@dataclass(frozen=True, slots=True)
class LogConfig:
    """The settings of one log.

    Sizes are in bytes and times in ms. A retention limit of -1 means no limit.

    ``roll_bytes`` is the size at which a segment is closed. It is below ``segment_bytes`` if
    ``retention_bytes`` is small, because retention removes only whole segments.
    With ``flush_transactions``, batches of transactions are synced before they are acknowledged.
    ``max_decompressed_batch_bytes`` is at least ``max_message_bytes``: a batch that is accepted
    uncompressed is not refused for being compressed.
    """

    write_caching: bool
    flush_messages: int
    flush_ms: int
    index_interval_bytes: int
    max_message_bytes: int
    max_decompressed_message_bytes: int
    max_decompressed_batch_bytes: int
    retention_bytes: int
    retention_ms: int
    segment_bytes: int
    roll_bytes: int
    segment_index_bytes: int
    segment_ms: int
    timestamp_after_max_ms: int
    timestamp_before_max_ms: int
    log_append_time: bool
    delete_policy: bool
    compact_policy: bool
    producer_id_expiration_ms: int
    delete_retention_ms: int
    min_cleanable_dirty_ratio: float
    min_compaction_lag_ms: int
    max_compaction_lag_ms: int
    compression_type: str
    compression_gzip_level: int
    compression_lz4_level: int
    compression_zstd_level: int
    segment_jitter_ms: int
    fencing_lock: str
    flush_transactions: bool = False

    @property
    def syncs_each_write(self) -> bool:
        return syncs_each_write(self.write_caching, self.flush_messages)

    @classmethod
    def from_values(cls, values: Mapping[str, Value] | None = None) -> LogConfig:
        """Build a config from parsed values, which are keyed by Kafka's config names.

        A setting that is missing from ``values`` gets its default.
        """
        given = {} if values is None else values

        def number(key: str) -> int:
            value = given.get(key, _DEFAULTS[key])
            assert isinstance(value, int), f"{key} must be a number, not {value!r}"
            return value

        policy = given.get("cleanup.policy", _DEFAULTS["cleanup.policy"])
        policies = policy.split(",") if isinstance(policy, str) else list(policy)  # type: ignore[arg-type]
        stamp = given.get("message.timestamp.type", _DEFAULTS["message.timestamp.type"])
        ratio = given.get("min.cleanable.dirty.ratio", _DEFAULTS["min.cleanable.dirty.ratio"])
        assert isinstance(ratio, int | float)
        roll_bytes = number("segment.bytes")
        if "delete" in policies and (retained := number("retention.bytes")) >= 0:
            roll_bytes = min(roll_bytes, max(retained // SEGMENTS_RETAINED, ROLL_BYTES_MIN))
        return cls(
            write_caching=bool(number("write.caching")),
            flush_messages=number("flush.messages"),
            flush_ms=number("flush.ms"),
            index_interval_bytes=number("index.interval.bytes"),
            max_message_bytes=number("max.message.bytes"),
            max_decompressed_message_bytes=number("max.decompressed.message.bytes"),
            max_decompressed_batch_bytes=max(
                number(DECOMPRESSED_BATCH), number("max.message.bytes")
            ),
            retention_bytes=number("retention.bytes"),
            retention_ms=number("retention.ms"),
            segment_bytes=number("segment.bytes"),
            roll_bytes=roll_bytes,
            segment_index_bytes=number("segment.index.bytes"),
            segment_ms=number("segment.ms"),
            timestamp_after_max_ms=number("message.timestamp.after.max.ms"),
            timestamp_before_max_ms=number("message.timestamp.before.max.ms"),
            log_append_time=stamp == "LogAppendTime",
            delete_policy="delete" in policies,
            compact_policy="compact" in policies,
            producer_id_expiration_ms=number(PRODUCER_EXPIRATION),
            delete_retention_ms=number("delete.retention.ms"),
            min_cleanable_dirty_ratio=float(ratio),
            min_compaction_lag_ms=number("min.compaction.lag.ms"),
            max_compaction_lag_ms=number("max.compaction.lag.ms"),
            compression_type=str(given.get("compression.type", _DEFAULTS["compression.type"])),
            compression_gzip_level=number("compression.gzip.level"),
            compression_lz4_level=number("compression.lz4.level"),
            compression_zstd_level=number("compression.zstd.level"),
            segment_jitter_ms=number("segment.jitter.ms"),
            fencing_lock=str(given.get("fencing.lock", _DEFAULTS["fencing.lock"])),
        )
