"""Finds the shortest sequence that still shows a difference."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from dataclasses import replace

from dev.conformance.script import Step
from dev.conformance.sequences.pair import Compared, Kind, Pair, kind

_NAME = re.compile(r"\$(\w+)")
_ENDS = {"EndTxn", "InitProducerId", "wait"}


async def shrunk(pair: Pair, found: Sequence[Compared]) -> list[Compared]:
    """Removes the steps from each sequence that are not needed for the same difference.

    All next candidates of all sequences are tried at once: clusters handle many as quickly as one.
    """
    shortest, kinds = list(found), [each.kind for each in found]
    open_ones = set(range(len(found)))
    while open_ones:
        tried = [
            (number, replace(shortest[number].conversation, steps=steps))
            for number in sorted(open_ones)
            for steps in _shorter(shortest[number].conversation.steps)
            if _is_whole(steps, _kept(found[number].conversation.steps))
        ]
        compared = await pair.compare([conversation for _, conversation in tried])
        better: dict[int, Compared] = {}
        for (number, _), each in zip(tried, compared, strict=True):
            before = better.get(number)
            if shows(each, kinds[number]) and (before is None or _length(each) < _length(before)):
                better[number] = each
        for number, each in better.items():
            shortest[number] = each
        open_ones = set(better)
    return shortest


def shows(compared: Compared, wanted: Kind) -> bool:
    return any(kind(difference) == wanted for difference in compared.found)


def _length(compared: Compared) -> int:
    return len(compared.conversation.steps)


def _shorter(steps: tuple[Step, ...]) -> Iterator[tuple[Step, ...]]:
    """The sequence without some consecutive steps: halves, quarters, ... and single ones."""
    units = _units(steps)
    size = len(units) // 2
    while size:
        for at in range(0, len(units), size):
            left_out = {number for unit in units[at : at + size] for number in unit}
            yield tuple(step for number, step in enumerate(steps) if number not in left_out)
        size //= 2


def _units(steps: tuple[Step, ...]) -> list[list[int]]:
    """The numbers of steps that belong together.

    A delayed request belongs to its response; the end of a transaction to the step that waits for
    its markers, because responses before they are written are random.
    """
    units: list[list[int]] = []
    open_ones: dict[str, list[list[int]]] = {}
    for number, step in enumerate(steps):
        if step.api in {"crash", "failover"}:
            continue  # it is the same for all that run together
        if step.api == "DescribeTransactions" and units and steps[number - 1].api in _ENDS:
            units[-1].append(number)
        elif step.api == "answer" and open_ones.get(step.who):
            open_ones[step.who].pop(0).append(number)
        else:
            units.append([number])
            if step.later:
                open_ones.setdefault(step.who, []).append(units[-1])
    return units


def _kept(steps: tuple[Step, ...]) -> set[str]:
    return {name for step in steps for name in step.keep}


def _is_whole(steps: tuple[Step, ...], names: set[str]) -> bool:
    """Whether each of the ``names`` is defined before it is used."""
    told: set[str] = set()
    for step in steps:
        if (set(_NAME.findall(str(step.data))) & names) - told:
            return False
        told.update(step.keep)
    return True
