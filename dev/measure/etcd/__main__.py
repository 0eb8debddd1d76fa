"""Compare locks and shared values of etcd and Pegel: ``make compare-etcd``.

Three nodes of each run on this machine, with their default settings: both write every change to
the disks of a majority, with a sync, before they confirm it. One program measures them in turns. It
uses etcd's JSON interface, which both serve, and beside it Pegel's own client. Where an operation
takes milliseconds, the turn changes after each one. Each ratio is calculated within a round; the
table shows the medians of all rounds, and the range of the ratios.
"""

from __future__ import annotations

import argparse
import asyncio
import random
import sys
from collections.abc import Awaitable, Callable, Sequence
from contextlib import AsyncExitStack, aclosing
from dataclasses import dataclass
from functools import partial
from statistics import median

from dev.measure.etcd import elections, measures
from dev.measure.etcd.cluster import EtcdCluster, find_program, version
from dev.measure.etcd.measures import Figures
from dev.measure.etcd.sides import PegelCluster, Side
from pegel.errors import PegelError
from pegel.runtime.version import current_version
from pegel.testing import ClusterError

_WRITERS = (16, 64)
# The share of additional turns that come first and do not count: each program has to connect.
_WARM_UP = 0.2


@dataclass(frozen=True, slots=True)
class Measure:
    """A round takes the median of ``turns`` figures. ``scale``: from that to the table's."""

    name: str
    figures: Callable[[Side], Figures]
    scale: float = 1.0
    digits: int = 0
    turns: int = 1


def once(take: Callable[[Side], Awaitable[float]]) -> Callable[[Side], Figures]:
    """For what takes seconds."""

    async def figures(side: Side) -> Figures:
        yield await take(side)

    return figures


def all_measures(ttl: int, seconds: float, turns: int, rng: random.Random) -> list[Measure]:
    """What is measured in each round, in this order; a killed leader comes last."""
    short: dict[str, Callable[..., Figures]] = {
        "a lock goes to the next of 10 programs that wait": partial(measures.hand_overs, lock="a"),
        "a value that was written reaches another program": measures.notices,
        "a write is confirmed": measures.single_writes,
    }
    paces = {"after a pause": (True, turns), "one after the other": (False, max(3, turns // 5))}
    return [
        *(
            Measure(f"{name}, {pace}, ms", partial(figures, pause=pause), 1000, 1, count)
            for name, figures in short.items()
            for pace, (pause, count) in paces.items()
        ),
        *(
            Measure(
                f"writes a second, {writers} writers",
                once(partial(measures.writes, writers=writers, seconds=seconds)),
            )
            for writers in _WRITERS
        ),
        Measure(
            f"a lock has a new owner after the last one was killed (TTL {ttl} s), s",
            once(partial(measures.unowned, lock="b", ttl=ttl, rng=rng)),
            1,
            1,
        ),
        Measure("no writes after the leader was killed, s", once(measures.outage), 1, 2),
    ]


Results = dict[str, list[list[float]]]


async def run_rounds(sides: Sequence[Side], chosen: Sequence[Measure], rounds: int) -> Results:
    """The figure of each side, by measure and round."""
    results: Results = {measure.name: [] for measure in chosen}
    await measures.until_ready(sides)
    for number in range(rounds):
        for measure in chosen:
            taken = await in_turns(sides, measure, number)
            results[measure.name].append([taken[side.name] for side in sides])
            cells = "  ".join(f"{name} {_shown(measure, v)}" for name, v in taken.items())
            print(f"round {number + 1}, {measure.name}: {cells}", file=sys.stderr, flush=True)
    return results


async def in_turns(sides: Sequence[Side], measure: Measure, first: int) -> dict[str, float]:
    """The median figure of each side, by its name. Each side is the first one in turn."""
    warm_up = round(_WARM_UP * measure.turns)
    taken: list[list[float]] = [[] for _ in sides]
    async with AsyncExitStack() as stack:
        figures = [await stack.enter_async_context(aclosing(measure.figures(s))) for s in sides]
        for turn in range(first, first + warm_up + measure.turns):
            for place in range(len(sides)):
                number = (turn + place) % len(sides)
                taken[number].append(await anext(figures[number]))
    return {side.name: median(each[warm_up:]) for side, each in zip(sides, taken, strict=True)}


def table(sides: Sequence[Side], chosen: Sequence[Measure], results: Results) -> str:
    """Markdown. The first side is what the others are compared with."""
    first, *others = (side.name for side in sides)
    heads = ["", first, *(head for name in others for head in (name, f"{name} / {first}"))]
    lines = [f"| {' | '.join(heads)} |".replace("|  |", "| |"), "|" + "---|" * len(heads)]
    for measure in chosen:
        taken = results[measure.name]
        cells = [measure.name, _shown(measure, median(each[0] for each in taken))]
        for i in range(1, len(sides)):
            ratios = [each[i] / each[0] for each in taken]
            cells.append(_shown(measure, median(each[i] for each in taken)))
            spread = f" ({min(ratios):.2f} to {max(ratios):.2f})" if len(ratios) > 1 else ""
            cells.append(f"{median(ratios):.2f}{spread}")
        lines.append(f"| {' | '.join(cells)} |")
    return "\n".join(lines)


def _shown(measure: Measure, figure: float) -> str:
    return f"{figure * measure.scale:,.{measure.digits}f}"


def _options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="make compare-etcd", description=__doc__)
    parser.add_argument("--etcd", metavar="PROGRAM", help="[default: the one on the PATH]")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--seconds", type=float, default=2.0, help="for each number of writers")
    parser.add_argument("--ttl", type=int, default=5, help="of the lock whose owner is killed")
    parser.add_argument(
        "--quick", action="store_true", help="one round of a minute, to see that it works"
    )
    parser.add_argument(
        "--elections",
        action="store_true",
        help="instead, measure whether heavy use delays elections of partition leaders (no etcd)",
    )
    given = parser.parse_args()
    if given.rounds < 1 or given.ttl < 2 or given.seconds <= 0:
        parser.error("--rounds and --seconds are positive, and etcd's shortest --ttl is 2")
    if given.quick:
        given.rounds, given.seconds, given.ttl = 1, 0.5, 2
    return given


def main() -> int:
    """Exit code 1: a node cannot be started, or does not respond."""
    given = _options()
    try:
        if given.elections:
            with PegelCluster(brokers=3) as alone:
                print(asyncio.run(elections.compare(alone, given.rounds)))
            return 0
        program = find_program(given.etcd)
        print(f"etcd {version(program)}, Pegel {current_version()}, three nodes each", flush=True)
        # One for each side, so that each has its own limit of the rate.
        over_http, cluster = PegelCluster(brokers=3), PegelCluster(brokers=3)
        with EtcdCluster(program) as etcd, over_http, cluster:
            sides = (
                Side("etcd", etcd),
                Side("Pegel over HTTP", over_http),
                Side("Pegel's client", cluster, cluster.bootstrap),
            )
            turns = 9 if given.quick else 90  # multiples of the pairs of nodes
            chosen = all_measures(given.ttl, given.seconds, turns, random.Random(0))
            results = asyncio.run(run_rounds(sides, chosen, given.rounds))
    except (ClusterError, PegelError) as error:
        print(error, file=sys.stderr)
        return 1
    print(table(sides, chosen, results))
    return 0


if __name__ == "__main__":
    sys.exit(main())
