"""Turns events into lines, so that a failure is not buried under its many consequences. Pure."""

from __future__ import annotations

from collections.abc import Sequence

from pegel.admin.events import PARTITION_CHANGED, ClusterEvent
from pegel.text.plurals import counted
from pegel_tools.health.wording.partitions import describe_event

# Partitions that change for one reason, each within this time of the last, belong together.
_TOGETHER_MS = 1_000
# Up to this many of them get a line each.
_SEPARATE_MAX = 3


def event_lines(events: Sequence[ClusterEvent], *, folded: bool) -> list[tuple[int, str]]:
    """Return the time in milliseconds and the text of each line, oldest first."""
    latest: dict[tuple[object, ...], list[ClusterEvent]] = {}
    bursts = []  # for each event, all that belong with it
    for e in events:
        if e.kind != PARTITION_CHANGED or not folded:
            latest.clear()
        key = e.kind, e.reason, e.election, e.leader < 0, e.topic.startswith("__")
        if key not in latest or e.at_ms - latest[key][-1].at_ms > _TOGETHER_MS:
            latest[key] = []
        latest[key].append(e)
        bursts.append(latest[key])
    lines = []
    for e, burst in zip(events, bursts, strict=True):
        if len(burst) <= _SEPARATE_MAX:
            lines.append((e.at_ms, describe_event(e)))
        elif e is burst[0]:
            topics = len({one.topic for one in burst})
            where = e.topic if topics == 1 else counted(topics, "topic")
            more = f"{len(burst) - 1:,} similar changes in {where}"
            lines.append((e.at_ms, f"{describe_event(e)}; and {more}"))
    return lines
