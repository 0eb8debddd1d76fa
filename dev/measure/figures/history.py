"""Measures what walks a history of one-record batches: a replay, a move, and compaction."""

from __future__ import annotations

import contextlib
import os
import threading
import time
import uuid
from collections.abc import Callable, Iterable, Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, replace
from itertools import product

from dev.measure.figures.catalogue import BATCH_BYTES, ROUND_TRIP_MS
from dev.measure.figures.distance import distant
from dev.measure.figures.memory import level_memory
from dev.measure.figures.stored_topics import (
    FETCH_BYTES,
    FOLLOWER,
    LEADER,
    TIMEOUT,
    StoredTopic,
    from_idempotent_producers,
    keyed_batches,
)
from pegel.errors import PegelError
from pegel_bench.load.latencies import Latencies
from pegel_bench.load.spec import ConsumeLoad, ProduceLoad, records_in
from pegel_bench.results.result import Row
from pegel_bench.run.bench import Bench
from pegel_bench.run.fleet import run_workers
from pegel_bench.shared.processes import ThreadMeter
from pegel_bench.systems.targets import Target, administer
from pegel_bench.systems.waiting import until

_PARTITIONS, _COMPACTED_PARTITIONS = 6, 3
# What each partition gets for each second of a round.
_SINGLE_RECORDS, _LARGE_BATCHES, _COMPACTED_KEYS = 15_000, 700, 3_000
_LIVE_PAUSE = 0.01
# Pegel leaves room for a client until this many seconds after its last request.
_CLIENT_GONE_AFTER = 1.0
_WARMING_WRITES = 3_000
# Older than segment.ms, so that the next record closes the segment, which can then be compacted.
_COMPACTED_AGE_MS = 8 * 86_400_000

# The loads of ``replays``.
REPLAYS = ("replay", "idempotent-replay")

Figures = dict[str, float]


@dataclass(frozen=True, slots=True)
class _Site:
    """One system's topics: three histories, and one for live writes, which has both replicas."""

    single: StoredTopic
    idempotent: StoredTopic
    large: StoredTopic
    live: StoredTopic


def replays(bench: Bench, spec: ProduceLoad) -> None:
    """A row for each replay, on clusters of two brokers. Raises OSError, PegelError."""
    with bench.interrupt.at_once():
        sites = {target.name: _prepare(bench, target, spec) for target in bench.targets}
        loads: dict[str, Callable[[_Site], Figures]] = {
            "replay": lambda site: _replay(site.single, spec.seconds / 3),
            "idempotent-replay": lambda site: _replay(site.idempotent, spec.seconds / 3),
        }
        _rounds(bench, sites, loads)


def history(bench: Bench, spec: ProduceLoad) -> None:
    """A row for each other load. Raises OSError, PegelError, ClusterError."""
    with bench.interrupt.at_once(), contextlib.ExitStack() as proxies:
        sites = {target.name: _prepare(bench, target, spec) for target in bench.targets}
        loads: dict[str, Callable[[_Site], Figures]] = {
            "live-replay": lambda site: _live_beside_replay(bench, site, spec),
            "move": lambda site: _move_beside_client(site.single, site.live, spec),
            "large-move": lambda site: _move_beside_client(site.large, site.live, spec),
            "idle-move": lambda site: _move_alone(site.single),
            "compaction": lambda site: _compaction(site.single.target, spec, iter),
            "idempotent-idle-move": lambda site: _move_alone(site.idempotent),
            "idempotent-compaction": lambda site: _compaction(
                site.single.target, spec, from_idempotent_producers
            ),
        }
        _rounds(bench, sites, loads)
        for target in bench.targets:
            bench.watcher.say(f"{target.name}: restarting the leader behind a proxy")
            proxies.enter_context(distant(target, LEADER, ROUND_TRIP_MS / 1000))
            sites[target.name].single.wait_until_served()
            # The follower has taken the old topic over.
            sites[target.name] = replace(sites[target.name], live=_live_topic(target, "far"))
        _rounds(bench, sites, {"far-move": loads["move"]})


def _prepare(bench: Bench, target: Target, spec: ProduceLoad) -> _Site:
    bench.watcher.say(f"{target.name}: writing the history")
    single = StoredTopic(target, "single", _PARTITIONS)
    single.create()
    batches = list(keyed_batches(int(_SINGLE_RECORDS * spec.seconds), 1, spec.record_bytes))
    single.fill(batches)
    idempotent = StoredTopic(target, "idempotent", _PARTITIONS)
    idempotent.create()
    idempotent.fill(from_idempotent_producers(batches))
    large = StoredTopic(target, "large", _PARTITIONS)
    large.create()
    records = records_in(BATCH_BYTES["16 KB"], spec.record_bytes)
    large.fill(keyed_batches(int(_LARGE_BATCHES * spec.seconds), records, spec.record_bytes))
    live = _live_topic(target, "live")
    if bench.first_warm_up:
        live.fill(keyed_batches(_WARMING_WRITES, 1, spec.record_bytes))
    return _Site(single, idempotent, large, live)


def _live_topic(target: Target, name: str) -> StoredTopic:
    topic = StoredTopic(target, name, 1)
    topic.create((LEADER, FOLLOWER))
    return topic


