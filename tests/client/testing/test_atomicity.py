"""The judge of transactions finds what it is for, and nothing in a history that is right."""

from __future__ import annotations

from collections.abc import Callable

import pytest

from pegel.testing.atomicity import Ledger, TransactionOutcome, judge

SOURCE, A, B = ("source", 0), ("out", 0), ("out", 1)


def right() -> Ledger:
    """Of four transactions the first was committed, as the last may be; the others were not."""
    ledger = Ledger()
    outcomes = (
        TransactionOutcome.COMMITTED,
        TransactionOutcome.ABORTED,
        TransactionOutcome.OPEN,
        TransactionOutcome.UNKNOWN,
    )
    for number, outcome in enumerate(outcomes):
        one = ledger.begin(f"t{number}")
        one.written = {b"%d-a" % number: A, b"%d-b" % number: B}
        one.read = {SOURCE: [0, 1] if number == 0 else [2]}
        one.outcome = outcome
    ledger.final = {A: [(0, b"0-a"), (6, b"3-a")], B: [(0, b"0-b"), (6, b"3-b")]}
    ledger.reads["reader", A] = [list(ledger.final[A]), [(6, b"3-a")], []]
    ledger.group_final = {SOURCE: 3}
    return ledger


def test_nothing_is_found_where_all_is_right() -> None:
    verdict = judge(right())
    assert verdict.lines == []
    assert (verdict.sent, verdict.acknowledged, verdict.read) == (8, 2, 3)


def test_an_unknown_outcome_may_be_an_abort() -> None:
    ledger = right()
    del ledger.final[A][1:], ledger.final[B][1:]
    ledger.reads.clear()
    ledger.group_final = {SOURCE: 2}
    assert judge(ledger).lines == []


def test_what_nobody_can_read_is_not_asked_for() -> None:
    ledger = right()
    del ledger.final[B]
    assert judge(ledger).lines == []


@pytest.mark.parametrize(
    ("spoil", "kind"),
    [
        (lambda s: s.final[A].pop(0), "lost"),
        (lambda s: s.final[A].pop(), "torn"),
        (lambda s: s.final[A].append((9, b"1-a")), "not isolated"),
        (lambda s: s.final[B].append((9, b"2-b")), "not isolated"),
        (lambda s: s.final[B].append((9, b"0-b")), "doubled"),
        (lambda s: s.final[B].append((9, b"other")), "phantom"),
        (lambda s: s.reads["reader", A].append([(3, b"1-a")]), "not isolated"),
        (lambda s: s.reads["reader", A].append([(6, b"3-a"), (0, b"0-a")]), "reordered"),
        (lambda s: s.reads["reader", A].append([(-1, b"x"), (6, b"3-a")]), "skipped"),
        (lambda s: s.group_final.update({SOURCE: 2}), "commit undone"),
        (lambda s: s.group_final.update({SOURCE: 4}), "left out"),
        (lambda s: s.transactions[3].read.update({SOURCE: [1, 2]}), "read twice"),
    ],
)
def test_each_broken_promise_is_found(spoil: Callable[[Ledger], object], kind: str) -> None:
    ledger = right()
    spoil(ledger)
    assert kind in judge(ledger).findings
