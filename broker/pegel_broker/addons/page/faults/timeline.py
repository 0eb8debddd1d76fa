"""The timeline of a failure, from the user's action to the next successful write. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import TypedDict

from pegel.admin.events import BROKER_FENCED, PARTITION_CHANGED
from pegel_tools.addons.page.event_summaries import INTERNAL, EventSummary


class TimelineStep(TypedDict):
    """One event in the timeline.

    ``what`` is pressed, fenced, elected, written or returned; ``ms`` counts from the action.
    """

    what: str
    ms: int
    node: int


# Reports take less than this. What takes longer was decided without a majority, and only took
# effect when there was one again.
_REPORT_MS = 1_500


def _effective_ms(item: EventSummary) -> int:
    late = item["heard_ms"] - item["at_ms"] > _REPORT_MS
    return item["heard_ms"] if late else item["at_ms"]


def failure_timeline(
    pressed_ms: int,
    node: int,
    topic: str,
    news: Iterable[EventSummary],
    acknowledged_ms: Sequence[int],
) -> list[TimelineStep]:
    """The effects of an action on ``node``, as far as they are known yet.

    ``acknowledged_ms``: the times of writes since then, earliest first.
    """
    steps = [TimelineStep(what="pressed", ms=0, node=node)]
    since = [item for item in news if item["at_ms"] >= pressed_ms]
    fenced = next((i for i in since if i["kind"] == BROKER_FENCED and i["broker"] == node), None)
    if fenced is not None:
        steps.append(TimelineStep(what="fenced", ms=_effective_ms(fenced) - pressed_ms, node=node))
    elected = [
        item
        for item in since
        if item["kind"] == PARTITION_CHANGED
        and item["old_leader"] == node
        and item["leader"] not in {node, -1}
    ]
    ours = next((item for item in elected if _names(item, topic)), None) or next(
        (item for item in elected if _may_mean(item)), None
    )
    if ours is not None:
        elected_ms = _effective_ms(ours)
        steps.append(TimelineStep(what="elected", ms=elected_ms - pressed_ms, node=ours["leader"]))
        written = next((at for at in acknowledged_ms if at >= elected_ms), None)
        if written is not None:
            steps.append(TimelineStep(what="written", ms=written - pressed_ms, node=-1))
        back = next((item for item in since if _returns(item, node, topic, ours)), None)
        if back is not None:
            steps.append(
                TimelineStep(what="returned", ms=_effective_ms(back) - pressed_ms, node=node)
            )
    return sorted(steps, key=lambda step: step["ms"])


def _returns(item: EventSummary, node: int, topic: str, elected: EventSummary) -> bool:
    return (
        item["kind"] == PARTITION_CHANGED
        and item["leader"] == node != item["old_leader"]
        and item["sequence"] > elected["sequence"]
        and (_names(item, topic) or _may_mean(item))
    )


def _names(item: EventSummary, topic: str) -> bool:
    return any(name.startswith(f"{topic}-") for name in item["partitions"])


def _may_mean(item: EventSummary) -> bool:
    """If many partitions change together, only the first ones are named."""
    named = item["partitions"]
    return item["count"] > len(named) and not named[0].startswith(INTERNAL)
