"""The records in which a coordinator stores the state of share partitions."""

from __future__ import annotations

import random
from uuid import UUID

from dev.support.messages import make
from pegel_addons.queues.broker.state.records import (
    VALUE_VERSION,
    SharePartitionKey,
    ShareSnapshotValue,
    ShareUpdateValue,
    read_record,
    snapshot_record,
    update_record,
)
from pegel_broker.coordinator.runtime.effects import Record

KEY = SharePartitionKey("gé", UUID(int=7), 3)


def test_a_coordinator_applies_what_its_successor_will_read() -> None:
    rng = random.Random(1)
    records = [snapshot_record(KEY, None)]
    for _ in range(20):
        records.append(snapshot_record(KEY, make(ShareSnapshotValue, VALUE_VERSION, rng)))
        records.append(update_record(KEY, make(ShareUpdateValue, VALUE_VERSION, rng)))
    for record in records:
        applied, read = read_record(record), read_record(Record(record.key, record.value))
        assert applied is record.decoded
        assert (type(applied), applied) == (type(read), read)
