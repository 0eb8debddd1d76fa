"""Apache Flink and Spark process a steady input while brokers are killed and restarted.

All results have to be exact. The engines need a JDK and Maven; the first run downloads about 1 GB.
Exits with 3 if nothing has failed, but an engine could not be installed and was not run.
"""

from __future__ import annotations

import argparse
import sys
from collections.abc import Sequence
from functools import partial

from dev.campaigns.programs.engines import flink, spark
from dev.campaigns.runner import conduct, say
from dev.support.command import INTERRUPTED
from pegel.testing import ClusterError

NOT_RUN = 3
ENGINES = {"flink": flink, "spark": spark}


def main(arguments: Sequence[str] | None = None) -> int:
    parser = argparse.ArgumentParser(prog="make tool NAME=engines", description=__doc__)
    parser.add_argument("--only", choices=ENGINES, help="run one engine")
    only = parser.parse_args(arguments).only
    verdicts, codes = [], set()
    for name in [only] if only else ENGINES:
        engine = ENGINES[name]
        say(f"installing {engine.TITLE}, unless it is there")
        try:
            installed = engine.install()
        except (ClusterError, OSError) as error:
            code, verdict = NOT_RUN, f"not run: {error}"
        else:
            code = conduct(partial(engine.campaign, installed))
            if code == INTERRUPTED:
                return code
            verdict = "failed" if code else "exact"
        verdicts.append(f"{engine.TITLE}: {verdict}")
        codes.add(code)
    print(*verdicts, sep="\n")
    return min(codes - {0}, default=0)


if __name__ == "__main__":
    sys.exit(main())
