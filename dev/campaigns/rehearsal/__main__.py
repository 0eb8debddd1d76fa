"""Goes through the stories under load; no acknowledged record may be missing."""

from __future__ import annotations

import argparse
import os
import signal
import subprocess
import sys
import tempfile
from collections.abc import Callable, Sequence
from pathlib import Path

from dev.campaigns.rehearsal import steps
from dev.campaigns.rehearsal.chores import CHORES, NEW_ARBITER
from dev.campaigns.rehearsal.group import group_reading
from dev.campaigns.rehearsal.hosts import Hosts, make_base, why_not
from dev.campaigns.rehearsal.steps import FIRST, Operator
from dev.campaigns.runner import ROOT
from dev.support.load import BATCHES, ThreadedLoad
from pegel_bench.chaos.releases import LATEST, missing

STORIES = {**steps.STORIES, "chores": CHORES}
HOSTS = range(1, NEW_ARBITER + 1)
TOPIC, PARTITIONS = "orders", 3
Step = Callable[[Operator], None]


def build(source: str, folder: Path, wheels: Path) -> Path:
    """The wheel of ``source``. What it needs on the hosts' Python is put into ``wheels``."""
    pip = [sys.executable, "-m", "pip", "--quiet"]
    command = [*pip, "wheel", "--no-deps", "--wheel-dir", folder, source]
    subprocess.run(command, check=True, env=os.environ | {"PEGEL_COMPILE": "kernel"})
    (wheel,) = folder.iterdir()
    for_hosts = "--python-version=3.11", "--only-binary=:all:"
    subprocess.run([*pip, "download", *for_hosts, "--dest", wheels, wheel], check=True)
    return wheel


def take(step: Step, operator: Operator) -> None:
    print(f"  {step.__name__.replace('_', ' ')}", flush=True)
    step(operator)
    operator.wait_until_healthy()


def under_load(story: Sequence[Step], operator: Operator) -> None:
    operator.do("topics", "create", TOPIC, f"--partitions={PARTITIONS}")
    operator.add_the_user_of_clients()
    bootstrap, login = operator.bootstrap, operator.login
    with (
        ThreadedLoad(bootstrap, TOPIC, PARTITIONS, login, pace=BATCHES) as load,
        group_reading(load, bootstrap, TOPIC, login),
    ):
        for step in story:
            take(step, operator)
            load.more(100)
    load.assert_nothing_lost(bootstrap, **login)
    print(f"  all {sum(load.sent):,} acknowledged records are there, once and in order")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--story", choices=STORIES, help="only this one")
    parser.add_argument("--base", type=Path, default=ROOT / ".tools" / "debian")
    options = parser.parse_args()
    if reason := why_not() or missing(LATEST):
        print(f"skipped: it {reason}")
        return
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    print("preparing Debian and the packages; the first time, this takes minutes", flush=True)
    make_base(options.base)
    with tempfile.TemporaryDirectory(prefix="pegel-rehearsal-") as name:
        scratch = Path(name)
        old = build(f"git+{ROOT.as_uri()}@{LATEST}", scratch / "old", scratch / "wheels")
        new = build(str(ROOT), scratch / "new", scratch / "wheels")
        for story in [options.story] if options.story else STORIES:
            print(f"{story}:", flush=True)
            hosts = Hosts(
                options.base.resolve(),
                scratch / "wheels",
                scratch / story,
                range(1, NEW_ARBITER + 1),
            )
            try:
                hosts.boot(*FIRST)
                operator = Operator(hosts, scratch / story, old, new)
                first, *others = STORIES[story]
                take(first, operator)
                under_load(others, operator)
            finally:
                hosts.close()


if __name__ == "__main__":
    main()
