"""Run each application while brokers and the application are killed."""

from __future__ import annotations

import argparse
import sys
from pathlib import Path

from dev.campaigns.exactly_once.applications import APPLICATIONS
from dev.campaigns.exactly_once.run import play
from dev.campaigns.runner import conduct


def main() -> int:
    parser = argparse.ArgumentParser(prog="make tool NAME=exactly-once", description=__doc__)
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
    names = arguments.applications or list(APPLICATIONS)
    if unknown := [name for name in names if name not in APPLICATIONS]:
        parser.error(f"there is no {unknown[0]}; choose from {', '.join(APPLICATIONS)}")

    def campaign(folder: Path) -> list[str]:
        return [
            f"{name}: {finding}"
            for name in names
            for finding in play(APPLICATIONS[name], arguments.seconds, folder)
        ]

    return conduct(campaign)


if __name__ == "__main__":
    sys.exit(main())
