"""The timeline of a failure, from the user's action to the next successful write. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import TypedDict

from pegel.admin.events import BROKER_FENCED, PARTITION_CHANGED
from pegel.types import TopicPartition
from pegel_addons.page.site.event_summaries import EventSummary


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
    partition: TopicPartition,
    news: Iterable[EventSummary],
    acknowledged_ms: Sequence[int],
) -> list[TimelineStep]:
    """The effects of an action on ``node``, as far as they are known yet.

    ``news`` must keep ``partition`` apart from others. ``acknowledged_ms``: the times of writes
    since then, earliest first.
    """
    steps = [TimelineStep(what="pressed", ms=0, node=node)]
    since = [item for item in news if item["at_ms"] >= pressed_ms]
    fenced = next((i for i in since if i["kind"] == BROKER_FENCED and i["broker"] == node), None)
    if fenced is not None:
        steps.append(TimelineStep(what="fenced", ms=_effective_ms(fenced) - pressed_ms, node=node))
    changes = [
        item
        for item in since
        if item["kind"] == PARTITION_CHANGED and (item["topic"], item["partition"]) == partition
    ]
    ours = next(
        (i for i in changes if i["old_leader"] == node and i["leader"] not in {node, -1}), None
    )
    if ours is not None:
        elected_ms = _effective_ms(ours)
        steps.append(TimelineStep(what="elected", ms=elected_ms - pressed_ms, node=ours["leader"]))
        written = next((at for at in acknowledged_ms if at >= elected_ms), None)
        if written is not None:
            steps.append(TimelineStep(what="written", ms=written - pressed_ms, node=-1))
        back = next((item for item in changes if _returns(item, node, ours)), None)
        if back is not None:
            steps.append(
                TimelineStep(what="returned", ms=_effective_ms(back) - pressed_ms, node=node)
            )
    return sorted(steps, key=lambda step: step["ms"])


def _returns(item: EventSummary, node: int, elected: EventSummary) -> bool:
    return item["leader"] == node != item["old_leader"] and item["sequence"] > elected["sequence"]
