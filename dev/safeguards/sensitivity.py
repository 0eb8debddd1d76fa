"""Check that tests notice when a safeguard is missing.

``python -m dev.safeguards.sensitivity`` removes one safeguard at a time. It runs seeds of
the simulated cluster until one fails, and the test that should fail; if neither does, it runs all
tests of the safeguard's package. It writes the table in ``docs/contributing/safeguards.md``,
and exits with 1 if nothing noticed that a safeguard was missing. With parts of safeguards' names as
arguments, it only checks these, and only changes their rows.

Searching for seeds takes most of the time. So the seed in the table is tried first, and a safeguard
that only its test has detected so far gets no seeds unless ``--search`` is given.
"""

from __future__ import annotations

import argparse
import functools
import logging
import multiprocessing
import os
import re
import subprocess
import sys
import time
from dataclasses import dataclass, replace

from dev.safeguards.page import ROOT, TABLE, Row, read_rows, write_rows
from dev.safeguards.patcher import without
from dev.safeguards.plugin import VARIABLE
from dev.safeguards.table import OUTSIDE_RAFT, SAFEGUARDS, Safeguard
from dev.simulation.cluster.simulate import simulate
from dev.support.command import count

SUITES = {
    "pegel_broker.log": ["tests/broker/log", "tests/broker/replication"],
    "pegel_broker": [
        "tests/broker/replication",
        "tests/broker/test_session.py",
        "tests/broker/log",
    ],
    "pegel_controller": ["tests/controller/control", "tests/controller/node"],
    "pegel": ["tests/client/producer", "tests/client/protocol", "tests/client/consumer"],
}


@dataclass(frozen=True, slots=True)
class Notice:
    """``seed`` is the first that detected it, None if none did; ``how`` the first violation.

    ``test`` is a test that detects it: the designated one, or the first one of its package.
    """

    name: str
    seed: int | None
    tried: int
    how: str
    took: float  # processor seconds
    test: str | None = None


@functools.cache
def _anyhow(seed: int) -> str:
    """What the seed shows with every safeguard in place."""
    return next(iter(simulate(seed).violations), "")


def notice(name: str, first: int, seeds: int) -> Notice:
    """Run up to ``seeds`` seeds without the safeguard of that name."""
    began = time.process_time()
    with without(SAFEGUARDS[name]):
        for seed in range(first, first + seeds):
            try:
                how = next(iter(simulate(seed).violations), "")
            except Exception as error:  # the tested code failed in a way of its own
                how = f"the simulation failed: {error!r}"
            if how:
                break
        else:
            return Notice(name, None, seeds, "", time.process_time() - began)
    took = time.process_time() - began
    assert not _anyhow(seed), f"seed {seed} fails with every safeguard in place: {_anyhow(seed)}"
    return Notice(name, seed, seed - first + 1, how, took)


def notice_by_suites(name: str, *paths: str) -> str | None:
    """The first test that fails without the safeguard; None if all pass."""
    command = [
        sys.executable,
        "-m",
        "pytest",
        "-x",
        "-q",
        "-p",
        "no:cacheprovider",
        "-p",
        "no:xdist",
        "-p",
        "dev.safeguards.plugin",
        *(paths or _suites(SAFEGUARDS[name])),
    ]
    done = subprocess.run(
        command,
        cwd=ROOT,
        env={**os.environ, VARIABLE: name},
        capture_output=True,
        text=True,
        check=False,
        timeout=600,
    )
    failed = [line for line in done.stdout.splitlines() if line.startswith("FAILED ")]
    return failed[0].removeprefix("FAILED ").split(" - ")[0] if failed else None


def _suites(safeguard: Safeguard) -> list[str]:
    for part, paths in SUITES.items():
        if safeguard.where.startswith(part):
            return paths
    raise AssertionError(f"no suites for {safeguard.where}")


def _notice_again(known: Row, first: int, seeds: int) -> Notice:
    """Like ``notice``, but relies on the result of the last search."""
    name, number = known.name, int(re.findall(r"\d+", known.seeds)[0])
    if known.seeds.startswith("seed "):
        found = notice(name, number, 1)
        return found if found.seed is not None else notice(name, first, seeds)
    if SAFEGUARDS[name].test:
        return Notice(name, None, number, "", 0.0)
    return notice(name, first, seeds)


def _notice_by_own_test(name: str) -> str | None:
    """Try the designated case first, since the test's other cases may take long."""
    case = SAFEGUARDS[name].test
    return notice_by_suites(name, case) or notice_by_suites(name, case.split("[")[0])


def _task(arguments: tuple[str, Row | None, int, int]) -> Notice:
    logging.disable(logging.CRITICAL)
    name, known, first, seeds = arguments
    found = notice(name, first, seeds) if known is None else _notice_again(known, first, seeds)
    test = _notice_by_own_test(name) if SAFEGUARDS[name].test else None
    if found.seed is None and test is None:
        test = notice_by_suites(name)
    return replace(found, test=test)


def _row(found: Notice) -> Row:
    if found.seed is None:
        return Row(found.name, f"none of {found.tried}", found.test or "")
    return Row(found.name, f"seed {found.seed}: {_short(found.how)}", found.test or "")


def _short(how: str) -> str:
    """What was violated, without location and time."""
    how = re.sub(r" \((?:[^()]|\([^()]*\))*\)", "", how)
    how = re.sub(r"\bepochs(-\d+)+\b", "a member", how)  # as in ``epochs.Group``
    how = re.sub(r"\b[a-z]+(-\d+)+\b", "a partition", how).removeprefix("a partition: ")
    how = re.sub(r"\b(node|broker) \d+", r"a \1", how)
    return re.split(r": | \(", how, maxsplit=1)[0].replace("|", "/")[:60]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("names", nargs="*", help="parts of safeguards' names (default: all)")
    parser.add_argument(
        "--seeds", type=count, default=40, help="maximum number of seeds per safeguard"
    )
    parser.add_argument("--search", action="store_true", help="ignore the seeds in the table")
    parser.add_argument("--first", type=int, default=0)
    parser.add_argument("--processes", type=count, default=os.cpu_count() or 1)
    parser.add_argument("--table", default=str(TABLE), help="file whose rows are replaced")
    options = parser.parse_args()
    names = [
        name
        for name in OUTSIDE_RAFT
        if not options.names or any(part in name for part in options.names)
    ]
    context = multiprocessing.get_context("spawn")
    known = {} if options.search else {row.name: row for row in read_rows(options.table)}
    tasks = [(name, known.get(name), options.first, options.seeds) for name in names]
    missed = by_seeds = by_tests = 0
    with context.Pool(options.processes, maxtasksperchild=1) as pool:
        for found in pool.imap(_task, tasks, chunksize=1):
            by_seeds += found.seed is not None
            by_tests += found.test is not None
            missed += found.seed is None and found.test is None
            row = _row(found)
            print(row, f"{found.took:.0f} s", flush=True)
            write_rows(options.table, [row])
    print(
        f"{len(names)} safeguards taken away: {by_seeds} noticed by seeds, {by_tests} by tests, "
        f"{missed} by nobody"
    )
    return 1 if missed else 0


if __name__ == "__main__":
    sys.exit(main())
