"""``pegel registry --check-takeover``: reads another registry's topic, and prints a report."""

from __future__ import annotations

import asyncio
import math
import sys
import textwrap
from collections.abc import Sequence
from itertools import groupby
from typing import NamedTuple

from pegel import AsyncClient
from pegel.runtime import Clock
from pegel.text.plurals import counted
from pegel_addons.registry.cli.takeover import survey
from pegel_addons.registry.cli.takeover.survey import Difference
from pegel_addons.registry.server.core.decisions import Policy
from pegel_addons.registry.server.core.state import State
from pegel_addons.registry.server.examiner import CachingParser
from pegel_addons.registry.server.storage.reader import TopicReader
from pegel_addons.registry.server.storage.topic import UnsafeTopicError, check_topic
from pegel_tools.cli.shared.output import echo, print_json, show_progress

_WIDTH = 80
_PROGRESS_RECORDS = 1000
# For trying the changes of one subject: at a transitive level, the work grows with their square.
CHANGES_SECONDS_MAX = 120


class Report(NamedTuple):
    topic: str
    subjects: int
    versions: int
    differences: Sequence[Difference]
    notes: Sequence[str]


async def check_takeover(client: AsyncClient, topic: str, policy: Policy, clock: Clock) -> Report:
    """Neither creates the topic nor writes to it. Raises PegelError."""
    differences = []
    try:
        await check_topic(client, await client.admin.describe_topic(topic))
    except UnsafeTopicError as error:
        differences.append(Difference(f"topic {topic}", f"Pegel would not start: {error}."))
    skipped = survey.SkippedRecords()

    def on_record(offset: int, key: bytes | None, value: bytes | None) -> None:
        skipped.look_at(offset, key, value)
        if offset % _PROGRESS_RECORDS == 0:
            _progress(f"reading {topic} at offset {offset:,}")

    reader = TopicReader(client, topic, clock, math.inf, on_record=on_record)
    _progress(f"reading {topic}")
    try:
        await reader.read_to_end()
    finally:
        await reader.close()
    state = reader.state
    subjects = state.subjects(deleted=True)
    if not subjects:
        text = "It has no schemas that Pegel can serve. Is --topic the old kafkastore.topic?"
        differences.append(Difference(f"topic {topic}", text))
    differences += [*skipped.differences(), *survey.of_settings(state, policy)]
    differences += await check_subjects(state, policy, clock)
    notes = list(survey.notes(state, policy))
    return Report(topic, len(subjects), state.version_count, differences, notes)


async def check_subjects(state: State, policy: Policy, clock: Clock) -> list[Difference]:
    """Each step runs on a thread, so that Ctrl-C is noticed between steps."""
    parser, done = CachingParser(), 0
    found: list[Difference] = []
    for subject in state.subjects(deleted=True):
        found += survey.of_subject(state, subject, policy)
        spent, untried = 0.0, 0
        for version in reversed(state.versions(subject, deleted=True)):
            _progress(f"checked {done:,} of {state.version_count:,} versions")
            done += 1
            found += await asyncio.to_thread(
                list, survey.of_version(state, version, policy, parser)
            )
            if spent >= CHANGES_SECONDS_MAX:
                untried += bool(survey.compared_with(state, version, policy))
                continue
            began = clock.monotonic()
            found += await asyncio.to_thread(list, survey.of_change(state, version, policy, parser))
            spent += clock.monotonic() - began
        if untried:
            found.append(survey.untried(subject, untried, CHANGES_SECONDS_MAX))
    _progress("")
    return found


def _progress(text: str) -> None:
    if sys.stderr.isatty():
        show_progress(text)


def print_report(report: Report, *, as_json: bool) -> None:
    if as_json:
        listed = [difference._asdict() for difference in report.differences]
        print_json(report._asdict() | {"differences": listed})
        return
    for where, differences in groupby(report.differences, key=lambda each: each.where):
        _paragraph(where)
        for difference in differences:
            _paragraph(difference.text, "  - ")
        echo("")
    for note in report.notes:
        _paragraph(note, "Note: ")
    count = counted(len(report.differences), "difference") if report.differences else None
    size = f"{counted(report.subjects, 'subject')} with {counted(report.versions, 'version')}"
    _paragraph(f"{report.topic}: {count or 'no differences'} in {size}")


def _paragraph(text: str, start: str = "") -> None:
    indent = " " * len(start)
    for line in textwrap.wrap(
        text, _WIDTH, initial_indent=start, subsequent_indent=indent, break_on_hyphens=False
    ):
        echo(line)
