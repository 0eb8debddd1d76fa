"""Formats bytes and rates for people: ``10 MB/s``."""

from __future__ import annotations


def rate_text(rate: float) -> str:
    """Bytes per second in the largest unit that fits."""
    for unit in ("B", "kB", "MB"):
        if rate < 1000:
            return f"{rate:.4g} {unit}/s"
        rate /= 1000
    return f"{rate:,.4g} GB/s"


def size_text(size: float) -> str:
    """Bytes in the largest unit that fits."""
    for unit in ("B", "kB", "MB", "GB"):
        if size < 1000 or unit == "GB":
            return f"{size:.0f} {unit}" if unit == "B" or size >= 100 else f"{size:.1f} {unit}"
        size /= 1000
    raise AssertionError("unreachable")
