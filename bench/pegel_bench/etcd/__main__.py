"""Compare locks and shared values of etcd and Pegel: ``make compare-etcd``.

Three nodes of each run on this machine, with their default settings: both write every change to
the disks of a majority, with a sync, before they confirm it. One program measures them in turns. It
uses etcd's JSON interface, which both serve, and beside it Pegel's own client. Each ratio is
calculated within a round; the table shows the medians of all rounds, and the range of the ratios.
"""

from __future__ import annotations

import argparse
import asyncio
import random
import sys
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass
from statistics import median

from pegel.errors import PegelError
from pegel.runtime.version import current_version
from pegel.testing import ClusterError
from pegel_bench.etcd import elections, measures
from pegel_bench.etcd.cluster import EtcdCluster, find_program, version
from pegel_bench.etcd.sides import PegelCluster, Side

_WRITERS = (1, 16, 64)


@dataclass(frozen=True, slots=True)
class Measure:
    """``scale``: from the measured figure to that in the table."""

    name: str
    take: Callable[[Side, int], Awaitable[float]]
    scale: float = 1.0
    digits: int = 0


def all_measures(ttl: int, seconds: float, times: int, rng: random.Random) -> list[Measure]:
    """What is measured in each round, in this order; a killed leader comes last."""
    return [
        Measure(
            "a lock goes to the next of 10 programs that wait, ms",
            lambda side, number: measures.hand_over(side, f"passed-on-{number}"), 1000, 1,
        ),
        *(
            Measure(
                f"writes a second, {writers} writer{'s' * (writers > 1)}",
                lambda side, _, writers=writers: measures.writes(side, writers, seconds),  # type: ignore[misc]
            )
            for writers in _WRITERS
        ),
        Measure(
            "a value that was written reaches another program, ms",
            lambda side, _: measures.notice(side, times), 1000, 1,
        ),
        Measure(
            f"a lock has a new owner after the last one was killed (TTL {ttl} s), s",
            lambda side, number: measures.unowned(side, f"left-{number}", ttl, rng), 1, 1,
        ),
        Measure(
            "no writes after the leader was killed, s", lambda side, _: measures.outage(side), 1, 2
        ),
    ]  # fmt: skip


Results = dict[str, list[list[float]]]


async def run_rounds(sides: Sequence[Side], chosen: Sequence[Measure], rounds: int) -> Results:
    """The figure of each side, by measure and round."""
    results: Results = {measure.name: [] for measure in chosen}
    await measures.until_ready(sides)
    for number in range(rounds):
        for measure in chosen:
            # Each side is the first one in turn.
            order = [*sides[number % len(sides) :], *sides[: number % len(sides)]]
            taken = {side.name: await measure.take(side, number) for side in order}
            results[measure.name].append([taken[side.name] for side in sides])
            cells = "  ".join(f"{name} {_shown(measure, v)}" for name, v in taken.items())
            print(f"round {number + 1}, {measure.name}: {cells}", file=sys.stderr, flush=True)
    return results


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
    parser.add_argument("--seconds", type=float, default=5.0, help="for each number of writers")
    parser.add_argument("--ttl", type=int, default=5, help="of the lock whose owner is killed")
    parser.add_argument(
        "--quick", action="store_true", help="one round of a minute, to see that it works"
    )
    parser.add_argument(
        "--elections", action="store_true",
        help="instead, measure whether changes delay elections of partition leaders; needs no etcd",
    )  # fmt: skip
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
        cluster = PegelCluster(brokers=3)
        with EtcdCluster(program) as etcd, cluster:
            sides = (
                Side("etcd", etcd),
                Side("Pegel over HTTP", cluster),
                Side("Pegel's client", cluster, cluster.bootstrap),
            )
            times = 10 if given.quick else 100
            chosen = all_measures(given.ttl, given.seconds, times, random.Random(0))
            results = asyncio.run(run_rounds(sides, chosen, given.rounds))
    except (ClusterError, PegelError) as error:
        print(error, file=sys.stderr)
        return 1
    print(table(sides, chosen, results))
    return 0


if __name__ == "__main__":
    sys.exit(main())
