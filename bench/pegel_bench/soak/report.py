"""The results of a soak test, as text and as one JSON document."""

from __future__ import annotations

from typing import Any

from pegel.text.plurals import counted
from pegel_bench.soak.run import UNITS, SoakResult


def rows(outcome: SoakResult) -> list[list[str]]:
    """A row for each quantity that should not grow, and each process."""
    return [
        [
            f"node {life.node_id}",
            UNITS[name],
            f"{found.first:,.1f}",
            f"{found.last:,.1f}",
            f"{found.seconds:,.0f}",
        ]
        for life, name, found in outcome.trends()
    ]


COLUMNS = ("node", "what", "before", "after", "seconds between")


def summary(outcome: SoakResult) -> str:
    """One line of figures."""
    counts = outcome.counts
    churn = ""
    if outcome.options.churn:
        churn = (
            f"{counts.deleted_partitions:,} partitions deleted, {counts.consumers:,} short-lived "
            f"consumers, {counted(counts.replays, 'replay')}, "
            f"{counted(counts.polls, 'poll')} of all groups; "
        )
    return (
        f"{outcome.seconds / 60:.1f} minutes, {counted(outcome.restarts, 'restart')}; "
        f"{counts.acknowledged:,} records acknowledged; "
        f"{counts.updated:,} updates of a compacted topic, "
        f"compared {counted(counts.compared, 'time')}; {counts.transactions:,} transactions; "
        f"{counts.jobs:,} jobs of a share group; {counted(counts.passed, 'topic')} "
        f"made and deleted; {churn}longest wait for an acknowledgement "
        f"{counts.longest_wait * 1000:,.0f} ms: "
        f"{counted(counts.findings.count + len(outcome.grown), 'finding')}"
    )


def document(outcome: SoakResult) -> dict[str, Any]:
    """All results, for machines."""
    counts = outcome.counts
    return {
        "ok": not outcome.findings,
        "kept": outcome.kept,
        "summary": summary(outcome),
        "seconds": round(outcome.seconds, 1),
        "restarts": outcome.restarts,
        "acknowledged": counts.acknowledged,
        "updated": counts.updated,
        "topics_passed": counts.passed,
        "compared": counts.compared,
        "transactions": counts.transactions,
        "jobs": counts.jobs,
        "deleted_partitions": counts.deleted_partitions,
        "short_lived_consumers": counts.consumers,
        "replays": counts.replays,
        "polls": counts.polls,
        "longest_wait_ms": round(counts.longest_wait * 1000, 1),
        "findings": outcome.findings,
        "trends": [
            {
                "node": life.node_id,
                "what": name,
                "first": round(found.first, 1),
                "last": round(found.last, 1),
                "seconds": round(found.seconds, 1),
            }
            for life, name, found in outcome.trends()
        ],
    }
