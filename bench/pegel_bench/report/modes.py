"""What the terminal and the page say about the ack modes."""

from __future__ import annotations

from pegel_bench.results.result import Report

RISKS = {
    "0": "The producer waits for nothing, so it does not learn of records that are lost.",
    "1": "The leader alone confirms. If it fails, records that no follower has copied are lost.",
    "all": "All in-sync replicas confirm. No record is lost as long as one of them keeps its disk; "
    "without syncs, one of them must also keep its power.",
}


def limited_latency(report: Report) -> str:
    """Which latency the limit of ``--find-rate`` applies to, in one sentence."""
    if report.setup.get("preset") == "end-to-end":
        return "Latency is the time until a consumer has a record."
    return (
        "Latency is the time until the acknowledgement; with acks=0, until a consumer has a record."
    )
