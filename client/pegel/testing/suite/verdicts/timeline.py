"""A timeline of events for the report of a failed test. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from pegel.addons.queues.job import Outcome
from pegel.testing.suite.messages.events import (
    Acquire,
    Assign,
    Begin,
    Commit,
    Delete,
    End,
    Event,
    Fenced,
    Join,
    Leave,
    Note,
    Occasion,
    Place,
    Read,
    Settle,
    Silence,
    Take,
    Write,
)
from pegel.testing.suite.verdicts.history import History
from pegel.text.plurals import counted, span

_VALUE_MAX = 40
_SAID = {
    Outcome.GAP: "passed over",
    Outcome.ACCEPT: "accepted",
    Outcome.RELEASE: "gave back",
    Outcome.REJECT: "rejected",
    Outcome.RENEW: "still works on",
}
# A timeline should be readable at a glance; what happened last matters most.
_FIRST_LINES, _LAST_LINES = 6, 18
_NOT_SHOWN = Assign | Begin | Fenced | Take  # the request that was rejected is told


def lines(history: History) -> list[str]:
    """One line per event; those in the middle are omitted."""
    found = list(_lines(history.events, history.began))
    if len(found) > _FIRST_LINES + _LAST_LINES + 1:
        left_out = len(found) - _FIRST_LINES - _LAST_LINES
        middle = [f"           … {counted(left_out, 'more event')} …"]
        found = found[:_FIRST_LINES] + middle + found[-_LAST_LINES:]
    if history.is_cut_short:
        found.append("           … more events are left out …")
    return found


def shown(value: bytes | None) -> str:
    """A value as it appears in a sentence."""
    if value is None:
        return "a tombstone"
    text = repr(value[:_VALUE_MAX])[1:]
    return text if len(value) <= _VALUE_MAX else f"{text}…"


def _lines(events: Iterable[Event], began: float) -> Iterator[str]:
    """Describe events; consecutive equal ones are merged."""
    before, count, at = "", 0, 0.0
    told = (event for event in events if not isinstance(event, _NOT_SHOWN))
    for event in sorted(told, key=lambda one: one.at):
        text = _describe(event)
        if text == before:
            count += 1
            continue
        if before:
            yield _line(at, before, count)
        before, count, at = text, 1, event.at - began
    if before:
        yield _line(at, before, count)


def _line(at: float, text: str, count: int) -> str:
    return f"{at:8.3f} s {text}" + (f" ({count} times)" if count > 1 else "")


def _describe(event: Event) -> str:
    match event:
        case Write():
            return _written(event)
        case Acquire():
            again = f", delivery {event.deliveries}" if event.deliveries > 1 else ""
            return f"{event.client} got {named_jobs(event.place, event.first, event.last)}{again}"
        case Settle():
            failed = f": {event.error.name}" if event.error else ""
            what = named_jobs(event.place, event.first, event.last)
            return f"{event.client} {_SAID[event.outcome]} {what}{failed}"
        case Read():
            offsets = list(event.offsets())
            first = offsets[0] if offsets else event.offset
            until = f" to {offsets[-1]}" if len(offsets) > 1 else ""
            return f"{event.client} read {event.place[0]}-{event.place[1]} at {first}{until}"
        case Commit():
            failed = f": {event.error.name}" if event.error else ""
            where = f"{event.place[0]}-{event.place[1]}"
            within = f" in {event.transaction}'s transaction" if event.transaction else ""
            return f"{event.group} committed offset {event.offset} of {where}{within}{failed}"
        case Join():
            return f"{event.group}: {event.client} joined as generation {event.generation}"
        case Leave():
            return f"{event.group}: {event.client} left"
        case Silence():
            return f"{event.group}: {event.client} had been silent for {span(event.seconds)}"
        case End():
            how = "committed" if event.committed else "aborted"
            failed = f": {event.error.name}" if event.error else ""
            return f"{event.client} {how} a transaction of {event.transaction}{failed}"
        case Delete():
            if event.partition is None:
                return f"the tested code deleted the topic {event.topic}"
            where = f"{event.topic}-{event.partition}"
            return f"the tested code deleted the records of {where} before {event.offset}"
        case Note(about=Occasion.FAULT_OVER):
            return f"{event.text}: over"
        case Note():
            return f"** {event.text}" if event.is_fault else event.text
    raise TypeError(event)


def named_jobs(place: Place, first: int, last: int) -> str:
    which = f"job at {first}" if first == last else f"jobs at {first} to {last}"
    return f"the {which} of {place[0]}-{place[1]}"


def _written(event: Write) -> str:
    where = f"{event.place[0]}-{event.place[1]}"
    values = [shown(record.value) for record in event.records()]
    what = values[0] if len(values) == 1 else counted(len(values), "record")
    if event.error is not None:
        return f"{event.client} wrote {what} to {where}: {event.error.name}"
    at = "" if event.offset is None else f" at {event.offset}"
    unheard = "" if event.heard else ", but got no response"
    return f"{event.client} wrote {what} to {where}{at}{unheard}"
