"""Measures client libraries, called as users would."""

from __future__ import annotations

import gc

from pegel_bench.load.blocking_client import BlockingClient
from pegel_bench.load.control import Control
from pegel_bench.load.libraries import aio, confluent, pegel_async, pegel_sync
from pegel_bench.load.libraries.meter import Meter
from pegel_bench.load.spec import LibraryLoad, LoadResult

_CLIENTS = {
    "pegel": pegel_async.TASKS,
    "pegel-sync": pegel_sync.TASKS,
    "librdkafka": confluent.TASKS,
    "aiokafka": aio.TASKS,
}
CLIENTS = tuple(_CLIENTS)
WRITING = ("send_many", "send_soon", "on_delivery", "send")
_READING = ("batches", "records")
# Reading as the only member of a group, with automatic commits.
IN_GROUP = "_in_group"
DOINGS = (*WRITING, *_READING, *(doing + IN_GROUP for doing in _READING))


def run(spec: LibraryLoad, control: Control) -> LoadResult:
    """Write or read ``spec.records`` records in the way that ``spec.method`` names.

    Raises:
        OSError, PegelError.
    """
    gc.enable()  # as in an application
    meter = Meter(spec)
    control.wait_for_go()
    _CLIENTS[spec.driver][spec.method](spec, meter)
    result = meter.result
    result.sent = result.requests = result.acknowledged
    result.bytes = result.acknowledged * sum(map(len, meter.values)) // len(meter.values)
    result.verified = True
    if spec.method in WRITING:
        client = BlockingClient(spec.bootstrap)
        there = sum(client.end_offset(spec.topic, p) for p in range(spec.partitions))
        client.close()
        result.lost = max(0, meter.written - there)
        result.doubled = max(0, there - meter.written)
    return result
