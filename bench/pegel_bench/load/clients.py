"""Measures client libraries, called as users would."""

from __future__ import annotations

import gc
from dataclasses import replace

from pegel_bench.load.blocking_client import BlockingClient
from pegel_bench.load.control import Control
from pegel_bench.load.libraries import aio, confluent, pegel_async, pegel_sync
from pegel_bench.load.libraries.meter import Meter
from pegel_bench.load.spec import LoadResult, LoadSpec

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
_IN_GROUP = "_in_group"
DOINGS = (*WRITING, *_READING, *(doing + _IN_GROUP for doing in _READING))


def run(spec: LoadSpec, control: Control) -> LoadResult:
    """Write or read ``spec.records`` records in the way that ``spec.doing`` names.

    Raises:
        OSError, PegelError.
    """
    gc.enable()  # as in an application
    meter = Meter(spec)
    control.wait_for_go()
    if spec.doing.endswith(_IN_GROUP):
        spec = replace(spec, doing=spec.doing.removesuffix(_IN_GROUP), group=spec.topic)
    _CLIENTS[spec.driver][spec.doing](spec, meter)
    result = meter.result
    result.sent = result.requests = result.acknowledged
    result.bytes = result.acknowledged * sum(map(len, meter.values)) // len(meter.values)
    result.verified = True
    if spec.doing in WRITING:
        asker = BlockingClient(spec.bootstrap)
        there = sum(asker.end_offset(spec.topic, p) for p in range(spec.partitions))
        asker.close()
        result.lost = max(0, meter.written - there)
        result.doubled = max(0, there - meter.written)
    return result
