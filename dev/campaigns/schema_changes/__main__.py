"""Check the verdicts of the schema registry on random changes: ``make schema-changes``."""

from __future__ import annotations

import argparse
import sys

from dev.campaigns.schema_changes import avro_changes, json_changes, protobuf_changes

_CHECKS = {"avro": avro_changes, "protobuf": protobuf_changes, "json": json_changes}
# Each change of Protobuf runs protoc three times.
_COUNTS = {"avro": 5_000, "protobuf": 500, "json": 5_000}
_SHOWN = 5


def main() -> int:
    parser = argparse.ArgumentParser(prog="make schema-changes", description=__doc__)
    parser.add_argument("--only", choices=_CHECKS, help="one format")
    parser.add_argument("--changes", type=int, help=f"for each format; by default {_COUNTS}")
    parser.add_argument("--seed", type=int, default=0, help="of the first change")
    given = parser.parse_args()
    is_wrong = False
    for name in [given.only] if given.only else _CHECKS:
        count = given.changes or _COUNTS[name]
        print(f"{name}: {count:,} changes, each in both directions … ", end="", flush=True)
        tally = _CHECKS[name].check(range(given.seed, given.seed + count))
        print(", ".join(f"{n:,} {what}" for what, n in sorted(tally.counts.items())))
        for problem in tally.wrong[:_SHOWN]:
            print(f"WRONG: {problem}")
        print(f"{name}: {len(tally.wrong):,} wrong")
        is_wrong |= bool(tally.wrong)
    return int(is_wrong)


if __name__ == "__main__":
    sys.exit(main())
