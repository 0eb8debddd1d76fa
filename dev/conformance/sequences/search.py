"""Runs many seeds, each a sequence of requests, to find those with different responses from
Pegel and Kafka."""

from __future__ import annotations

import asyncio
import time
from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field

from dev.conformance.sequences.draw import draw, lots
from dev.conformance.sequences.pair import Compared, Kind, Pair
from dev.conformance.sequences.shrink import shows, shrunk

# Running at the same time: while one waits for its last responses, the next one starts.
LOTS = 2
# Differences of one kind usually have one cause: only so many are examined.
_OF_A_KIND = 1


@dataclass
class Found:
    """``differences`` are shrunk, one of each kind; ``passing`` did not occur again.

    ``unshrunk`` are those of new kinds: shrinking them takes a while.
    """

    sequences: int = 0
    requests: int = 0
    seconds: float = 0.0
    unshrunk: list[Compared] = field(default_factory=list)
    differences: list[Compared] = field(default_factory=list)
    kinds: Counter[Kind] = field(default_factory=Counter)
    passing: list[Compared] = field(default_factory=list)


async def search(
    pair: Pair, seeds: Sequence[int], stories: list[str], found: Found, told: Callable[[], None]
) -> None:
    """Adds to ``found``, and reports after each group."""
    started = time.monotonic()
    free = asyncio.Semaphore(LOTS)

    def places(lot: Sequence[int]) -> int:
        """The whole cluster if the brokers crash, because others would notice."""
        return LOTS if draw(lot[0], stories).kills else 1

    async def one(lot: Sequence[int]) -> None:
        conversations = [draw(seed, stories) for seed in lot]
        new = await _new(pair, await pair.compare(conversations), found)
        found.sequences += len(lot)
        found.requests += sum(len(conversation.steps) for conversation in conversations)
        found.seconds = time.monotonic() - started
        found.unshrunk += new
        told()
        held = places(lot)
        if held == 1:  # shrinking what waits for timeouts takes minutes: others continue meanwhile
            free.release()
        if new:
            found.differences += await shrunk(pair, new)
            told()
        for _ in range(held if held > 1 else 0):
            free.release()

    async with asyncio.TaskGroup() as group:
        for lot in lots(seeds):
            for _ in range(places(lot)):
                await free.acquire()
            group.create_task(one(lot))


async def _new(pair: Pair, compared: Iterable[Compared], found: Found) -> list[Compared]:
    """The differences that occur again when repeated, one of each new kind."""
    unlike = [each for each in compared if each.found]
    if not unlike:
        return []
    again = await pair.compare([each.conversation for each in unlike])
    new: list[Compared] = []
    for first, second in zip(unlike, again, strict=True):
        if not second.found or not shows(first, second.kind):
            found.passing.append(first)
            continue
        found.kinds[second.kind] += 1
        if found.kinds[second.kind] <= _OF_A_KIND:
            new.append(second)
    return new
