"""Random topic settings and producers' clocks, for tests of what a log derives from its batches."""

from __future__ import annotations

from random import Random

from pegel.protocol.record_batch.batch import NO_TIMESTAMP, read_header, write_header
from pegel.protocol.record_batch.compression import Codec
from pegel.protocol.record_batch.encode import encode_batch

HOUR_MS = 3_600_000
NEVER = 2**63 - 1
# Every topic setting that reaches a log, apart from ``fencing.lock``, which only an add-on reads.
SETTINGS: dict[str, tuple[int | float | str, ...]] = {
    "cleanup.policy": ("delete", "delete", "compact", "compact,delete"),
    "compression.gzip.level": (-1, 1),
    "compression.lz4.level": (9, 3),
    "compression.type": ("producer", "producer", "uncompressed", "gzip", "snappy", "lz4", "zstd"),
    "compression.zstd.level": (3, 1),
    "delete.retention.ms": (0, 1_000, 24 * HOUR_MS),
    "flush.messages": (1, 5, NEVER),
    "flush.ms": (100, NEVER),
    "index.interval.bytes": (0, 100, 4_096),
    "max.compaction.lag.ms": (2_000, NEVER),
    "max.decompressed.message.bytes": (100, 2_147_483_639),
    "max.message.bytes": (400, 1_048_588),
    "message.timestamp.after.max.ms": (HOUR_MS, NEVER, NEVER),
    "message.timestamp.before.max.ms": (HOUR_MS, NEVER, NEVER),
    "message.timestamp.type": ("CreateTime", "LogAppendTime"),
    "min.cleanable.dirty.ratio": (0.01, 0.5),
    "min.compaction.lag.ms": (0, 1_000),
    "retention.bytes": (-1, -1, 2_000),
    "retention.ms": (2_000, 2_000, 5_000),
    "segment.bytes": (1 << 20, 1 << 30),
    "segment.index.bytes": (48, 10 << 20),
    "segment.jitter.ms": (0, 300),
    "segment.ms": (500, 3_000),
    "write.caching": (False, True),
}
# By how much a producer's clock is ahead; None if its records have no timestamps.
CLOCKS_MS = (0, 0, 1, -1, 30_000, -30_000, 365 * 24 * HOUR_MS, -365 * 24 * HOUR_MS, None)


def draw_settings(r: Random) -> dict[str, int | float | str]:
    return {name: r.choice(values) for name, values in SETTINGS.items()}


def draw_batch(r: Random, now_ms: int, ahead_ms: int | None, **producer: int) -> bytearray:
    """Return a batch of a producer with this clock; ``producer`` goes to ``encode_batch``."""
    count = r.choice((1, 1, 3))
    times = [
        NO_TIMESTAMP if ahead_ms is None else now_ms + ahead_ms + r.randrange(-5, 5)
        for _ in range(count)
    ]
    batch = encode_batch(
        [r.choice((None, b"short", b"long" * 30)) for _ in times],
        keys=[b"key-%d" % r.randrange(5) for _ in times],
        timestamps=times,
        codec=r.choice((Codec.NONE, Codec.NONE, Codec.GZIP)),
        **producer,
    )
    if r.random() < 0.2:  # Some clients leave the largest timestamp out of the header.
        write_header(batch, 0, read_header(batch)._replace(max_timestamp=NO_TIMESTAMP))
    return batch
