"""Run each application while brokers and the application are killed: ``make exactly-once``."""

from __future__ import annotations

import argparse
import sys
import time

from dev.campaigns.exactly_once.applications import APPLICATIONS
from dev.campaigns.exactly_once.run import prepared


def main() -> int:
    parser = argparse.ArgumentParser(prog="make exactly-once", description=__doc__)
    parser.add_argument(
        "--seconds", type=float, default=300.0, help="duration for each application"
    )
    parser.add_argument(
        "applications",
        nargs="*",
        metavar="APPLICATION",
        help=f"choose from {', '.join(APPLICATIONS)} (default: all)",
    )
    arguments = parser.parse_args()
    wrong = False
    for name in arguments.applications or APPLICATIONS:
        if name not in APPLICATIONS:
            parser.error(f"there is no {name}; choose from {', '.join(APPLICATIONS)}")
        began = time.monotonic()

        def say(text: str, began: float = began, name: str = name) -> None:
            print(f"{time.monotonic() - began:6.1f} s {name}: {text}", file=sys.stderr, flush=True)

        with prepared(APPLICATIONS[name], say) as run:
            result = run.play(arguments.seconds)
        print("\n".join(result.words()), flush=True)
        wrong |= bool(result.findings)
    return int(wrong)


if __name__ == "__main__":
    sys.exit(main())
