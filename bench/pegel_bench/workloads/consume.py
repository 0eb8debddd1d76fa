"""Reading existing records as fast as possible."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import ExitStack
from dataclasses import replace

from pegel.errors import PegelError
from pegel_bench.load.spec import FETCH_BYTES, ConsumeLoad, LoadResult, ProduceLoad, WriteLoad
from pegel_bench.results.advice import with_advice
from pegel_bench.run.bench import Bench
from pegel_bench.systems.targets import Target

# All at once: the first record of each partition is due immediately.
_FIRST_RECORDS_RATE = 1_000_000.0


def consume(
    bench: Bench,
    spec: ProduceLoad,
    drivers: Sequence[str],
    megabytes: float,
    fetch_bytes: int = FETCH_BYTES,
) -> None:
    """Fill a topic on every target once, then read it with each driver. Raises PegelError."""
    with ExitStack() as stack:
        topics: dict[str, str] = {}
        for target in bench.targets:
            if bench.interrupt.asked:
                return
            topics[target.name] = stack.enter_context(bench.topic(target, spec.partitions))
            fill(bench, target, spec, topics[target.name], megabytes)
        for number, target, driver in bench.turns(drivers):
            case: dict[str, object] = {"client": driver, "partitions": spec.partitions}
            one = replace(
                ConsumeLoad.like(spec),
                bootstrap=target.bootstrap,
                driver=driver,
                topic=topics[target.name],
                fetch_bytes=fetch_bytes,
                client_settings=spec.client_settings,
            )
            bench.add(bench.measure(target, one, case, "consume", number))


def fill(bench: Bench, target: Target, spec: WriteLoad, topic: str, megabytes: float) -> None:
    """Write this many megabytes of records with acks=all, and verify that they are in the log.

    Raises:
        PegelError: some are missing, so consumers could not be checked for completeness.
    """
    one = replace(
        ProduceLoad.like(spec),
        bootstrap=target.bootstrap,
        topic=topic,
        acks=-1,
        warm_up=0.0,
        seconds=max(120.0, megabytes),
        max_bytes=int(megabytes * 1e6),
        rate=0.0,
    )
    doing = f"filling the topic with {megabytes:g} MB"
    check_filled(target, bench.load(target, one, doing, measured=False))


def write_to_each(bench: Bench, target: Target, spec: WriteLoad, timeout: float) -> float:
    """Write one record to each partition, which creates its files; returns the seconds it took.

    Raises:
        PegelError: some records are missing.
    """
    first = replace(
        ProduceLoad.like(spec),
        connections=1,
        acks=-1,
        warm_up=0.0,
        rate=_FIRST_RECORDS_RATE,
        seconds=spec.partitions / _FIRST_RECORDS_RATE,
        drain=timeout,
    )
    result = bench.load(target, first, "a record to each partition", measured=False)
    check_filled(target, result)
    return result.seconds


def check_filled(target: Target, result: LoadResult) -> None:
    """Raises PegelError."""
    if result.failed:
        raise PegelError(f"{target.name}: filling the topic failed: {with_advice(result.errors)}")
    if result.lost or result.doubled:
        raise PegelError(
            f"{target.name}: filling the topic: {result.lost:,} acknowledged records lost, "
            f"{result.doubled:,} doubled"
        )
