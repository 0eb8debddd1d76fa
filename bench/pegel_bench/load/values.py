"""Generates the values of the records that a load writes."""

from __future__ import annotations

import json
import random
from collections.abc import Iterator, Sequence
from itertools import accumulate, chain, cycle, islice

from pegel_bench.load.payloads import payloads_in
from pegel_bench.load.spec import ProduceLoad

# With a smaller mean, the fields of a JSON event would make the records longer than requested.
JSON_BYTES_MIN = 100
_KINDS = ("view", "click", "add to cart", "purchase")
# A path has steps such as "/garden/5f03c1", which compress to about a third, like real events.
_FOLDERS = ("basket", "garden", "images", "offers", "orders", "search", "sports", "stores")
_STEP_BYTES = len("/garden/5f03c1")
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
        lines = payloads_in(spec.payload_file) if spec.payload_file else []
        random.Random(spec.seed).shuffle(lines)
        # No line comes again before all the others have come.
        self._lines = cycle(lines) if lines else None

    def batch(self, rng: random.Random, records: int) -> list[bytes]:
        """Return this many values; fewer lines, if they would make the batch too large."""
        if self._lines:
            drawn = rng.sample(list(islice(self._lines, records)), records)
            return _fitting(drawn, records * self._record_bytes)
        return self._generate(rng, records, self._record_bytes)

    def endless(self, rng: random.Random) -> Iterator[bytes]:
        """Values for a client that forms its own batches."""
        return self._lines or chain.from_iterable(self.endless_batches(rng, 1))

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
        folders = rng.choices(_FOLDERS, k=1 + room // _STEP_BYTES)
        event["path"] = "".join(f"/{name}/{rng.getrandbits(24):06x}" for name in folders)[:room]
        values.append(json.dumps(event).encode())
    return values
