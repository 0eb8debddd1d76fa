"""A mark tells its batch from others at the same offsets, and allows for compaction."""

import pytest

from pegel.batches import Batch
from pegel.protocol.record_batch import encode_batch, read_header
from pegel.protocol.record_batch.batch import write_header
from pegel_tools.copying.proof import Mark, Proof
from pegel_tools.copying.settings import keeps_less


def batch(base_offset, values, keys=None, **changed):
    data = encode_batch(values, keys=keys, timestamps=1000, base_offset=base_offset)
    write_header(data, 0, read_header(data)._replace(**changed))
    return Batch(read_header(data), memoryview(data))


@pytest.mark.parametrize(
    ("found", "proof"),
    [
        (batch(5, [b"a", b"b"]), Proof.SAME),
        (batch(5, [b"a", b"b"], partition_leader_epoch=9), Proof.SAME),
        (batch(5, [b"a", b"c"]), Proof.DIFFERENT),
        (batch(4, [b"x", b"a", b"b"]), Proof.DIFFERENT),
        (batch(6, [b"b"]), Proof.DIFFERENT),
        (batch(5, [b"a"], last_offset_delta=1, producer_id=7), Proof.DIFFERENT),
        (batch(5, [b"a"], last_offset_delta=1), Proof.UNKNOWN),  # compacted
        (batch(7, [b"later"]), Proof.UNKNOWN),
        (None, Proof.UNKNOWN),
    ],
)
def test_a_mark_of_records(found, proof):
    assert Mark.of(batch(5, [b"a", b"b"]).header).compare(found) is proof


@pytest.mark.parametrize(
    ("kind", "attributes", "producer_id", "proof"),
    [
        (1, 0x30, 7, Proof.SAME),
        (0, 0x30, 7, Proof.DIFFERENT),  # an abort
        (1, 0x30, 8, Proof.DIFFERENT),
        (1, 0x10, 7, Proof.DIFFERENT),  # an ordinary record
    ],
)
def test_a_mark_of_a_commit(kind, attributes, producer_id, proof):
    key = bytes([0, 0, 0, kind])
    found = batch(5, [bytes(6)], [key], attributes=attributes, producer_id=producer_id)
    assert Mark.of_commit(5, 7).compare(found) is proof


@pytest.mark.parametrize(
    ("copy", "original", "keys"),
    [
        ({"retention.ms": "5"}, {"retention.ms": "-1"}, ["retention.ms"]),
        ({"retention.ms": "-1"}, {"retention.ms": "5"}, []),
        ({"retention.ms": "5"}, {"cleanup.policy": "compact"}, ["cleanup.policy"]),
        ({"retention.ms": "-1"}, {"cleanup.policy": "compact"}, []),
        ({"cleanup.policy": "compact"}, {"cleanup.policy": "delete"}, ["cleanup.policy"]),
    ],
)
def test_settings_that_keep_less(copy, original, keys):
    assert keeps_less(copy, original) == keys
