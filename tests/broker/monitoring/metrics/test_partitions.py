"""Metrics of partitions: consistent, and limited in number."""

from __future__ import annotations

import threading
import uuid
from types import SimpleNamespace
from typing import Any, cast

from pegel.protocol.record_batch.batch import BatchHeader
from pegel_broker.log.producers.producer_state import ProducerTable
from pegel_broker.log.stats import ReplicationStats, TopicStats
from pegel_broker.monitoring.metrics import declared as d
from pegel_broker.monitoring.metrics import partitions
from pegel_broker.replication.manager import ReplicaManager
from pegel_broker.replication.partition.isr import ReplicaProgress
from pegel_broker.replication.partition.partition import Follower, Leader
from pegel_broker.replication.partition.replica import LocalReplica


def _replicas(topic: str, number: int, state: object, *, end: int = 10) -> LocalReplica:
    core = SimpleNamespace(
        topic=topic, partition=number, state=state, high_watermark=end, async_brokers=frozenset()
    )
    log = SimpleNamespace(
        log_start_offset=0,
        log_end_offset=end,
        segments=[SimpleNamespace(size=7)],
        offline=None,
        producers=ProducerTable(),
    )
    return cast(
        LocalReplica,
        SimpleNamespace(core=core, log=log, min_insync_replicas=2, topic_id=uuid.UUID(int=number)),
    )


def _leader(isr: tuple[int, ...], **ends: int) -> Leader:
    state = Leader(1, 1, 0, (1, 2, 3), isr, replication_factor=3)
    state.followers = {int(k[1:]): ReplicaProgress(0.0, end) for k, end in ends.items()}
    return state


def _manager(replica: list[LocalReplica], topics: int = 1) -> ReplicaManager:
    stats = {f"t{i}": TopicStats(f"t{i}") for i in range(topics)}
    fake: Any = SimpleNamespace(
        unsorted=lambda: list(replica),
        topic_stats=stats,
        stats=ReplicationStats(),
        held_up_by={},
        clock=SimpleNamespace(monotonic=lambda: 0.0),
    )
    return cast(ReplicaManager, fake)


def _page(manager: ReplicaManager) -> dict[str, list[tuple[tuple[str, ...], float]]]:
    return {
        metric.name: [(tuple(labels), cast(float, value)) for labels, value in points]
        for metric, points in partitions.PartitionReadings(lambda: None).readings(manager)
    }


def test_led_and_followed_partitions() -> None:
    page = _page(
        _manager(
            [
                _replicas("t0", 0, _leader((1, 2, 3), b2=10, b3=4)),
                _replicas("t0", 1, _leader((1, 2), b2=10, b3=-1)),
                _replicas("t0", 2, _leader((1,), b2=0, b3=0)),
                _replicas("t0", 3, Follower(2, 1)),
            ]
        )
    )
    single = {name: points[0][1] for name, points in page.items() if points}
    assert single["pegel_leader_partitions"] == 3
    assert single["pegel_replica_partitions"] == 4
    assert single["pegel_under_replicated_partitions"] == 2
    assert single["pegel_under_min_isr_partitions"] == 1
    assert single["pegel_at_min_isr_partitions"] == 1
    assert single["pegel_replica_fetch_lag_max_records"] == 10
    assert dict(page["pegel_partition_isr_size"]) == {
        ("t0", "0"): 3,
        ("t0", "1"): 2,
        ("t0", "2"): 1,
    }
    assert dict(page["pegel_partition_replicas"]) == {("t0", str(n)): 3 for n in range(3)}
    assert dict(page["pegel_replica_fetch_lag_records"])["t0", "0"] == 6
    assert dict(page["pegel_partition_is_leader"])["t0", "3"] == 0


