"""Workers of a share group as a load. The add-on for queues provides them."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping, Sequence
from typing import NamedTuple, Protocol

import pegel
from pegel.runtime import addons
from pegel.testing.delivery import Place


class GroupPosition(NamedTuple):
    """The end, the group's start offset and the leader epoch of each partition, ``at`` a time.

    Everything before the group's start offset is done.
    """

    at: float
    ends: Mapping[Place, int]
    starts: Mapping[Place, int]
    epochs: Mapping[Place, int]

    @property
    def left(self) -> str:
        """What is not done; "" if nothing is left."""
        for place, end in self.ends.items():
            done = self.starts.get(place, 0)
            if done < end:
                return f"jobs of {place[0]}-{place[1]} are done up to {done} of {end}"
        return ""


class Workers(Protocol):
    """The workers of one group on one topic. ``accepted`` counts the jobs confirmed as done."""

    accepted: int

    async def prepare(self, timeout: float) -> None:
        """Choose the settings of the group. Raises PegelError."""

    async def work(self) -> None:
        """Run all workers until this is cancelled."""

    async def standing(self) -> GroupPosition:
        """Ask how far the group has got. Raises PegelError."""

    def judge(
        self, standing: GroupPosition, logs: Mapping[Place, Sequence[tuple[int, bytes]]]
    ) -> list[str]:
        """Return the broken promises so far; ``logs`` has the offsets and values of all jobs."""


def new_workers(
    client: pegel.AsyncClient, topic: str, partitions: int, group: str, seed: str
) -> Workers:
    load = addons.named("queues").workers
    assert load is not None
    workers: Workers = load()(client, topic, partitions, group, seed)
    return workers


async def stop(working: asyncio.Task[None]) -> None:
    """End ``Workers.work``. Raises the unexpected error of a worker, whose jobs others may do."""
    working.cancel()
    await asyncio.wait([working])
    if not working.cancelled():
        working.result()
