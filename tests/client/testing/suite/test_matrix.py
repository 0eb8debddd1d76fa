"""Which request a fault of ``kafka_faults`` meets."""

import pytest

from pegel.protocol.api_keys import ApiKey
from pegel.testing.suite.matrix import CALM, within


@pytest.mark.parametrize(
    ("fault", "seed", "skipped"),
    [
        ("answer-lost", 0, 0),
        ("answer-lost", 2, 2),
        ("answer-lost", 3, 0),
        ("answer-lost", 7, 1),
        ("coordinator-moves", 4, 4),  # more often than a transaction commits offsets
        ("rebalance", 12, 2),  # strikes at a heartbeat
        ("reader-cut-off", 5, 5),  # it is not known how many there are
        (CALM, 9, 9),
    ],
)
def test_counting_starts_over_after_the_last_request(fault: str, seed: int, skipped: int) -> None:
    asked = {
        ApiKey.PRODUCE: 3,
        ApiKey.OFFSET_COMMIT: 5,
        ApiKey.TXN_OFFSET_COMMIT: 1,
        ApiKey.JOIN_GROUP: 1,
        ApiKey.HEARTBEAT: 10,
    }
    assert within(fault, seed, asked) == skipped
