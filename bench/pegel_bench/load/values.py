"""Generates the values of the records that a load writes."""

from __future__ import annotations

import json
import random
from collections.abc import Iterator, Sequence
from itertools import accumulate, chain, cycle

from pegel_bench.load.payloads import payloads_in
from pegel_bench.load.spec import ProduceLoad

# With a smaller mean, the fields of a JSON event would make the records longer than requested.
JSON_BYTES_MIN = 100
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


class Values:
    """Draws the values of a load's batches: random ones, JSON events, or lines of the user's file.

    Raises:
        OSError, PegelError: the file cannot be read.
    """

    def __init__(self, spec: ProduceLoad) -> None:
        self._record_bytes = spec.record_bytes
        self._generate = json_values if spec.json_values else values_of
        self._lines = payloads_in(spec.payload_file) if spec.payload_file else []

    def batch(self, rng: random.Random, records: int) -> list[bytes]:
        """Return this many values; fewer lines, if they would make the batch too large."""
        if self._lines:
            return _fitting(rng.choices(self._lines, k=records), records * self._record_bytes)
        return self._generate(rng, records, self._record_bytes)

    def endless(self, rng: random.Random) -> Iterator[bytes]:
        """Values for a client that forms its own batches."""
        return chain.from_iterable(self.endless_batches(rng, 1))

    def endless_batches(self, rng: random.Random, records: int) -> Iterator[list[bytes]]:
        """Batches for a client, drawn in advance so that drawing them is not measured."""
        unique = min(_UNIQUE_BYTES // self._record_bytes, _UNIQUE_RECORDS_MAX)
        return cycle([self.batch(rng, records) for _ in range(1 + unique // records)])


def _fitting(lines: Sequence[bytes], room: int) -> list[bytes]:
    """The first lines that fit into ``room`` bytes; at least one."""
    count = sum(total <= room for total in accumulate(map(len, lines)))
    return list(lines[: max(count, 1)])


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
