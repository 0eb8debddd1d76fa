"""A receipt proves a commit only in a log that is a beginning of the log that had the marker."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from pegel_broker.coordinator.lost_ends.receipts import Receipt
from pegel_broker.log.leader_epochs import LeaderEpochs

RECEIPT = Receipt(start_offset=10, marker_offset=30, epochs=[(1, 0), (3, 20)])


@pytest.mark.parametrize(
    ("epochs", "last_offset", "is_covered"),
    [
        pytest.param([(1, 0), (3, 20), (5, 30)], 29, True, id="only the marker is lost"),
        pytest.param([(1, 0), (5, 10)], 4, True, id="everything after the abort is lost"),
        pytest.param([(1, 0), (5, 9)], 4, False, id="the abort is lost"),
        pytest.param([(1, 0), (3, 20), (5, 35)], 31, False, id="a later transaction"),
        pytest.param([(1, 0), (5, 25)], 22, False, id="records that the leader never had"),
        pytest.param([(1, 0), (4, 15), (5, 25)], 16, False, id="offsets that were used again"),
        pytest.param([(0, 0), (5, 25)], 16, False, id="no shared epoch"),
    ],
)
def test_what_a_receipt_covers(epochs, last_offset, is_covered) -> None:
    log = SimpleNamespace(epochs=LeaderEpochs(epochs), log_end_offset=40)
    assert Receipt.decode(RECEIPT.encode()).covers(log, last_offset) is is_covered
