"""Produces with librdkafka (the package confluent-kafka), if it is installed."""

from __future__ import annotations

import contextlib
import random
import time
from collections import Counter
from collections.abc import Mapping
from typing import Any

from pegel.errors import PegelError
from pegel_bench.load.access import of_librdkafka
from pegel_bench.load.blocking_client import BlockingClient
from pegel_bench.load.budget import Allowance
from pegel_bench.load.control import PROGRESS_EVERY, Control
from pegel_bench.load.ledger import Ledger
from pegel_bench.load.replication import await_replicas
from pegel_bench.load.spec import LoadResult, ProduceLoad
from pegel_bench.load.values import Values
from pegel_bench.load.verification import check
from pegel_bench.shared.processes import total_cpu_seconds

_CHUNK = 2_000
_CLOSE_WAIT = 30.0


def new_producer(spec: ProduceLoad, result: LoadResult, settings: Mapping[str, object]) -> Any:
    """Return a producer for the load, which notes a quota in ``result``.

    The user's settings override ``settings``. Raises PegelError: confluent-kafka is missing.
    """
    try:
        from confluent_kafka import Producer
    except ImportError:
        raise PegelError("librdkafka is missing: pip install confluent-kafka") from None

    def on_throttled(event: Any) -> None:
        result.is_throttled |= event.throttle_time > 0

    return Producer(
        {
            "bootstrap.servers": spec.bootstrap,
            **of_librdkafka(),
            "acks": spec.acks,
            "compression.type": spec.compression,
            "batch.size": spec.batch_bytes or 1_000_000,
            "queue.buffering.max.messages": 1_000_000,
            "throttle_cb": on_throttled,
            "message.timeout.ms": int(spec.drain * 1000),
            **settings,
            **spec.client_settings,
        }
    )


def run(spec: ProduceLoad, control: Control) -> LoadResult:
    """Send as fast as its queue accepts records; only failures are reported, which is fastest.

    Raises:
        PegelError: confluent-kafka is not installed, or the brokers are gone.
    """
    result = LoadResult()
    # Partition → expected number of records, including the warm-up.
    written: Counter[int] = Counter()
    failed = 0

    def on_failed(error: object, message: Any) -> None:
        nonlocal failed
        failed += 1
        written[message.partition()] -= 1
        name = str(error)
        result.errors[name] = result.errors.get(name, 0) + 1

    producer = new_producer(spec, result, {"linger.ms": 5, "delivery.report.only.error": True})
    # A small budget must have room for several chunks.
    chunk = min(_CHUNK, spec.allowed_records // 4) or _CHUNK
    calls = Values(spec).endless_batches(random.Random(spec.seed), chunk)
    allowance = Allowance(spec)
    own = spec.own_partitions
    control.wait_for_go()
    cpu = time.process_time()
    now = time.perf_counter()
    warm_end, end = now + (0 if spec.records else spec.warm_up), float("inf")
    started = 0.0
    number = warm = queued = 0
    broker_cpu = 0.0

    def tick() -> None:
        if control.due(time.perf_counter()):
            sent = queued - warm if started else 0
            # The queue holds up to a million records, which are not written yet.
            written_now = max(0, sent - len(producer) - failed)
            control.progress(
                "measure" if started else "warm-up",
                sent=sent if spec.acks else written_now,
                acknowledged=written_now if spec.acks else 0,
                bytes=result.bytes * written_now // max(1, sent),
                failed=failed,
            )

    while now < end and not control.stopped:
        if not started and (now >= warm_end or allowance.is_spent):
            allowance.end_warm_up()
            producer.flush(_CLOSE_WAIT)
            with contextlib.closing(BlockingClient(spec.bootstrap)) as client:
                # Work that is left over from the warm-up must not be measured.
                await_replicas(client, spec.topic, written, spec.drain)
            broker_cpu = total_cpu_seconds(spec.pids)
            started = result.began_at = time.perf_counter()
            end, warm = end if spec.records else started + spec.seconds, queued
        if not allowance.take(chunk):
            if started:
                break
            continue
        values = next(calls)[: spec.records - queued if spec.records else None]
        messages = [{"value": v} for v in values]
        partition = own[number % len(own)]
        taken = producer.produce_batch(
            spec.topic, messages, partition=partition, on_delivery=on_failed
        )
        allowance.give_back(chunk - taken)
        written[partition] += taken
        number += 1
        queued += taken
        if started:
            result.bytes += sum(map(len, values[:taken]))
        producer.poll(0.005 if taken < len(values) else 0)
        now = time.perf_counter()
        tick()
        if 0 < spec.max_bytes <= result.bytes or 0 < spec.records <= queued:
            break
    result.notes += allowance.notes
    deadline = time.perf_counter() + _CLOSE_WAIT
    while (left := producer.flush(PROGRESS_EVERY)) and time.perf_counter() < deadline:
        tick()
    if left:
        result.notes.append(f"{left} records were still not delivered after {_CLOSE_WAIT:g} s")
        producer.purge()  # so that ``on_failed`` reports which
        producer.flush(_CLOSE_WAIT)
    result.seconds = time.perf_counter() - started if started else 0.0
    result.cpu_seconds = time.process_time() - cpu
    result.interrupted = control.stopped
    result.sent = queued - warm if started else 0
    result.failed = failed
    result.acknowledged = result.sent - result.failed if spec.acks else 0
    result.bytes = result.bytes * result.written // max(1, result.sent)
    _look(spec, control, written, result, broker_cpu)
    return result


def _look(
    spec: ProduceLoad,
    control: Control,
    written: Counter[int],
    result: LoadResult,
    broker_cpu: float,
) -> None:
    """Wait for the replicas, then read the log back. Raises OSError, PegelError."""
    ledger = Ledger()
    for partition, records in written.items():
        # It does not report offsets, but no other load uses the topic.
        ledger.add(partition, 0, records)
    client = BlockingClient(spec.bootstrap)
    try:
        if spec.acks >= 0:
            seconds, result.unreplicated = await_replicas(
                client, spec.topic, ledger.ends(), spec.drain
            )
            if spec.acks:
                result.replication_seconds = seconds
            else:
                result.seconds += seconds
        result.broker_cpu_seconds = total_cpu_seconds(spec.pids) - broker_cpu
        check(client, spec, control, ledger, result)
    finally:
        client.close()
