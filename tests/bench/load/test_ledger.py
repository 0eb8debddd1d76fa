"""Which records count as present, lost or duplicated."""

from __future__ import annotations

from types import SimpleNamespace

from pegel_bench.load.ledger import Checker, Ledger, LedgerVerdict, verify


def entries(*batches: tuple[int, int, int]) -> list[tuple[int, int, int]]:
    ledger = Ledger()
    for base, count, crc in batches:
        ledger.add(0, base, count, crc)
    return ledger.entries(0)


def test_acknowledgements_can_be_in_any_order() -> None:
    checker = Checker(entries((10, 5, 2), (0, 10, 1)))
    checker.take(0, 10, 1)
    checker.take(10, 15, 2)
    verdict = checker.finish()
    assert (verdict.checked, verdict.lost, verdict.doubled) == (15, 0, 0)


def test_batches_of_other_producers_are_ignored() -> None:
    checker = Checker(entries((3, 2, 1), (9, 1, 2)))
    for base, end, crc in ((0, 3, 8), (3, 5, 1), (5, 9, 8), (9, 10, 2)):
        checker.take(base, end, crc)
    assert checker.done
    assert checker.finish().lost == 0


def test_gaps_wrong_batches_and_a_short_log_are_losses() -> None:
    checker = Checker(entries((0, 2, 1), (2, 2, 2), (4, 3, 3), (7, 1, 4)))
    checker.take(0, 2, 1)
    checker.take(4, 7, 9)  # offsets 2 and 3 are missing; 4 has another batch; 7 does not exist
    assert checker.finish().lost == 2 + 3 + 1


def test_without_checksums_only_offsets_are_compared() -> None:
    """A client library merges and splits calls into its own batches."""
    checker = Checker(entries((0, 4, 0), (4, 4, 0), (8, 4, 0)))
    checker.take(0, 6, 1)
    checker.take(6, 7, 2)  # 7 is missing
    checker.take(8, 12, 3)
    assert checker.finish().lost == 1


def test_an_offset_acknowledged_twice() -> None:
    assert Checker(entries((0, 4, 1), (2, 4, 2))).verdict.doubled == 2


def test_records_that_only_the_leader_has_are_not_lost() -> None:
    ledger = Ledger()
    ledger.add(0, 0, 4, 1)
    ledger.add(0, 4, 3, 2)
    leader = SimpleNamespace(
        fetch=lambda *_: b"", end_offset=lambda *_: 0, log_end_offset=lambda *_: 4
    )
    assert verify(leader, "t", ledger, lambda _: None) == LedgerVerdict(
        7, lost=3, unreplicated=4, beyond_end=3
    )
