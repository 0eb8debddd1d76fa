"""Measure how long each request holds a node's event loop, in processor time."""

from __future__ import annotations

import argparse
import asyncio
import sys
import textwrap
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory

from dev.measure.turns.cases import FIRST, PARTS, Cases
from dev.measure.turns.node import ProbedNode
from dev.measure.turns.site import CaseError, Site
from dev.support.node import RawClient

LIMIT_MS = 200  # what docs/reference/limits.md promises


async def _run(node: ProbedNode, chosen: list[Cases], scale: float) -> int:
    """Print a line for each case, and return how many took too long or failed."""
    problems = 0

    @contextmanager
    def measuring(name: str, case: str) -> Iterator[None]:
        nonlocal problems
        node.longest_turn()
        yield
        turn = node.longest_turn()
        print(f"{turn.ms:5.0f} ms  {name}{case and ': '}{case}", flush=True)
        if turn.ms > LIMIT_MS:
            problems += 1
            causes = [f"garbage collector {turn.collector_ms:.0f} ms", *turn.functions[-12:]]
            print(textwrap.indent(textwrap.fill(", ".join(causes), 68), " " * 12))

    with closing(RawClient(*await asyncio.open_connection(*node.client))) as client:
        site = Site(client, node.http, scale, measuring)
        for cases in chosen:
            try:
                await cases(site)
            except CaseError as error:
                problems += 1
                print(textwrap.fill(f"FAILED: {error}", 80))
    return problems


def main() -> int:
    parser = argparse.ArgumentParser(prog="make tool NAME=turns", description=__doc__)
    parser.add_argument(
        "--scale", type=float, default=10, help="times the usual size (default and maximum: 10)"
    )
    parser.add_argument(
        "--only",
        nargs="+",
        choices=PARTS,
        default=PARTS,
        metavar="PART",
        help=f"{', '.join(PARTS)}; the last two need groups",
    )
    options = parser.parse_args()
    chosen = [cases for name, part in PARTS.items() if name in options.only for cases in part]
    with (
        TemporaryDirectory(prefix="pegel-turns-") as folder,
        closing(ProbedNode(Path(folder))) as node,
    ):
        problems = asyncio.run(_run(node, FIRST + chosen, options.scale))
    print(f"Cases that failed or held the loop for more than {LIMIT_MS} ms: {problems}")
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