def _rounds(
    bench: Bench, sites: Mapping[str, _Site], loads: Mapping[str, Callable[[_Site], Figures]]
) -> None:
    for number, target, (name, load) in bench.turns([*loads.items()]):
        bench.watcher.update(f"{target.name}, {name}", "measure", [])
        os.sync()  # the previous load must not be written back during this one
        row = Row(target=target.name, workload="history", case={"load": name}, round=number)
        row.figures = load(sites[target.name])
        bench.add(row)


def _replay(topic: StoredTopic, seconds: float) -> Figures:
    """Nothing is decoded: a slow reader would add the broker's idle work to each gigabyte."""
    fetches = list(product(topic.fetch_offsets(), range(topic.partitions)))
    read_bytes, end = 0, time.monotonic() + seconds
    with topic.client() as client:
        cpu_seconds = _leader_cpu_meter(topic.target)
        while not read_bytes or time.monotonic() < end:
            for offset, partition in fetches:
                read_bytes += len(client.fetch(topic.name, partition, offset, FETCH_BYTES))
        return {"cpu_s_per_gb": cpu_seconds() / read_bytes * 1e9}


def _live_beside_replay(bench: Bench, site: _Site, spec: ProduceLoad) -> Figures:
    topic = site.single
    reading = replace(
        ConsumeLoad.like(spec),
        bootstrap=topic.target.bootstrap,
        topic=topic.name,
        partitions=topic.partitions,
        warm_up=0.0,
    )
    with _live_writes(site.live, spec) as waits:

        def forget_until_reading(phase: str, _: object) -> None:
            if phase != "measure":
                waits.clear()

        result = run_workers(reading, 1, bench.interrupt, forget_until_reading)
    if result.lost or result.doubled:
        raise PegelError(f"{topic.target.name}: the replay missed or repeated records")
    return {"p99_ms": _p99_ms(waits)}


def _move_beside_client(topic: StoredTopic, live: StoredTopic, spec: ProduceLoad) -> Figures:
    with level_memory(), _live_writes(live, spec) as waits:
        seconds_per_gb = _add_replica(topic)
    _remove_replica(topic)
    return {"s_per_gb": seconds_per_gb, "p99_ms": _p99_ms(waits)}


def _move_alone(topic: StoredTopic) -> Figures:
    time.sleep(_CLIENT_GONE_AFTER)
    with level_memory():
        seconds_per_gb = _add_replica(topic)
    _remove_replica(topic)
    return {"s_per_gb": seconds_per_gb}


def _add_replica(topic: StoredTopic) -> float:
    """Return the seconds for a gigabyte, without the fixed delay before the first byte."""
    size = topic.stored_bytes(LEADER)
    topic.reassign([LEADER, FOLLOWER])
    until(lambda: topic.stored_bytes(FOLLOWER), "the copy has begun", timeout=TIMEOUT)
    began = time.monotonic()
    until(lambda: topic.stored_bytes(FOLLOWER) == size, "the copy is complete")
    return (time.monotonic() - began) / size * 1e9


def _remove_replica(topic: StoredTopic) -> None:
    topic.reassign([LEADER])
    until(lambda: not topic.stored_bytes(FOLLOWER), "the copy is deleted", timeout=TIMEOUT)


def _compaction(
    target: Target, spec: ProduceLoad, as_written: Callable[[Iterable[bytes]], Iterator[bytes]]
) -> Figures:
    """Every key is written twice, so compaction is complete when half of the bytes are left."""
    topic = StoredTopic(target, f"table-{uuid.uuid4().hex}", _COMPACTED_PARTITIONS)
    keys = int(_COMPACTED_KEYS * spec.seconds)
    old = list(keyed_batches(keys, 1, spec.record_bytes, _COMPACTED_AGE_MS))
    topic.create()
    topic.fill(as_written([*old, *old, *keyed_batches(1, 1, spec.record_bytes)]))
    size, policy = topic.stored_bytes(LEADER), {"cleanup.policy": "compact"}
    cpu_seconds = _leader_cpu_meter(target)
    administer(target, lambda c: c.admin.alter_config("topic", topic.name, policy))
    until(
        lambda: round(topic.stored_bytes(LEADER) / size, 2) == 1 / 2,
        "the topic is compacted",
        timeout=TIMEOUT,
    )
    return {"cpu_us_per_record": cpu_seconds() / (2 * keys * topic.partitions) * 1e6}


@contextlib.contextmanager
def _live_writes(topic: StoredTopic, spec: ProduceLoad) -> Iterator[Latencies]:
    """Write one record at a time during the block. A failed write is raised at its end."""
    waits, has_ended = Latencies(), threading.Event()
    batches = list(keyed_batches(1, 1, spec.record_bytes))

    def write() -> None:
        while not has_ended.wait(_LIVE_PAUSE):
            began = time.monotonic()
            topic.append(link, batches)
            waits.add(time.monotonic() - began)

    with topic.connect() as link, ThreadPoolExecutor(1) as thread:
        topic.append(link, batches)
        writing = thread.submit(write)
        try:
            yield waits
        finally:
            has_ended.set()
        writing.result()


def _p99_ms(waits: Latencies) -> float:
    return waits.histogram.at(99) / 1000


def _leader_cpu_meter(target: Target) -> Callable[[], float]:
    """Return a function that gives the leader's processor time since now, in seconds.

    The JVM's compilers are left out, because they fall idle in a broker that runs for long.
    """
    threads = ThreadMeter([target.pids()[LEADER]])
    return lambda: threads.lap()[1]
