"""Plants mutmut's mutants one by one, and lists those that the first tier of tests does not catch.

Needs root on Linux, for a sandbox. A run continues where the last one with the same folder of
results has stopped, and tries that run's survivors again only with --again.
"""

from __future__ import annotations

import argparse
import json
import os
import random
import subprocess
import sys
from collections import Counter
from pathlib import Path

import pytest

from dev.mutants.changes import changed_lines
from dev.mutants.judge import Judge, Verdict
from dev.mutants.mutant import Mutant, mutants_of
from dev.mutants.reach import FIRST_TIER
from dev.mutants.sources import MODULES, RESULTS, imported


class Search:
    """A pytest plugin that judges mutants, instead of running the tests once."""

    def __init__(self, mutants: list[Mutant], budget: float | None, again: bool) -> None:
        self._mutants = mutants
        self._budget = budget
        self._record = RESULTS / f"verdicts-{'full' if budget is None else 'budget'}.jsonl"
        self._record.touch()
        self._verdicts = {
            name: Verdict(outcome, test)
            for name, outcome, test in map(json.loads, self._record.read_text().splitlines())
            if test or not again
        }

    def pytest_runtestloop(self, session: pytest.Session) -> bool:
        if session.testsfailed:
            raise session.Interrupted("some tests cannot be collected")
        for path in sorted({mutant.path for mutant in self._mutants}):
            imported(path)
        judge = Judge(session.items, self._budget)
        outcomes: Counter[str] = Counter()
        for mutant in self._mutants:
            if (verdict := self._verdicts.get(mutant.name)) is None:
                verdict = judge.verdict(mutant)
                with self._record.open("a") as record:
                    record.write(json.dumps([mutant.name, *verdict]) + "\n")
            outcomes[verdict.outcome] += 1
            if verdict.outcome != "caught":
                print(f"{mutant.path}:{mutant.line}:", *verdict)
                print(mutant.change(), flush=True)
        print(", ".join(f"{outcome}: {count}" for outcome, count in outcomes.most_common()))
        return True


def main() -> int:
    parser = argparse.ArgumentParser(prog="make tool NAME=mutants", description=__doc__)
    parser.add_argument("--only", default="", help="a part of the paths of the modules")
    parser.add_argument(
        "--since",
        metavar="COMMIT",
        help="mutate the lines that have changed since this commit in the log, replication, Raft, "
        "the producer and security (default: the modules in dev/mutants/modules.txt)",
    )
    parser.add_argument("--draw", type=int, default=200, help="how many mutants (default: 200)")
    parser.add_argument("--seed", type=int, default=0)
    parser.add_argument("--budget", type=float, help="seconds of tests for each (default: all)")
    parser.add_argument("--again", action="store_true", help="try the survivors again")
    parser.add_argument("--results", default=".mutants", help="a folder (default: .mutants)")
    options = parser.parse_args()
    try:
        lines = changed_lines(options.since) if options.since else None
    except subprocess.CalledProcessError:
        parser.error(f"--since needs a commit of this repository, not {options.since!r}")
    modules = MODULES if lines is None else list(lines)
    paths = [path for path in modules if options.only in path]
    if not paths:
        parser.error(f"none of the {len(modules)} modules has {options.only!r} in its path")
    if not RESULTS.is_mount():
        if sys.platform != "linux" or os.getuid() != 0:
            parser.error("the sandbox needs root on Linux")
        sandbox = str(Path(__file__).with_name("sandbox.sh"))
        # The saved coverage is for one set of modules, so each --since gets its own folder.
        results = Path(options.results, f"since-{options.since}" if options.since else "")
        os.execvp("sh", ["sh", sandbox, results, sys.executable, *sys.orig_argv[1:]])

    subprocess.run([sys.executable, "-m", "dev.mutants.reach", *modules], check=True)
    mutants = [
        mutant
        for path in paths
        for mutant in mutants_of(path)
        if lines is None or mutant.line in lines[path]
    ]
    drawn = random.Random(options.seed).sample(mutants, min(options.draw, len(mutants)))
    print(f"{len(drawn)} of {len(mutants)} mutants")
    return pytest.main(FIRST_TIER, plugins=[Search(sorted(drawn), options.budget, options.again)])


if __name__ == "__main__":
    sys.exit(main())
