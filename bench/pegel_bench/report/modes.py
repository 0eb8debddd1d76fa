"""What the terminal and the page say about the ack modes, and about the conditions of a run."""

from __future__ import annotations

from typing import Any

from pegel_bench.result import Report

RISKS = {
    "0": "The producer waits for nothing, so it does not learn of records that are lost.",
    "1": "The leader alone confirms. If it fails, records that no follower has copied are lost.",
    "all": "All in-sync replicas confirm. No record is lost as long as one of them survives.",
}


def listed(values: Any) -> str:
    """One number of the set-up, or a list of them."""
    *others, last = (f"{v:,.10g}" for v in (values if isinstance(values, list) else [values]))
    return f"{', '.join(others)} and {last}" if others else last


def conditions(report: Report) -> str:
    """What the figures depend on most, in one sentence."""
    setup, parts = report.setup, []
    if "record_bytes" in setup:
        varies = setup.get("payload_file") or setup.get("payload") == "json"
        parts.append(
            f"records of {listed(setup['record_bytes'])} bytes{' on average' * bool(varies)}"
        )
    if "replication" in setup:
        parts.append(f"replication factor {setup['replication']}")
    if setup.get("delay_ms") is not None:
        parts.append(f"proxies add {setup['delay_ms']:g} ms each way between the brokers")
    if setup.get("sync"):
        parts.append("each write is synced")
    if "flush_ms" in setup:
        parts.append(f"a flush of this disk takes {setup['flush_ms']:,.2f} ms")
    text = ", ".join(parts)
    return f"{text[:1].upper()}{text[1:]}." if text else ""


def limited_latency(report: Report) -> str:
    """Which latency the limit of ``--find-rate`` applies to, in one sentence."""
    if report.setup.get("preset") == "end-to-end":
        return "Latency is the time until a consumer has a record."
    return (
        "Latency is the time until the acknowledgement; with acks=0, until a consumer has a record."
    )
