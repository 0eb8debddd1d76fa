"""Verifies after a load that everything that was acknowledged is in the log."""

from __future__ import annotations

from pegel_bench.load.blocking_client import BlockingClient
from pegel_bench.load.control import Control
from pegel_bench.load.ledger import Ledger, verify
from pegel_bench.load.spec import LoadResult, WriteLoad


def check(
    client: BlockingClient, spec: WriteLoad, control: Control, ledger: Ledger, result: LoadResult
) -> None:
    """Look for every acknowledged record in the log, and add what is missing to ``result``.

    Raises:
        OSError, PegelError: the log cannot be read.
    """
    if not spec.verify or result.interrupted:
        return
    total = ledger.records

    def tick(checked: int) -> None:
        control.progress("verify", checked=checked, total=total)

    verdict = verify(client, spec.topic, ledger, tick)
    if not spec.acks:  # nobody has promised that the log has these records yet
        result.unarrived = min(verdict.beyond_end, verdict.lost)
    result.lost += verdict.lost - result.unarrived
    result.doubled += verdict.doubled
    result.unread = max(result.unread, verdict.unreplicated)
    result.verified = not (verdict.deleted or verdict.unreplicated or result.unarrived)
    if verdict.deleted:
        result.notes.append(
            f"retention deleted {verdict.deleted:,} of {total:,} records, so only the others "
            "were checked"
        )
