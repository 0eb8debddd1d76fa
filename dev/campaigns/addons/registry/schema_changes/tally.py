"""What a check has seen."""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, field


@dataclass
class Tally:
    counts: Counter[str] = field(default_factory=Counter)
    wrong: list[str] = field(default_factory=list)

    def fail(self, seed: int, what: str, reader: str, writer: str) -> None:
        self.wrong.append(f"seed {seed}: {what}\n  reader: {reader}\n  writer: {writer}")
