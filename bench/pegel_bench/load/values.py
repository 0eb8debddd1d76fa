"""Generates the values of the records that a load writes."""

from __future__ import annotations

import json
import random

_KINDS = ("view", "click", "add to cart", "purchase")
_PATH = "/shop/garden/tools/offers"


def values_of(rng: random.Random, records: int, record_bytes: int) -> list[bytes]:
    """Random values: half noise, half text, so that they compress like typical logs."""
    noise = rng.randbytes(max(1, record_bytes // 2) * min(records, 1024))
    text = b"level=info service=checkout region=eu-central-1 status=200 path=/orders "
    values = []
    half = record_bytes // 2
    for i in range(records):
        at = (i * half) % max(1, len(noise) - half)
        value = noise[at : at + half] + text * (1 + (record_bytes - half) // len(text))
        values.append(value[:record_bytes])
    return values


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
