"""Writing a delete horizon into a batch changes the timestamp deltas of its records."""

from __future__ import annotations

import pytest

from pegel.protocol.record_batch import decode_batch, encode_batch, read_header
from pegel.protocol.record_batch.examine import check_records
from pegel.protocol.record_batch.retain import retain_records

HORIZON = 1_800_000_000_000


@pytest.mark.parametrize("timestamp", [-(2**63), HORIZON - 2**63, -1, 0, 2**63 - 1])
def test_a_batch_stays_readable_whatever_its_timestamps(timestamp: int) -> None:
    batch = encode_batch([None], keys=[b"key"], timestamps=0)
    header = read_header(batch)._replace(base_timestamp=timestamp, max_timestamp=timestamp)
    kept = retain_records(batch, 0, header, lambda *_: True, delete_horizon_ms=HORIZON)
    check_records(kept, 0, read_header(kept))
    assert decode_batch(kept).timestamps == [max(timestamp, HORIZON - 2**63 + 1)]
