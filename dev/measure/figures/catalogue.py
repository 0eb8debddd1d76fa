"""The published figures: which measurement each comes from, and what the tables call it."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from functools import partial

ACKS = ("0", "1", "all")
BATCH_BYTES = {"16 KB": 16_384, "1 MB": 1_000_000}
BACKLOG_BYTES = 200_000_000
ROUND_TRIP_MS = 20  # of the distant move, and between distant brokers
# Who is compared: the names in the bench, and in the tables. Ours comes first.
BROKERS = {"pegel": "Pegel with `write.caching`", "kafka": "Apache Kafka"}
# Some parts also measure Pegel with its defaults. No verdict counts it, because only it syncs.
DEFAULTS = "defaults"
CLIENTS = {"pegel": "Pegel's client", "librdkafka": "confluent-kafka", "aiokafka": "aiokafka"}
DOINGS = {
    "send_soon": "writing without waiting",
    "send": "writing and waiting for each record",
    "batches_in_group": "reading batches in a group",
    "records_in_group": "reading single records in a group",
}


@dataclass(frozen=True, slots=True, kw_only=True)
class Application:
    """Producers that write ``rate`` keyed records a second, and groups that read and commit.

    ``trait`` tells this load from the others in a sentence.
    """

    trait: str
    rate: int
    partitions: int
    producers: int
    groups: int
    members: int
    record_bytes: int = 300
    linger_ms: int = 5
    has_fetch_sessions: bool = True

    @property
    def title(self) -> str:
        groups = "1 group" if self.groups == 1 else f"{self.groups} groups"
        if not self.has_fetch_sessions:
            groups += " without fetch sessions"
        return (
            f"{self.rate:,} records/s of {self.record_bytes:,} B, {self.producers} producers, "
            f"{self.partitions} partitions, {groups}"
        )


APPLICATIONS = {
    "quiet": Application(
        trait="under a light load", rate=200, partitions=12, producers=4, groups=2, members=2
    ),
    "services": Application(
        trait="with many producers", rate=2000, partitions=48, producers=20, groups=3, members=4
    ),
    "stream": Application(
        trait="at a high rate",
        rate=10_000,
        partitions=100,
        producers=4,
        groups=1,
        members=4,
        record_bytes=1000,
        linger_ms=1,
    ),
    "fan-out": Application(
        trait="with many groups", rate=500, partitions=6, producers=2, groups=30, members=1
    ),
    "wide": Application(
        trait="without fetch sessions",
        rate=200,
        partitions=300,
        producers=4,
        groups=3,
        members=1,
        has_fetch_sessions=False,
    ),
}
DISTANT = Application(
    trait=f"with a round trip of {ROUND_TRIP_MS} ms between the brokers",
    rate=600,
    partitions=6,
    producers=12,
    groups=1,
    members=1,
    linger_ms=0,
)
SYNCED = Application(
    trait="with synced writes on 96 partitions",
    rate=3000,
    partitions=96,
    producers=4,
    groups=1,
    members=1,
)


@dataclass(frozen=True, slots=True)
class Figure:
    """One row of a table.

    Attributes:
        key: its name in the result file.
        workload, case: select the rows of the bench, one for each round and system.
        name: the figure of such a row.
        scale: converts that value to ``unit``.
        better, worse: the words for a system whose figure is better or worse.
        is_headline: the figure is a row of the README's table, which also has the worst loss.
        phrase: its name in a sentence, if the title does not fit there. Variants share one.
    """

    key: str
    title: str
    workload: str
    case: Mapping[str, str]
    name: str
    unit: str
    scale: float = 1.0
    more_is_better: bool = False
    better: str = "faster"
    worse: str = "slower"
    is_headline: bool = False
    phrase: str = ""

    @property
    def systems(self) -> Mapping[str, str]:
        return CLIENTS if self.workload == "clients" else BROKERS

    @property
    def shows_warmth(self) -> bool:
        """Whether a trend means a cold system. The longest waits vary too much to show one."""
        is_tail = self.name.endswith(("p99_ms", "max_ms", "gap_ms"))
        return not is_tail and self.workload not in {"footprint", "clients"}


def write_key(size: str, acks: str) -> str:
    return f"write-{size.replace(' ', '').lower()}-acks-{acks}"


def _write(size: str, acks: str) -> Figure:
    return Figure(
        write_key(size, acks),
        f"writing batches of {size}, acks={acks}",
        "throughput",
        {"batches": size, "acks": acks},
        "mb_per_s",
        "MB/s",
        more_is_better=True,
        is_headline=size == "16 KB",
        phrase=f"writing batches of {size} with acks={acks}",
    )


def _single(acks: str, percentile: str, words: str) -> Figure:
    return Figure(
        f"single-acks-{acks}-{percentile}",
        f"one record at a time, acks={acks}: {words}",
        "latency",
        {"acks": acks},
        f"{percentile}_ms",
        "ms",
        is_headline=acks == "all" and percentile == "p50",
        phrase=f"the {words} of single writes with acks={acks}",
    )


def _impaired(fault: str, statistic: str, situation: str, words: str) -> Figure:
    return Figure(
        f"{fault}-{statistic}",
        f"{situation}: {words}",
        "impaired",
        {"fault": fault},
        f"{statistic}_ms",
        "ms",
        phrase=f"the {words} while {situation}",
    )


def _application(name: str) -> tuple[Figure, ...]:
    title, trait = APPLICATIONS[name].title, APPLICATIONS[name].trait
    figure = partial(Figure, workload="application", case={"load": name}, unit="ms")
    return (
        figure(
            f"{name}-p50",
            f"{title}: median delivery",
            name="consumed_p50_ms",
            phrase=f"the median delivery {trait}",
        ),
        figure(
            f"{name}-p99",
            f"{title}: 99th percentile",
            name="consumed_p99_ms",
            phrase=f"the 99th percentile of delivery {trait}",
        ),
        figure(
            f"{name}-cpu",
            f"{title}: the brokers' processor time",
            name="cores",
            unit="cores",
            phrase=f"the brokers' processor time {trait}",
            better="less",
            worse="more",
        ),
    )


def _deployment(name: str, load: Application) -> Figure:
    return Figure(
        f"{name}-p50",
        f"acks=all {load.trait}: median",
        "application",
        {"load": name},
        "p50_ms",
        "ms",
        phrase=f"acks=all {load.trait}",
    )


def _beside_backlog(acks: str, name: str, words: str, statistic: str) -> Figure:
    return Figure(
        f"backlog-acks-{acks}-{name}",
        f"live records {words}, acks={acks}: {statistic}",
        "backlog",
        {"acks": acks},
        name,
        "ms",
        phrase="live records beside a backlog",
    )


def _history(load: str, name: str, unit: str, title: str, phrase: str) -> Figure:
    better, worse = ("less", "more") if name.startswith("cpu") else ("faster", "slower")
    return Figure(
        f"history-{load}-{name}",
        title,
        "history",
        {"load": load},
        name,
        unit,
        better=better,
        worse=worse,
        phrase=phrase,
    )


_IDEMPOTENT = "single records from idempotent producers"


def _replay(load: str, what: str) -> Figure:
    title = f"replaying {what}: the broker's processor time"
    return _history(load, "cpu_s_per_gb", "s/GB", title, "replaying single records")


def _compaction(load: str, what: str) -> Figure:
    title = f"compacting {what}: the broker's processor time for a record"
    return _history(load, "cpu_us_per_record", "µs", title, "compacting single records")


def _move(load: str, what: str) -> Figure:
    return _history(load, "s_per_gb", "s/GB", f"moving a replica of {what}", "moving replicas")


def _live_write(load: str, beside: str) -> Figure:
    title = f"a live write beside {beside} of single records: 99th percentile"
    return _history(load, "p99_ms", "ms", title, f"live writes beside {beside}")


# The sizing page derives the time for rebuilding a broker from these two.
SINGLE_MOVE = _move("move", "single records beside a client")
LARGE_MOVE = _move("large-move", "16 KB batches beside a client")


def _client(doing: str) -> Figure:
    return Figure(
        f"client-{doing}",
        DOINGS[doing],
        "clients",
        {"doing": doing},
        "records_per_s",
        "thousand records/s",
        scale=0.001,
        more_is_better=True,
        phrase=f"{DOINGS[doing]} with its Python client",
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
            "mb_per_s",
            "MB/s",
            more_is_better=True,
        ),
    ),
    "applications": tuple(figure for name in APPLICATIONS for figure in _application(name)),
    "single": tuple(
        _single(acks, percentile, words)
        for acks in ("1", "all")
        for percentile, words in (("p50", "median"), ("p99", "99th percentile"))
    ),
    "deployments": (_deployment("distant", DISTANT), _deployment("synced", SYNCED)),
    "backlog": (
        Figure(
            "backlog-catch-up",
            f"a new group catches up with {BACKLOG_BYTES // 10**6} MB",
            "backlog",
            {"acks": "all"},
            "catch_up_s",
            "s",
            phrase="catching up with a backlog",
        ),
        *(
            _beside_backlog(acks, *row)
            for acks in ACKS
            for row in (
                ("before_consumed_p50_ms", "before a group reads a backlog", "median delivery"),
                ("during_consumed_p50_ms", "while a group reads a backlog", "median delivery"),
                ("during_consumed_p99_ms", "while a group reads a backlog", "99th percentile"),
            )
        ),
    ),
    "history": (
        _replay("replay", "single records"),
        _replay("idempotent-replay", _IDEMPOTENT),
        _live_write("live-replay", "a replay"),
        SINGLE_MOVE,
        _live_write("move", "a move"),
        _move("far-move", f"single records beside a client, with a {ROUND_TRIP_MS} ms round trip"),
        _move("idle-move", "single records without a client"),
        _move("idempotent-idle-move", f"{_IDEMPOTENT} without a client"),
        LARGE_MOVE,
        _compaction("compaction", "single records"),
        _compaction("idempotent-compaction", _IDEMPOTENT),
    ),
    "kafka-tools": (
        Figure(
            "tools-write",
            "`kafka-producer-perf-test`",
            "producer-perf-test",
            {},
            "records_per_s",
            "thousand records/s",
            scale=0.001,
            more_is_better=True,
        ),
        Figure(
            "tools-write-cpu",
            "`kafka-producer-perf-test`: the brokers' processor time for a record",
            "producer-perf-test",
            {},
            "cpu_us_per_record",
            "µs",
            better="less",
            worse="more",
        ),
        Figure(
            "tools-read",
            "`kafka-consumer-perf-test`",
            "consumer-perf-test",
            {},
            "records_per_s",
            "thousand records/s",
            scale=0.001,
            more_is_better=True,
        ),
    ),
    "failures": (
        Figure(
            "leader-killed",
            "leader's process killed: longest time without an acknowledgement",
            "failover",
            {},
            "gap_ms",
            "s",
            scale=0.001,
            is_headline=True,
        ),
        _impaired("no-majority", "p50", "the controllers have no majority", "median latency"),
        _impaired("no-majority", "max", "the controllers have no majority", "longest wait"),
        _impaired("slow-broker", "p50", "one broker stutters", "median latency"),
        _impaired("slow-broker", "p99", "one broker stutters", "99th percentile"),
    ),
    "footprint": (
        Figure(
            "start",
            "time to start three brokers",
            "footprint",
            {"with": "just started"},
            "ready_s",
            "s",
        ),
        Figure(
            "memory",
            "memory per broker after load",
            "footprint",
            {"with": "load, acks=all"},
            "after_mb",
            "MB",
            better="less",
            worse="more",
            is_headline=True,
        ),
    ),
    "clients": tuple(map(_client, DOINGS)),
}
# The anchor of each table's section on the performance page.
SECTIONS = {
    "batches": "batches",
    "applications": "applications",
    "single": "single-records",
    "deployments": "distant-brokers-and-synced-writes",
    "backlog": "a-backlog",
    "history": "a-history-of-single-records",
    "kafka-tools": "with-kafkas-own-load-tools",
    "failures": "failures",
    "footprint": "start-and-memory",
    "clients": "beside-other-python-clients",
}
FIGURES = tuple(figure for figures in TABLES.values() for figure in figures)
