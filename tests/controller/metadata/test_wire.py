"""Tuples of fixed length in messages and records."""

from __future__ import annotations

import pytest

from pegel_addons.locks.controller.records import StateChangedRecord


@pytest.mark.parametrize("value", [b"v", None])
def test_items_that_a_newer_release_has_added_are_ignored(value: bytes | None) -> None:
    record = StateChangedRecord(1, (("a", value, 7),))
    assert record.to_wire() == [1, [["a", value, 7]]]
    assert StateChangedRecord.from_wire(record.to_wire()) == record
    assert StateChangedRecord.from_wire([1, [["a", value, 7, "more"]]]) == record


@pytest.mark.parametrize(
    "change", [["a", b"v"], ["a", "v", 7], [None, b"v", 7], ["a", b"v", True], "abc", None]
)
def test_each_item_is_checked(change: object) -> None:
    with pytest.raises(ValueError, match="changes: expected"):
        StateChangedRecord.from_wire([1, [change]])
