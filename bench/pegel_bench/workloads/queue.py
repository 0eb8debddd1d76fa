"""Jobs per second of many workers in one share group, all on the same partition."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack
from dataclasses import replace

import pegel
from pegel.admin.types import ConfigResourceType
from pegel.errors import PegelError
from pegel_bench.load.spec import ProduceLoad, QueueLoad
from pegel_bench.run.bench import Bench
from pegel_bench.systems.targets import Target, administer
from pegel_bench.workloads.consume import fill

# The highest value that Apache Kafka accepts; by default, a group has 200 members at most.
SETTINGS: Mapping[str, str] = {"group.share.max.size": "1000"}
_FIRST = {"share.auto.offset.reset": "earliest"}


def queue(bench: Bench, spec: ProduceLoad, workers: Sequence[int], jobs: int) -> None:
    """A row for each number of workers; each time, a new group gets the same jobs.

    Raises:
        PegelError.
    """
    spec = replace(spec, partitions=1, batch_records=1)
    with ExitStack() as stack:
        topics: dict[str, str] = {}
        for target in bench.targets:
            one = replace(spec, bootstrap=target.bootstrap)
            bench.warm(target, one)
            if bench.interrupt.asked:
                return
            topic = topics[target.name] = stack.enter_context(bench.topic(target, 1))
            fill(bench, target, one, topic, jobs * spec.record_bytes / 1e6)
            if bench.first_warm_up:
                with _group(target, f"{topic}-warm-up") as group:
                    first = replace(
                        QueueLoad.like(one), topic=topic, group=group, members=max(workers)
                    )
                    bench.load(target, first, "warm-up of the share group", measured=False)
        for turn, (number, target, count) in enumerate(bench.turns(workers)):
            topic = topics[target.name]
            with _group(target, f"{topic}-{turn}") as group:
                load = replace(
                    QueueLoad.like(spec),
                    bootstrap=target.bootstrap,
                    topic=topic,
                    group=group,
                    members=count,
                )
                case: dict[str, object] = {"workers": f"{count:,}"}
                bench.add(bench.measure(target, load, case, "queue", number))


@contextlib.contextmanager
def _group(target: Target, name: str) -> Iterator[str]:
    """A share group that begins with the oldest job. Raises PegelError."""

    async def begin(client: pegel.AsyncClient) -> None:
        await client.admin.alter_config(ConfigResourceType.GROUP, name, _FIRST)

    async def end(client: pegel.AsyncClient) -> None:
        await client.admin.alter_config(ConfigResourceType.GROUP, name, dict.fromkeys(_FIRST))
        await client.admin.delete_group(name)

    administer(target, begin)
    try:
        yield name
    finally:
        with contextlib.suppress(PegelError):  # after an interrupt, it may still have members
            administer(target, end)
