"""Formats durations for people."""

from __future__ import annotations


def show_seconds(seconds: float) -> str:
    """``0.4 s``, ``12 s``, ``3 m 20 s``, ``5 h 1 m``, ``2 d 4 h``."""
    if seconds < 10:
        return f"{seconds:.1f} s"
    whole = int(seconds)
    for size, unit, below, small in (
        (86400, "d", 3600, "h"),
        (3600, "h", 60, "m"),
        (60, "m", 1, "s"),
    ):
        if whole >= size:
            return f"{whole // size} {unit} {whole % size // below} {small}"
    return f"{whole} s"
