"""Runs the third tier, or some of its parts, and ends with a table of the results.

A part is skipped if this machine lacks what the part needs; with PEGEL_TEST_NO_SKIPS=1, it fails.
Exits with 1 if a part has failed, or if none has run.
"""

from __future__ import annotations

import argparse
import os
import sys
from collections.abc import Mapping, Sequence
from pathlib import Path

from dev.nightly.parts import GROUPS
from dev.nightly.runner import Part, Verdict, lacking, run, table
from dev.support import skip_guard
from dev.support.command import INTERRUPTED


def main(
    arguments: Sequence[str] | None = None, groups: Mapping[str, Sequence[Part]] = GROUPS
) -> int:
    parser = argparse.ArgumentParser(prog="make test-nightly", description=__doc__)
    parser.add_argument("names", nargs="*", metavar="NAME", help="parts or groups (default: all)")
    parser.add_argument(
        "--without", action="append", default=[], metavar="NAME", help="leave a part or group out"
    )
    parser.add_argument("--list", action="store_true", help="only show the parts")
    parser.add_argument(
        "--logs", type=Path, default=Path(".nightly"), help="a folder (default: .nightly)"
    )
    options = parser.parse_intermixed_args(arguments)
    everything = [(group, part) for group, parts in groups.items() for part in parts]
    known = {*groups, *(part.name for _, part in everything)}
    if unknown := [name for name in (*options.names, *options.without) if name not in known]:
        parser.error(f"there is no part or group {unknown[0]!r}; ARGS=--list shows them")
    wanted, unwanted = set(options.names or groups), set(options.without)
    chosen = [
        (group, part)
        for group, part in everything
        if {group, part.name} & wanted and not {group, part.name} & unwanted
    ]
    if not chosen:
        parser.error("--without leaves no part to run")
    if options.list:
        for group, part in chosen:
            missing = f"; lacks {', '.join(lacking(part))}" if lacking(part) else ""
            print(f"{group:15} {part.name:17} at most {part.minutes:g} minutes{missing}")
        return 0

    may_skip = not os.environ.get(skip_guard.VARIABLE)
    results = run([part for _, part in chosen], options.logs, may_skip=may_skip)
    print(table(results))
    verdicts = {result.verdict for result in results}
    if verdicts == {Verdict.SKIPPED}:
        print("Error: no part could run on this machine", file=sys.stderr)
        return 1
    if Verdict.FAILED in verdicts:
        return 1
    return INTERRUPTED if Verdict.INTERRUPTED in verdicts else 0


if __name__ == "__main__":
    sys.exit(main())
