"""Readable differences: each kind once, with the command that repeats it."""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from itertools import groupby

from dev.conformance.compare import Difference

_NAME = re.compile(r"\$\w+")
_WIDE = 100


def kind(difference: Difference) -> tuple[str, str, str, str]:
    """The same for every topic, partition and version."""
    request, path = difference.request.split(" v")[0], difference.general
    if path.endswith("error_code") or not path:
        # The reason for a rejection varies.
        request = f"{difference.conversation} {difference.step}"
    return request, path, _NAME.sub("*", str(difference.kafka)), str(difference.pegel)


class Told:
    """Remembers the reported kinds, so that each one is reported once."""

    def __init__(self) -> None:
        self._kinds: set[tuple[str, str, str, str]] = set()
        self.repeated = 0

    def blocks(self, found: Iterable[Difference], again: str = "") -> list[str]:
        """A block for each step with something new, from the differences of one conversation.

        ``again`` is the command that repeats it, if not the one for its name.
        """
        texts = []
        by_step = sorted(found, key=lambda d: d.step)
        for step, group in groupby(by_step, key=lambda d: d.step):
            those = list(group)
            new = [d for d in those if kind(d) not in self._kinds]
            self._kinds |= {kind(d) for d in those}
            self.repeated += len({kind(d) for d in those} - {kind(d) for d in new})
            if new:
                texts.append(_block(step, new, again))
        return texts


def _block(step: int, found: Sequence[Difference], again: str) -> str:
    first = found[0]
    lines: dict[tuple[str, str, str], list[str]] = {}
    for d in found:
        row = (d.path or "the answer", _short(d.kafka), _short(d.pegel))
        lines.setdefault(row, []).append(str(d.version))
    every = list(dict.fromkeys(str(d.version) for d in found))
    text = [f"{first.conversation}", f"  step {step}, {first.request}, in {', '.join(every)}"]
    for (path, kafka, pegel), versions in lines.items():
        only = "" if versions == every else f"  (in {', '.join(versions)})"
        line = f"    {path}   Kafka: {kafka}   Pegel: {pegel}{only}"
        if len(line) > _WIDE:
            line = f"    {path}{only}\n      Kafka: {kafka}\n      Pegel: {pegel}"
        text.append(line)
    again = again or f"make conformance ONLY='{first.conversation}'"
    return "\n".join([*text, f"  again: {again}"])


def _short(value: object) -> str:
    text = "null" if value is None else str(value)
    return text if len(text) <= 200 else f"{text[:200]}… ({len(text)} characters)"
