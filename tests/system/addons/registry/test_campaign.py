"""The checker of the registry campaign. The store's tests pause a copy at each step of a write."""

from __future__ import annotations

import pytest

from dev.campaigns.addons.registry.failover.history import Entry, History

KEPT, GONE = Entry("a", 1, 1, "one"), Entry("b", 1, 2, "two")


@pytest.mark.parametrize(
    ("stored", "violations"),
    [
        ([KEPT], []),
        ([KEPT, Entry("a", 2, 3, "never acknowledged")], []),
        ([], ["lost"]),
        ([KEPT, GONE], ["back after its deletion"]),
        ([KEPT, Entry("a", 2, 2, "three")], ["id 2 means two and three"]),
        ([KEPT, KEPT._replace(version=2)], ["stored twice"]),
    ],
)
def test_the_checker(stored: list[Entry], violations: list[str]) -> None:
    history = History([KEPT, GONE], deleting={"b"}, deleted={"b"})
    assert [line.partition(":")[0] for line in history.violations(stored)] == violations
