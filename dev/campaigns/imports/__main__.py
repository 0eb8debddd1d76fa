"""Ends an import in every way, with both clients, while its broker is slow, paused or dead.

Under a quota and through a pause, a closed producer has to store every record. With a dead broker,
no program may lose records silently, and Ctrl-C has to end the wait promptly.
"""

from __future__ import annotations

import argparse
import sys
from pathlib import Path

from dev.campaigns.imports.troubles import TROUBLES, Plan, run
from dev.campaigns.runner import conduct
from dev.support.command import count


def main() -> int:
    usual = Plan()
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--records", type=count, default=usual.records, help="of each import")
    parser.add_argument("--pause", type=float, default=usual.pause, help="in seconds")
    parser.add_argument("--delivery-timeout", type=float, default=usual.delivery_timeout)
    parser.add_argument("--troubles", nargs="+", choices=TROUBLES, default=TROUBLES)
    options = parser.parse_args()
    plan = Plan(options.records, options.pause, options.delivery_timeout)

    def campaign(folder: Path) -> list[str]:
        return [finding for trouble in options.troubles for finding in run(folder, trouble, plan)]

    return conduct(campaign)


if __name__ == "__main__":
    sys.exit(main())
