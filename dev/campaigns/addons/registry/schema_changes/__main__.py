"""Check the schema registry on random changes and spellings."""

from __future__ import annotations

import argparse
import sys

from dev.campaigns.addons.registry.schema_changes import (
    avro_changes,
    avro_spellings,
    json_changes,
    json_spellings,
    protobuf_changes,
    protobuf_spellings,
)

_CHECKS = {
    "avro": {"changes": avro_changes.check, "spellings": avro_spellings.check},
    "protobuf": {"changes": protobuf_changes.check, "spellings": protobuf_spellings.check},
    "json": {"changes": json_changes.check, "spellings": json_spellings.check},
}
# Each seed of Protobuf runs protoc three times.
_COUNTS = {"avro": 5_000, "protobuf": 500, "json": 5_000}
_SHOWN = 5


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m dev schema-changes", description=__doc__)
    parser.add_argument("--only", choices=_CHECKS, help="one format")
    parser.add_argument("--changes", type=int, help=f"for each format; by default {_COUNTS}")
    parser.add_argument("--seed", type=int, default=0, help="of the first change")
    given = parser.parse_args()
    is_wrong = False
    for name in [given.only] if given.only else _CHECKS:
        count = given.changes or _COUNTS[name]
        for kind, check in _CHECKS[name].items():
            print(f"{name}: {kind} of {count:,} schemas … ", end="", flush=True)
            tally = check(range(given.seed, given.seed + count))
            print(", ".join(f"{n:,} {what}" for what, n in sorted(tally.counts.items())))
            for problem in tally.wrong[:_SHOWN]:
                print(f"WRONG: {problem}")
            print(f"{name}: {len(tally.wrong):,} wrong")
            is_wrong |= bool(tally.wrong)
    return int(is_wrong)


if __name__ == "__main__":
    sys.exit(main())
