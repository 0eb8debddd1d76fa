"""A guarantee that a round of a campaign has found violated."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Finding:
    """Reports count and group findings by their ``kind``, such as "lost" or "stalled"."""

    kind: str
    text: str

    def __str__(self) -> str:
        return f"{self.kind}: {self.text}"
