"""The published figures: which measurement each comes from, and what the tables call it."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass

ACKS = ("0", "1", "all")
BATCH_BYTES = {"16 KB": 16_384, "1 MB": 1_000_000}


@dataclass(frozen=True, slots=True)
class Figure:
    """One row of a table.

    Attributes:
        key: its name in the result file.
        workload, case: select the rows of the bench, one for each round and system.
        names: the first of these that a row has is the value.
        scale: converts that value to ``unit``.
        better, worse: the words for a system whose figure is better or worse.
        is_headline: the README shows it even if Pegel does not lose.
    """

    key: str
    title: str
    workload: str
    case: Mapping[str, str]
    names: tuple[str, ...]
    unit: str
    scale: float = 1.0
    more_is_better: bool = False
    better: str = "faster"
    worse: str = "slower"
    is_headline: bool = False


def write_key(size: str, acks: str) -> str:
    return f"write-{size.replace(' ', '').lower()}-acks-{acks}"


def _write(size: str, acks: str) -> Figure:
    return Figure(
        write_key(size, acks),
        f"writing batches of {size}, acks={acks}",
        "throughput",
        {"batches": size, "acks": acks},
        ("replicated_mb_per_s", "mb_per_s"),
        "MB/s",
        more_is_better=True,
        is_headline=acks == "all",
    )


def _single(acks: str, percentile: str, words: str) -> Figure:
    return Figure(
        f"single-acks-{acks}-{percentile}",
        f"one record at a time, acks={acks}: {words}",
        "latency",
        {"acks": acks},
        (f"{percentile}_ms",),
        "ms",
        is_headline=acks == "all" and percentile == "p50",
    )


def _impaired(fault: str, statistic: str, title: str) -> Figure:
    return Figure(
        f"{fault}-{statistic}", title, "impaired", {"fault": fault}, (f"{statistic}_ms",), "ms"
    )


# By the name that a page uses to include the table.
TABLES: dict[str, tuple[Figure, ...]] = {
    "batches": (
        *(_write(size, acks) for size in BATCH_BYTES for acks in ACKS),
        Figure(
            "read",
            "reading from the page cache",
            "consume",
            {},
            ("mb_per_s",),
            "MB/s",
            more_is_better=True,
        ),
    ),
    "single": tuple(
        _single(acks, percentile, words)
        for acks in ("1", "all")
        for percentile, words in (("p50", "median"), ("p99", "99th percentile"))
    ),
    "kafka-tools": (
        Figure(
            "tools-write",
            "`kafka-producer-perf-test`",
            "producer-perf-test",
            {},
            ("records_per_s",),
            "thousand records/s",
            scale=0.001,
            more_is_better=True,
            is_headline=True,
        ),
        Figure(
            "tools-write-cpu",
            "`kafka-producer-perf-test`: the brokers' processor time for a record",
            "producer-perf-test",
            {},
            ("cpu_us_per_record",),
            "µs",
            better="less",
            worse="more",
        ),
        Figure(
            "tools-read",
            "`kafka-consumer-perf-test`",
            "consumer-perf-test",
            {},
            ("records_per_s",),
            "thousand records/s",
            scale=0.001,
            more_is_better=True,
        ),
    ),
    "failures": (
        Figure(
            "leader-killed",
            "leader killed: longest time without an acknowledgement",
            "failover",
            {},
            ("gap_ms",),
            "s",
            scale=0.001,
            is_headline=True,
        ),
        _impaired("no-majority", "p50", "the controllers have no majority: median latency"),
        _impaired("no-majority", "max", "the controllers have no majority: longest wait"),
        _impaired("slow-broker", "p50", "one broker stutters: median latency"),
        _impaired("slow-broker", "p99", "one broker stutters: 99th percentile"),
    ),
    "footprint": (
        Figure(
            "start",
            "time to start three brokers",
            "footprint",
            {"with": "just started"},
            ("ready_s",),
            "s",
            is_headline=True,
        ),
        Figure(
            "memory",
            "memory per broker after load",
            "footprint",
            {"with": "load, acks=all"},
            ("after_mb",),
            "MB",
            better="less",
            worse="more",
            is_headline=True,
        ),
    ),
}
FIGURES = tuple(figure for figures in TABLES.values() for figure in figures)
