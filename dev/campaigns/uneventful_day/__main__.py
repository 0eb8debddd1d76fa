"""Take confluent-kafka, aiokafka and franz-go through a day on which nothing is lost.

The applications must see no kind of error, repeat or rebalance that they do not see with an earlier
release. Some depend on the moment of an event, so after a difference both days are repeated. A
symptom counts if most days have it, and no day of the earlier release. Needs Go, and root on Linux.
"""

from __future__ import annotations

import argparse
import os
import shutil
import sys
from pathlib import Path

from dev.campaigns.runner import Program, conduct, say
from dev.campaigns.uneventful_day.day import EVENTS, Commands, live_through
from dev.campaigns.uneventful_day.journal import Symptom, new_symptoms
from dev.support.command import count
from pegel.testing import ClusterError
from pegel_bench.chaos.releases import Release, missing

# The last build without the safeguards of 0.4.0.
BASELINE = "19eeb08b"
_PYTHON = [sys.executable, "-m", "dev.campaigns.uneventful_day.applications"]


def _commands(folder: Path) -> Commands:
    built = str(folder / "franz")
    command = ["go", "build", "-buildvcs=false", "-o", built, "."]
    with Program(command, folder / "go.log", cwd=Path(__file__).with_name("franz")) as build:
        if build.wait(900):
            raise ClusterError(f"the application cannot be built: {build.output()}")
    return {name: [*_PYTHON, name] for name in ("confluent-kafka", "aiokafka")} | {
        "franz-go": [built]
    }


def _compare(folder: Path, options: argparse.Namespace) -> list[str]:
    commands = _commands(folder)
    events = [event for event in EVENTS if event in (options.event or EVENTS)]
    baseline = Release(options.baseline, folder / "baseline")
    tested = Release(options.release, folder / "tested") if options.release else None
    days: list[set[Symptom]] = []
    earlier: list[set[Symptom]] = []
    for number in range(1, options.days + 1):
        days.append(live_through(folder / f"tested-{number}", tested, commands, events))
        earlier.append(live_through(folder / f"baseline-{number}", baseline, commands, events))
        if not (new := new_symptoms(days, earlier)):
            break
    for symptom, times in new.items():
        say(f"new on {times} of {len(days)} days: {symptom}")
    return [str(symptom) for symptom, times in new.items() if 2 * times > len(days)]


def main() -> int:
    parser = argparse.ArgumentParser(prog="make tool NAME=uneventful-day", description=__doc__)
    parser.add_argument(
        "--baseline",
        default=BASELINE,
        metavar="COMMIT",
        help="the release to compare with (default: %(default)s)",
    )
    parser.add_argument("--release", metavar="COMMIT", help="test this instead of today's source")
    parser.add_argument(
        "--days",
        type=count,
        default=3,
        help="the most days for each release (default: %(default)s)",
    )
    parser.add_argument(
        "--event",
        action="append",
        choices=EVENTS,
        metavar="EVENT",
        help="only this event; may be repeated: %(choices)s",
    )
    options = parser.parse_args()
    if sys.platform != "linux" or os.geteuid():
        parser.error("run this as root on Linux: it mounts a disk and creates cgroups")
    if not shutil.which("go"):
        parser.error("install Go, which builds the application with franz-go")
    for commit in filter(None, (options.baseline, options.release)):
        if why := missing(commit):
            parser.error(why)
    return conduct(lambda folder: _compare(folder, options))


if __name__ == "__main__":
    sys.exit(main())
