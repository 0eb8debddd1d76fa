"""Check that tests notice when a safeguard is missing.

Removes one safeguard of ``table.toml`` at a time, and runs the test that its row names. If that
test passes or there is none, runs seeds of the simulated cluster until one fails, and then all
tests of the safeguard's package. Exits with 1 if nothing noticed that a safeguard was missing.
"""

from __future__ import annotations

import argparse
import functools
import logging
import multiprocessing
import os
import subprocess
import sys
from dataclasses import dataclass, replace
from pathlib import Path

from dev.safeguards.patcher import without
from dev.safeguards.plugin import VARIABLE
from dev.safeguards.table import OUTSIDE_RAFT, SAFEGUARDS, Safeguard
from dev.simulation.cluster.simulate import simulate
from dev.support.command import count

ROOT = Path(__file__).resolve().parents[2]
SUITES = {
    "pegel_broker.log": ["tests/broker/log", "tests/broker/replication"],
    "pegel_broker": [
        "tests/broker/replication",
        "tests/broker/test_session.py",
        "tests/broker/log",
    ],
    "pegel_controller": ["tests/controller/control", "tests/controller/node"],
    "pegel_addons.backups": ["tests/addons/backups"],
    "pegel_addons.locks": ["tests/addons/locks"],
    "pegel_addons.queues": ["tests/addons/queues"],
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
    test: str | None = None


@functools.cache
def _anyhow(seed: int) -> str:
    """What the seed shows with every safeguard in place."""
    return next(iter(simulate(seed).violations), "")


def notice(name: str, first: int, seeds: int) -> Notice:
    """Run up to ``seeds`` seeds without the safeguard of that name."""
    with without(SAFEGUARDS[name]):
        for seed in range(first, first + seeds):
            try:
                how = next(iter(simulate(seed).violations), "")
            except Exception as error:  # the tested code failed in a way of its own
                how = f"the simulation failed: {error!r}"
            if how:
                break
        else:
            return Notice(name, None, seeds, "")
    assert not _anyhow(seed), f"seed {seed} fails with every safeguard in place: {_anyhow(seed)}"
    return Notice(name, seed, seed - first + 1, how)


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


def _notice_by_own_test(name: str) -> str | None:
    """Try the designated case first, since the test's other cases may take long."""
    case = SAFEGUARDS[name].test
    return notice_by_suites(name, case) or notice_by_suites(name, case.split("[")[0])


def _check(options: argparse.Namespace, name: str) -> Notice:
    logging.disable(logging.CRITICAL)
    safeguard = SAFEGUARDS[name]
    test = _notice_by_own_test(name) if safeguard.test else None
    first = (safeguard.cluster_seed or 0) if options.first is None else options.first
    found = notice(name, first, options.seeds if options.search or test is None else 0)
    if found.seed is None and test is None:
        test = notice_by_suites(name)
    return replace(found, test=test)


def _describe(found: Notice) -> str:
    lines = [found.name]
    if found.test is not None:
        lines.append(f"{found.test} fails")
    if found.seed is not None:
        lines.append(f"seed {found.seed} fails: {found.how}")
    elif found.tried:
        lines.append(f"{found.tried} seeds pass")
    return "\n  ".join(lines)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("names", nargs="*", help="parts of safeguards' names (default: all)")
    parser.add_argument(
        "--seeds", type=count, default=40, help="maximum number of seeds per safeguard"
    )
    parser.add_argument("--search", action="store_true", help="run seeds even if a test fails")
    parser.add_argument("--first", type=int, help="first seed (default: that of the row, or 0)")
    parser.add_argument("--processes", type=count, default=os.cpu_count() or 1)
    options = parser.parse_args()
    names = [
        name
        for name in OUTSIDE_RAFT
        if not options.names or any(part in name for part in options.names)
    ]
    if not names:
        parser.error(f"no safeguard has {options.names[0]!r} in its name")
    context = multiprocessing.get_context("spawn")
    missed = by_seeds = by_tests = 0
    with context.Pool(options.processes, maxtasksperchild=1) as pool:
        for found in pool.imap(functools.partial(_check, options), names, chunksize=1):
            by_seeds += found.seed is not None
            by_tests += found.test is not None
            missed += found.seed is None and found.test is None
            print(_describe(found), flush=True)
    print(
        f"{len(names)} safeguards removed: {by_seeds} noticed by seeds, {by_tests} by tests, "
        f"{missed} by nobody"
    )
    return 1 if missed else 0


if __name__ == "__main__":
    sys.exit(main())