def test_transactions_that_delay_read_committed_consumers() -> None:
    local_replicas = [_replicas("t0", n, _leader((1, 2, 3), b2=10, b3=10)) for n in range(2)]
    for offset, (one, producer, written) in enumerate([(0, 7, 40), (0, 8, 20), (1, 7, 30)]):
        header = BatchHeader(offset, 61, 0, 2, 0, 0x10, 0, 0, 1, producer, 0, 0, 1)
        local_replicas[one].log.producers.update(header, offset, written * 1000)
    manager = _manager(local_replicas)
    manager.clock = SimpleNamespace(wall_ms=lambda: 100_000, monotonic=lambda: 0.0)  # type: ignore[assignment]
    page = _page(manager)
    assert page["pegel_open_transactions"][0][1] == 3
    # The oldest one in each partition counts: consumers wait for no other.
    assert page["pegel_oldest_transaction_seconds"][0][1] == 70
    assert _page(_manager([]))["pegel_oldest_transaction_seconds"][0][1] == 0


def test_too_many_replicas_disable_the_metrics_of_partitions() -> None:
    few = [_replicas("t0", n, Follower(2, 1)) for n in range(d.MAX_PARTITION_SERIES_REPLICAS)]
    assert len(_page(_manager(few))["pegel_partition_log_end_offset"]) == len(few)
    assert partitions.series_dropped(_manager(few)) == 0
    many = _manager([*few, _replicas("t0", len(few), Follower(2, 1))])
    page = _page(many)
    assert not [name for name in page if name.startswith("pegel_partition_")]
    assert page["pegel_replica_partitions"][0][1] == len(few) + 1  # the totals remain
    assert partitions.series_dropped(many) == 9 * (len(few) + 1)


def test_the_reader_yields_after_every_slice_of_replicas() -> None:
    read: list[int] = [0]

    class Counting(SimpleNamespace):
        @property
        def log(self) -> object:
            read[-1] += 1
            return self.hidden

    few = [_replicas("t0", n, Follower(2, 1)) for n in range(3 * partitions.SLICE + 7)]
    fakes = [Counting(core=h.core, hidden=h.log) for h in few]
    manager = _manager(cast(Any, fakes))
    list(partitions.PartitionReadings(lambda: read.append(0)).readings(manager))
    assert [count for count in read if count] == [*[partitions.SLICE] * 3, 7]


def test_partitions_are_sorted_however_they_are_created_and_deleted() -> None:
    local_replicas = [_replicas(topic, n, Follower(2, 1)) for topic in ("b", "a") for n in (10, 9)]
    readings = partitions.PartitionReadings(lambda: None)

    def shown() -> list[tuple[str, ...]]:
        page = readings.readings(_manager(local_replicas))
        found = next(points for metric, points in page if metric is d.partition_size)
        return [tuple(labels) for labels, _ in found]

    assert shown() == [("a", "9"), ("a", "10"), ("b", "9"), ("b", "10")]
    del local_replicas[0]
    assert shown() == [("a", "9"), ("a", "10"), ("b", "9")]


def test_excess_topics_are_omitted_and_counted() -> None:
    manager = _manager([], topics=d.MAX_TOPIC_SERIES + 5)
    page = _page(manager)
    assert len(page["pegel_topic_received_bytes_total"]) == d.MAX_TOPIC_SERIES
    of_one_topic = [labels for points in page.values() for labels, _ in points if "t0" in labels]
    assert partitions.series_dropped(manager) == 5 * len(of_one_topic)


def test_the_high_watermark_never_exceeds_the_log_end_offset() -> None:
    """A writer advances both as fast as it can while another thread reads the metrics."""
    replica = _replicas("t0", 0, _leader((1, 2, 3), b2=0, b3=0), end=0)
    core: Any = replica.core
    log: Any = replica.log
    stop = threading.Event()

    def write() -> None:
        end = 0
        while not stop.is_set():
            end += 1
            log.log_end_offset = end
            core.high_watermark = end
            log.log_start_offset = end - 1

    writer = threading.Thread(target=write)
    writer.start()
    try:
        for _ in range(20_000):
            found = partitions.ReplicaColumns()
            found.add([replica])
            assert found.log_start <= found.high_watermark <= found.log_end
    finally:
        stop.set()
        writer.join()
