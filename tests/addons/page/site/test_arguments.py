"""What browsers and programs send to the routes of the live page."""

from __future__ import annotations

from collections.abc import Callable
from datetime import UTC, datetime

import pytest

from pegel_addons.page.site.arguments import ArgumentError, Arguments

NOW = datetime(2026, 11, 23, 20, 0, tzinfo=UTC)
NOW_MS = 1_795_464_000_000
Read = Callable[[Arguments], object]

READ: dict[str, Read] = {
    "number": lambda given: given.number("it"),
    "partition": lambda given: Arguments({"partition": given.text("it")}).partition(),
    "time": lambda given: given.time("it", NOW),
    "past": lambda given: given.time("it", NOW, past=True),
    "offsets": lambda given: given.offsets("it"),
}


@pytest.mark.parametrize(
    ("kind", "sent", "value"),
    [
        ("number", "-5", -5), ("number", 7, 7), ("partition", "0", 0),
        ("time", NOW_MS, NOW_MS), ("time", NOW_MS // 1000, NOW_MS),
        ("time", "10m", NOW_MS - 600_000),
        ("time", "1969-12-31T23:59:59.999Z", 0), ("time", "2150-01-01T00:00Z", 5_680_281_600_000),
        ("past", "2026-11-23T21:00+01:00", NOW_MS), ("offsets", "0:12,1:40", {0: 12, 1: 40}),
    ],
)  # fmt: skip
def test_what_is_meant(kind: str, sent: object, value: object) -> None:
    assert READ[kind](Arguments({"it": sent})) == value


@pytest.mark.parametrize(
    ("kind", "sent"),
    [
        ("number", ""), ("number", "1.5"), ("number", 1.5), ("number", True), ("number", None),
        ("number", "9" * 20), ("number", "9" * 5000), ("number", "nan"),
        ("partition", "-1"), ("partition", "2147483648"),
        ("time", -1), ("time", "-2"), ("time", ""), ("time", 1.5), ("time", "5"), ("time", None),
        ("past", "2999-01-01"), ("past", NOW_MS * 10), ("past", "1895464000"),
        ("offsets", ""), ("offsets", "0"), ("offsets", "0:1:2"), ("offsets", "a:b"),
    ],
)  # fmt: skip
def test_what_is_refused(kind: str, sent: object) -> None:
    with pytest.raises(ArgumentError) as caught:
        READ[kind](Arguments({"it": sent}))
    assert len(str(caught.value)) < 300
