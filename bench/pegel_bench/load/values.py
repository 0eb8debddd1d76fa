"""Generates the values of the records that a load writes."""

from __future__ import annotations

import json
import random
from collections.abc import Iterator
from itertools import cycle, islice

_KINDS = ("view", "click", "add to cart", "purchase")
_PATH = "/shop/garden/tools/offers"
# Values repeat only after more bytes than a usual batch has, or compression would remove them.
_UNIQUE_BYTES = 4_000_000
_UNIQUE_RECORDS_MAX = 100_000


def values_of(rng: random.Random, records: int, record_bytes: int) -> list[bytes]:
    """Random values: half noise, half text, so that they compress like typical logs."""
    line = b"level=info service=checkout region=eu-central-1 status=200 path=/orders "
    half = record_bytes // 2
    text = (line * (1 + record_bytes // len(line)))[: record_bytes - half]
    return [rng.randbytes(half) + text for _ in range(records)]


def endless_values(rng: random.Random, record_bytes: int, at_least: int = 1) -> Iterator[bytes]:
    """Values for a client that forms its own batches, with ``at_least`` different ones."""
    unique = min(_UNIQUE_BYTES // record_bytes, _UNIQUE_RECORDS_MAX)
    return cycle(values_of(rng, max(unique, at_least), record_bytes))


def endless_calls(rng: random.Random, records: int, record_bytes: int) -> Iterator[list[bytes]]:
    """Like ``endless_values``, with ``records`` values at a time."""
    values = endless_values(rng, record_bytes, records)
    return iter(lambda: list(islice(values, records)), None)


def json_values(rng: random.Random, records: int, record_bytes: int) -> list[bytes]:
    """JSON events whose lengths vary by up to a quarter around ``record_bytes``.

    An event needs about 80 bytes for its fields, and is never shorter than that.
    """
    values = []
    for _ in range(records):
        event = {
            "id": rng.randrange(10**9),
            "user": f"user-{rng.randrange(10**5)}",
            "kind": rng.choice(_KINDS),
            "path": "",
        }
        length = record_bytes + rng.randint(-(record_bytes // 4), record_bytes // 4)
        room = max(0, length - len(json.dumps(event)))
        event["path"] = (_PATH * (1 + room // len(_PATH)))[:room]
        values.append(json.dumps(event).encode())
    return values
